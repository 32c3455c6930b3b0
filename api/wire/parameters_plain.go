package wire

import (
	"encoding/json"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
)

// plainValue is an integer or string parameter in plain JSON, such as {"int64": 7}. Encoding and decoding an Arrow
// stream costs as much as a lookup by key. Exactly one field is set.
type plainValue struct {
	Int32  *int32  `json:"int32,omitempty"`
	Int64  *int64  `json:"int64,omitempty"`
	String *string `json:"string,omitempty"`
}

// Limits for parameters in plain JSON.
const (
	maxPlainValues      = 8
	maxPlainStringBytes = 64
	maxPlainBytes       = 4 << 10 // of the JSON text, in which a byte of a string may take six
)

// plain returns the parameters as plain values, if there are only a few short ones.
func (p Parameters) plain() (_ []plainValue, ok bool) {
	if len(p) > maxPlainValues {
		return nil, false
	}
	values := make([]plainValue, len(p))
	for i, value := range p {
		if value.Len() != 1 || value.IsNull(0) {
			return nil, false
		}
		switch a := value.(type) {
		case *array.Int32:
			values[i].Int32 = new(a.Value(0))
		case *array.Int64:
			values[i].Int64 = new(a.Value(0))
		case *array.String:
			if len(a.Value(0)) > maxPlainStringBytes || !utf8.ValidString(a.Value(0)) {
				return nil, false
			}
			values[i].String = new(a.Value(0))
		default:
			return nil, false
		}
	}
	return values, true
}

// parsePlain decodes a JSON array of plain values, which may be hostile.
func parsePlain(text []byte) (Parameters, error) {
	var values []plainValue
	if len(text) > maxPlainBytes || json.Unmarshal(text, &values) != nil {
		return nil, errPlain
	}

	p := make(Parameters, len(values))
	for i, v := range values {
		switch {
		case v.Int32 != nil:
			p[i] = arrayOf(arrow.PrimitiveTypes.Int32, arrow.GetBytes([]int32{*v.Int32}))
		case v.Int64 != nil:
			p[i] = arrayOf(arrow.PrimitiveTypes.Int64, arrow.GetBytes([]int64{*v.Int64}))
		case v.String != nil:
			p[i] = arrayOf(
				arrow.BinaryTypes.String, arrow.GetBytes([]int32{0, int32(len(*v.String))}), []byte(*v.String),
			)
		default:
			return nil, errPlain
		}
	}
	return p, nil
}

var errPlain = fault.Errorf(fault.InvalidArgument,
	"invalid parameters: expected an Arrow stream, or a short array of int32, int64 and string values")

// arrayOf returns an array with one element that is not null.
func arrayOf(t arrow.DataType, buffers ...[]byte) arrow.Array {
	all := []*memory.Buffer{nil}
	for _, b := range buffers {
		all = append(all, memory.NewBufferBytes(b))
	}
	return array.MakeFromData(array.NewData(t, 1, all, nil, 0, 0))
}
