package schema

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
)

// MaxExpansion limits the bytes that one batch may gain by nulls, defaults, constants and computed values. The size of
// the input does not limit them: a null of type BINARY(1000000) takes a megabyte.
const MaxExpansion = 128 << 20

// CheckExpansion returns fault.LimitExceeded if bytes is above MaxExpansion. what names the values, in the plural.
func CheckExpansion(what string, bytes int64) error {
	if bytes <= MaxExpansion {
		return nil
	}
	return fault.Errorf(fault.LimitExceeded, "%s need %d MiB of memory at once; the limit is %d MiB",
		what, bytes>>20, MaxExpansion>>20).
		WithHint("use fewer or smaller values, or BLOB instead of a wide BINARY(n)")
}

// CheckConversion is CheckExpansion for the nulls that the conversion of a to another type adds or widens. It does not
// check the elements of lists.
func CheckConversion(a arrow.Array, to arrow.DataType) error {
	const widening = 16 // from TINYINT to DECIMAL
	rows := int64(a.Len())
	return CheckExpansion("the converted values", NullBytes(to, rows)-widening*NullBytes(a.DataType(), rows))
}

// Nulls returns n nulls of a canonical type, or the error of CheckExpansion. The caller releases the result.
func Nulls(mem memory.Allocator, t arrow.DataType, n int) (arrow.Array, error) {
	if err := CheckExpansion("the null values", NullBytes(t, int64(n))); err != nil {
		return nil, err
	}
	return UncheckedNulls(mem, t, n), nil
}

// UncheckedNulls is like Nulls, for a caller that has accounted for NullBytes. Unlike array.MakeArrayOfNull, it
// allocates no elements for null lists.
func UncheckedNulls(mem memory.Allocator, t arrow.DataType, n int) arrow.Array {
	if !arrow.IsNested(t.ID()) {
		return array.MakeArrayOfNull(mem, t, n)
	}
	one := array.MakeArrayOfNull(mem, t, 1)
	defer one.Release()
	nulls, err := Take(mem, one, slices.Repeat([]int32{none}, n))
	if err != nil {
		panic("BUG: schema: " + err.Error()) // nulls have neither text nor elements
	}
	return nulls
}

// Repeat returns n copies of an array's only value, or the error of CheckExpansion. The caller releases the result.
func Repeat(mem memory.Allocator, value arrow.Array, n int) (arrow.Array, error) {
	if err := CheckExpansion("the copies of a constant", int64(n)*Bytes(value)); err != nil {
		return nil, err
	}
	return Take(mem, value, make([]int32, n))
}

// OmittedBytes returns an upper bound on the size of a row in which all fields have their defaults, or are null.
func OmittedBytes(fields []Field) (total int64) {
	for _, f := range fields {
		total += NullBytes(f.Type, 1) + int64(len(f.Default.Value))
	}
	return total
}
