package lake

import (
	"slices"

	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/sqld/duck"
)

// PostgreSQL's numeric without a precision never rounds. Its translation, pg_numeric, is a DECIMAL of up to 38 digits, and DuckDB
// drops digits after the point if the common type of two decimals would need more:
//
//	SELECT floor(x::numeric) FROM t UNION SELECT 1.5      -- DECIMAL(38,0), so 1.5 becomes 2

// refuseRounding refuses a statement with such a cast in which a common type would round. The query starts at token first.
func refuseRounding(conn *duck.Conn, w *rewrite, first int) {
	has := func(words ...string) bool {
		return slices.ContainsFunc(w.original.Tokens, func(t syntax.Token) bool { return slices.ContainsFunc(words, t.Is) })
	}
	isExplicit := slices.ContainsFunc(w.original.Tokens, func(t syntax.Token) bool { return t.Text == "38" }) // as in numeric(38,2)
	if !has("pg_numeric") || !has("union", "except", "intersect", "case", "coalesce", "greatest", "least", "values") || isExplicit {
		return
	}
	if conn.RoundsToWidestDecimal(w.edited.From(first).String()) {
		w.refusal = fault.Errorf(fault.Unsupported, "the common type of two numerics needs more than 38 digits, so values would be rounded").
			WithHint("cast the operand with the most digits before the point, as in floor(x::numeric)::numeric(20)")
	}
}
