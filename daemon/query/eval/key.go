package eval

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
)

// A key is an order-preserving byte encoding of a value, in the format of index.AppendKey.

// appendKey appends the index key for row i of v, which must not be null.
func appendKey(dst []byte, v *Vec, i int) []byte {
	switch PhysicalOf(v.Typ) {
	case PhysicalInt:
		return index.IntKey(dst, v.Ints[i])
	case PhysicalUint:
		return binary.BigEndian.AppendUint64(dst, v.Uints[i])
	case PhysicalFloat:
		return index.FloatKey(dst, v.Floats[i])
	case PhysicalDec:
		dst = binary.BigEndian.AppendUint64(dst, uint64(v.Decimals()[i].HighBits())^1<<63)
		return binary.BigEndian.AppendUint64(dst, v.Decimals()[i].LowBits())
	case PhysicalStr:
		return append(dst, v.Strs[i]...)
	case PhysicalBool:
		return append(dst, uint8(Bit(v.Bools.Has(i))))
	}

	panic("BUG: no key for type " + v.Typ.String())
}

func keyOf(v *Vec, i int) []byte { return appendKey([]byte{}, v, i) }

// VecOfKeys decodes index keys as type t. It returns false if a key has the wrong length.
func VecOfKeys(t arrow.DataType, keys [][]byte) (*Vec, bool) {
	v := &Vec{Typ: t, N: len(keys)}
	v.Alloc(len(keys))
	for i, k := range keys {
		if width := KeyWidth(t); width >= 0 && len(k) != width {
			return nil, false
		}
		switch PhysicalOf(t) {
		case PhysicalInt:
			v.Ints[i] = int64(binary.BigEndian.Uint64(k) ^ 1<<63)
		case PhysicalUint:
			v.Uints[i] = binary.BigEndian.Uint64(k)
		case PhysicalFloat:
			v.Floats[i] = kern.Unrank(int64(floatRankOfKey(binary.BigEndian.Uint64(k))))
		case PhysicalDec:
			v.Decs[i] = decimal128.New(int64(binary.BigEndian.Uint64(k)^1<<63), binary.BigEndian.Uint64(k[8:]))
		case PhysicalStr:
			v.Strs[i] = string(k)
		case PhysicalBool:
			if k[0] == 1 {
				v.Bools.Set(i)
			}
		}
	}

	return v, true
}

// PrefixOfKey maps an index key of type t to an abbreviated sort key: an int64 with the same order. A string is
// abbreviated to its leading bytes, so different strings may tie. It returns false if the key has the wrong length.
func PrefixOfKey(t arrow.DataType, key []byte) (prefix int64, ok bool) {
	if width := KeyWidth(t); width >= 0 && len(key) != width {
		return 0, false
	}
	switch PhysicalOf(t) {
	case PhysicalDec:
		return PrefixOfDec(decimal128.New(
			int64(binary.BigEndian.Uint64(key)^1<<63), binary.BigEndian.Uint64(key[8:]),
		)), true
	case PhysicalStr:
		return codec.Head(key), true
	case PhysicalBool:
		return int64(key[0]), true
	}
	return int64(binary.BigEndian.Uint64(key) ^ 1<<63), true // for a float, this is its rank
}

// floatRankOfKey converts a float's index key, an order-preserving unsigned integer, to the signed form that Ranks
// uses.
func floatRankOfKey(k uint64) uint64 { return k ^ 1<<63 }

// KeyWidth returns the index key width for type t in bytes, or -1 if it varies.
func KeyWidth(t arrow.DataType) int {
	switch PhysicalOf(t) {
	case PhysicalDec:
		return 16
	case PhysicalStr:
		return -1
	case PhysicalBool:
		return 1
	}
	return 8
}

// A sort key of several columns has, for each column, a byte that sorts nulls first or
// last, and then the key of the value. Keys of varying length end with a terminator, so
// that "a" sorts before "ab". A descending column has the bytes of its key inverted.
const (
	nullsBefore = 0
	notNull     = 1
	nullsAfter  = 2
)

// AppendSortKey appends the sort key of row i of v to dst.
func AppendSortKey(dst []byte, v *Vec, i int, desc, nullsFirst bool) []byte {
	if v.Null(i) {
		if nullsFirst {
			return append(dst, nullsBefore)
		}
		return append(dst, nullsAfter)
	}

	dst = append(dst, notNull)
	start := len(dst)
	if PhysicalOf(v.Typ) == PhysicalStr {
		dst = appendTerminated(dst, v.Strs[i&v.Step()])
	} else {
		dst = appendKey(dst, v, i&v.Step())
	}

	if desc {
		for j := start; j < len(dst); j++ {
			dst[j] = ^dst[j]
		}
	}

	return dst
}

// appendTerminated appends s, escaping byte 00 as 00 ff, and then the terminator 00 00.
func appendTerminated(dst []byte, s string) []byte {
	for {
		i := strings.IndexByte(s, 0)
		if i < 0 {
			break
		}
		dst = append(append(dst, s[:i]...), 0, 0xff)
		s = s[i+1:]
	}
	return append(append(dst, s...), 0, 0)
}

// PrefixOfDec returns a decimal's abbreviated sort key: its unscaled value, clamped to int64.
func PrefixOfDec(d decimal128.Num) int64 {
	switch {
	case fitsInt64(d):
		return int64(d.LowBits())
	case d.Sign() < 0:
		return math.MinInt64
	}
	return math.MaxInt64
}
