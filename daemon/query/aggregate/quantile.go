package aggregate

import (
	"iter"
	"math"
	"math/big"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// quantile is an exact quantile. It keeps all values of each group, in 8 bytes each.
type quantile struct {
	spec   *Spec
	values [][]int64 // by group; see orderedInts
	held   int64     // capacity of all groups
}

// orderedInts returns values of at most 64 bits as integers in the same order. NaN is the largest float.
func orderedInts(v *eval.Vec) []int64 {
	switch {
	case eval.PhysicalOf(v.Typ) == eval.PhysicalInt:
		return v.Ints
	case eval.PhysicalOf(v.Typ) == eval.PhysicalFloat:
		return eval.Convert(v.Floats, orderedInt)
	case v.Small != nil:
		return v.Small
	}
	return eval.Convert(v.Decs, func(d decimal128.Num) int64 { return int64(d.LowBits()) })
}

// storeOrderedInts is the inverse of orderedInts.
func storeOrderedInts(v *eval.Vec, ints []int64) {
	switch eval.PhysicalOf(v.Typ) {
	case eval.PhysicalInt:
		v.Ints = ints
	case eval.PhysicalFloat:
		v.Floats = eval.Convert(ints, orderedFloat)
	default:
		v.Small = ints
	}
}

func orderedInt(f float64) int64 {
	if math.IsNaN(f) {
		return math.MaxInt64
	}
	return orderedBits(f)
}

func orderedBits(f float64) int64  { return flipNegative(int64(math.Float64bits(f))) }
func orderedFloat(v int64) float64 { return math.Float64frombits(uint64(flipNegative(v))) }

// flipNegative converts between sign and magnitude and two's complement.
func flipNegative(v int64) int64 { return v ^ v>>63&math.MaxInt64 }

func (q *quantile) grow(n int)   { q.values = extend(q.values, n) }
func (q *quantile) Bytes() int64 { return 24*int64(len(q.values)) + 8*q.held }

// reserve makes room for n more values in group g.
func (q *quantile) reserve(g int32, n int) {
	if old := q.values[g]; len(old)+n > cap(old) {
		q.values[g] = append(make([]int64, 0, max(len(old)+n, 2*len(old))), old...)
		q.held += int64(cap(q.values[g]) - cap(old))
	}
}

func (q *quantile) add(groups []int32, n int, v *eval.Vec) {
	if groups == nil {
		q.reserve(0, n)
	}
	ints := orderedInts(v)
	values := q.values
	step := v.Step()
	for i := range n {
		if v.Null(i) {
			continue
		}
		g := groupAt(groups, i)
		if len(values[g]) == cap(values[g]) {
			q.reserve(g, 1)
		}
		values[g] = append(values[g], ints[i&step])
	}
}

func (q *quantile) merge(into []int32, from aggregate, rows []int32) {
	for i, g := range into {
		values := from.(*quantile).values[rows[i]]
		if q.values[g] == nil {
			q.values[g] = values
			q.held += int64(cap(values))
			continue
		}
		q.reserve(g, len(values))
		q.values[g] = append(q.values[g], values...)
	}
}

func (q *quantile) members(from, to, most int, yield func([]int32, *eval.Vec) bool) bool {
	return yieldMembers(from, to, most, func(g int) iter.Seq[int64] { return slices.Values(q.values[g]) },
		func(groups []int32, ints []int64) bool {
			v := &eval.Vec{Typ: q.spec.Arg.Typ(), N: len(ints)}
			storeOrderedInts(v, ints)
			return yield(groups, v)
		})
}

func (q *quantile) result() (*eval.Vec, error) { return q.spec.quantiles(q.values), nil }

// sharedQuantile is a quantile of the values that another quantile has collected.
type sharedQuantile struct {
	spec  *Spec
	owner *quantile
}

// sharingValues returns a, or a state without memory if a is a quantile whose values are among the earlier states.
func sharingValues(a aggregate, earlier []aggregate) aggregate {
	q, ok := a.(*quantile)
	for i := 0; ok && i < len(earlier); i++ {
		if o, is := earlier[i].(*quantile); is && o.spec.values == q.spec.values &&
			o.spec.Arg.Typ().ID() == q.spec.Arg.Typ().ID() {
			return &sharedQuantile{q.spec, o}
		}
	}
	return a
}

func (*sharedQuantile) grow(int)                          {}
func (*sharedQuantile) add([]int32, int, *eval.Vec)       {}
func (*sharedQuantile) merge([]int32, aggregate, []int32) {}
func (*sharedQuantile) Bytes() int64                      { return 0 }
func (s *sharedQuantile) result() (*eval.Vec, error)      { return s.spec.quantiles(s.owner.values), nil }

// quantiles returns the quantile of each group. It reorders the values.
func (s *Spec) quantiles(groups [][]int64) *eval.Vec {
	out := &eval.Vec{
		Typ:   s.Type,
		N:     len(groups),
		Valid: eval.Fill(len(groups), func(g int) bool { return len(groups[g]) > 0 }),
	}
	ints := make([]int64, len(groups))
	fraction, _ := s.fraction.Float64()
	for g := range out.Valid.All {
		values := groups[g]
		if s.op == expr.QuantileDisc {
			ints[g] = nthSmallest(values, discreteIndex(len(values), s.fraction))
			continue
		}
		position := float64(float64(len(values)-1) * fraction)
		ints[g] = s.interpolate(values, int(position), position-math.Floor(position))
	}
	storeOrderedInts(out, ints)
	return out
}

// discreteIndex returns the index of the first of n sorted values that covers the fraction.
func discreteIndex(n int, fraction *big.Rat) int {
	index := big.NewInt(int64(n))
	index.Mul(index, fraction.Num()).Sub(index, big.NewInt(1))
	return max(0, int(index.Div(index, fraction.Denom()).Int64()))
}

// interpolate returns the value at position i + weight in sort order, as an ordered integer of the result type.
func (s *Spec) interpolate(values []int64, i int, weight float64) int64 {
	lo := nthSmallest(values, i)
	hi := lo
	if weight > 0 {
		hi = nthSmallest(values, i+1)
	}

	physical := eval.PhysicalOf(s.Arg.Typ())
	x := float64(lo)
	y := float64(hi)
	if physical == eval.PhysicalFloat {
		x = orderedFloat(lo)
		y = orderedFloat(hi)
	}

	switch { // DuckDB's formulas, to the last digit
	case physical != eval.PhysicalInt && weight == 0:
		return lo
	case physical == eval.PhysicalDec:
		return int64(math.FMA(y-x, weight, x))
	case s.Type.ID() == arrow.FLOAT32:
		return orderedBits(float64(float32(math.FMA(y-x, weight, x))))
	}
	return orderedBits(math.FMA(x, 1-weight, y*weight))
}

// nthSmallest returns the value that sorting would move to index n, by radix selection in linear time. It reorders the
// values.
func nthSmallest(values []int64, n int) int64 {
	const digitBits = 9
	const few = 48
	for len(values) > few {
		lo, hi := eval.RangeOfInts(values)
		shift := max(0, bits.Len64(uint64(hi-lo))-digitBits)
		digitOf := func(v int64) uint64 { return uint64(v-lo) >> (shift & 63) % (1 << digitBits) }
		var counts [1 << digitBits]int
		for _, v := range values {
			counts[digitOf(v)]++
		}

		digit := uint64(0)
		for ; n >= counts[digit]; digit++ {
			n -= counts[digit]
		}
		if shift == 0 {
			return lo + int64(digit)
		}

		kept := 0
		for i, v := range values {
			if digitOf(v) == digit {
				values[i] = values[kept]
				values[kept] = v
				kept++
			}
		}
		values = values[:kept]
	}

	slices.Sort(values)
	return values[n]
}
