package eval

import (
	"slices"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/internal/schema"
)

// Physical is the representation in which values are computed. All column types map to seven physical types, so each
// operation has at most seven implementations.
type Physical uint8

// The physical types.
const (
	PhysicalInt    Physical = iota // integers except uint64, dates, times, timestamps, durations
	PhysicalUint                   // uint64
	PhysicalFloat                  // floats of all widths
	PhysicalDec                    // decimals: the unscaled value
	PhysicalStr                    // strings, bytes, UUIDs and JSON
	PhysicalBool                   // booleans
	PhysicalNested                 // lists, structs, maps and intervals, which are only passed through
)

// PhysicalOf returns the physical type of the values of t.
func PhysicalOf(t arrow.DataType) Physical {
	switch t.ID() {
	case arrow.INT8, arrow.INT16, arrow.INT32, arrow.INT64, arrow.DATE32, arrow.TIMESTAMP:
		return PhysicalInt
	case arrow.UINT64:
		return PhysicalUint
	case arrow.FLOAT16, arrow.FLOAT32, arrow.FLOAT64:
		return PhysicalFloat
	case arrow.DECIMAL128:
		return PhysicalDec
	case arrow.STRING, arrow.BINARY, arrow.FIXED_SIZE_BINARY:
		return PhysicalStr
	case arrow.BOOL:
		return PhysicalBool
	}

	switch {
	case !schema.HasOrder(t) && !schema.IsJSON(t):
		return PhysicalNested
	case t.ID() == arrow.EXTENSION:
		return PhysicalStr
	}
	return PhysicalInt
}

// Vec holds the values of one expression for N rows. The slice of its physical type has one value per row, or a single
// constant if One is set. Values of null rows are arbitrary, but false in Bools. A Vec is immutable once shared, and
// its slices may share memory with an Arrow array.
type Vec struct {
	Typ   arrow.DataType
	N     int
	One   bool // a constant: one value for all rows
	Valid Bits // nil: no nulls

	Ints   []int64
	Uints  []uint64
	Floats []float64
	Decs   []decimal128.Num // unscaled; use Decimals
	Small  []int64          // unscaled, if all values fit 64 bits; then Decs may be nil
	Strs   []string
	Bools  Bits
	arr    arrow.Array // PhysicalNested

	Second *Vec // the second argument of an aggregate, such as arg_max
}

// Step returns an index mask: v.Ints[i&v.Step()] is the value of row i, also for a constant.
func (v *Vec) Step() int {
	if v.One {
		return 0
	}
	return -1
}

// Null reports whether row i is null.
func (v *Vec) Null(i int) bool { return v.Valid != nil && !v.Valid.Has(i&v.Step()) }

// Decimals returns the unscaled values of a decimal Vec.
func (v *Vec) Decimals() []decimal128.Num {
	if v.Decs == nil && v.Small != nil {
		v.Decs = Convert(v.Small, decimal128.FromI64)
	}
	return v.Decs
}

// Narrow returns the unscaled values of a decimal Vec as 64-bit integers, or nil if they may
// not fit.
func (v *Vec) Narrow() []int64 {
	if v.Small == nil && len(v.Decs) == 1 && fitsInt64(v.Decs[0]) {
		return []int64{int64(v.Decs[0].LowBits())}
	}
	return v.Small
}

// addNarrow sets Small if all of Decs fit 64 bits, so that later operators take their fast paths.
func (v *Vec) addNarrow() {
	if v.Decs != nil && !slices.ContainsFunc(v.Decs, exceedsInt64) {
		v.Small = Convert(v.Decs, lowBits)
	}
}

// rowBits expands a constant vector's bitmap (v.Valid or v.Bools) to one bit per row. For other vectors it returns b.
func (v *Vec) rowBits(b Bits) Bits {
	if b == nil || !v.One {
		return b
	}
	if b.Has(0) {
		return allBits(v.N)
	}
	return NewBits(v.N)
}

// Validity returns the rows that are not null; nil means all.
func (v *Vec) Validity() Bits { return v.rowBits(v.Valid) }

// Truth returns the rows in which a boolean vector is true.
func (v *Vec) Truth() Bits { return v.rowBits(v.Bools) }

// Nulls returns a constant null of type t over n rows.
func Nulls(t arrow.DataType, n int) *Vec {
	v := &Vec{Typ: t, N: n, One: true, Valid: Bits{0}}
	switch PhysicalOf(t) {
	case PhysicalInt:
		v.Ints = []int64{0}
	case PhysicalUint:
		v.Uints = []uint64{0}
	case PhysicalFloat:
		v.Floats = []float64{0}
	case PhysicalDec:
		v.Decs = []decimal128.Num{{}}
	case PhysicalStr:
		v.Strs = []string{""}
	case PhysicalBool:
		v.Bools = Bits{0}
	}

	return v
}

// boolVec returns a boolean vector with n rows. A nil valid means no nulls.
func boolVec(n int, truth, valid Bits) *Vec {
	return &Vec{Typ: arrow.FixedWidthTypes.Boolean, N: n, Bools: Intersect(valid, truth), Valid: valid}
}

// VecOf returns the values of an array. 64-bit integers, float64, decimals and the bytes of
// strings share its memory.
func VecOf(a arrow.Array) *Vec {
	v := &Vec{Typ: a.DataType(), N: a.Len(), Valid: validityOf(a)}
	if PhysicalOf(v.Typ) == PhysicalNested {
		v.arr = a
		return v
	}

	switch a := a.(type) {
	case *array.Int8:
		v.Ints = widen(a.Int8Values())
	case *array.Int16:
		v.Ints = widen(a.Int16Values())
	case *array.Int32:
		v.Ints = widen(a.Int32Values())
	case *array.Int64:
		v.Ints = a.Int64Values()
	case *array.Uint8:
		v.Ints = widen(a.Uint8Values())
	case *array.Uint16:
		v.Ints = widen(a.Uint16Values())
	case *array.Uint32:
		v.Ints = widen(a.Uint32Values())
	case *array.Uint64:
		v.Uints = a.Uint64Values()
	case *array.Date32:
		v.Ints = widen(a.Date32Values())
	case *array.Time32:
		v.Ints = widen(a.Time32Values())
	case *array.Time64:
		v.Ints = widen(a.Time64Values())
	case *array.Timestamp:
		v.Ints = asInt64(a.TimestampValues())
	case *array.Duration:
		v.Ints = widen(a.DurationValues())
	case *array.Float16:
		v.Floats = make([]float64, a.Len())
		for i := range v.Floats {
			v.Floats[i] = schema.HalfFloat(a.Value(i))
		}
	case *array.Float32:
		v.Floats = make([]float64, a.Len())
		for i, f := range a.Float32Values() {
			v.Floats[i] = float64(f)
		}
	case *array.Float64:
		v.Floats = a.Float64Values()
	case *array.Decimal128:
		v.Decs = a.Values()
	case *array.String:
		v.Strs = make([]string, a.Len())
		for i := range v.Strs {
			v.Strs[i] = a.Value(i)
		}
	case *array.Binary:
		v.Strs = make([]string, a.Len())
		for i := range v.Strs {
			v.Strs[i] = ViewString(a.Value(i))
		}
	case *array.FixedSizeBinary:
		v.Strs = make([]string, a.Len())
		for i := range v.Strs {
			v.Strs[i] = ViewString(a.Value(i))
		}
	case array.ExtensionArray:
		v.Strs = VecOf(a.Storage()).Strs
	case *array.Boolean:
		if a.Len() > 0 {
			v.Bools = Intersect(v.Valid, copyBits(a.Data().Buffers()[1].Bytes(), a.Data().Offset(), a.Len()))
		}
	}

	return v
}

func widen[T int8 | int16 | int32 | int64 | uint8 | uint16 | uint32 | arrow.Date32 | arrow.Time32 | arrow.Time64 |
	arrow.Duration](in []T) []int64 {
	out := make([]int64, len(in))
	for i, v := range in {
		out[i] = int64(v)
	}
	return out
}

// asInt64 returns timestamps as integers, in the same memory.
func asInt64(in []arrow.Timestamp) []int64 {
	return unsafe.Slice((*int64)(unsafe.Pointer(unsafe.SliceData(in))), len(in))
}

// ViewString returns b as a string without a copy. The bytes must not change afterwards.
func ViewString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func validityOf(a arrow.Array) Bits {
	if a.NullN() == 0 {
		return nil
	}
	return copyBits(a.NullBitmapBytes(), a.Data().Offset(), a.Len())
}

// copyBits returns n bits of an Arrow bitmap, starting at bit offset.
func copyBits(src []byte, offset, n int) Bits {
	out := NewBits(n)
	if n > 0 && offset%8 == 0 {
		src = src[offset/8:]
		for i := range (n + 7) / 8 {
			out[i/8] |= uint64(src[i]) << (i % 8 * 8)
		}
		out.trim(n)
		return out
	}
	for i := range n {
		j := offset + i
		out[i>>6] |= uint64(src[j>>3]>>(j&7)&1) << (i & 63)
	}
	return out
}

// Array returns v as an Arrow array with a value for each row.
func (v *Vec) Array() arrow.Array {
	v = v.Expand()
	if v.arr != nil {
		return v.arr
	}

	if a := arrayOfVec(v); a != nil {
		return a
	}

	if t, ok := v.Typ.(arrow.ExtensionType); ok {
		storage := *v
		storage.Typ = t.StorageType()
		return array.NewExtensionArrayWithStorage(t, storage.Array())
	}

	b := array.NewBuilder(Mem, v.Typ)
	defer b.Release()
	b.Reserve(v.N)
	switch b := b.(type) {
	case *array.Int8Builder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.Int16Builder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.Int32Builder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.Int64Builder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.Uint8Builder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.Uint16Builder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.Uint32Builder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.Date32Builder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.Time32Builder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.Time64Builder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.TimestampBuilder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.DurationBuilder:
		narrow(v, b.UnsafeAppend, b.UnsafeAppendBoolToBitmap)
	case *array.Uint64Builder:
		appendAll(v, v.Uints, b.Append, b.AppendNull)
	case *array.Float16Builder:
		appendAll(v, v.Floats, func(f float64) { half, _ := schema.ToHalf(f); b.Append(half) }, b.AppendNull)
	case *array.Float32Builder:
		appendAll(v, v.Floats, func(f float64) { b.Append(float32(f)) }, b.AppendNull)
	case *array.Float64Builder:
		appendAll(v, v.Floats, b.Append, b.AppendNull)
	case *array.Decimal128Builder:
		appendAll(v, v.Decimals(), b.Append, b.AppendNull)
	case *array.StringBuilder:
		appendAll(v, v.Strs, b.Append, b.AppendNull)
	case *array.BinaryBuilder:
		appendAll(v, v.Strs, b.AppendString, b.AppendNull)
	case *array.FixedSizeBinaryBuilder:
		appendAll(v, v.Strs, func(s string) { b.Append([]byte(s)) }, b.AppendNull)
	case *array.BooleanBuilder:
		for i := range v.N {
			if v.Null(i) {
				b.AppendNull()
			} else {
				b.Append(v.Bools.Has(i))
			}
		}
	default:
		panic("BUG: no array of type " + v.Typ.String())
	}

	return b.NewArray()
}

// narrow appends v's integers, converted to the narrower type T.
func narrow[T ~int8 | ~int16 | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32](
	v *Vec, appendValue func(T), appendBit func(bool),
) {
	for i, x := range v.Ints {
		if v.Null(i) {
			appendBit(false)
			continue
		}
		appendValue(T(x))
	}
}

func appendAll[T any](v *Vec, values []T, appendValue func(T), appendNull func()) {
	for i, x := range values {
		if v.Null(i) {
			appendNull()
			continue
		}
		appendValue(x)
	}
}

// Expand converts a constant to a vector with one value per row. Other vectors are unchanged.
func (v *Vec) Expand() *Vec {
	if !v.One {
		return v
	}
	return v.Pick(make([]int32, v.N))
}

// Take returns the given rows of v. A constant remains a constant.
func (v *Vec) Take(rows []int32) *Vec {
	if v.One {
		c := *v
		c.N = len(rows)
		return &c
	}
	return v.Pick(rows)
}

// Pick returns a vector with v's values at the given indexes. Unlike Take, it also expands a constant to one value per
// row.
func (v *Vec) Pick(rows []int32) *Vec {
	out := &Vec{Typ: v.Typ, N: len(rows)}
	if v.Valid != nil {
		out.Valid = Fill(len(rows), func(i int) bool { return v.Valid.Has(int(rows[i])) })
	}

	switch PhysicalOf(v.Typ) {
	case PhysicalInt:
		out.Ints = Gather(v.Ints, rows)
	case PhysicalUint:
		out.Uints = Gather(v.Uints, rows)
	case PhysicalFloat:
		out.Floats = Gather(v.Floats, rows)
	case PhysicalDec:
		if v.Small != nil {
			out.Small = Gather(v.Small, rows)
		} else {
			out.Decs = Gather(v.Decs, rows)
		}
	case PhysicalStr:
		out.Strs = Gather(v.Strs, rows)
	case PhysicalBool:
		out.Bools = Fill(len(rows), func(i int) bool { return v.Bools.Has(int(rows[i])) })
	case PhysicalNested:
		if v.One {
			out.arr = schema.UncheckedNulls(Mem, v.Typ, len(rows)) // the only nested constant
			break
		}
		out.arr = TakeArray(v.arr, rows)
	}

	return out
}

// Gather returns the values of in at the given rows.
func Gather[T any, R int32 | int64](in []T, rows []R) []T {
	out := make([]T, len(rows))
	for i, r := range rows {
		out[i] = in[r]
	}
	return out
}

// Ranks converts floats to integers with the same order, called ranks. All NaNs share the highest rank, and -0 equals
// 0. Floats are compared, grouped, counted and sorted by rank, so that no other code must handle NaN.
func Ranks(floats []float64) []int64 {
	out := make([]int64, len(floats))
	for i, f := range floats {
		out[i] = kern.Rank(f)
	}
	return out
}

// WholeInts returns v's values as a plain int64 slice, or nil if v is a constant, has nulls or is not stored as
// integers.
func WholeInts(v *Vec) []int64 {
	switch {
	case v.Valid != nil || v.One:
		return nil
	case PhysicalOf(v.Typ) == PhysicalInt:
		return v.Ints
	}
	return v.Small
}
