package eval

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

func isAllFinite(x *Vec) bool {
	limit := convert.Infinity(x.Typ) - 1
	return within(x.Ints, -limit, limit)
}

// finiteRows returns the rows of a date or timestamp vector that are neither null nor infinite.
func finiteRows(x *Vec) Bits {
	if isAllFinite(x) {
		return x.Valid
	}
	return Intersect(x.Valid, Fill(len(x.Ints), func(i int) bool { return !isInfinite(x.Typ, x.Ints[i]) }))
}

// epoch binds epoch(x), the seconds since 1970 as a DOUBLE. That of infinity is null, except in pg_epoch_part.
func (b *Binder) epoch(e *expr.Expr) (Node, error) {
	if x, y := b.subtractedTimestamps(e.Args[0]); x != nil {
		return b.epochOfDifference(e, x, y)
	}

	x, _, err := b.momentArgument(e, 0)
	if err != nil {
		return nil, err
	}
	return b.infallible(x, double, func(x, out *Vec) {
		if x.Typ.ID() == arrow.DATE32 {
			out.Floats = Convert(x.Ints, func(days int64) float64 { return float64(days * secondsPerDay) })
		} else {
			out.Floats = Convert(x.Ints, func(v int64) float64 { return float64(v) / microsPerSecond })
		}
		if e.Name == "epoch" {
			out.Valid = finiteRows(x)
		} else {
			keepInfinity(x, out)
		}
	})
}

// subtractedTimestamps returns the operands of e if it subtracts two TIMESTAMP values, or nil. Operands with calls are
// not bound here, because the caller would bind them again at each level of nesting.
func (b *Binder) subtractedTimestamps(e *expr.Expr) (x, y Node) {
	if e.Op != expr.Sub || expr.Contains(e, func(e *expr.Expr) bool { return e.Op == expr.Call }) {
		return nil, nil
	}
	args, err := b.operands(e.Args)
	if err != nil ||
		slices.ContainsFunc(args, func(n Node) bool { return IsNull(n) || !arrow.TypeEqual(n.Typ(), micros) }) {
		return nil, nil // the caller reports the error
	}
	return args[0], args[1]
}

// epochOfDifference binds epoch(x - y), the seconds between two timestamps.
func (b *Binder) epochOfDifference(e *expr.Expr, x, y Node) (Node, error) {
	difference := &callNode{
		args:  []Node{x, y},
		t:     double,
		apply: func(args []*Vec) *Vec { return secondsBetween(args[0], args[1]) },
	}
	return b.fold(&funcNode{x: difference, t: double, mayFail: true, apply: func(x, out *Vec, live Bits) error {
		out.Floats = x.Floats
		for i, seconds := range x.Floats {
			switch {
			case math.IsNaN(seconds) && isLive(x, i, live):
				return fault.Errorf(fault.InvalidArgument, "%s: cannot subtract infinite timestamps", e).
					WithState(fault.InvalidValue)
			case math.IsInf(seconds, 0) && isLive(x, i, live):
				return fault.Errorf(fault.InvalidArgument, "%s: the difference is out of range", e).
					WithState(fault.InvalidText)
			}
		}
		return nil
	}})
}

// secondsBetween returns x - y in seconds: NaN if a timestamp is infinite, and +Inf if the microseconds overflow. Like
// DuckDB, it converts the whole days and the rest separately.
func secondsBetween(x, y *Vec) *Vec {
	const microsPerDay = secondsPerDay * microsPerSecond
	out, n := result(double, x, y)
	out.Floats = make([]float64, n)
	limit := convert.Infinity(micros)
	for i := range out.Floats {
		to := x.Ints[i&x.Step()]
		from := y.Ints[i&y.Step()]
		switch d := to - from; {
		case max(to, from) >= limit || min(to, from) <= -limit:
			out.Floats[i] = math.NaN()
		case (to^from)&(to^d) < 0:
			out.Floats[i] = math.Inf(1)
		default:
			out.Floats[i] = float64(d/microsPerDay*secondsPerDay) + float64(d%microsPerDay)/microsPerSecond
		}
	}
	return out
}

// diffUnits are the units of date_diff that depend on no calendar, in microseconds.
var diffUnits = map[string]int64{"millisecond": 1000, "second": microsPerSecond}

// dateDiff binds date_diff('unit', from, to), the number of boundaries of the unit between two timestamps. It is null
// if one is infinite.
func (b *Binder) dateDiff(e *expr.Expr) (Node, error) {
	name, err := b.textArgument(e, 0)
	if err != nil {
		return nil, err
	}
	unit, ok := diffUnits[strings.TrimSuffix(strings.ToLower(name), "s")]
	if !ok {
		return nil, unsupported(e, "does not support this unit")
	}
	from, _, err := b.momentArgument(e, 1)
	if err != nil {
		return nil, err
	}
	to, _, err := b.momentArgument(e, 2)
	if err != nil {
		return nil, err
	}
	if from.Typ().ID() != arrow.TIMESTAMP || !sameType(from.Typ(), to.Typ()) {
		return nil, unsupported(e, "needs two timestamps of the same type")
	}

	boundaries := &callNode{
		args:  []Node{from, to},
		t:     bigint,
		apply: func(args []*Vec) *Vec { return boundariesBetween(args[0].Expand(), args[1].Expand(), unit) },
	}
	if !schema.IsZoned(from.Typ()) {
		return b.fold(boundaries)
	}
	// With time zones, DuckDB subtracts microseconds.
	return b.fold(&funcNode{x: boundaries, t: bigint, mayFail: true, apply: func(x, out *Vec, live Bits) error {
		out.Ints = x.Ints
		for i, n := range x.Ints {
			if _, fits := MulInt(n, unit); !fits && isLive(x, i, live) {
				return Overflow(e.String(), bigint)
			}
		}
		return nil
	}})
}

func boundariesBetween(from, to *Vec, unit int64) *Vec {
	out := &Vec{Typ: bigint, N: from.N, Valid: Intersect(finiteRows(from), finiteRows(to)), Ints: make([]int64, from.N)}
	for i := range out.Ints {
		out.Ints[i] = floorDiv(to.Ints[i], unit) - floorDiv(from.Ints[i], unit)
	}
	return out
}

// epochGrain returns the grain of floor(x), if x is epoch(ts) divided by a whole number. Grafana sends this form of
// time buckets.
func epochGrain(x Node) grain {
	quotient, ok := x.(*ArithNode)
	if !ok || quotient.Op != expr.Div || !isEpoch(quotient.e.Args[0]) {
		return grain{}
	}
	epoch, ok := quotient.X.(*funcNode)
	if !ok || !isConst(quotient.Y) {
		return grain{}
	}

	seconds := quotient.Y.(*ConstNode).V.Floats[0]
	if seconds < 1 || seconds > math.MaxInt32 || seconds != math.Floor(seconds) {
		return grain{}
	}
	return grainOver(epoch.x, int64(seconds), time.UTC)
}

func isEpoch(e *expr.Expr) bool {
	return e.Op == expr.Call && (e.Name == "epoch" || e.Name == "pg_epoch_part")
}

// toTimestamp binds to_timestamp(seconds).
func (b *Binder) toTimestamp(e *expr.Expr) (Node, error) {
	x, err := b.numberArgument(e)
	if err == nil {
		x, err = b.Cast(x, double)
	}
	if err != nil {
		return nil, err
	}

	return b.fold(&funcNode{x: x, t: zonedMicros, mayFail: true, apply: func(x, out *Vec, live Bits) error {
		out.Ints = make([]int64, len(x.Floats))
		for i, seconds := range x.Floats {
			v := math.RoundToEven(seconds * microsPerSecond)
			if math.Abs(v) < 1<<63 {
				out.Ints[i] = int64(v)
			} else if isLive(x, i, live) {
				return fault.Errorf(fault.InvalidArgument, "%s is out of range for %s", e, TypeText(zonedMicros)).
					WithState(fault.OutOfRange)
			}
		}
		return nil
	}})
}
