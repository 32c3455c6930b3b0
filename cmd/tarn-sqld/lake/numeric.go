package lake

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// PostgreSQL never rounds a numeric implicitly. DuckDB does if the common type of two decimals would need more than 38
// digits, and if a string literal takes the type of a decimal:
//
//	SELECT sum(price) FROM t UNION SELECT 0.125      -- DECIMAL(38,2), so 0.125 becomes 0.13
//	SELECT * FROM t WHERE price = '0.125'            -- finds 0.13

// refuseRounding refuses a statement with such a cast, also inside a view.
func (a *Answer) refuseRounding() {
	if a.mayHaveDecimals() && a.conn.RoundsDecimals(a.rewrite.edited.From(a.prefix.End).String()) {
		a.rewrite.refusal = fault.Errorf(fault.Unsupported,
			"a numeric would be rounded implicitly: a common type needs more than 38 digits, "+
				"or a string has too many decimal places").
			WithHint("cast the operand with the most digits before the point, as in sum(price)::numeric(20,2); " +
				"write numbers without quotes")
	}
}

// mayHaveDecimals reports whether the statement or its views have a decimal column, parameter, literal or cast.
func (a *Answer) mayHaveDecimals() bool {
	inText := func(w *rewrite) bool { return slices.ContainsFunc(w.original.Tokens, mayBeDecimal) }
	return a.conn.HasDecimals() || inText(a.rewrite) ||
		slices.ContainsFunc(a.relations.views, func(v view) bool { return inText(v.rewrite) })
}

func mayBeDecimal(t syntax.Token) bool {
	return (t.Kind == syntax.Number && strings.Contains(t.Text, ".")) ||
		slices.ContainsFunc([]string{"numeric", "decimal", "dec", "pg_numeric", "pg_numerics"}, t.Is)
}
