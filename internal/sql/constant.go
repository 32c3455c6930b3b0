package sql

import (
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Constant is a literal or parameter with an optional cast, such as -1.5, DATE '2024-05-06' or $1::INTEGER. The node
// assigns it to a column without running a query.
type Constant struct {
	Literal   expr.Value // of kind Null, Bool, Number, String or Bytes
	Parameter int        // n for $n; 0: a literal
	Cast      string     // a type, which Tarn may lack; "": none
}

// IsDefault reports whether x is the keyword DEFAULT.
func IsDefault(x syntax.Expr) bool {
	_, isDefault := syntax.Unparen(x).(*syntax.Default)
	return isDefault
}

// ConstantOf returns x as a constant, if it is one. now is the time of the statement, in the session's time zone.
func ConstantOf(x syntax.Expr, now time.Time) (c Constant, ok bool) {
	x = syntax.Unparen(x)
	if f, isTime := timeFunctionOf(x); isTime {
		return Constant{Literal: expr.Value{Kind: expr.String, Text: now.Format(f.layout)}, Cast: f.result}, true
	}

	switch x := x.(type) {
	case *syntax.Unary:
		c, ok = plainConstant(x.X)
		c.Literal.Text = strings.TrimPrefix(x.Op, "+") + c.Literal.Text
		return c, ok && c.Literal.Kind == expr.Number && (x.Op == "-" || x.Op == "+")
	case *syntax.Cast:
		c, ok = plainConstant(x.X)
		c.Cast = syntax.Canonical(x.Type)
		return c, ok && x.Style != syntax.CastTry
	}
	return plainConstant(x)
}

// plainConstant is ConstantOf for a literal or a parameter.
func plainConstant(x syntax.Expr) (c Constant, ok bool) {
	switch x := x.(type) {
	case *syntax.Param:
		return Constant{Parameter: x.Index}, x.Index > 0
	case *syntax.Literal:
		c.Literal, ok = literalValue(x)
	}
	return c, ok
}
