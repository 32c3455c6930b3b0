package dialect

import (
	"slices"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// dependentColumns adds the columns that depend on a grouped primary key to GROUP BY, which does not change the groups:
//
//	SELECT id, name, count(*) FROM t JOIN u USING (id) GROUP BY id
//	SELECT id, name, count(*) FROM t JOIN u USING (id) GROUP BY id, t.name
func dependentColumns(t *translator, s *syntax.Select) syntax.Node {
	if len(s.GroupBy) == 0 {
		return s
	}
	uses := ungroupedUses(s, t.Parent())
	if len(uses) == 0 {
		return s
	}

	from := t.binder().relationsOf(s)
	var keys []syntax.Expr
	for _, x := range s.GroupBy {
		if r, _ := (scope{from}).find(x); r == nil { // an input column hides an output column
			x = *selectedBy(&x, s.Items)
		}
		keys = append(keys, x)
	}
	for _, r := range from {
		grouped := r.columnsIn(from, keys)
		isMissing := func(name string) bool { return !grouped[name] }
		if len(r.key) == 0 || slices.ContainsFunc(r.key, isMissing) {
			continue
		}
		used := r.columnsIn(from, uses)
		for _, c := range r.columns {
			if used[c.name] && !grouped[c.name] {
				s.GroupBy = append(s.GroupBy, r.reference(c))
			}
		}
	}
	return s
}

// columnsIn returns the names of the relation's columns for which some names and stars stand.
func (r *relation) columnsIn(from []*relation, list []syntax.Expr) map[string]bool {
	names := map[string]bool{}
	for _, x := range list {
		if owner, c := (scope{from}).find(x); owner == r {
			names[c.name] = true
		}
		if star, ok := x.(*syntax.Star); ok && r.answersTo(star.Table.Last()) {
			for _, c := range r.columns {
				names[c.name] = true
			}
		}
	}
	return names
}

// commonAggregates need not be complete. The arguments of another aggregate only become redundant keys.
var commonAggregates = setOf("count", "sum", "avg", "min", "max", "string_agg", "array_agg", "bool_and", "bool_or")

// ungroupedUses returns the names and stars that may be used outside of aggregates and keys. Most queries have none,
// and so need no call to the node.
func ungroupedUses(s *syntax.Select, parent syntax.Node) (uses []syntax.Expr) {
	keys := map[string]bool{}
	for _, x := range s.GroupBy {
		keys[syntax.Canonical(*selectedBy(&x, s.Items))] = true
	}
	collect := func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.SelectItem:
			return !keys[syntax.Canonical(n.X)]
		case *syntax.OrderItem:
			return *selectedBy(&n.X, s.Items) == n.X && !keys[syntax.Canonical(n.X)]
		case *syntax.Call:
			return n.Over != nil || !commonAggregates[rewrite.FunctionName(n)]
		case *syntax.ColumnRef:
			if !keys[syntax.Canonical(n)] {
				uses = append(uses, n)
			}
		}
		return true
	}

	for child := range syntax.Children(s) {
		if item, ok := child.(*syntax.SelectItem); ok && isStar(item.X) {
			uses = append(uses, item.X)
		}
		x, _ := child.(syntax.Expr)
		isInput := rewrite.Is[syntax.FromItem](child) || child == s.Where || slices.Contains(s.GroupBy, x)
		if !isInput {
			syntax.Inspect(child, collect)
		}
	}
	if query, ok := parent.(*syntax.Query); ok {
		for _, key := range query.OrderBy {
			syntax.Inspect(key, collect)
		}
	}
	return uses
}
