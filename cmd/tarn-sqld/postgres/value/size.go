package value

import (
	"encoding/json"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

const (
	// textGrowth is the most text for a stored byte, as in "\u0001", and for a value of less than a byte, as in
	// "false,".
	textGrowth = 6

	// shortText is the size in bytes below which NestedMemory does not look at single values.
	shortText = 64 << 10
)

// NestedMemory estimates the bytes that encoding the largest value of a list, map or struct column needs. It is 0 for
// other columns. That can be hundreds of times the column's size, because the text repeats the field names for each
// element.
func NestedMemory(a arrow.Array) int64 {
	if !arrow.IsNested(a.DataType().ID()) {
		return 0
	}
	all := textGrowth*schema.Bytes(a) + elementMemory(a)
	if all <= shortText || a.Len() <= 1 {
		return all
	}

	n := int64(a.Len())
	left := array.NewSlice(a, 0, n/2)
	defer left.Release()
	right := array.NewSlice(a, n/2, n)
	defer right.Release()
	return max(NestedMemory(left), NestedMemory(right))
}

// elementMemory returns the bytes for field names and punctuation. Names count twice, for the growth of the buffer.
func elementMemory(a arrow.Array) int64 {
	n := int64(a.Len())
	total := textGrowth * n
	switch a := a.(type) {
	case *array.Struct:
		for i, f := range a.DataType().(*arrow.StructType).Fields() {
			name, _ := json.Marshal(f.Name) // cannot fail for a string
			total += 2*n*int64(len(name)) + elementMemory(a.Field(i))
		}
	case array.ListLike:
		if n > 0 && a.ListValues().Len() > 0 {
			start, _ := a.ValueOffsets(0)
			_, end := a.ValueOffsets(a.Len() - 1)
			elements := array.NewSlice(a.ListValues(), start, end)
			defer elements.Release()
			total += elementMemory(elements)
		}
	}
	return total
}
