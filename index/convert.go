package index

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

var (
	errNoBounds   = errors.New("the column has no usable min/max statistics")
	errManyDigits = errors.New("a value may have more digits than a float holds")
)

// ConvertZone returns the zone map of the same rows after convert.Widen has converted them through each of types in
// turn. types[0] is the type of z. For example, 3…7 of int32 is 3.00…7.00 of decimal(12,2).
//
// If a bound does not convert, or the order changes, the result has no bounds, and the error says why. The numbers of
// rows and nulls are right in any case.
func ConvertZone(z Zone, types ...arrow.DataType) (Zone, error) {
	out := Zone{Rows: z.Rows, Nulls: z.Nulls}
	if z.Nulls == z.Rows {
		return out, nil
	}

	if !keepOrder(types) {
		return out, errNoBounds
	}

	bounds := boundsOf(z, types[0])
	if bounds == nil {
		return out, errNoBounds
	}

	for _, to := range types[1:] {
		if schema.IsFractionToDouble(bounds.DataType(), to) && !hasDoubleDigits(bounds.(*array.Decimal128)) {
			return out, errManyDigits
		}
		var err error
		bounds, err = convert.Through(memory.DefaultAllocator, bounds, []arrow.DataType{to})
		if err != nil {
			return out, err
		}
	}

	out.Min = AppendKey(nil, bounds, 0)
	out.Max = AppendKey(nil, bounds, 1)
	out.MinExact = z.MinExact
	out.MaxExact = z.MaxExact
	return out, nil
}

// hasDoubleDigits reports whether all decimals between two bounds are exact in a DOUBLE. That the bounds are exact does
// not suffice: 0.12345678901234567891 is between 0 and 1.
func hasDoubleDigits(bounds *array.Decimal128) bool {
	return schema.FitsPrecision(bounds.Value(0), schema.DoubleDigits) &&
		schema.FitsPrecision(bounds.Value(1), schema.DoubleDigits)
}

func keepOrder(types []arrow.DataType) bool {
	for i := 1; i < len(types); i++ {
		if !schema.KeepsOrder(types[i-1], types[i]) {
			return false
		}
	}
	return true
}

// boundsOf returns zone map z's min and max as a two-element array of type t, which must be an integer, a decimal or a
// temporal type. It is nil for other types, and if a bound is missing.
func boundsOf(z Zone, t arrow.DataType) arrow.Array {
	fixed, ok := t.(arrow.FixedWidthDataType)
	if !ok || arrow.IsFloating(t.ID()) || t.ID() == arrow.BOOL || t.ID() == arrow.FIXED_SIZE_BINARY {
		return nil
	}

	width := fixed.BitWidth() / 8
	values := make([]byte, 0, 2*16)
	for _, key := range [][]byte{z.Min, z.Max} {
		switch {
		case len(key) != max(8, width):
			return nil
		case width == 16:
			values = binary.LittleEndian.AppendUint64(values, binary.BigEndian.Uint64(key[8:]))
			values = binary.LittleEndian.AppendUint64(values, binary.BigEndian.Uint64(key)^1<<63)
		case t.ID() == arrow.UINT64:
			values = binary.LittleEndian.AppendUint64(values, binary.BigEndian.Uint64(key))
		default:
			v := binary.LittleEndian.AppendUint64(nil, binary.BigEndian.Uint64(key)^1<<63)
			values = append(values, v[:width]...)
		}
	}

	buffers := []*memory.Buffer{nil, memory.NewBufferBytes(values)}
	return array.MakeFromData(array.NewData(t, 2, buffers, nil, 0, 0))
}

// WithoutFields returns filter p with each comparison on the selected fields replaced by an Opaque leaf, which indexes
// treat as unknown. It is used when the key type in p differs from the key type of the indexes. The result
// shares the unchanged parts of p.
func WithoutFields(p *Pred, unknown func(field int32) bool) *Pred {
	if p == nil {
		return nil
	}
	if len(p.Args) == 0 {
		if p.Op >= Eq && unknown(p.Field) {
			return &Pred{Op: Opaque}
		}
		return p
	}

	out := p
	for i, a := range p.Args {
		without := WithoutFields(a, unknown)
		if without == a {
			continue
		}
		if out == p {
			copied := *p
			copied.Args = slices.Clone(p.Args)
			out = &copied
		}
		out.Args[i] = without
	}
	return out
}
