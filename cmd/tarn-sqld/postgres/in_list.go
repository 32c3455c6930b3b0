package postgres

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// maxInElements limits the array elements that become parameters of one statement.
const maxInElements = 4096

// withInLists rewrites id = ANY($1) as id IN ($2, $3), and <> ALL as NOT IN, with a new parameter for each element of
// the array. Drivers send lists as arrays, but only IN lists prune blocks and run in the node's engine.
func withInLists(text string, parameters wire.Parameters) (string, wire.Parameters) {
	extended := slices.Clip(parameters)
	most := min(len(parameters)+maxInElements, wire.MaxParameters)
	tree := syntax.Rewrite(syntax.First(text).Tree(), func(n syntax.Node) syntax.Node {
		q, ok := n.(*syntax.Quantified)
		if !ok || !testsMembership(q) {
			return n
		}
		list, isList := boundValue(q.Array, parameters).(*array.List)
		if !isList || list.IsNull(0) || arrow.IsNested(list.ListValues().DataType().ID()) {
			return n
		}
		from, to := list.ValueOffsets(0)
		if from == to || len(extended)+int(to-from) > most {
			return n
		}

		in := &syntax.In{X: q.X, Not: q.All}
		for k := from; k < to; k++ {
			extended = append(extended, array.NewSlice(list.ListValues(), k, k+1))
			in.List = append(in.List, &syntax.Param{Index: len(extended)})
		}
		return in
	})
	return syntax.Format(tree), extended
}

// testsMembership reports whether a comparison is = ANY or <> ALL.
func testsMembership(q *syntax.Quantified) bool {
	if q.All {
		return q.Op == "<>" || q.Op == "!="
	}
	return q.Op == "="
}

// boundValue returns the value of an expression that is a parameter, or nil.
func boundValue(x syntax.Expr, parameters wire.Parameters) arrow.Array {
	p, ok := x.(*syntax.Param)
	if !ok || p.Index < 1 || p.Index > len(parameters) {
		return nil
	}
	return parameters[p.Index-1]
}
