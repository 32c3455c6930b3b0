package dialect

import (
	"math/big"
	"strings"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/internal/schema"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// isUnconstrainedNumeric reports whether a type is numeric without a precision, or an array of it. In DuckDB that is
// DECIMAL(18,3), which would round.
func isUnconstrainedNumeric(n *syntax.TypeName) bool {
	return pgfunc.InternalTypeName(n) == "numeric" && len(n.Args) == 0
}

// numericColumn gives a column of unconstrained numeric its stored type.
func numericColumn(t *translator, c *syntax.ColumnDef) syntax.Node {
	if t.declaresColumnType(c) && isUnconstrainedNumeric(c.Type()) {
		c.Type().Args = syntax.NewType("numeric", schema.PlainNumericPrecision, schema.PlainNumericScale).Args
	}
	return c
}

// numericCast translates a cast to unconstrained numeric.
func numericCast(_ *translator, c *syntax.Cast) syntax.Node {
	switch {
	case !isUnconstrainedNumeric(c.Type):
		return c
	case isArrayType(c.Type):
		return syntax.NewCall("pg_numerics", c.X)
	}
	return exactNumeric(c.X)
}

// maxDigits is the greatest precision of a DECIMAL.
const maxDigits = 38

// exactNumeric converts x to a DECIMAL with all its digits. A string without an exponent stays a constant.
func exactNumeric(x syntax.Expr) syntax.Expr {
	text, _ := syntax.StringValue(x)
	text = strings.TrimSpace(text)
	whole, fraction, _ := strings.Cut(text, ".")
	digits := len(strings.TrimLeft(whole, "+-0")) + len(fraction)
	if digits > maxDigits || strings.ContainsAny(fraction, "+-") || !isInteger(whole+fraction) {
		return syntax.NewCall("pg_numeric", x)
	}
	return castTo(syntax.NewString(text), syntax.NewType("numeric", max(digits, 1), len(fraction)))
}

func isInteger(text string) bool {
	_, ok := new(big.Int).SetString(text, 10)
	return ok
}
