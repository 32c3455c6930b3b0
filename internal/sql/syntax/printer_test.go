package syntax

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

// TestSubstitution replaces the column x, which must not change the meaning of the text around it.
func TestSubstitution(t *testing.T) {
	for _, test := range []struct{ text, x, want string }{
		{"select /* why */ x * 2 -- twice\nfrom t", "a + b", "select /* why */ (a + b) * 2 -- twice\nfrom t"},
		{"SELECT -x, 1-x", "-1", "SELECT - -1, 1- -1"},
		{"SELECT a AND x, NOT x", "b OR c", "SELECT a AND (b OR c), NOT (b OR c)"},
		{"SELECT x = c", "a = b", "SELECT (a = b) = c"},
		{"SELECT x[1]", "a::int[]", "SELECT (a::int[])[1]"},
		{"SELECT x day", "INTERVAL '1'", "SELECT INTERVAL '1' AS day"},
		{"SELECT a IN x", "(b)::int[]", "SELECT a IN coalesce((b)::int[])"},
		{"SELECT x !, {'a': x}", "1 + 2", "SELECT (1 + 2) !, {'a': 1 + 2}"},
		{"SELECT position(x IN c)", "a IN b", "SELECT position((a IN b) IN c)"},
		{"PIVOT t ON x", "a IN (1)", "PIVOT t ON (a IN (1))"},
		{"FROM t WHERE a=? LIMIT?", "1", "FROM t WHERE a=$1 LIMIT $2"},
	} {
		tree := CloneWith(First(test.text).Tree(), func(n Node) Node {
			if column, ok := n.(*ColumnRef); ok && column.Path.Is("x") {
				return kit.Must(ParseExpr(test.x))
			}
			return nil
		})
		if got := Format(tree); got != test.want {
			t.Errorf("%s with %s: got %s; want %s", test.text, test.x, got, test.want)
		}
	}
}

func TestBuiltTrees(t *testing.T) {
	a := SelectAll(NewTable("a"))
	join := &JoinedTable{Kind: CrossJoin, Left: NewTable("a"), Right: NewTable("b")}
	for want, tree := range map[string]Node{
		`left("order"."a""; b", '''; --', "left")`: NewCall("left",
			NewColumn("order", `a"; b`), NewString("'; --"), NewColumn("left")),
		"(-1)::numeric(5, 2)":           &Cast{X: NewInt(-1), Type: NewType("numeric", 5, 2), Style: CastOperator},
		"CAST(a AS date)":               &Cast{X: NewColumn("a"), Type: NewType("date"), Style: CastPrefix},
		"a CROSS JOIN (a CROSS JOIN b)": &JoinedTable{Kind: CrossJoin, Left: NewTable("a"), Right: join},
		"SELECT * FROM a EXCEPT (SELECT * FROM a UNION SELECT * FROM a)": &SetOp{
			Op: "EXCEPT", Left: a, Right: &SetOp{Op: "UNION", Left: a, Right: a},
		},
	} {
		if got := Format(tree); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
}

func TestCanonical(t *testing.T) {
	const want = "SELECT A::Date AS b, 'c' FROM t JOIN u ON true"
	tree := First("select A :: Date b,$$c$$ -- why\nfrom t inner join u on TRUE").Tree()
	if got := Canonical(tree); got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func TestSourceMap(t *testing.T) {
	tree := Rewrite(First("SELECT a ~ b, contry FROM t").Tree(), func(n Node) Node {
		if match, ok := n.(*Binary); ok {
			return NewCall("matches", match.Right, match.Left)
		}
		return n
	})
	text, origins := FormatMapped(tree)
	for printed, want := range map[string]string{"matches": "a ~ b", "b,": "b", "a)": "a", "ntry": "contry"} {
		if span, _ := origins.Find(strings.Index(text, printed)); span.Written() != want {
			t.Errorf("%s in %s comes from %q; want %s", printed, text, span.Written(), want)
		}
	}
}
