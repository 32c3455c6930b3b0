package eval

import (
	"math"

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
