package eval

import (
	"math"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
)

// signedYear is the year in PostgreSQL, which has no year 0: 1 BC is -1.
var signedYear = ofDate(func(t time.Time) int {
	if t.Year() < 1 {
		return -yearOfEra(t)
	}
	return t.Year()
})

// postgresYear binds pg_year_part(x), which is PostgreSQL's date_part('year', x).
func (b *Binder) postgresYear(e *expr.Expr) (Node, error) {
	x, err := b.operand(e.Args[0])
	if err != nil {
		return nil, err
	}
	if FamilyOf(x.Typ()) != Timestamps || IsNull(x) {
		return nil, unsupported(e, "needs a date or a timestamp")
	}

	zone := time.UTC
	if schema.IsZoned(x.Typ()) {
		zone = b.zone()
	}
	apply := neverFailing(func(x, out *Vec) {
		years := convertByTable(periodsOf(x, signedYear.seconds, zone), signedYear.of)
		out.Floats = Convert(years, func(year int64) float64 { return float64(year) })
		keepInfinity(x, out)
	})
	return b.fold(&funcNode{x: x, t: double, grain: grainOver(x, signedYear.seconds, zone), apply: apply})
}

// keepInfinity makes the results for infinite dates and timestamps infinite floats.
func keepInfinity(x, out *Vec) {
	if isAllFinite(x) {
		return
	}
	for i, v := range x.Ints {
		if isInfinite(x.Typ, v) {
			out.Floats[i] = math.Copysign(math.Inf(1), float64(v))
		}
	}
}

// postgresTimeText binds pg_time_text(x), the text of a date or timestamp with the era at its end.
func (b *Binder) postgresTimeText(e *expr.Expr) (Node, error) {
	x, err := b.operand(e.Args[0])
	if err != nil {
		return nil, err
	}
	x, err = b.Cast(x, varchar)
	if err != nil {
		return nil, err
	}
	return b.infallible(x, varchar, func(x, out *Vec) { out.Strs = Convert(x.Strs, withEraLast) })
}

func withEraLast(text string) string {
	if day, clock, isBC := strings.Cut(text, " (BC)"); isBC {
		return day + clock + " BC"
	}
	return text
}
