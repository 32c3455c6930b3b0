package tablerules

import (
	"fmt"
	"math/big"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/schema"
)

// A condition follows a new type only if it keeps its meaning. It is not enough that it is still valid:
//
//	level < 5      INTEGER → DECIMAL(12,2)   follows
//	level < '5'    INTEGER → VARCHAR         breaks, because '10' < '5'
//	zip = '10115'  VARCHAR → INTEGER         follows
//	page = 2       INTEGER → VARCHAR         follows as page = '2'

// ColumnHistory returns a column before and after a change; see definitionChange.column.
type ColumnHistory func(field int32) (before, after *schema.Field)

// WithTextLiterals returns a stored condition, which may be nil, in which an integer column that becomes text is
// compared with the text of each integer. The result has the same meaning in the old type, in which a feed
// still evaluates it for the earlier changes.
func WithTextLiterals(history ColumnHistory, condition *expr.Expr) *expr.Expr {
	becomesText := func(operand *expr.Expr) bool {
		column, path := splitFieldPath(operand)
		if column.Op != expr.Column {
			return false
		}
		before, after := history(rights.FieldOf(column))
		return after != nil && isIntegerToText(typeAtPath(before.Type, path), typeAtPath(after.Type, path))
	}
	return expr.Rewrite(condition, func(e *expr.Expr) *expr.Expr {
		if !isEquality(e) || !slices.ContainsFunc(e.Args, becomesText) {
			return e
		}
		for i, arg := range e.Args {
			if text, isInteger := integerText(arg); isInteger {
				e.Args[i] = expr.Str(text)
			}
		}
		return e
	})
}

func isEquality(e *expr.Expr) bool {
	return e.Op == expr.Eq || e.Op == expr.Ne || e.Op == expr.NotDistinct || e.Op == expr.In
}

// isIntegerToText accepts nil for a missing struct field.
func isIntegerToText(from, to arrow.DataType) bool {
	return from != nil && to != nil && arrow.IsInteger(from.ID()) && to.ID() == arrow.STRING
}

// integerText returns the text that the value of a literal such as 2 or '02' gets when its column becomes text.
func integerText(e *expr.Expr) (text string, isInteger bool) {
	if e.Lit == nil || (e.Lit.Kind != expr.Number && e.Lit.Kind != expr.String) {
		return "", false
	}
	n, isInteger := new(big.Int).SetString(e.Lit.Text, 10)
	return n.String(), isInteger
}

// ConditionProblem returns why a stored condition, which may be nil, cannot follow a change, or "".
func ConditionProblem(history ColumnHistory, condition *expr.Expr) string {
	if condition == nil {
		return ""
	}
	return operandProblem(history, expr.New(expr.Not, condition), condition)
}

// operandProblem is ConditionProblem for an argument of the expression parent.
func operandProblem(history ColumnHistory, parent, operand *expr.Expr) string {
	column, path := splitFieldPath(operand)
	if column.Op != expr.Column {
		for _, arg := range operand.Args {
			if problem := operandProblem(history, operand, arg); problem != "" {
				return problem
			}
		}
		return ""
	}

	before, after := history(rights.FieldOf(column))
	if before == nil { // a column of the feed itself
		return ""
	}
	if after != nil && keepsMeaning(parent, operand, typeAtPath(before.Type, path), typeAtPath(after.Type, path)) {
		return ""
	}
	return ColumnProblem(before, after)
}

// splitFieldPath splits a.b.c into a and the names b and c.
func splitFieldPath(e *expr.Expr) (root *expr.Expr, path []string) {
	for e.Op == expr.Call && e.Name == "struct_extract" && len(e.Args) == 2 && e.Args[1].Lit != nil {
		path = append(path, e.Args[1].Lit.Text)
		e = e.Args[0]
	}
	slices.Reverse(path)
	return e, path
}

// typeAtPath returns the type of a nested struct field, or nil if it is missing. It stops at any other type.
func typeAtPath(t arrow.DataType, path []string) arrow.DataType {
	for _, name := range path {
		parent, isStruct := t.(*arrow.StructType)
		if !isStruct {
			break
		}
		i := slices.IndexFunc(parent.Fields(), func(f arrow.Field) bool { return ident.Equal(f.Name, name) })
		if i < 0 {
			return nil
		}
		t = parent.Field(i).Type
	}
	return t
}

// keepsMeaning reports whether an expression has the same result if one operand has the same value in another type.
func keepsMeaning(e, operand *expr.Expr, from, to arrow.DataType) bool {
	if from == nil || to == nil {
		return false
	}
	if arrow.TypeEqual(from, to) || schema.Widens(from, to) {
		return true
	}

	if isEquality(e) {
		isMisfit := func(other *expr.Expr) bool { return other != operand && !equalsAlike(other, from, to) }
		return comparesAlike(from, to) || !slices.ContainsFunc(e.Args, isMisfit)
	}
	switch e.Op {
	case expr.IsNull:
		return true
	case expr.Lt, expr.Le, expr.Gt, expr.Ge, expr.Between:
		return comparesAlike(from, to)
	}
	return false
}

// equalsAlike reports whether an expression equals the same values of a column that was text, or becomes text.
func equalsAlike(e *expr.Expr, from, to arrow.DataType) bool {
	if !isIntegerToText(from, to) {
		return from.ID() == arrow.STRING && isTextOf(e, to)
	}
	text, isInteger := integerText(e)
	return isInteger && e.Lit.Kind == expr.String && e.Lit.Text == text && parsesAs(text, from)
}

// comparesAlike reports whether two types are both numbers, or both points in time.
func comparesAlike(a, b arrow.DataType) bool {
	isNumber := func(t arrow.Type) bool { return arrow.IsInteger(t) || arrow.IsFloating(t) || arrow.IsDecimal(t) }
	isInstant := func(t arrow.Type) bool { return t == arrow.DATE32 || t == arrow.TIMESTAMP }
	return (isNumber(a.ID()) && isNumber(b.ID())) || (isInstant(a.ID()) && isInstant(b.ID()))
}

// isTextOf reports whether an expression is a string that a comparison reads as a UUID or an integer of type t. A user
// whose attribute does not fit gets an error.
func isTextOf(e *expr.Expr, t arrow.DataType) bool {
	switch {
	case !schema.IsUUID(t) && !arrow.IsSignedInteger(t.ID()):
		return false
	case e.Op == expr.Call:
		return e.Name == wire.UserAttribute
	case e.Lit == nil || e.Lit.Kind != expr.String:
		return false
	}
	return parsesAs(e.Lit.Text, t)
}

func parsesAs(text string, t arrow.DataType) bool {
	_, err := convert.Rules{Mode: convert.Exact, Dialect: convert.DuckDB}.Parser(t)(text)
	return err == nil
}

// ColumnProblem describes the removal or the new type of a column, for dependent.problem. after may be nil.
func ColumnProblem(before, after *schema.Field) string {
	if after == nil {
		return fmt.Sprintf("column %q is dropped", before.Name)
	}
	return fmt.Sprintf("column %q changes from %.200s to %.200s",
		before.Name, schema.TypeText(before.Type), schema.TypeText(after.Type))
}
