package eval

import (
	"math"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// finiteRows returns the rows of a date or timestamp vector that are neither null nor infinite.
func finiteRows(x *Vec) Bits {
	if limit := infinity(x.Typ) - 1; within(x.Ints, -limit, limit) {
		return x.Valid
	}
	return Intersect(x.Valid, Fill(len(x.Ints), func(i int) bool { return !isInfinite(x.Typ, x.Ints[i]) }))
}

// epoch binds epoch(x), the seconds since 1970 as a DOUBLE.
func (b *Binder) epoch(e *expr.Expr) (Node, error) {
	x, _, err := b.momentArgument(e, 0)
	if err != nil {
		return nil, err
	}
	return b.infallible(x, double, func(x, out *Vec) {
		out.Valid = finiteRows(x)
		if x.Typ.ID() == arrow.DATE32 {
			out.Floats = Convert(x.Ints, func(days int64) float64 { return float64(days * secondsPerDay) })
		} else {
			out.Floats = Convert(x.Ints, func(v int64) float64 { return float64(v) / microsPerSecond })
		}
	})
}

// epochGrain returns the grain of floor(x), if x is epoch(ts) divided by a whole number. Grafana sends this form of time buckets.
func epochGrain(x Node) grain {
	quotient, ok := x.(*ArithNode)
	if !ok || quotient.Op != expr.Div || quotient.e.Args[0].Op != expr.Call || quotient.e.Args[0].Name != "epoch" {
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
				return fault.Errorf(fault.InvalidArgument, "%s is out of range for %s", e, TypeText(zonedMicros)).WithState(fault.OutOfRange)
			}
		}
		return nil
	}})
}
