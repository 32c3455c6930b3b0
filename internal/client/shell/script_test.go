package shell

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

// A script is read in pieces that end with a whole statement, each with the number of its first line.
func TestScriptPieces(t *testing.T) {
	for name, test := range map[string]struct {
		text string
		want []string
	}{
		"lines": {"SELECT 1;\nSELECT 2;\n", []string{"1 SELECT 1;", "2 SELECT 2;"}},
		"long": {
			"SELECT 1,\n\n2\n;SELECT 3;\nSELECT 4;", []string{"1 SELECT 1,⏎⏎2⏎;SELECT 3;", "5 SELECT 4;"},
		},
		"without end": {"SELECT 1;\nSELECT 2", []string{"1 SELECT 1;", "2 SELECT 2"}},
		"quotes": {
			"SELECT ';\n', \";\n\";\nSELECT $$;\n$$;", []string{"1 SELECT ';⏎', \";⏎\";", "4 SELECT $$;⏎$$;"},
		},
		"comments": {
			"-- a; b\n/* c;\nd; */ SELECT 1; -- e\nSELECT 2;",
			[]string{"1 -- a; b", "2 /* c;⏎d; */ SELECT 1; -- e", "4 SELECT 2;"},
		},
		"commands": {
			"\\timing on\nSELECT 1;\n.tables\nSELECT\n.5;",
			[]string{`1 \timing on`, "2 SELECT 1;", "3 .tables", "4 SELECT⏎.5;"},
		},
		"comment opens": {
			"SELECT 1; /*\nSELECT 2;\n*/\nSELECT 3;", []string{"1 SELECT 1; /*⏎SELECT 2;⏎*/", "4 SELECT 3;"},
		},
	} {
		in := &script{in: bufio.NewReader(strings.NewReader(test.text))}
		var got []string
		for {
			text, line, err := in.next()
			if strings.TrimSpace(text) != "" {
				got = append(got, fmt.Sprint(line, " ", strings.ReplaceAll(strings.TrimRight(text, "\n"), "\n", "⏎")))
			}
			if err == io.EOF {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q; want %q", name, got, test.want)
		}
	}
}

// A quote that is never closed must not fill the memory.
func TestScriptWithoutEnd(t *testing.T) {
	in := &script{in: bufio.NewReader(io.MultiReader(strings.NewReader("SELECT '"), endless{}))}
	if _, _, err := in.next(); err == nil || err == io.EOF {
		t.Errorf("got %v; want an error about the quote", err)
	}
}

// endless is a file of lines without end.
type endless struct{}

func (endless) Read(p []byte) (int, error) { return copy(p, strings.Repeat("x", 1022)+"\n"), nil }

func TestSplitCommand(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT 1;":          "|",
		".5":                 "|",
		"":                   "|",
		"exit":               "exit|",
		"Quit;":              "quit|",
		"exit_code":          "|",
		`\d`:                 `\d|`,
		` \d  orders;`:       `\d|orders`,
		`\q;`:                `\q|`,
		".schema orders":     ".schema|orders",
		`\chart SELECT a  b`: `\chart|SELECT a  b`,
	} {
		name, arg := splitCommand(text)
		if got := name + "|" + arg; got != want {
			t.Errorf("splitCommand(%q) = %s; want %s", text, got, want)
		}
	}
}
