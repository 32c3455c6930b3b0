package syntax

import "testing"

func TestGeneratedStatementsQuoteTheirParts(t *testing.T) {
	sum := NewBinary(NewInt(1), "+", NewInt(2))
	for want, tree := range map[string]Stmt{
		`SELECT 'it''s $2', (1 + 2) * 3`: NewStatement("SELECT $1, $2 * 3", NewString("it's $2"), sum),
		`DROP TABLE "order"."a""; --"`:   NewUtility("DROP TABLE", NewTable("order", `a"; --`)),
	} {
		if got := Format(tree); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
}

func TestDuckDBCommands(t *testing.T) {
	variable := NewCall("COALESCE", NewCall("getvariable", NewString("$1")), NewNull())
	query := NewQuery(SelectAll(NewTable("t")))
	for want, tree := range map[string]Node{
		`CREATE OR REPLACE TEMP VIEW "a""" ("b", "c") AS SELECT * FROM t`: NewTempView(`a"`, []string{"b", "c"}, query),
		`SET VARIABLE "$1" = (SELECT * FROM t)`: NewStatement(
			"SET VARIABLE $1 = $2", NewColumn("$1"), &Subquery{Query: query},
		),
		`RESET VARIABLE "$1"`:               NewUtility("RESET VARIABLE", NewTable("$1")),
		`COALESCE(getvariable('$1'), NULL)`: variable,
	} {
		if got := Format(tree); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
}
