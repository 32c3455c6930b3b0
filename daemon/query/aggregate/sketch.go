package aggregate

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/schema"
)

// sketches is approx_count_distinct: a HyperLogLog sketch for each group. The hash function, the number of registers
// and the estimator are DuckDB's, so that the estimate is equal in both engines; see
// docs/internals/scans.md#aggregation.
type sketches struct {
	groups []sketch
	held   int64 // bytes of all registers and updates
}

// ranks are the registers of a sketch. They hold, for the hashes with the same low bits, the most trailing zeros in the
// other bits, plus one.
type ranks [sketchRegisters]uint8

// sketch is a list of updates while it is small, so that many small groups need little memory.
type sketch struct {
	dense   *ranks
	updates []uint16 // rank << sketchBits | register
}

const (
	sketchBits      = 10
	sketchRegisters = 1 << sketchBits
	maxRank         = 64 - sketchBits + 1
	maxUpdates      = 32
)

func updateOf(hash uint64) uint16 {
	rank := bits.TrailingZeros64(hash>>sketchBits|1<<(maxRank-1)) + 1
	return uint16(rank<<sketchBits) | uint16(hash%sketchRegisters)
}

func (r *ranks) update(u uint16) {
	r[u%sketchRegisters] = max(r[u%sketchRegisters], uint8(u>>sketchBits))
}

// registers returns a copy of the sketch's registers.
func (s sketch) registers() (r ranks) {
	if s.dense != nil {
		return *s.dense
	}
	for _, u := range s.updates {
		r.update(u)
	}
	return r
}

// estimate is the improved estimator in Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches",
// 2017. It omits the correction for saturated registers, which matters only near 2^64 values.
func (r *ranks) estimate() int64 {
	var counts [256]int
	for _, rank := range r {
		counts[rank]++
	}
	if counts[0] == sketchRegisters {
		return 0
	}

	sum := 0.0
	for rank := maxRank - 1; rank > 0; rank-- {
		sum = (sum + float64(counts[rank])) / 2
	}

	empty := float64(counts[0]) / sketchRegisters
	sigma := empty
	for weight := 1.0; empty > 0; weight *= 2 {
		empty *= empty
		sigma += empty * weight
	}
	return int64(math.Round(sketchRegisters * sketchRegisters / (2 * math.Ln2) / (sum + sketchRegisters*sigma)))
}

func (s *sketches) grow(n int)   { s.groups = extend(s.groups, n) }
func (s *sketches) Bytes() int64 { return 32*int64(len(s.groups)) + s.held }

func (s *sketches) update(g int32, u uint16) {
	own := &s.groups[g]
	switch {
	case own.dense != nil:
		own.dense.update(u)
	case len(own.updates) < maxUpdates:
		own.updates = append(own.updates, u)
		s.held += 4 // with spare capacity
	default:
		s.densify(g).update(u)
	}
}

// densify returns the registers of group g, which it allocates if needed.
func (s *sketches) densify(g int32) *ranks {
	own := &s.groups[g]
	if own.dense == nil {
		s.held += sketchRegisters - 4*int64(len(own.updates))
		*own = sketch{dense: new(own.registers())}
	}
	return own.dense
}

func (s *sketches) add(groups []int32, n int, v *eval.Vec) {
	hash := hasherOf(v)
	if ints := eval.WholeInts(v); ints != nil {
		for i, x := range ints {
			if g := groupAt(groups, i); i == 0 || x != ints[i-1] || g != groupAt(groups, i-1) { // once per run
				s.update(g, updateOf(hash(i)))
			}
		}
		return
	}
	each(groups, n, v, func(g int32, i int) { s.update(g, updateOf(hash(i))) })
}

func (s *sketches) merge(into []int32, from aggregate, rows []int32) {
	for i, g := range into {
		other := from.(*sketches).groups[rows[i]]
		for _, u := range other.updates {
			s.update(g, u)
		}
		if other.dense == nil {
			continue
		}
		own := s.densify(g)
		for r, rank := range other.dense {
			own[r] = max(own[r], rank)
		}
	}
}

var sketchType = &arrow.FixedSizeBinaryType{ByteWidth: sketchRegisters}

func (s *sketches) columns() []arrow.DataType { return []arrow.DataType{sketchType} }

func (s *sketches) save(from, to int) ([]arrow.Array, error) {
	v := &eval.Vec{Typ: sketchType, N: to - from, Strs: eval.Convert(s.groups[from:to], func(s sketch) string {
		r := s.registers()
		return string(r[:])
	})}
	return []arrow.Array{v.Array()}, nil
}

func (s *sketches) load(columns []arrow.Array) {
	s.grow(columns[0].Len())
	for g, registers := range eval.VecOf(columns[0]).Strs {
		for register, rank := range []byte(registers) {
			if rank > 0 {
				s.update(int32(g), uint16(rank)<<sketchBits|uint16(register))
			}
		}
	}
}

func (s *sketches) result() (*eval.Vec, error) {
	counts := eval.Convert(s.groups, func(s sketch) int64 {
		r := s.registers()
		return r.estimate()
	})
	return &eval.Vec{Typ: arrow.PrimitiveTypes.Int64, N: len(counts), Ints: counts}, nil
}

// hasherOf returns a function that computes DuckDB's hash() of value i of v.
func hasherOf(v *eval.Vec) func(i int) uint64 {
	switch eval.PhysicalOf(v.Typ) {
	case eval.PhysicalBool:
		return func(i int) uint64 { return mix(eval.Bit(v.Bools.Has(i))) }
	case eval.PhysicalUint:
		return func(i int) uint64 { return mix(v.Uints[i]) }
	case eval.PhysicalFloat:
		return func(i int) uint64 { return mix(canonicalBits(v.Floats[i], v.Typ)) }
	case eval.PhysicalStr:
		if schema.IsUUID(v.Typ) {
			return func(i int) uint64 { return hashUUID([]byte(v.Strs[i])) }
		}
		return func(i int) uint64 { return hashText(v.Strs[i]) }
	}

	width := v.Typ.(arrow.FixedWidthDataType).BitWidth()
	if t, ok := v.Typ.(*arrow.Decimal128Type); ok {
		if t.Precision > 18 {
			decimals := v.Decimals()
			return func(i int) uint64 { return hashWide(decimals[i]) }
		}
		width = int(t.Precision+8) / 9 * 32
	}
	ints := orderedInts(v)
	mask := uint64(math.MaxUint64) >> (64 - max(32, width))
	return func(i int) uint64 { return mix(uint64(ints[i]) & mask) }
}

const mixFactor = 0xd6e8feb86659fd93

func mix(x uint64) uint64 {
	x = (x ^ x>>32) * mixFactor
	x = (x ^ x>>32) * mixFactor
	return x ^ x>>32
}

// canonicalBits returns the bits of a FLOAT or DOUBLE, which are equal for all zeros and for all NaNs.
func canonicalBits(f float64, t arrow.DataType) uint64 {
	switch {
	case f == 0:
		return 0
	case math.IsNaN(f):
		f = math.Float64frombits(0x7ff8 << 48)
	}
	if t.ID() == arrow.FLOAT32 {
		return uint64(math.Float32bits(float32(f)))
	}
	return math.Float64bits(f)
}

func hashWide(v decimal128.Num) uint64 { return mix(v.LowBits()) ^ mix(uint64(v.HighBits())) }

func hashUUID(b []byte) uint64 {
	return mix(binary.BigEndian.Uint64(b[8:])) ^ mix(binary.BigEndian.Uint64(b)^1<<63)
}

func hashText(s string) uint64 {
	hash := 0xe17a1465 ^ uint64(len(s))*0xc6a4a7935bd1e995
	for s != "" {
		var word [8]byte
		s = s[copy(word[:], s):]
		hash = (hash ^ binary.LittleEndian.Uint64(word[:])) * mixFactor
	}
	return mix(hash)
}
