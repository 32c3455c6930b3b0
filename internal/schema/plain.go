package schema

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// PlainBytes returns an array's size in bytes after conversion to its storage type (see Canonicalize), without
// converting it. A small dictionary-encoded, run-end encoded or list view array can expand beyond the available memory,
// so callers check first. It stops counting beyond limit and returns the sum so far. a must be valid (see
// array.ValidateFull).
func PlainBytes(a arrow.Array, limit int64) int64 {
	n := int64(a.Len())
	switch a := a.(type) {
	case array.ExtensionArray:
		return PlainBytes(a.Storage(), limit)
	case *array.Dictionary:
		return dictionaryBytes(a, limit)
	case *array.RunEndEncoded:
		return runsBytes(a, limit)
	case *array.StringView:
		return viewBytes(a, limit)
	case *array.BinaryView:
		return viewBytes(a, limit)
	case *array.Struct:
		total := (n + 7) / 8
		for i := 0; i < a.NumField() && total <= limit; i++ {
			total += PlainBytes(a.Field(i), limit-total)
		}
		return total
	case array.ListLike:
		return (n+7)/8 + 4*n + elementsBytes(a, limit)
	}
	if a.DataType().ID() == arrow.DECIMAL256 {
		const longestText = len("-0.") + 76
		return (n+7)/8 + n*int64(4+longestText)
	}
	if want, err := Canonical(a.DataType()); err == nil {
		if narrow := NullBytes(want, n); narrow > Bytes(a) { // narrow decimals and intervals get wider
			return narrow
		}
	}

	return Bytes(a)
}

// NullBytes returns the size of n nulls of a canonical type, in bytes.
func NullBytes(t arrow.DataType, n int64) int64 {
	total := (n + 7) / 8
	switch t := StorageType(t).(type) {
	case *arrow.StructType:
		for _, f := range t.Fields() {
			total += NullBytes(f.Type, n)
		}
	case *arrow.StringType, *arrow.BinaryType, *arrow.ListType, *arrow.MapType:
		total += 4 * n
	case arrow.FixedWidthDataType:
		total += (n*int64(t.BitWidth()) + 7) / 8
	}
	return total
}

// nullRowBytes returns the size of one null after Canonicalize, or 8 for an unsupported type.
func nullRowBytes(t arrow.DataType) int64 {
	want, err := Canonical(t)
	if err != nil {
		return 8
	}
	return max(1, NullBytes(want, 8)/8)
}

func dictionaryBytes(a *array.Dictionary, limit int64) int64 {
	size := sizeOfEach(a.Dictionary(), limit)
	null := nullRowBytes(a.DataType())
	total := int64(a.Len()+7) / 8
	for i := 0; i < a.Len() && total <= limit; i++ {
		if p := a.GetValueIndex(i); a.IsValid(i) && p >= 0 && p < a.Dictionary().Len() {
			total += size(p)
		} else {
			total += null
		}
	}
	return total
}

func runsBytes(a *array.RunEndEncoded, limit int64) int64 {
	values := a.LogicalValuesArray()
	defer values.Release()
	ends := runEnds(a.LogicalRunEndsArray(memory.DefaultAllocator))
	size := sizeOfEach(values, limit)
	total := int64(a.Len()+7) / 8
	from := int64(0)
	for run := 0; run < values.Len() && total <= limit; run++ {
		to := min(ends(run), int64(a.Len()))
		for i := from; i < to && total <= limit; i++ { // a product could overflow
			total += size(run)
		}
		from = to
	}
	return total
}

func viewBytes[T string | []byte](a interface {
	arrow.Array
	Value(int) T
}, limit int64) int64 {
	n := int64(a.Len())
	total := (n+7)/8 + 4*n
	for i := 0; i < a.Len() && total <= limit; i++ {
		if a.IsValid(i) {
			total += int64(len(a.Value(i)))
		}
	}
	return total
}

// elementsBytes returns the size of the elements of lists. Elements that
// several lists of a view share are counted for each list.
func elementsBytes(a array.ListLike, limit int64) (total int64) {
	part := func(start, end int64) int64 {
		elems := array.NewSlice(a.ListValues(), start, end)
		defer elems.Release()
		return PlainBytes(elems, limit)
	}
	if first, ok := oneRun(a); ok {
		return part(first, first+elements(a))
	}
	for i := 0; i < a.Len() && total <= limit; i++ {
		if start, end := a.ValueOffsets(i); a.IsValid(i) && end > start {
			total += part(start, end)
		}
	}
	return total
}

func elements(a array.ListLike) (n int64) {
	for i := range a.Len() {
		if start, end := a.ValueOffsets(i); a.IsValid(i) {
			n += end - start
		}
	}
	return n
}

// sizeOfEach returns a function that computes the size of value i of a. If a is empty, it returns the size of a null.
func sizeOfEach(a arrow.Array, limit int64) func(i int) int64 {
	want, err := Canonical(a.DataType())
	if err != nil || a.Len() == 0 {
		return func(int) int64 { return 8 }
	}

	null := nullRowBytes(want)
	switch a := Storage(a).(type) {
	case *array.String:
		return func(i int) int64 { return null + int64(a.ValueLen(i)) }
	case *array.Binary:
		return func(i int) int64 { return null + int64(a.ValueLen(i)) }
	}
	if _, ok := want.(arrow.FixedWidthDataType); ok && want.ID() != arrow.STRUCT {
		return func(int) int64 { return null }
	}

	sizes := make([]int64, a.Len())
	for i := range sizes {
		one := array.NewSlice(a, int64(i), int64(i+1))
		sizes[i] = PlainBytes(one, limit)
		one.Release()
	}

	return func(i int) int64 { return sizes[i] }
}
