package syntax

import (
	"slices"
	"strings"
	"testing"
)

// TestScan has the tokens that DuckDB 2.0 finds.
func TestScan(t *testing.T) {
	for text, want := range map[string]string{
		"1 /* a /* b */ c */ + 1":          "1 + 1",
		"1--2\r+1":                         "1 + 1",
		"1e--x\n2":                         "1 e 2",
		"1st,1_000.5e-3,0x10,1__0":         "1 st , 1_000.5e-3 , 0 x10 , 1 __0",
		"a=-1,a%-1,{'a':-1},a::b,c:=-1":    "a = - 1 , a %- 1 , { 'a' : - 1 } , a :: b , c := - 1",
		"a\u00a0b\u2003c\ufeff'\u00a0'":    "a b c '\u00a0'",
		"`a;'b`;N'c;'X'41'":                "`a;'b` ; N'c;' X'41'",
		`E'\';--'e'a''b'`:                  `E'\';--' e'a''b'`,
		"$q$ ? $$ $q$,$$;$$,a$b$":          "$q$ ? $$ $q$ , $$;$$ , a$b$",
		"a=?,?::int,$7,?,?2; ?":            "a = $1 , $2 :: int , $7 , $8 , $2 ; $1",
		"/* /* */ DELETE FROM t -- */ 'a'": "'a'",
	} {
		var got []string
		for token := range Scan(text) {
			got = append(got, token.Text)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q has the tokens %q; want %s", text, got, want)
		}
	}
}

func TestValue(t *testing.T) {
	for text, want := range map[string]string{
		"'it''s'":                 "it's",
		"$a$'$$$a$":               "'$$",
		"N'a'":                    "a",
		"x'00Ff'":                 "00Ff",
		"`a``b`":                  "a`b",
		`E'a\'b''\n\x41\101\q\\'`: "a'b'\nAAq\\",
	} {
		token := slices.Collect(Scan(text))[0]
		if got := token.Value(); got != want || token.IsUnterminated() {
			t.Errorf("%s has the value %q; want %q", text, got, want)
		}
	}
	for _, text := range []string{"'a''", `E'a\'`, "$a$ $a", "$$", `"`, "x'"} {
		if token := slices.Collect(Scan(text))[0]; !token.IsUnterminated() {
			t.Errorf("%s is terminated", text)
		}
	}
}

func TestParseControl(t *testing.T) {
	for text, want := range map[string]Control{
		"begin isolation level serializable, read only": {Action: Begin, ReadOnly: true, Isolation: "serializable"},
		"START TRANSACTION READ WRITE":                  {Action: Begin},
		"END TRANSACTION AND NO CHAIN":                  {Action: Commit},
		`ROLLBACK WORK TO SAVEPOINT "A"`:                {Action: RollbackTo, Savepoint: "A"},
		"RELEASE savepoint":                             {Action: Release, Savepoint: "savepoint"},
	} {
		if got, err := ParseControl(First(text)); err != nil || *got != want {
			t.Errorf("%s: got %+v, %v; want %+v", text, got, err, want)
		}
	}
	for _, text := range []string{
		"BEGIN ISOLATION LEVEL SNAPSHOT", "COMMIT AND CHAIN", "ROLLBACK PREPARED 'a'", "BEGIN DELETE FROM t",
		"SAVEPOINT", "ROLLBACK a",
	} {
		if got, err := ParseControl(First(text)); err == nil {
			t.Errorf("%s: got %+v; want an error", text, got)
		}
	}
}
