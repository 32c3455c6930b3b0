package transcode

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/twmb/avro"
)

// avroLogical maps Avro's logical types other than decimal to Arrow types.
var avroLogical = map[string]arrow.DataType{
	"fixed duration":              arrow.FixedWidthTypes.MonthDayNanoInterval,
	"int date":                    arrow.FixedWidthTypes.Date32,
	"int time-millis":             arrow.FixedWidthTypes.Time32ms,
	"long time-micros":            arrow.FixedWidthTypes.Time64us,
	"long timestamp-millis":       &arrow.TimestampType{Unit: arrow.Millisecond, TimeZone: "UTC"},
	"long timestamp-micros":       &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "UTC"},
	"long timestamp-nanos":        &arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: "UTC"},
	"long local-timestamp-millis": &arrow.TimestampType{Unit: arrow.Millisecond},
	"long local-timestamp-micros": &arrow.TimestampType{Unit: arrow.Microsecond},
	"long local-timestamp-nanos":  &arrow.TimestampType{Unit: arrow.Nanosecond},
}

var avroPlain = map[string]arrow.DataType{
	"null":    arrow.Null,
	"boolean": arrow.FixedWidthTypes.Boolean,
	"int":     arrow.PrimitiveTypes.Int32,
	"long":    arrow.PrimitiveTypes.Int64,
	"float":   arrow.PrimitiveTypes.Float32,
	"double":  arrow.PrimitiveTypes.Float64,
	"string":  arrow.BinaryTypes.String,
	"bytes":   arrow.BinaryTypes.Binary,
	"enum":    arrow.BinaryTypes.String,
}

// maxFixedBytes limits the width of BINARY(n), because each null takes as much.
const maxFixedBytes = 32 << 10

// avroScalarType returns the type for a primitive, an enum or a fixed that is not a decimal.
func avroScalarType(n *avro.SchemaNode) (arrow.DataType, error) {
	switch logical := avroLogical[n.Type+" "+n.LogicalType]; {
	case logical != nil:
		return logical, nil
	case n.Type == "fixed" && (n.Size < 1 || n.Size > maxFixedBytes):
		return arrow.BinaryTypes.Binary, nil
	case n.Type == "fixed":
		return &arrow.FixedSizeBinaryType{ByteWidth: n.Size}, nil
	case avroPlain[n.Type] != nil:
		return avroPlain[n.Type], nil
	}
	return nil, fmt.Errorf("the Avro type %s is not known", n.Type)
}

func (c *avroCompiler) scalar(n *avro.SchemaNode) (avroType, error) {
	isDecimal := n.LogicalType == "decimal" && (n.Type == "bytes" || n.Type == "fixed")
	if isDecimal {
		return avroType{
			Leaf(schema.DecimalOrText(int64(n.Precision), int64(n.Scale))), func(w *Writer, in *avroInput) error {
				return w.Decimal(in.bytesOf(n), int64(n.Scale))
			},
		}, nil
	}

	t, err := avroScalarType(n)
	if err != nil {
		return avroType{}, err
	}
	meaning := Semantic{Declared: t}
	name, _ := n.Props["connect.name"].(string)
	if known, ok := SemanticOf(name, n.Type, c.IsDebezium); ok {
		meaning = known
	}
	if c.IcebergName != nil {
		meaning = Semantic{Declared: icebergScalarType(n, t)}
	}
	return avroType{Leaf(meaning.Declared), avroScalarWriter(n, meaning)}, nil
}

func avroScalarWriter(n *avro.SchemaNode, meaning Semantic) func(*Writer, *avroInput) error {
	le := binary.LittleEndian
	switch n.Type {
	case "null":
		return func(w *Writer, _ *avroInput) error { w.Raw("null"); return nil }
	case "boolean":
		return writeAvroBool
	case "int", "long":
		return func(w *Writer, in *avroInput) error {
			v := in.long()
			if v != int64(int32(v)) && n.Type == "int" {
				return fmt.Errorf("%d is out of range for an Avro int", v)
			}
			meaning.WriteInteger(w, v)
			return nil
		}
	case "float":
		return func(w *Writer, in *avroInput) error {
			w.Float(float64(math.Float32frombits(le.Uint32(in.word(4)))), 32)
			return nil
		}
	case "double":
		return func(w *Writer, in *avroInput) error {
			w.Float(math.Float64frombits(le.Uint64(in.word(8))), 64)
			return nil
		}
	case "string":
		return func(w *Writer, in *avroInput) error { return meaning.WriteString(w, in.bytes()) }
	case "enum":
		return func(w *Writer, in *avroInput) error {
			i := in.long()
			if i < 0 || i >= int64(len(n.Symbols)) {
				return fmt.Errorf("the Avro enum has no symbol %d", i)
			}
			return w.Quote(n.Symbols[i])
		}
	}
	if schema.IsUUID(meaning.Declared) {
		return func(w *Writer, in *avroInput) error {
			b := in.word(16)
			w.Buf = fmt.Appendf(w.Buf, `"%x-%x-%x-%x-%x"`, b[:4], b[4:6], b[6:8], b[8:10], b[10:])
			return nil
		}
	}
	if schema.IsInterval(meaning.Declared) && n.Size == 12 {
		return func(w *Writer, in *avroInput) error {
			b := in.word(12)
			w.Buf = fmt.Appendf(w.Buf, `"%d months %d days %d milliseconds"`,
				le.Uint32(b), le.Uint32(b[4:]), le.Uint32(b[8:]))
			return nil
		}
	}
	return func(w *Writer, in *avroInput) error { w.Hex(in.bytesOf(n)); return nil }
}

func writeAvroBool(w *Writer, in *avroInput) error {
	b := in.word(1)[0]
	if b > 1 {
		return fmt.Errorf("%d is not an Avro boolean", b)
	}
	w.Raw([]string{"false", "true"}[b])
	return nil
}
