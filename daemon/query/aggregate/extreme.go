package aggregate

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format/kern"
)

// extreme is the aggregate state for min or max: the best value so far in each group.
type extreme[T any] struct {
	typ    arrow.DataType
	sign   int // -1: min, +1: max
	values func(*eval.Vec) []T
	order  func(x, y T) int
	clone  func(T) T // returns a copy with its own memory
	store  func(*eval.Vec, []T)
	bestOf func(v *eval.Vec, sign int) T // optional fast path for vectors without nulls
	best   []T
	has    []bool
	held   int64 // bytes of strings

	winners []int32 // memory for improvements; all 0 between calls
}

func newExtreme(t arrow.DataType, isMax bool) extremeState {
	sign := -1
	if isMax {
		sign = +1
	}

	switch eval.PhysicalOf(t) {
	case eval.PhysicalUint:
		return &extreme[uint64]{
			typ:    t,
			sign:   sign,
			order:  cmp.Compare[uint64],
			clone:  same[uint64],
			values: func(v *eval.Vec) []uint64 { return v.Uints },
			store:  func(v *eval.Vec, best []uint64) { v.Uints = best },
		}
	case eval.PhysicalFloat:
		return &extreme[int64]{
			typ:    t,
			sign:   sign,
			order:  cmp.Compare[int64],
			clone:  same[int64],
			values: func(v *eval.Vec) []int64 { return eval.Ranks(v.Floats) },
			store:  func(v *eval.Vec, best []int64) { v.Floats = eval.Convert(best, kern.Unrank) },
			bestOf: func(v *eval.Vec, sign int) int64 { return bestFloat(v.Floats, sign) },
		}
	case eval.PhysicalDec:
		return &extreme[decimal128.Num]{
			typ:    t,
			sign:   sign,
			order:  decimal128.Num.Cmp,
			clone:  same[decimal128.Num],
			values: func(v *eval.Vec) []decimal128.Num { return v.Decimals() },
			store:  func(v *eval.Vec, best []decimal128.Num) { v.Decs = best },
		}
	case eval.PhysicalStr:
		return &extreme[string]{
			typ:    t,
			sign:   sign,
			order:  strings.Compare,
			clone:  strings.Clone,
			values: func(v *eval.Vec) []string { return v.Strs },
			store:  func(v *eval.Vec, best []string) { v.Strs = best },
		}
	case eval.PhysicalBool:
		return &extreme[uint8]{typ: t, sign: sign, order: cmp.Compare[uint8], clone: same[uint8],
			values: eval.BytesOf, store: func(v *eval.Vec, best []uint8) {
				v.Bools = eval.Fill(len(best), func(i int) bool { return best[i] == 1 })
			}}
	}

	return &extreme[int64]{typ: t, sign: sign, order: cmp.Compare[int64], clone: same[int64],
		values: func(v *eval.Vec) []int64 { return v.Ints }, store: func(v *eval.Vec, best []int64) { v.Ints = best },
		bestOf: func(v *eval.Vec, sign int) int64 { return bestInt(v.Ints, sign) }}
}

func bestInt(values []int64, sign int) int64 {
	lo, hi := eval.RangeOfInts(values)
	if sign < 0 {
		return lo
	}
	return hi
}

// bestFloat returns the minimum (sign < 0) or maximum float, as an order-preserving integer (see eval.Ranks). NaN is
// the largest.
func bestFloat(values []float64, sign int) int64 {
	least := int64(math.MaxInt64) // a rank
	most := int64(math.MinInt64)  // a rank
	for ; len(values) >= kern.Vector; values = values[kern.Vector:] {
		vec := (*[kern.Vector]float64)(values)
		numbers := kern.Mask{}
		kern.Compare(&numbers, kern.Eq, vec, vec)
		if lo, hi, ok := kern.MinMaxOf(vec, &numbers); ok {
			least = min(least, kern.Rank(lo))
			most = max(most, kern.Rank(hi))
		}
		if numbers != eval.FullMask {
			most = math.MaxInt64
		}
	}

	for _, f := range values {
		r := kern.Rank(f)
		least = min(least, r)
		most = max(most, r)
	}

	if sign < 0 {
		return least
	}

	return most
}

func same[T any](v T) T { return v }

func (e *extreme[T]) grow(n int) {
	e.best = extend(e.best, n)
	e.has = extend(e.has, n)
}
func (e *extreme[T]) empty() {
	e.best = e.best[:0]
	e.has = e.has[:0]
	e.held = 0
}
func (e *extreme[T]) Bytes() int64 { return int64(len(e.best))*24 + e.held }

func (e *extreme[T]) add(groups []int32, n int, v *eval.Vec) {
	if groups == nil && e.bestOf != nil && n > 0 && v.Valid == nil && !v.One {
		e.put(0, e.bestOf(v, e.sign))
		return
	}
	if eval.PhysicalOf(e.typ) == eval.PhysicalStr { // copies one string for each group
		improved, rows := e.improvements(groups, n, v)
		e.replace(improved, rows, v)
		return
	}
	ints, isInt := any(e).(*extreme[int64])
	if isInt && groups != nil && v.Valid == nil && !v.One {
		if eval.PhysicalOf(e.typ) == eval.PhysicalFloat {
			ints.addFloats(groups, v.Floats)
		} else {
			ints.addInts(groups, v.Ints)
		}
		return
	}
	values := e.values(v)
	each(groups, n, v, func(g int32, i int) { e.put(g, values[i]) })
}

// addFloats is addInts for the ranks of floats.
func (e *extreme[T]) addFloats(groups []int32, values []float64) {
	var ranks [256]int64
	for some := range slices.Chunk(groups, len(ranks)) {
		for i, f := range values[:len(some)] {
			ranks[i] = kern.Rank(f)
		}
		e.addInts(some, ranks[:len(some)])
		values = values[len(some):]
	}
}

// addInts updates each group's min or max with its rows' integers. For min, the comparison inverts the bits of both
// values, which reverses their order.
func (e *extreme[T]) addInts(groups []int32, values []int64) {
	best := any(e.best).([]int64)
	has := e.has[:len(best)]
	turn := int64(min(e.sign, 0))
	for i, g := range groups {
		if v := values[i]; !has[g] || v^turn > best[g]^turn {
			best[g] = v
			has[g] = true
		}
	}
}

// put adds a value that is not a string.
func (e *extreme[T]) put(g int32, v T) {
	if e.improves(g, v) {
		e.best[g] = v
		e.has[g] = true
	}
}

func (e *extreme[T]) improves(g int32, v T) bool {
	return !e.has[g] || e.order(v, e.best[g])*e.sign > 0
}

func (e *extreme[T]) merge(into []int32, from aggregate, rows []int32) {
	o := from.(*extreme[T])
	for i, row := range rows {
		if o.has[row] && e.improves(into[i], o.best[row]) {
			e.keep(into[i], o.best[row])
		}
	}
}

// keep sets group g to a copy of v.
func (e *extreme[T]) keep(g int32, v T) {
	e.held += textBytes(v) - textBytes(e.best[g])
	e.best[g] = e.clone(v)
	e.has[g] = true
}

// textBytes returns the length of a string, and 0 for other values.
func textBytes[T any](v T) int64 {
	s, _ := any(v).(string)
	return int64(len(s))
}

func (e *extreme[T]) columns() []arrow.DataType { return []arrow.DataType{e.typ} }

func (e *extreme[T]) save(from, to int) ([]arrow.Array, error) {
	some := *e
	some.best = e.best[from:to]
	some.has = e.has[from:to]
	v, err := some.result()
	if err != nil {
		return nil, err
	}
	return []arrow.Array{v.Array()}, nil
}

func (e *extreme[T]) load(columns []arrow.Array) {
	v := eval.VecOf(columns[0])
	e.grow(v.N)
	e.add(eval.FirstRows(v.N), v.N, v)
}

func (e *extreme[T]) result() (*eval.Vec, error) {
	n := len(e.best)
	out := &eval.Vec{Typ: e.typ, N: n, Valid: eval.Fill(n, func(i int) bool { return e.has[i] })}
	e.store(out, e.best)
	if out.Bools != nil {
		out.Bools = eval.Intersect(out.Valid, out.Bools)
	}
	return out, nil
}
