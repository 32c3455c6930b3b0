package lake

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/pgmath"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// PostgreSQL never rounds a numeric implicitly. DuckDB does if the common type of two decimals would need more than 38
// digits, and if a string literal takes the type of a decimal:
//
//	SELECT sum(price) FROM t UNION SELECT 0.125      -- DECIMAL(38,2), so 0.125 becomes 0.13
//	SELECT * FROM t WHERE price = '0.125'            -- finds 0.13

// refuseRounding refuses a statement with such a cast, also inside a view.
func (a *Answer) refuseRounding() {
	if a.mayHaveDecimals() && a.conn.RoundsDecimals(a.rewrite.query()) {
		a.rewrite.refusal = fault.Errorf(fault.Unsupported,
			"a numeric would be rounded implicitly: a common type needs more than 38 digits, "+
				"or a string has too many decimal places").
			WithState(wire.ImplicitRounding).
			WithHint("cast the operand with the most digits before the point, as in sum(price)::numeric(20,2); " +
				"write numbers without quotes")
	}
}

// mayHaveDecimals reports whether the statement or its views have a decimal column, parameter, literal or cast.
func (a *Answer) mayHaveDecimals() bool {
	return a.conn.HasDecimals() || a.rewrite.mayHaveDecimals() ||
		slices.ContainsFunc(a.relations.views, func(v view) bool { return v.rewrite.mayHaveDecimals() })
}

func (w *rewrite) mayHaveDecimals() bool {
	for n := range syntax.All[syntax.Node](w.original) {
		if mayBeDecimal(n) {
			return true
		}
	}
	return false
}

// fractionFunctions may return a decimal with a fraction although no argument is a decimal.
var fractionFunctions = []string{
	pgmath.Numeric, "pg_numerics", pgmath.Divide, pgmath.Epoch, string(expr.PgAvg),
	string(expr.PgVarPop), string(expr.PgVarSamp), string(expr.PgStddevPop), string(expr.PgStddevSamp),
}

func mayBeDecimal(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.Literal:
		return n.Kind == syntax.NumberLiteral && strings.Contains(n.Value, ".")
	case *syntax.TypeName:
		return isOne(strings.ToLower(n.Name), "numeric", "decimal", "dec")
	case *syntax.Ident:
		return slices.ContainsFunc(fractionFunctions, n.Is)
	}
	return false
}
