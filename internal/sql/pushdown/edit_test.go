package pushdown

import (
	"context"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// engineAggregates is a Database whose only aggregates are the engine's.
type engineAggregates struct{}

func (engineAggregates) Now() time.Time { return time.Unix(1, 0) }

func (engineAggregates) Function(name string) (aggregate, volatile bool) {
	return expr.Op(name).IsAggregate(), false
}

// runEdited cuts the fragments out of a text, and returns the statement for DuckDB.
func runEdited(text *Text) string {
	p := &Planner{Scan: scanNoRows, Database: engineAggregates{}, Describe: func() {}}
	defer p.Close()
	p.Run(context.Background(), text, nil)
	return syntax.Canonical(text.Edited())
}

func TestEdits(t *testing.T) {
	const from = ` FROM "@fragment 1" AS "@fragment 1"`
	for _, c := range []struct{ name, statement, want string }{
		{
			"final groups",
			`SELECT l.k, f(sum(v)) FROM lines l WHERE v > 0 GROUP BY 1 HAVING sum(v) > 1`,
			`SELECT "@fragment 1".k, f("@fragment 1"."aggregate 2")` + from + ` WHERE true`,
		},
		{
			"a merged average stays one operand",
			`SELECT 2 / avg(v) AS x FROM lines WHERE f(k)`,
			`SELECT 2 / (CAST(sum("@fragment 1"."aggregate 2") AS double) / sum("@fragment 1"."aggregate 3")) AS x` +
				from + ` WHERE f(k)`,
		},
		{
			"names in opaque nodes and method calls",
			`SELECT {'a': l.k.f()} FROM lines l LIMIT 1`,
			`SELECT {'a': "@fragment 1".k.f()}` + from + ` LIMIT 1`,
		},
		{
			"a variable hides the table",
			`SELECT [l.k FOR l IN f(v)] FROM lines l LIMIT 1`,
			`SELECT [l.k FOR l IN f(v)] FROM lines l LIMIT 1`,
		},
	} {
		text := textOf(c.statement)
		if got, want := runEdited(text), syntax.Canonical(syntax.First(c.want).Tree()); got != want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, want)
		}
		if got := syntax.Format(text.Tree); got != c.statement {
			t.Errorf("%s: the parsed tree has become %s", c.name, got)
		}
	}
}

// TestEarlierEditsAreKept removes schemas and replaces literals, as tarn-sqld does before the planner runs.
func TestEarlierEditsAreKept(t *testing.T) {
	text := textOf(`SELECT sum(v) FILTER (WHERE f(public.lines.k.field, 'old')) FROM lines`)
	syntax.Inspect(text.Tree, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Literal:
			text.Replace(n, syntax.NewString("new"))
		case *syntax.ColumnRef:
			if n.Path[0].Is("public") {
				modify(text, n, func(c *syntax.ColumnRef) { c.Path = c.Path[1:] })
			}
		}
		return true
	})

	const want = `SELECT sum("@fragment 1"."aggregate 2") FILTER (WHERE f("@fragment 1".k.field, 'new')) ` +
		`FROM "@fragment 1" AS "@fragment 1"`
	if got := runEdited(text); got != want {
		t.Errorf(" got %s\nwant %s", got, want)
	}
}
