package matview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/span"
)

// period is a length of time. One of its fields is set.
type period struct{ seconds, months int64 }

const (
	hour = 60 * 60
	day  = 24 * hour
)

// periods has the units of date_trunc, and the functions whose results are constant within such a unit.
var periods = map[string]period{
	"second":    {seconds: 1},
	"minute":    {seconds: 60},
	"hour":      {seconds: hour},
	"week":      {seconds: 7 * day},
	"day":       {seconds: day},
	"date":      {seconds: day},
	"dayofyear": {seconds: day},
	"dayofweek": {seconds: day},
	"isodow":    {seconds: day},
	"month":     {months: 1},
	"quarter":   {months: 3},
	"year":      {months: 12},

	"pg_year_part": {months: 12},
}

// divides reports whether each period of the length coarser consists of whole periods p. All weeks and time_bucket
// begin on a Monday.
func (p period) divides(coarser period) bool {
	switch {
	case p.months > 0:
		return coarser.months > 0 && coarser.months%p.months == 0
	case coarser.months > 0:
		return day%p.seconds == 0
	}
	return coarser.seconds%p.seconds == 0
}

// timeFunction is an expression whose value is constant during each period of a column.
type timeFunction struct {
	call     *expr.Expr
	period   period
	arg      int  // position of the column
	isStart  bool // its value is the start of the period
	isOrigin bool // its periods count from a fixed instant, and so may ignore the time zone
}

func timeFunctionOf(e *expr.Expr) (f timeFunction, ok bool) {
	f = timeFunction{call: e, arg: len(e.Args) - 1, isStart: true}
	switch {
	case f.arg < 0 || e.Args[f.arg].Op != expr.Column:
	case e.Op == expr.Cast && strings.EqualFold(e.Name, "DATE"):
		f.period = periods["date"]
	case e.Op != expr.Call:
	case f.arg == 0:
		f.period = periods[e.Name]
		f.isStart = e.Name == "date"
	case strings.HasSuffix(e.Name, "date_trunc") && e.Args[0].Op == expr.Literal:
		f.period = periods[strings.TrimSuffix(strings.ToLower(e.Args[0].Lit.Text), "s")]
	case e.Name == "time_bucket" && e.Args[0].Op == expr.Cast && e.Args[0].Args[0].Op == expr.Literal:
		if width, err := span.Parse(strings.ToLower(e.Args[0].Args[0].Lit.Text)); err == nil && width%time.Second == 0 {
			f.period.seconds = int64(width / time.Second)
		}
		f.isOrigin = true
	}
	return f, f.period != period{}
}

// of returns the function of another time.
func (f timeFunction) of(t *expr.Expr) *expr.Expr {
	e := *f.call
	e.Args = slices.Clone(e.Args)
	e.Args[f.arg] = t
	return &e
}

// bucket is a GROUP BY key that rounds a column down, such as date_trunc('hour', ts). It is monotonic.
type bucket struct {
	timeFunction
	column  schema.Field
	isLocal bool // the session's time zone is not UTC
}

func isTime(t arrow.DataType) bool { return t.ID() == arrow.TIMESTAMP || t.ID() == arrow.DATE32 }

// zoneName returns the name of a session's time zone, and "" for UTC under any name.
func zoneName(name string) string {
	if slices.Contains([]string{"UTC", "Etc/UTC", "GMT", "Etc/GMT"}, name) {
		return ""
	}
	return name
}

// bucketOf returns a key as a bucket, or nil.
func bucketOf(key *expr.Expr, source *schema.Schema, zone string) *bucket {
	f, ok := timeFunctionOf(key)
	if !ok || !f.isStart {
		return nil
	}
	b := &bucket{f, source.Fields[source.Index(key.Args[f.arg].Name)], zoneName(zone) != ""}
	if !isTime(b.column.Type) {
		return nil
	}
	return b
}

// coarsened returns e as a function of the bucket's start, if e is constant within each bucket. Otherwise, or for a nil
// bucket, it returns nil.
func (b *bucket) coarsened(e, start *expr.Expr) *expr.Expr {
	f, ok := timeFunctionOf(e)
	if b == nil || !ok || e.Args[f.arg].Name != b.column.Name || !b.period.divides(f.period) ||
		(b.isLocal && (b.isOrigin || f.isOrigin)) {
		return nil
	}
	return f.of(cast(start, b.column.Type))
}

// covering returns a condition on the column that holds for all rows in the buckets with starts from first to last.
// Zone maps can use it.
func (b *bucket) covering(first, last *expr.Expr) *expr.Expr {
	slack := int64(0)
	if b.isLocal { // for changes of the offset
		slack = day
	}
	shifted := func(op expr.Op, t *expr.Expr, seconds int64) *expr.Expr {
		return expr.New(
			op,
			cast(t, b.column.Type),
			cast(expr.Str(fmt.Sprint(seconds, " seconds")), arrow.FixedWidthTypes.MonthDayNanoInterval),
		)
	}
	column := expr.Col(b.column.Name)
	return allOf(
		expr.New(expr.Ge, column, shifted(expr.Sub, first, slack)),
		expr.New(expr.Le, column, shifted(expr.Add, last, b.period.seconds+31*day*b.period.months+slack)),
	)
}

// irregularUntil returns the time of the last change of a zone's offset that falls inside a bucket or inside an hour,
// or zero. Such a bucket has rows of several local hours or days. Most zones had their last such change before 1950.
func (b *bucket) irregularUntil(zone *time.Location) time.Time {
	if b == nil || !b.isLocal || !schema.IsZoned(b.column.Type) {
		return time.Time{}
	}
	step := min(cmp.Or(b.period.seconds, hour), hour)
	key := fmt.Sprint(zone, " ", step)
	last, isKnown := irregularChanges.Load(key)
	if !isKnown {
		last = lastIrregularChange(zone, step)
		irregularChanges.Store(key, last)
	}
	return last.(time.Time)
}

// irregularChanges caches lastIrregularChange for the zones and buckets of views.
var irregularChanges sync.Map

// lastIrregularChange returns the time of the last change of a zone's offset that is not at a multiple of step seconds,
// or zero.
func lastIrregularChange(zone *time.Location, step int64) (last time.Time) {
	const lastYear = 2100
	for t := (time.Time{}).In(zone); t.Year() < lastYear; {
		_, before := t.Zone()
		t = schema.OffsetEnd(t)
		if t.IsZero() {
			break
		}
		_, after := t.Zone()
		if after != before && ((t.Unix()+int64(before))%step != 0 || (t.Unix()+int64(after))%step != 0) {
			last = t
		}
	}
	return last
}
