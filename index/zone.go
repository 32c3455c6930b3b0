package index

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// MaxBoundBytes is the largest size of a string or binary bound in a Zone.
const MaxBoundBytes = 64

// Zone is the zone map of one column for a run of rows, such as a block or a
// segment. Min and Max are keys (see AppendKey); nil means that there is no
// bound, because all rows are null (Nulls == Rows) or because the type has no
// order (nested types). A bound that is not exact was shortened to
// MaxBoundBytes: no value lies beyond it, but it need not be a value itself.
// The zero Zone describes no rows.
type Zone struct {
	Rows     int64  `json:"rows"`
	Nulls    int64  `json:"nulls,omitempty"`
	Min      []byte `json:"min,omitempty"`
	Max      []byte `json:"max,omitempty"`
	MinExact bool   `json:"min_exact,omitempty"`
	MaxExact bool   `json:"max_exact,omitempty"`
}

// ZoneOf returns the zone map of arr. It does not share memory with arr.
func ZoneOf(arr arrow.Array) Zone {
	z := Zone{Rows: int64(arr.Len()), Nulls: int64(arr.NullN())}
	if !Bounded(arr.DataType()) || z.Nulls == z.Rows {
		return z
	}
	lo, hi := extremes(arr)
	return zoneBetween(arr, keyPrefix(arr, lo), keyPrefix(arr, hi))
}

// keyPrefix returns enough of a value's key for a bound. It does not copy a whole string, which may have megabytes.
func keyPrefix(arr arrow.Array, i int) []byte {
	switch a := arr.(type) {
	case *array.String:
		return []byte(a.Value(i)[:min(a.ValueLen(i), MaxBoundBytes+1)])
	case *array.Binary:
		return a.Value(i)
	}
	return AppendKey(nil, arr, i)
}

// zoneBetween returns the zone map of arr, given its smallest and largest key.
func zoneBetween(arr arrow.Array, lo, hi []byte) Zone {
	z := Zone{Rows: int64(arr.Len()), Nulls: int64(arr.NullN())}
	z.Min, z.MinExact = cutLow(lo)
	z.Max, z.MaxExact = cutHigh(hi)
	return z
}

// Merge returns the zone map of the rows of z and o together. It has no bounds
// if one side has values but no bounds.
func (z Zone) Merge(o Zone) Zone {
	if z.Rows == 0 {
		return o
	}
	if o.Rows == 0 {
		return z
	}
	m := Zone{Rows: z.Rows + o.Rows, Nulls: z.Nulls + o.Nulls}
	m.Min, m.MinExact = outerBound(z, o, func(z Zone) ([]byte, bool) { return z.Min, z.MinExact }, -1)
	m.Max, m.MaxExact = outerBound(z, o, func(z Zone) ([]byte, bool) { return z.Max, z.MaxExact }, +1)
	return m
}

// outerBound returns the lower (sign -1) or the higher (sign +1) of two zone maps' bounds, and whether it is exact.
func outerBound(a, b Zone, bound func(Zone) ([]byte, bool), sign int) ([]byte, bool) {
	ak, aExact := bound(a)
	bk, bExact := bound(b)
	switch {
	case ak == nil && a.Nulls < a.Rows, bk == nil && b.Nulls < b.Rows: // one side has values, but no bound
		return nil, false
	case ak == nil:
		return bk, bExact
	case bk == nil:
		return ak, aExact
	}

	switch c := bytes.Compare(ak, bk) * sign; {
	case c > 0:
		return ak, aExact
	case c < 0:
		return bk, bExact
	}

	return ak, aExact && bExact
}

// cutLow shortens a zone map's lower bound to MaxBoundBytes. A prefix never sorts after the key.
func cutLow(key []byte) ([]byte, bool) {
	if len(key) <= MaxBoundBytes {
		return append([]byte{}, key...), true
	}
	return append([]byte{}, key[:MaxBoundBytes]...), false
}

// cutHigh shortens a zone map's upper bound to a prefix and increments it, so that it sorts after the key. A prefix of
// 0xff bytes cannot be incremented, and there is no bound.
func cutHigh(key []byte) ([]byte, bool) {
	if len(key) <= MaxBoundBytes {
		return append([]byte{}, key...), true
	}
	cut := append([]byte{}, key[:MaxBoundBytes]...)
	for i := len(cut) - 1; i >= 0; i-- {
		if cut[i] != 0xff {
			cut[i]++
			return cut[:i+1], false
		}
	}
	return nil, false
}

// IsOrdinal reports whether values of column type t are integers that fit in int64, or dates, times and durations,
// which are stored as such.
func IsOrdinal(t arrow.DataType) bool {
	switch t.ID() {
	case arrow.DATE32, arrow.TIME32, arrow.TIME64, arrow.TIMESTAMP, arrow.DURATION:
		return true
	}
	return arrow.IsInteger(t.ID()) && t.ID() != arrow.UINT64
}

// Bounded reports whether values of column type t have an order, so that zone maps can have bounds and other indexes
// can be built.
func Bounded(t arrow.DataType) bool { return schema.HasOrder(t) }

// DeltaBits returns the bits of the signed difference of any two values between two keys of type t. It returns 0 if a
// key is missing, or if the values are not integers of up to 64 bits.
func DeltaBits(t arrow.DataType, least, greatest []byte) uint8 {
	decimal, isDecimal := t.(*arrow.Decimal128Type)
	isInteger := IsOrdinal(t) || t.ID() == arrow.UINT64 || (isDecimal && decimal.Precision <= 18)
	if !isInteger || len(least) < 8 || len(greatest) < 8 {
		return 0
	}
	span := binary.BigEndian.Uint64(greatest[len(greatest)-8:]) - binary.BigEndian.Uint64(least[len(least)-8:])
	return uint8(bits.Len64(span) + 1)
}

// AppendKey appends the byte-comparable index key of value i of arr to dst. bytes.Compare orders keys like their
// values. The value must not be null, and its type must be Bounded.
//
//	integers, times  8 bytes; unsigned for uint64
//	floats           8 bytes, as float64; NaN is the largest, and -0 equals 0
//	decimals         16 bytes, the unscaled value
//	strings, bytes   the value itself
//	UUIDs            their 16 bytes
//
// A column can be widened without new indexes, because a value has the same key
// in the wider type. Only uint64 is never widened, because its keys are
// unsigned.
func AppendKey(dst []byte, arr arrow.Array, i int) []byte {
	switch a := arr.(type) {
	case *array.Boolean:
		if a.Value(i) {
			return append(dst, 1)
		}
		return append(dst, 0)
	case *array.Int8:
		return IntKey(dst, int64(a.Value(i)))
	case *array.Int16:
		return IntKey(dst, int64(a.Value(i)))
	case *array.Int32:
		return IntKey(dst, int64(a.Value(i)))
	case *array.Int64:
		return IntKey(dst, a.Value(i))
	case *array.Uint8:
		return IntKey(dst, int64(a.Value(i)))
	case *array.Uint16:
		return IntKey(dst, int64(a.Value(i)))
	case *array.Uint32:
		return IntKey(dst, int64(a.Value(i)))
	case *array.Uint64:
		return binary.BigEndian.AppendUint64(dst, a.Value(i))
	case *array.Date32:
		return IntKey(dst, int64(a.Value(i)))
	case *array.Time32:
		return IntKey(dst, int64(a.Value(i)))
	case *array.Time64:
		return IntKey(dst, int64(a.Value(i)))
	case *array.Timestamp:
		return IntKey(dst, int64(a.Value(i)))
	case *array.Duration:
		return IntKey(dst, int64(a.Value(i)))
	case *array.Float16:
		return FloatKey(dst, float64(a.Value(i).Float32()))
	case *array.Float32:
		return FloatKey(dst, float64(a.Value(i)))
	case *array.Float64:
		return FloatKey(dst, a.Value(i))
	case *array.Decimal128:
		v := a.Value(i)
		dst = binary.BigEndian.AppendUint64(dst, uint64(v.HighBits())^1<<63)
		return binary.BigEndian.AppendUint64(dst, v.LowBits())
	case *array.String:
		return append(dst, a.Value(i)...)
	case *array.Binary:
		return append(dst, a.Value(i)...)
	case *array.FixedSizeBinary:
		return append(dst, a.Value(i)...)
	case array.ExtensionArray:
		return AppendKey(dst, a.Storage(), i)
	}

	panic("BUG: no index key for type " + arr.DataType().String())
}

// IntKey appends the byte-comparable index key of an integer, date or time. A uint64 column uses a different encoding
// (unsigned, 8 bytes) and is never widened.
func IntKey(dst []byte, v int64) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(v)^1<<63)
}

// IntOfKey is the inverse of IntKey.
func IntOfKey(key []byte) int64 { return int64(binary.BigEndian.Uint64(key) ^ 1<<63) }

// FloatKey appends the byte-comparable index key of a float of any width.
func FloatKey(dst []byte, v float64) []byte {
	return binary.BigEndian.AppendUint64(dst, floatOrder(v))
}

// FloatOfKey decodes a float from its byte-comparable index key (see FloatKey).
func FloatOfKey(key []byte) float64 {
	order := binary.BigEndian.Uint64(key)
	if order>>63 == 1 {
		return math.Float64frombits(order ^ 1<<63)
	}
	return math.Float64frombits(^order)
}
