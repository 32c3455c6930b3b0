package index

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
)

// extremes returns the rows with the minimum and maximum value of arr, which must have a non-null value. It compares
// values instead of encoded keys because it runs for every column that is written.
func extremes(arr arrow.Array) (lo, hi int) {
	switch a := arr.(type) {
	case *array.Int8:
		return intExtremes(arr, a.Int8Values())
	case *array.Int16:
		return intExtremes(arr, a.Int16Values())
	case *array.Int32:
		return intExtremes(arr, a.Int32Values())
	case *array.Int64:
		return intExtremes(arr, a.Int64Values())
	case *array.Uint8:
		return intExtremes(arr, a.Uint8Values())
	case *array.Uint16:
		return intExtremes(arr, a.Uint16Values())
	case *array.Uint32:
		return intExtremes(arr, a.Uint32Values())
	case *array.Uint64:
		return intExtremes(arr, a.Uint64Values())
	case *array.Date32:
		return intExtremes(arr, a.Date32Values())
	case *array.Time32:
		return intExtremes(arr, a.Time32Values())
	case *array.Time64:
		return intExtremes(arr, a.Time64Values())
	case *array.Timestamp:
		return intExtremes(arr, a.TimestampValues())
	case *array.Duration:
		return intExtremes(arr, a.DurationValues())
	case *array.Float32:
		return floatExtremes(arr, a.Float32Values())
	case *array.Float64:
		return floatExtremes(arr, a.Float64Values())
	case *array.String:
		return stringExtremes(arr, a.ValueOffsets(), a.ValueBytes())
	case *array.Binary:
		return stringExtremes(arr, a.ValueOffsets(), a.ValueBytes())
	case *array.Decimal128:
		return decimalExtremes(a)
	case array.ExtensionArray:
		return extremes(a.Storage())
	}

	return keyExtremes(arr)
}

type integerValue interface {
	~int8 | ~int16 | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

func intExtremes[T integerValue](arr arrow.Array, v []T) (lo, hi int) {
	if arr.NullN() == 0 && slices.IsSorted(v) {
		return 0, len(v) - 1
	}

	valid := validity(arr)
	lo = valid.first()
	least := v[lo]
	greatest := v[lo]
	hi = lo
	for i, x := range v {
		if x < least && valid.isSet(i) {
			lo = i
			least = x
		}
		if x > greatest && valid.isSet(i) {
			hi = i
			greatest = x
		}
	}

	return lo, hi
}

func floatExtremes[T float32 | float64](arr arrow.Array, v []T) (lo, hi int) {
	valid := validity(arr)
	lo = valid.first()
	least := floatOrder(float64(v[lo]))
	greatest := floatOrder(float64(v[lo]))
	hi = lo
	for i, x := range v {
		o := floatOrder(float64(x))
		if o < least && valid.isSet(i) {
			lo = i
			least = o
		}
		if o > greatest && valid.isSet(i) {
			hi = i
			greatest = o
		}
	}

	return lo, hi
}

// floatOrder maps floats to unsigned integers with the same order; NaN is the largest, and -0 equals 0.
func floatOrder(v float64) uint64 {
	switch {
	case v != v:
		return math.MaxUint64
	case v == 0:
		v = 0 // -0 becomes 0
	}
	bits := math.Float64bits(v)
	if bits>>63 == 1 {
		return ^bits
	}
	return bits | 1<<63
}

// stringExtremes returns the rows with the minimum and maximum string; data starts at the first offset. A prefix
// comparison rejects most values.
func stringExtremes(arr arrow.Array, offsets []int32, data []byte) (lo, hi int) {
	valid := validity(arr)
	value := textsOf(offsets, data)
	lo = valid.first()
	least := value(lo)
	greatest := value(lo)
	low := prefixWord(least)
	high := prefixWord(greatest)
	hi = lo
	for i := range arr.Len() {
		x := value(i)
		p := prefixWord(x)
		if p > low && p < high {
			continue
		}
		if p <= low && bytes.Compare(x, least) < 0 && valid.isSet(i) {
			lo = i
			least = x
			low = p
		} else if p >= high && bytes.Compare(x, greatest) > 0 && valid.isSet(i) {
			hi = i
			greatest = x
			high = p
		}
	}

	return lo, hi
}

// prefixWord returns the first eight bytes of b as a number, filled up with zeros.
// Unequal prefixes have the same order as their values.
func prefixWord(b []byte) (p uint64) {
	if len(b) >= 8 {
		return binary.BigEndian.Uint64(b)
	}
	for i, c := range b {
		p |= uint64(c) << (56 - 8*i)
	}
	return p
}

func decimalExtremes(a *array.Decimal128) (lo, hi int) {
	valid := validity(a)
	v := a.Values()
	lo = valid.first()
	hi = lo
	for i := range v {
		if v[i].Less(v[lo]) && valid.isSet(i) {
			lo = i
		}
		if v[hi].Less(v[i]) && valid.isSet(i) {
			hi = i
		}
	}
	return lo, hi
}

// keyExtremes returns the rows with the minimum and maximum value of any type, by comparing their byte-comparable keys.
func keyExtremes(arr arrow.Array) (lo, hi int) {
	lo = -1
	hi = -1
	var key, least, greatest []byte
	for i := range arr.Len() {
		if arr.IsNull(i) {
			continue
		}
		key = AppendKey(key[:0], arr, i)
		if lo < 0 || bytes.Compare(key, least) < 0 {
			lo = i
			least = append(least[:0], key...)
		}
		if hi < 0 || bytes.Compare(key, greatest) > 0 {
			hi = i
			greatest = append(greatest[:0], key...)
		}
	}

	return lo, hi
}

// rowBits is the validity bitmap of an array; if it is empty, all rows are valid.
type rowBits struct {
	bits   []byte
	offset int
}

func validity(arr arrow.Array) rowBits {
	if arr.NullN() == 0 {
		return rowBits{}
	}
	return rowBits{arr.NullBitmapBytes(), arr.Data().Offset()}
}

func (r rowBits) isSet(i int) bool { return r.bits == nil || bitutil.BitIsSet(r.bits, r.offset+i) }

// first returns the first non-null row, which must exist.
func (r rowBits) first() int {
	i := 0
	for !r.isSet(i) {
		i++
	}
	return i
}
