package iceberg

import (
	"bytes"
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/index"
)

// In this file, values are held as zone map keys (see index.AppendKey) until they are written.

var be, le = binary.BigEndian, binary.LittleEndian

// FileKey converts a zone map key from a column's stored type to its Iceberg type (see FileType). It returns nil if the
// key cannot be converted.
func FileKey(stored arrow.DataType, key []byte) []byte {
	if len(key) == 0 {
		return key
	}
	switch t := stored.(type) {
	case *arrow.Float16Type: // its keys are not reliable
		return nil
	case *arrow.Uint64Type:
		return decimalKey(decimal128.FromU64(be.Uint64(key)))
	case *arrow.Decimal128Type:
		if v, fits := withZeros(decimalOf(key), max(0, -t.Scale)); fits {
			return decimalKey(v)
		}
		return nil
	case *arrow.Time32Type:
		return microsKey(intOf(key), t.Unit)
	case *arrow.TimestampType:
		return microsKey(intOf(key), min(t.Unit, arrow.Microsecond))
	}
	return key
}

func microsKey(v int64, unit arrow.TimeUnit) []byte {
	factor := int64(unit.Multiplier() / arrow.Microsecond.Multiplier())
	if v > math.MaxInt64/factor || v < math.MinInt64/factor {
		return nil
	}
	return index.IntKey(nil, v*factor)
}

func intOf(key []byte) int64 { return int64(be.Uint64(key) ^ 1<<63) }

func decimalOf(key []byte) decimal128.Num { return decimal128.New(intOf(key), be.Uint64(key[8:])) }

func decimalKey(v decimal128.Num) []byte {
	return be.AppendUint64(index.IntKey(nil, v.HighBits()), v.LowBits())
}

// twosComplement converts a decimal's zone map key to 16 big-endian two's complement bytes.
func twosComplement(key []byte) []byte { return append([]byte{key[0] ^ 0x80}, key[1:]...) }

// single converts a zone map key to Iceberg's "binary single-value serialization", which manifests use for bounds.
func single(t arrow.DataType, key []byte) []byte {
	switch t.ID() {
	case arrow.INT32, arrow.DATE32:
		return le.AppendUint32(nil, uint32(intOf(key)))
	case arrow.INT64, arrow.TIME64, arrow.TIMESTAMP:
		return le.AppendUint64(nil, uint64(intOf(key)))
	case arrow.DECIMAL128:
		b := twosComplement(key)
		for len(b) > 1 && int8(b[0]) == int8(b[1])>>7 { // it only repeats the sign
			b = b[1:]
		}
		return b
	}
	return key
}

// bounds converts a column's zone map to the lower and upper bounds of an Iceberg manifest entry; nil: no bound.
func bounds(stored arrow.DataType, z wire.Zone) (lower, upper []byte) {
	if len(z.Max) == 0 { // also if all strings are empty, which nodes do not distinguish from no bound
		return nil, nil
	}
	t := FileType(stored)
	low := FileKey(stored, z.Min)
	high := FileKey(stored, z.Max)
	switch t.ID() {
	case arrow.STRING:
		return append([]byte{}, validPrefix(low)...), upperText(high)
	case arrow.BINARY:
		return append([]byte{}, low...), high
	}

	fixed, isFixed := t.(*arrow.FixedSizeBinaryType)
	switch {
	case low == nil, high == nil, isFixed && fixed.ByteWidth > index.MaxBoundBytes:
		return nil, nil
	case arrow.IsFloating(t.ID()):
		return floatBounds(t, index.FloatOfKey(low), index.FloatOfKey(high))
	}
	return single(t, low), single(t, high)
}

// floatBounds encodes a float column's Iceberg bounds. A column with NaN gets none, because its zone map then lacks the
// largest number.
func floatBounds(t arrow.DataType, low, high float64) (lower, upper []byte) {
	if math.IsNaN(high) {
		return nil, nil
	}
	if low == 0 {
		low = math.Copysign(0, -1)
	}
	return floatBytes(t, low), floatBytes(t, high)
}

// floatBytes encodes a float or double for a bound, or for Avro.
func floatBytes(t arrow.DataType, v float64) []byte {
	if t.ID() == arrow.FLOAT32 {
		return le.AppendUint32(nil, math.Float32bits(float32(v)))
	}
	return le.AppendUint64(nil, math.Float64bits(v))
}

// validPrefix returns the longest prefix of b that is valid UTF-8. Zone maps truncate strings at any byte, and
// Iceberg's Java planner fails on such a bound.
func validPrefix(b []byte) []byte {
	for !utf8.Valid(b) {
		b = b[:len(b)-1]
	}
	return b
}

// upperText turns a truncated string bound into a valid UTF-8 upper bound that is at least b, or returns nil if there
// is none.
func upperText(b []byte) []byte {
	prefix := validPrefix(b)
	if len(prefix) == len(b) {
		return b
	}
	for len(prefix) > 0 {
		r, n := utf8.DecodeLastRune(prefix)
		prefix = prefix[:len(prefix)-n]
		if utf8.ValidRune(r + 1) {
			return utf8.AppendRune(bytes.Clone(prefix), r+1)
		}
	}
	return nil
}
