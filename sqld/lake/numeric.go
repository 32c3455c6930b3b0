package lake

import (
	"slices"

	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// PostgreSQL never rounds a numeric implicitly. DuckDB drops digits after the point if the common type of two decimals would need
// more than 38 digits:
//
//	SELECT sum(price) FROM t UNION SELECT 0.125      -- DECIMAL(38,2), so 0.125 becomes 0.13

// combiningWords are the keywords and functions whose result has the common type of their operands.
var combiningWords = syntax.WordSet("UNION EXCEPT INTERSECT VALUES FULL CASE IF COALESCE IFNULL GREATEST LEAST ARRAY LAG LEAD")

// refuseRounding refuses a statement in which a common type would round, also inside a view.
func (a *Answer) refuseRounding() {
	w := a.rewrite
	combines := w.combines() || slices.ContainsFunc(a.relations.views, func(v view) bool { return v.rewrite.combines() })
	if combines && a.conn.RoundsImplicitly(w.edited.From(a.prefix.End).String()) {
		w.refusal = fault.Errorf(fault.Unsupported, "the common type of two numerics needs more than 38 digits, so values would be rounded").
			WithHint("cast the operand with the most digits before the point, as in sum(price)::numeric(20,2)")
	}
}

// combines reports whether the text has one of the combiningWords.
func (w *rewrite) combines() bool {
	for i := range w.original.Tokens {
		if combiningWords[w.original.Word(i)] {
			return true
		}
	}
	return false
}
