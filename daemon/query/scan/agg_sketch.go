package scan

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/schema"
)

// sketches is approx_count_distinct: a HyperLogLog sketch for each group. The hash function, the number of registers and the
// estimator are DuckDB's, so that the estimate is equal in both engines; see decision 0188.
type sketches struct{ groups []sketch }

// sketch holds, for the hashes with the same low bits, the most trailing zeros in their other bits, plus one.
type sketch [sketchRegisters]uint8

const (
	sketchBits      = 10
	sketchRegisters = 1 << sketchBits
	maxRank         = 64 - sketchBits + 1
)

func (s *sketch) add(hash uint64) {
	register := &s[hash%sketchRegisters]
	*register = max(*register, uint8(bits.TrailingZeros64(hash>>sketchBits|1<<(maxRank-1))+1))
}

// estimate is the improved estimator in Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches", 2017. It
// omits the correction for saturated registers, which matters only near 2^64 values.
func (s *sketch) estimate() int64 {
	var counts [256]float64
	for _, rank := range s {
		counts[rank]++
	}
	if counts[0] == sketchRegisters {
		return 0
	}

	sum := 0.0
	for rank := maxRank - 1; rank > 0; rank-- {
		sum = (sum + counts[rank]) / 2
	}

	empty := counts[0] / sketchRegisters
	sigma := empty
	for weight := 1.0; empty > 0; weight *= 2 {
		empty *= empty
		sigma += empty * weight
	}
	return int64(math.Round(sketchRegisters * sketchRegisters / (2 * math.Ln2) / (sum + sketchRegisters*sigma)))
}

func (s *sketches) grow(n int)   { s.groups = extend(s.groups, n) }
func (s *sketches) Bytes() int64 { return sketchRegisters * int64(cap(s.groups)) }

func (s *sketches) add(groups []int32, n int, v *eval.Vec) {
	hash := hasherOf(v)
	each(groups, n, v, func(g int32, i int) { s.groups[g].add(hash(i)) })
}

func (s *sketches) merge(into []int32, from aggregate) {
	others := from.(*sketches).groups
	for i := range others {
		own := &s.groups[groupAt(into, i)]
		for r, rank := range &others[i] {
			own[r] = max(own[r], rank)
		}
	}
}

var sketchType = &arrow.FixedSizeBinaryType{ByteWidth: sketchRegisters}

func (s *sketches) columns() []arrow.DataType { return []arrow.DataType{sketchType} }

func (s *sketches) save(from, to int) ([]arrow.Array, error) {
	v := &eval.Vec{Typ: sketchType, N: to - from, Strs: eval.Convert(s.groups[from:to], func(s sketch) string { return string(s[:]) })}
	return []arrow.Array{v.Array()}, nil
}

func (s *sketches) load(columns []arrow.Array) {
	s.grow(columns[0].Len())
	for g, registers := range eval.VecOf(columns[0]).Strs {
		copy(s.groups[g][:], registers)
	}
}

func (s *sketches) result() (*eval.Vec, error) {
	counts := eval.Convert(s.groups, func(s sketch) int64 { return s.estimate() })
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
