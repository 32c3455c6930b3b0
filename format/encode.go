package format

import (
	"slices"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/internal/schema"
)

// The type of a column defines the order of its parts in a page:
//
//	validity bits, then
//	bool            bits
//	words           integers
//	decimal         wide integers
//	interval        wide integers: months, days and nanoseconds, from the low bits on
//	string, binary  strings; json too; fixed[n] and uuid too, all of one length
//	struct          nothing
//	list, map       lengths (Word32)
//
// The fields, elements, keys and values of a nested type have pages of their own; see subcolumn.go.

// putColumn encodes Arrow array a into the current page, without its children. The array must have one of Tarn's column
// types and may be a slice.
func putColumn(e *codec.Encoder, a arrow.Array) error {
	if err := putValidity(e, a); err != nil {
		return err
	}

	switch a := schema.Storage(a).(type) {
	case *array.Boolean:
		return putBools(e, a)
	case *array.String:
		return e.PutStrings(stringsOf(a, a.ValueOffsets(), a.ValueBytes()))
	case *array.Binary:
		return e.PutStrings(stringsOf(a, a.ValueOffsets(), a.ValueBytes()))
	case *array.FixedSizeBinary:
		return putFixed(e, a)
	case *array.Decimal128, *array.MonthDayNanoInterval:
		return e.PutWide(fillNullsWide(a))
	case *array.Struct:
		return nil
	case array.ListLike:
		return putLengths(e, a)
	}

	return putWords(e, a)
}

func putValidity(e *codec.Encoder, a arrow.Array) error {
	if a.NullN() == 0 {
		return e.PutBits(ones(a.Len()), a.Len())
	}
	return e.PutBits(bitmapOf(a.NullBitmapBytes(), a), a.Len())
}

// ones returns a bitmap with n set bits.
func ones(n int) []byte {
	b := make([]byte, (n+7)/8)
	for i := range b {
		b[i] = 0xff
	}
	return b
}

// bitmapOf copies the bits of array a's rows from an Arrow bitmap into a new bitmap that starts at bit 0.
func bitmapOf(bits []byte, a arrow.Array) []byte {
	out := make([]byte, (a.Len()+7)/8)
	if len(out) > 0 {
		bitutil.CopyBitmap(bits, a.Data().Offset(), a.Len(), out, 0)
	}
	return out
}

// putBools encodes a boolean array. Null rows are stored as false, or as true if all other values are true.
func putBools(e *codec.Encoder, a *array.Boolean) error {
	if a.Len() == 0 {
		return e.PutBits(nil, 0)
	}
	v := bitmapOf(a.Data().Buffers()[1].Bytes(), a)
	if a.NullN() == 0 {
		return e.PutBits(v, a.Len())
	}
	valid := bitmapOf(a.NullBitmapBytes(), a)
	for i := range v {
		v[i] &= valid[i]
	}
	if slices.Equal(v, valid) {
		v = ones(a.Len())
	}
	return e.PutBits(v, a.Len())
}

func putWords(e *codec.Encoder, a arrow.Array) error {
	signed := true
	switch a.DataType().ID() {
	case arrow.FLOAT32:
		return codec.PutFloats(e, fillNulls[uint32](a))
	case arrow.FLOAT64:
		return codec.PutFloats(e, fillNulls[uint64](a))
	case arrow.UINT8, arrow.UINT16, arrow.UINT32, arrow.UINT64, arrow.FLOAT16:
		signed = false
	}

	switch a.DataType().(arrow.FixedWidthDataType).BitWidth() {
	case 8:
		return codec.PutInts(e, fillNulls[uint8](a), signed)
	case 16:
		return codec.PutInts(e, fillNulls[uint16](a), signed)
	case 32:
		return codec.PutInts(e, fillNulls[uint32](a), signed)
	}

	return codec.PutInts(e, fillNulls[uint64](a), signed)
}

// fillNulls returns a fixed-width array's values with the nulls filled in. A null repeats the previous value, and
// leading nulls take the first value, so that nulls compress well. The result may share the memory of a.
func fillNulls[T kern.Uint](a arrow.Array) []T {
	v := valueWords[T](a, 1)
	if a.NullN() == 0 {
		return v
	}

	v = slices.Clone(v)
	prev := v[firstValid(a)]
	if a.NullN() == len(v) {
		prev = 0
	}

	for i := range v {
		if a.IsNull(i) {
			v[i] = prev
		}
		prev = v[i]
	}

	return v
}

// valueWords returns Arrow array a's value buffer as a slice of T; per is the number of elements in each row.
func valueWords[T kern.Uint](a arrow.Array, per int) []T {
	if a.Len() == 0 {
		return nil
	}
	b := a.Data().Buffers()[1].Bytes()
	all := unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(b))), len(b)*8/kern.Bits[T]())
	return all[a.Data().Offset()*per:][:a.Len()*per]
}

// firstValid returns the first row that is not null, or 0.
func firstValid(a arrow.Array) int {
	for i := range a.Len() {
		if a.IsValid(i) {
			return i
		}
	}
	return 0
}

// fillNullsWide is like fillNulls for a decimal or interval array, which has two words in each row.
func fillNullsWide(a arrow.Array) []uint64 {
	v := valueWords[uint64](a, 2)
	if a.NullN() == 0 {
		return v
	}

	v = slices.Clone(v)
	first := firstValid(a)
	lo := v[2*first]
	hi := v[2*first+1]
	if a.NullN() == a.Len() {
		lo = 0
		hi = 0
	}

	for i := range a.Len() {
		if a.IsNull(i) {
			v[2*i] = lo
			v[2*i+1] = hi
		}
		lo = v[2*i]
		hi = v[2*i+1]
	}

	return v
}

// stringsOf returns a string or binary array in the form that the encoder takes. data starts at offsets[0].
func stringsOf(a arrow.Array, offsets []int32, data []byte) codec.Strings {
	if a.Len() == 0 {
		return codec.Strings{Offsets: []int32{0}}
	}
	s := codec.Strings{Offsets: rebaseOffsets(offsets), Data: data}
	if a.NullN() > 0 {
		s.Null = a.IsNull
	}
	return s
}

// rebaseOffsets shifts a sliced Arrow array's offsets so that they start at 0.
func rebaseOffsets(offsets []int32) []int32 {
	if offsets[0] == 0 {
		return offsets
	}
	out := make([]int32, len(offsets))
	for i, o := range offsets {
		out[i] = o - offsets[0]
	}
	return out
}

// putFixed encodes fixed-width binary values. Nulls are written as zero bytes.
func putFixed(e *codec.Encoder, a *array.FixedSizeBinary) error {
	n := a.Len()
	width := a.DataType().(*arrow.FixedSizeBinaryType).ByteWidth
	if n*width > MaxBlockBytes {
		return codec.ErrTooLarge
	}
	s := codec.Strings{Offsets: make([]int32, n+1), Data: make([]byte, 0, n*width)}
	for i := range n {
		if a.IsNull(i) {
			s.Data = s.Data[:len(s.Data)+width]
		} else {
			s.Data = append(s.Data, a.Value(i)...)
		}
		s.Offsets[i+1] = int32(len(s.Data))
	}
	return e.PutStrings(s)
}

// putLengths encodes the lengths of lists or maps. A null has length 0, even if the array has elements for it.
func putLengths(e *codec.Encoder, a array.ListLike) error {
	lengths := make([]uint32, a.Len())
	for i := range lengths {
		if a.IsValid(i) {
			start, end := a.ValueOffsets(i)
			lengths[i] = uint32(end - start)
		}
	}
	return codec.PutInts(e, lengths, false)
}
