package schema

import (
	"fmt"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Canonicalize converts a to the type Canonical(a.DataType()): it expands dictionary and run-end encoding, and converts
// large and view layouts. The result may share memory with a, which is not changed. The caller releases the result.
//
// It fails for an unsupported type, for an array of more than 2 GiB of bytes or 2^31 elements, and for a dictionary
// index or a date that is out of range. Otherwise a must be valid (see array.ValidateFull).
func Canonicalize(mem memory.Allocator, a arrow.Array) (arrow.Array, error) {
	want, err := Canonical(a.DataType())
	if err != nil {
		return nil, err
	}
	return canonicalize(mem, a, want)
}

// ResultValues is like Canonicalize, but converts a to the type that it has in query results (see ResultType).
func ResultValues(mem memory.Allocator, a arrow.Array) (arrow.Array, error) {
	want, err := ResultType(a.DataType())
	if err != nil {
		return nil, err
	}
	return canonicalize(mem, a, want)
}

// canonicalize converts an Arrow array to want, the type in which Tarn stores its values (Canonical) or returns them
// from queries (ResultType).
func canonicalize(mem memory.Allocator, a arrow.Array, want arrow.DataType) (arrow.Array, error) {
	if arrow.TypeEqual(a.DataType(), want) {
		a.Retain()
		return a, nil
	}

	switch a := a.(type) {
	case array.ExtensionArray:
		storage, err := canonicalize(mem, a.Storage(), StorageType(want))
		if err != nil {
			return nil, err
		}
		defer storage.Release()
		return WithType(storage, want), nil
	case *array.Null:
		return array.MakeArrayOfNull(mem, want, a.Len()), nil
	case *array.Dictionary:
		return expandDictionary(mem, a, want)
	case *array.RunEndEncoded:
		return expandRuns(mem, a, want)
	case *array.LargeString:
		return copyBytes(a, array.NewStringBuilder(mem))
	case *array.StringView:
		return copyBytes(a, array.NewStringBuilder(mem))
	case *array.LargeBinary:
		return copyBytes(a, array.NewBinaryBuilder(mem, arrow.BinaryTypes.Binary))
	case *array.BinaryView:
		return copyBytes(a, array.NewBinaryBuilder(mem, arrow.BinaryTypes.Binary))
	case *array.MonthInterval, *array.DayTimeInterval:
		return intervals(mem, a), nil
	case *array.Decimal256:
		return wideDecimalTexts(mem, a), nil
	case *array.Date64:
		return daysOf(mem, a)
	case *array.Decimal32:
		return wideDecimal(mem, a, want, func(i int) decimal128.Num {
			return decimal128.FromI64(int64(a.Value(i)))
		}), nil
	case *array.Decimal64:
		return wideDecimal(mem, a, want, func(i int) decimal128.Num {
			return decimal128.FromI64(int64(a.Value(i)))
		}), nil
	case *array.Struct:
		return canonicalizeStruct(mem, a, want)
	case array.ListLike: // lists of every layout, and maps
		return canonicalizeList(mem, a, want)
	}

	return nil, fmt.Errorf("BUG: no conversion from type %s to %s", a.DataType(), want)
}

func expandDictionary(mem memory.Allocator, a *array.Dictionary, want arrow.DataType) (arrow.Array, error) {
	values, err := canonicalize(mem, a.Dictionary(), want)
	if err != nil {
		return nil, err
	}

	picks := make([]int32, a.Len())
	for i := range picks {
		if a.IsNull(i) {
			picks[i] = none
			continue
		}
		p := a.GetValueIndex(i)
		if p < 0 || p >= values.Len() {
			return nil, fmt.Errorf("row %d: dictionary index %d is out of range for %d values", i, p, values.Len())
		}
		picks[i] = int32(p)
	}

	return gather(mem, values, picks)
}

// gather returns the given rows of values. If values is empty, all results are
// null.
func gather(mem memory.Allocator, values arrow.Array, rows []int32) (arrow.Array, error) {
	if values.Len() == 0 {
		// MakeArrayOfNull with all rows would also allocate a list element for each row.
		null := array.MakeArrayOfNull(mem, values.DataType(), 1)
		defer null.Release()
		return Take(mem, null, slices.Repeat([]int32{none}, len(rows)))
	}
	if values.Len() > math.MaxInt32 {
		return nil, fmt.Errorf("a dictionary or list has %d values; the limit is 2^31", values.Len())
	}
	return Take(mem, values, rows)
}

func expandRuns(mem memory.Allocator, a *array.RunEndEncoded, want arrow.DataType) (arrow.Array, error) {
	values, err := canonicalize(mem, a.LogicalValuesArray(), want)
	if err != nil {
		return nil, err
	}
	ends := runEnds(a.LogicalRunEndsArray(mem))
	picks := make([]int32, a.Len())
	run := 0
	for i := range picks {
		for int64(i) >= ends(run) {
			run++
		}
		picks[i] = int32(run)
	}
	return gather(mem, values, picks)
}

func runEnds(a arrow.Array) func(int) int64 {
	switch a := a.(type) {
	case *array.Int16:
		return func(i int) int64 { return int64(a.Value(i)) }
	case *array.Int32:
		return func(i int) int64 { return int64(a.Value(i)) }
	case *array.Int64:
		return a.Value
	}
	panic("BUG: run ends of type " + a.DataType().String())
}

// copyBytes fills b with the values of a.
func copyBytes[T string | []byte](a interface {
	arrow.Array
	Value(int) T
}, b interface {
	array.Builder
	Append(T)
	ReserveData(int)
}) (arrow.Array, error) {
	defer b.Release()
	total := 0
	for i := range a.Len() {
		if a.IsValid(i) {
			total += len(a.Value(i))
		}
	}
	if total > math.MaxInt32 {
		return nil, tooManyBytes(a.Len())
	}

	b.Reserve(a.Len())
	b.ReserveData(total)
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
			continue
		}
		b.Append(a.Value(i))
	}

	return b.NewArray(), nil
}

func tooManyBytes(rows int) error {
	return fmt.Errorf("more than 2 GiB of string or binary data in one batch of %d rows: send smaller batches", rows)
}

const msPerDay = 24 * 60 * 60 * 1000

func daysOf(mem memory.Allocator, a *array.Date64) (arrow.Array, error) {
	b := array.NewDate32Builder(mem)
	defer b.Release()
	b.Reserve(a.Len())
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
			continue
		}
		days := floorDiv(int64(a.Value(i)), msPerDay)
		if days*msPerDay != int64(a.Value(i)) {
			return nil, fmt.Errorf("row %d: a date64 value must not have a time of day", i)
		}
		if days != int64(int32(days)) {
			return nil, fmt.Errorf("row %d: date out of range: %d days since 1970 do not fit 32 bits", i, days)
		}
		b.Append(arrow.Date32(days))
	}
	return b.NewArray(), nil
}

func floorDiv(a, b int64) int64 {
	q := a / b
	if a%b != 0 && (a < 0) != (b < 0) {
		q--
	}
	return q
}

func wideDecimal(mem memory.Allocator, a arrow.Array, want arrow.DataType, value func(int) decimal128.Num) arrow.Array {
	b := array.NewDecimal128Builder(mem, want.(*arrow.Decimal128Type))
	defer b.Release()
	b.Reserve(a.Len())
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
			continue
		}
		b.Append(value(i))
	}
	return b.NewArray()
}

func canonicalizeStruct(mem memory.Allocator, a *array.Struct, want arrow.DataType) (arrow.Array, error) {
	fields := want.(*arrow.StructType).Fields()
	children := make([]arrow.ArrayData, a.NumField())
	for i := range children {
		c, err := canonicalize(mem, a.Field(i), fields[i].Type) // Field applies the offset of a
		if err != nil {
			return nil, err
		}
		children[i] = c.Data()
	}
	bufs := []*memory.Buffer{ValidityOf(mem, a)}
	return array.MakeFromData(array.NewData(want, a.Len(), bufs, children, a.NullN(), 0)), nil
}

// ValidityOf returns a copy of an array's validity bitmap with offset 0, or nil if the array has no nulls.
func ValidityOf(mem memory.Allocator, a arrow.Array) *memory.Buffer {
	if a.NullN() == 0 {
		return nil
	}
	out := memory.NewResizableBuffer(mem)
	out.Resize(int(bitutil.BytesForBits(int64(a.Len()))))
	clear(out.Bytes())
	bitutil.CopyBitmap(a.NullBitmapBytes(), a.Data().Offset(), a.Len(), out.Bytes(), 0)
	return out
}

func canonicalizeList(mem memory.Allocator, a array.ListLike, want arrow.DataType) (arrow.Array, error) {
	return RebuildList(mem, a, want, func(elems arrow.Array) (arrow.Array, error) {
		return canonicalElems(mem, elems, want)
	})
}

// RebuildList converts any list layout to 32-bit offsets that start at 0. It copies the elements only if they are not
// adjacent. change converts the elements to want's element type.
func RebuildList(
	mem memory.Allocator, a array.ListLike, want arrow.DataType, change func(arrow.Array) (arrow.Array, error),
) (arrow.Array, error) {
	offsets, err := listOffsets(a)
	if err != nil {
		return nil, err
	}

	elems := a.ListValues()
	first, inOrder := oneRun(a)
	if inOrder {
		elems = array.NewSlice(elems, first, first+int64(offsets[a.Len()]))
	}

	child, err := change(elems)
	if err == nil && !inOrder {
		child, err = gather(mem, child, elemPicks(a, int(offsets[a.Len()])))
	}
	if err != nil {
		return nil, err
	}

	bufs := []*memory.Buffer{ValidityOf(mem, a), memory.NewBufferBytes(arrow.Int32Traits.CastToBytes(offsets))}
	return array.MakeFromData(array.NewData(want, a.Len(), bufs, []arrow.ArrayData{child.Data()}, a.NullN(), 0)), nil
}

// listOffsets returns the offsets of the lists in a layout without gaps. A null
// has length 0.
func listOffsets(a array.ListLike) ([]int32, error) {
	offsets := make([]int32, a.Len()+1)
	for i := range a.Len() {
		offsets[i+1] = offsets[i]
		if a.IsNull(i) {
			continue
		}
		start, end := a.ValueOffsets(i)
		if int64(offsets[i])+end-start > math.MaxInt32 {
			return nil, fmt.Errorf("more than 2^31 list elements in one batch of %d rows: send smaller batches",
				a.Len())
		}
		offsets[i+1] += int32(end - start)
	}
	return offsets, nil
}

// oneRun reports whether the elements of the non-null lists are contiguous, and returns the position of the first
// element.
func oneRun(a array.ListLike) (first int64, ok bool) {
	next := int64(none)
	for i := range a.Len() {
		if a.IsNull(i) {
			continue
		}
		start, end := a.ValueOffsets(i)
		switch {
		case start == end: // an empty list can have any offset
			continue
		case next == none:
			first = start
		case start != next:
			return 0, false
		}
		next = end
	}

	return first, true
}

// elemPicks returns the child array indexes for all n elements of the non-null lists, in row order.
func elemPicks(a array.ListLike, n int) []int32 {
	picks := make([]int32, 0, n)
	for i := range a.Len() {
		if a.IsNull(i) {
			continue
		}
		start, end := a.ValueOffsets(i)
		for j := start; j < end; j++ {
			picks = append(picks, int32(j))
		}
	}
	return picks
}

// canonicalElems converts a list's elements or a map's entries to the element type of want, the list or map type in
// which they are stored.
func canonicalElems(mem memory.Allocator, elems arrow.Array, want arrow.DataType) (arrow.Array, error) {
	if m, ok := want.(*arrow.MapType); ok {
		return canonicalizeStruct(mem, elems.(*array.Struct), m.Elem())
	}
	return canonicalize(mem, elems, want.(*arrow.ListType).Elem())
}

// wideDecimalTexts returns decimals that no column can hold as strings.
func wideDecimalTexts(mem memory.Allocator, a *array.Decimal256) arrow.Array {
	b := array.NewStringBuilder(mem)
	defer b.Release()
	b.Reserve(a.Len())
	text := TextOf(a)
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
		} else {
			b.BinaryBuilder.Append(text(nil, i))
		}
	}
	return b.NewArray()
}
