package dialect

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// setOperationStrings gives a string the type of the other side's column. DuckDB would convert that column to text.
//
//	SELECT d FROM t UNION SELECT '12/11/24'   →   SELECT d FROM t UNION SELECT '2024-12-11'::date
func setOperationStrings(t *translator, op *syntax.SetOp) syntax.Node {
	left := firstSelect(op.Left)
	right := firstSelect(op.Right)
	if left == nil || right == nil || op.ByName || len(left.Items) != len(right.Items) {
		return op
	}
	for i := range left.Items {
		if isStar(left.Items[i].X) || isStar(right.Items[i].X) {
			break
		}
		t.typeLike(left.Items[i], right, right.Items[i].X)
		t.typeLike(right.Items[i], left, left.Items[i].X)
	}
	return op
}

// typeLike gives an item that is a string the type of an expression in another query.
func (t *translator) typeLike(item *syntax.SelectItem, query *syntax.Select, other syntax.Expr) {
	literal := literalOf(item.X, syntax.StringLiteral)
	if literal == nil || literalOf(other, syntax.StringLiteral) != nil {
		return
	}
	if t.isPaddedConstant(literal) {
		if b := t.binder(); b.declaredType(scope{b.relationsOf(query)}, other).Name == schema.DeclaredChar {
			item.X = t.withoutPadding(literal)
			return
		}
	}
	if !strings.ContainsAny(literal.Value, "0123456789") { // a label, which is not worth a probe
		return
	}

	t.withTypes([]syntax.Expr{other}, func(types []uint32) syntax.Node {
		to := value.Parameter{OID: types[0]}
		if respelledTypes[to.OID] != nil || slices.Contains([]uint32{value.Numeric, value.Float8, value.UUID}, to.OID) {
			item.X = castTo(t.respell(literal, to), syntax.NewType(to.Name()))
		}
		return t.Node()
	})
}

// firstSelect returns the leftmost SELECT of a query, or nil.
func firstSelect(body syntax.QueryBody) *syntax.Select {
	switch body := body.(type) {
	case *syntax.Query:
		return firstSelect(body.Body)
	case *syntax.SetOp:
		return firstSelect(body.Left)
	case *syntax.Select:
		return body
	}
	return nil
}
