package pushdown

import (
	"slices"
	"strconv"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// needsImplied reports whether DuckDB's plan may show conditions for a fragment that its own blocks lack, or that the
// statement does not read the fragment. Planning takes DuckDB several milliseconds.
func (x *split) needsImplied() bool {
	return len(x.rest) > 0 || slices.ContainsFunc(x.p.texts, x.mayRestrict) || sharesViews(x.p.texts)
}

// sharesViews reports whether a view has several references, of which DuckDB may still scan one.
func sharesViews(texts []*Text) bool {
	references := 0
	for _, t := range texts {
		for _, source := range t.Sources {
			if source.View != nil {
				references++
			}
		}
	}
	return references >= len(texts)
}

// mayRestrict reports whether a text has a clause that can discard rows of the fragment.
func (x *split) mayRestrict(t *Text) bool {
	t.prepare()
	return slices.ContainsFunc(t.blocks, x.isRestrictedBy) || contains(t.Tree, t.mayDiscard)
}

// mayDiscard reports whether a node outside a SELECT can make some or all rows of its input unnecessary.
func (t *Text) mayDiscard(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.SetOp:
		return n.Op != "UNION"
	case *syntax.Limit:
		return n.Count != nil && !isPositive(n.Count)
	case *syntax.CTE:
		return t.uses[n] != 1
	}
	return false
}

func isPositive(x syntax.Expr) bool {
	literal, ok := x.(*syntax.Literal)
	if !ok {
		return false
	}
	n, _ := strconv.Atoi(literal.Value)
	return n > 0
}

// isRestrictedBy reports whether a block has a condition that the fragment lacks, and that can discard its rows.
func (x *split) isRestrictedBy(b *block) bool {
	filtersResult := b.node.Having != nil || b.node.Qualify != nil
	if b == x.block || slices.Contains(x.r.blocks, b) {
		return filtersResult
	}
	hasCondition := filtersResult || b.node.Where != nil || slices.ContainsFunc(b.node.From, mayJoin)
	return hasCondition && !b.readsOneTable()
}

func mayJoin(item syntax.FromItem) bool {
	switch item.(type) {
	case *syntax.TableRef, *syntax.DerivedTable, *syntax.TableFunction:
		return false
	}
	return true
}

// readsOneTable reports whether the block's only source of rows is one table.
func (b *block) readsOneTable() bool {
	if len(b.node.From) != 1 {
		return false
	}
	ref, _ := b.node.From[0].(*syntax.TableRef)
	return b.text.Sources[ref].Table != nil && !slices.ContainsFunc(b.nodes(), syntax.Has[*syntax.Query])
}
