package eval

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// Scalar SQL functions: expr.Functions has their names and numbers of arguments. Binder.call binds a call, and bindFunction
// returns the node for a function with one argument.

// call binds a scalar function call.
func (b *Binder) call(e *expr.Expr) (Node, error) {
	want, ok := expr.Functions[e.Name]
	switch {
	case !ok:
		return nil, fault.Errorf(fault.Unsupported, "unknown function %s", e.Name).WithHint("%s", functionNames())
	case len(e.Args) != want && (want != expr.Variadic || len(e.Args) == 0):
		return nil, fault.Errorf(fault.InvalidArgument, "%s cannot take %s", e.Name, fault.Count(len(e.Args), "argument"))
	}

	switch e.Name {
	case "coalesce":
		return b.bindCoalesce(e)
	case "if":
		return b.bindCase(e)
	case "has_token":
		return b.bindHasToken(e)
	case "abs":
		return b.sign(e)
	}

	x, err := b.operand(e.Args[0])
	if err != nil {
		return nil, err
	}
	return b.bindFunction(e, x)
}

// bindFunction returns the node that applies a function with one argument to x.
func (b *Binder) bindFunction(e *expr.Expr, x Node) (Node, error) {
	switch e.Name {
	case "date":
		return b.Cast(x, date)
	case "year", "month", "day", "hour":
		return b.datePart(e, x)
	}

	n := &textNode{x, e.Name}
	switch {
	case isUntypedNull(x):
		return nullOf(n.Typ()), nil
	case x.Typ().ID() != arrow.STRING:
		return nil, wrongArgument(e, x.Typ(), "a string", "VARCHAR")
	}
	return b.fold(n)
}

// toUpper is the simple case mapping of Unicode, except that DuckDB also maps the sharp s.
func toUpper(s string) string { return strings.ReplaceAll(strings.ToUpper(s), "ß", "ẞ") }

// wrongArgument returns the error for a function argument that has the wrong type t. The hint suggests a cast to the type named
// as.
func wrongArgument(e *expr.Expr, t arrow.DataType, want, as string) error {
	return fault.Errorf(fault.InvalidArgument, "%s: the argument is of type %s, not %s", e, TypeText(t), want).
		WithHint("cast the argument, as in CAST(%s AS %s)", e.Args[0], as)
}

// functionNames returns the hint for an unknown function.
func functionNames() string {
	names := make([]string, 0, len(expr.Functions))
	for name := range expr.Functions {
		names = append(names, name)
	}
	slices.Sort(names)
	return "one of " + strings.Join(names, ", ")
}

// textNode computes lower, upper or length of a string.
type textNode struct {
	x    Node
	name string
}

func (t *textNode) Typ() arrow.DataType {
	if t.name == "length" {
		return arrow.PrimitiveTypes.Int64
	}
	return arrow.BinaryTypes.String
}

func (t *textNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := t.x.Eval(b, live)
	if err != nil {
		return nil, err
	}
	out := &Vec{Typ: t.Typ(), N: x.N, One: x.One, Valid: x.Valid}
	switch t.name {
	case "lower":
		out.Strs = Convert(x.Strs, strings.ToLower)
	case "upper":
		out.Strs = Convert(x.Strs, toUpper)
	case "length":
		out.Ints = Convert(x.Strs, func(s string) int64 { return int64(utf8.RuneCountInString(s)) })
	default:
		panic("BUG: no code for function " + t.name)
	}
	return out, nil
}
