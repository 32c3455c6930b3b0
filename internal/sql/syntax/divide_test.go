package syntax

import (
	"strings"
	"testing"
)

func TestCutStatement(t *testing.T) {
	for text, want := range map[string]string{
		" ; -- nothing":           "|",
		"; SELECT ';' ;; /* ; */": "SELECT ';'|",
		"BEGIN;; END; END":        "BEGIN|END; END",
	} {
		if first, rest := CutStatement(text); first+"|"+rest != want {
			t.Errorf("%s: got %q and %q; want %s", text, first, rest, want)
		}
	}
}

func TestDivideInsert(t *testing.T) {
	const row = "(f(1, 2), '),(', 3, 4, 5, 6)"
	for text, isDivided := range map[string]bool{
		"INSERT INTO t VALUES ROWS":                                      true,
		`insert into "values" (a, b) values ROWS ON CONFLICT DO NOTHING`: true,
		"INSERT INTO t VALUES ROWS RETURNING *":                          true,
		"INSERT INTO t VALUES ROWS LIMIT 1":                              false,
		"INSERT INTO t VALUES ROWS UNION SELECT 1":                       false,
		"INSERT INTO t SELECT 1 UNION VALUES ROWS":                       false,
		"INSERT INTO t (SELECT 1) UNION VALUES ROWS":                     false,
		"INSERT OVERWRITE t VALUES ROWS":                                 false,
		"INSERT INTO t VALUES ROWS, (1)":                                 false,
		"INSERT INTO t VALUES ROWS,":                                     false,
		"INSERT INTO t VALUES ROWS, ((FROM t), 2, 3, 4, 5, 6)":           false,
		"INSERT INTO t VALUES ROWS RETURNING $1":                         false,
		"INSERT INTO t":                                                  false,
	} {
		withRows := func(n int) string { return strings.Replace(text, "ROWS", row+strings.Repeat(", "+row, n-1), 1) }
		parts := DivideInsert(withRows(5), Size{Bytes: 1000, Tokens: 30})
		if (parts != nil) != isDivided || (isDivided && parts.Len() != 3) {
			t.Errorf("%s: got %+v", text, parts)
			continue
		}
		for i := 0; isDivided && i < parts.Len(); i++ {
			if got := strings.Join(strings.Fields(parts.Text(i)), " "); got != withRows(min(2, 5-2*i)) {
				t.Errorf("%s: part %d is %s", text, i, got)
			}
		}
	}
}
