package syntax

import (
	"slices"
	"strings"
	"testing"
)

func TestSplit(t *testing.T) {
	for _, test := range []struct {
		text string
		want []string // tokens of each statement, separated by spaces
	}{
		{"", nil},
		{" ; -- nothing\n;", nil},
		{"BEGIN; SELECT 1;", []string{"BEGIN", "SELECT 1"}},
		{"SELECT 'a;''b' /* ; /* ; */ */ FROM \"x;\"\"y\"", []string{`SELECT 'a;''b' FROM "x;""y"`}},
		{`SELECT E'a\';' , $$;$$ , $x$ $$; $x$`, []string{`SELECT E'a\';' , $$;$$ , $x$ $$; $x$`}},
		{"a.b::int>=-1.5e-3--c", []string{"a . b :: int >= - 1.5e-3"}},
		{"x!~*'^a'and $12=.5", []string{"x !~* '^a' and $12 = .5"}},
		{"SELECT 'open;", []string{"SELECT 'open;"}},
		{"SELECT 1 /* open;", []string{"SELECT 1"}},
		{"Größe = $", []string{"Größe = $"}},
		{"SELECT 1 -- one\r; SELECT 2", []string{"SELECT 1", "SELECT 2"}},
	} {
		var got []string
		for _, s := range Split(test.text) {
			var tokens []string
			for _, t := range s.Tokens {
				tokens = append(tokens, t.Text)
			}
			got = append(got, strings.Join(tokens, " "))
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q; want %q", test.text, got, test.want)
		}
	}
}

func TestWithoutComments(t *testing.T) {
	for text, want := range map[string]string{
		"":                               "",
		"SELECT 1 -- one\n+ /* ; */ 2":   "SELECT 1       \n+         2",
		"SELECT '/*', \"--\", $$/*$$ --": "SELECT '/*', \"--\", $$/*$$   ",
		"/* /* a\r\nb */ */ FROM t":      "       \r\n        FROM t",
		"SELECT 1 /* a /* b */":          "never closed",
		"SELECT -/*-/*":                  "never closed",
		"SELECT " + strings.Repeat("- ", 100) + "1":         "SELECT " + strings.Repeat("- ", 100) + "1",
		"SELECT 1" + strings.Repeat("+-", 100_000) + "1":    "an operator has more than 64 characters",
		strings.Repeat("/*", 100_000) + " SELECT 1":         "never closed",
		strings.Repeat("/*", 10) + strings.Repeat("*/", 10): strings.Repeat(" ", 40),
		"SELECT 1 " + strings.Repeat("=", 64) +
			" 1 AS \"ü--\"": "SELECT 1 " + strings.Repeat("=", 64) + " 1 AS \"ü--\"",
	} {
		got, err := WithoutComments(text)
		if err != nil {
			got = err.Error()
		}
		if got != want && (err == nil || !strings.Contains(got, want)) {
			t.Errorf("%.80q: got %.200q; want %.200q", text, got, want)
		}
	}
}

func TestIsComplete(t *testing.T) {
	for text, want := range map[string]bool{
		"":                              true,
		"-- nothing":                    true,
		"SELECT 1;":                     true,
		"SELECT 1; -- one\n":            true,
		"SELECT 1; SELECT 2":            false,
		"SELECT 1\nFROM t":              false,
		"SELECT 'a;":                    false,
		`SELECT "a;`:                    false,
		"SELECT 1; /* ; a":              false,
		"/* ;":                          false,
		"SELECT $$a;":                   false,
		"SELECT $x$a;$$;":               false,
		"SELECT $x$a;$$;$x$;":           true,
		"SELECT 1 -- the end is here ;": false,
	} {
		if got := IsComplete(text); got != want {
			t.Errorf("IsComplete(%q) = %v; want %v", text, got, want)
		}
	}
}

func TestParameters(t *testing.T) {
	s := Split("SELECT $2, '$1' -- $1\n, $1+$1;")[0]
	if n := s.Parameters(); n != 2 {
		t.Errorf("got %d parameters; want 2", n)
	}
}

func FuzzSplit(f *testing.F) {
	for _, text := range []string{"SELECT $1;'", `"`, "$a", "/*/**/", "1e-", "E'\\", "a--\n;b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if plain, err := WithoutComments(text); err == nil && len(Split(plain)) != len(Split(text)) {
			t.Errorf("%q has other statements without its comments: %q", text, plain)
		}
		for _, s := range Split(text) {
			if again := Split(s.String()); len(again) != 1 || len(again[0].Tokens) != len(s.Tokens) {
				t.Errorf("%q in %q has other tokens when it is alone", s.String(), text)
			}
			for _, token := range s.Tokens {
				_ = token.Name() + token.Value()
			}
		}
	})
}

func TestNumberedParametersStayApart(t *testing.T) {
	const want = "a=$1 AND $2 OR$1abc"
	if got := First("a=?AND?OR$1abc").String(); got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}
