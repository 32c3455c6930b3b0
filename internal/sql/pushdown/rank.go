package pushdown

import (
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Only the nodes have indexes, so a top-N that calls a ranking function becomes a fragment, with a column for each
// call:
//
//	SELECT md5(title), bm25(body, 'wing') AS score FROM papers ORDER BY score DESC LIMIT 10
//	SELECT md5(title), f."1" AS score FROM f ORDER BY score DESC LIMIT 10
//
// If that is impossible, the search is exact: DuckDB computes all distances, and looks up all scores (score.go).

func isRanking(c *syntax.Call) bool { return slices.ContainsFunc(expr.Rankings, c.Name.Last().Is) }

// rankingsIn returns the outermost calls of ranking functions in trees, outside their subqueries.
func rankingsIn[T syntax.Node](trees ...T) (calls []*syntax.Call) {
	walk(trees, func(n syntax.Node, inSubquery bool) bool {
		if c, ok := n.(*syntax.Call); ok && isRanking(c) {
			calls = append(calls, c)
			return false
		}
		return !inSubquery
	})
	return calls
}

// findRankings lists the ranking functions of a top-N in calls, and reports whether the engine can compute them.
func (x *split) findRankings() bool {
	for _, node := range rankingsIn(x.remaining()...) {
		value := x.scope.resolve(x.text.parts.Expr(node), nil)
		if value == nil {
			return false
		}
		x.calls = append(x.calls, call{node: node, value: value})
	}
	x.ungrouped = len(x.calls) > 0
	return true
}

// ranks reports whether the fragment calls a ranking function, in the block's text or in a merged subquery.
func (x *split) ranks() bool {
	all := slices.Clone(x.r.where)
	for _, output := range x.outputs {
		all = append(all, output.Expr)
	}
	for _, key := range x.r.orderBy {
		all = append(all, key.Expr)
	}
	return expr.Contains(expr.AllOf(all), expr.IsRanking)
}

// keepsNames reports whether the modifiers of a star leave the meaning of names in ORDER BY unchanged. It is only known
// for a block with a ranking function, which has one table.
func (b *block) keepsNames(star *syntax.Star) bool {
	return len(star.Replace)+len(star.Rename) == 0 && len(rankingsIn(b.nodes()...)) > 0
}

// hasInvalidVector reports whether the nodes have rejected the operands of a vector search, which DuckDB checks less
// strictly. With a join, the error may concern the join instead.
func (x *split) hasInvalidVector(err error) bool {
	isVectorSearch := len(rankingsIn(x.nodes()...)) > 0 && len(x.scores()) == 0
	return isVectorSearch && len(x.r.inputs) == 1 && fault.IsCode(err, fault.InvalidArgument)
}
