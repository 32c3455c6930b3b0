package dialect

import (
	"fmt"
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

// characterSetOperation trims the right side of a set operation where the left side is char(n), which decides the type:
//
//	SELECT c FROM t UNION SELECT v FROM u
//	SELECT c FROM t UNION SELECT rtrim(_1, '  ') FROM (SELECT v FROM u) _rows (_1)
func characterSetOperation(t *translator, op *syntax.SetOp) syntax.Node {
	if op.ByName || t.onlyAppendsResults(op) || !maySelectCharacter(op.Left) || !t.isUserQuery() {
		return op
	}
	left := t.binder().output(op.Left)
	right := t.binder().output(op.Right)
	if left.isIncomplete {
		return op
	}

	rows := &syntax.DerivedTable{Query: syntax.NewQuery(op.Right), Alias: syntax.NewAlias("_rows")}
	trimmed := &syntax.Select{From: []syntax.FromItem{rows}}
	trims := false
	for i, c := range left.columns {
		name := fmt.Sprint("_", i+1)
		var x syntax.Expr = syntax.NewColumn(name)
		if c.declared.Name == schema.DeclaredChar && right.mayHavePadding(i) {
			x = asCharacter(x)
			trims = true
		}
		rows.Alias.Columns = append(rows.Alias.Columns, syntax.NewIdent(name))
		trimmed.Items = append(trimmed.Items, syntax.NewItem(x, ""))
	}

	matches := right.isIncomplete || len(right.columns) == len(left.columns) // otherwise DuckDB reports it
	if trims && matches {
		op.Right = trimmed
	}
	return op
}

// mayHavePadding reports whether column i may end with a space. setOperationStrings trims the constants.
func (r *relation) mayHavePadding(i int) bool {
	if r.isIncomplete || i >= len(r.columns) {
		return true
	}
	return r.columns[i].declared.Name != schema.DeclaredChar && !r.columns[i].isConstant
}

// onlyAppendsResults reports whether the rows of the current set operation reach the client without being compared.
func (t *translator) onlyAppendsResults(op *syntax.SetOp) bool {
	for n := range t.Ancestors() {
		switch n := n.(type) {
		case *syntax.SetOp:
			if comparesRows(n) {
				return false
			}
		case *syntax.Query:
			if len(n.OrderBy) > 0 {
				return false
			}
		default:
			return false
		}
	}
	return !comparesRows(op)
}

func comparesRows(op *syntax.SetOp) bool { return op.Op != "UNION" || !op.All }

func maySelectCharacter(body syntax.QueryBody) bool {
	for item := range syntax.All[*syntax.SelectItem](body) {
		if isStar(item.X) || mayBeCharacter(item.X) {
			return true
		}
	}
	return false
}
