package decode

import (
	"fmt"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format/files/transcode"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// knownMessage is a message type that stands for a scalar.
type knownMessage struct {
	kinds    string // of its fields; a schema may define another message with the same name
	declared arrow.DataType
	write    func(w *writer, fields []protoreflect.Value) error
}

var knownMessages = map[protoreflect.FullName]knownMessage{
	"google.protobuf.Timestamp": {"int64 int32", arrow.FixedWidthTypes.Timestamp_ns, writeProtoTimestamp},
	"google.protobuf.Duration":  {"int64 int32", arrow.FixedWidthTypes.Duration_ns, writeProtoDuration},
	"confluent.type.Decimal": {
		"bytes uint32 int32", transcode.AnyDecimal, func(w *writer, f []protoreflect.Value) error {
			return w.Decimal(f[0].Bytes(), f[2].Int())
		},
	},
	"google.type.Date": {
		"int32 int32 int32", arrow.FixedWidthTypes.Date32, func(w *writer, f []protoreflect.Value) error {
			return w.Quote(fmt.Sprintf("%04d-%02d-%02d", f[0].Int(), f[1].Int(), f[2].Int()))
		},
	},
	"google.type.TimeOfDay": {
		"int32 int32 int32 int32", arrow.FixedWidthTypes.Time64ns, func(w *writer, f []protoreflect.Value) error {
			return w.Quote(fmt.Sprintf("%02d:%02d:%02d.%09d", f[0].Int(), f[1].Int(), f[2].Int(), f[3].Int()))
		},
	},
}

// wellKnown compiles a message that stands for a scalar or a JSON document. It reports false for other messages.
func (c protoCompiler) wellKnown(d protoreflect.MessageDescriptor) (protoType, bool) {
	fields := d.Fields()
	if known, ok := knownMessages[d.FullName()]; ok && known.kinds == kindsOf(fields) {
		return protoType{transcode.Leaf(known.declared), func(w *writer, v protoreflect.Value) error {
			values := make([]protoreflect.Value, fields.Len())
			for i := range values {
				values[i] = v.Message().Get(fields.Get(i))
			}
			return known.write(w, values)
		}}, true
	}

	name, isStandard := strings.CutPrefix(string(d.FullName()), "google.protobuf.")
	switch {
	case !isStandard:
	case name == "Value":
		return c.jsonValue(fields), true
	case fields.Len() == 1 && (name == "Struct" || name == "ListValue"):
		return protoType{transcode.DocumentShape, c.wrapper(fields.Get(0)).write}, true
	case fields.Len() == 1 && strings.HasSuffix(name, "Value") && fields.Get(0).Message() == nil:
		return c.wrapper(fields.Get(0)), true
	}
	return protoType{}, false
}

func kindsOf(fields protoreflect.FieldDescriptors) string {
	var kinds []string
	for i := range fields.Len() {
		if fields.Get(i).Cardinality() == protoreflect.Repeated {
			return ""
		}
		kinds = append(kinds, fields.Get(i).Kind().String())
	}
	return strings.Join(kinds, " ")
}

// wrapper compiles a message that stands for its only field.
func (c protoCompiler) wrapper(f protoreflect.FieldDescriptor) protoType {
	t := c.field(f)
	return protoType{t.Shape, func(w *writer, v protoreflect.Value) error {
		if f.Message() != nil && f.Cardinality() != protoreflect.Repeated { // it could contain itself without end
			return fmt.Errorf("%s differs from the standard definition", f.Parent().FullName())
		}
		return t.write(w, v.Message().Get(f))
	}}
}

// jsonValue compiles google.protobuf.Value, whose fields are the kinds of JSON values. Its only enum is null.
func (c protoCompiler) jsonValue(fields protoreflect.FieldDescriptors) protoType {
	kinds := make([]*protoType, fields.Len())
	for i := range kinds {
		kinds[i] = c.field(fields.Get(i))
	}
	return protoType{transcode.DocumentShape, func(w *writer, v protoreflect.Value) error {
		for i, t := range kinds {
			if f := fields.Get(i); v.Message().Has(f) && f.Enum() == nil {
				return t.write(w, v.Message().Get(f))
			}
		}
		w.Raw("null")
		return nil
	}}
}

// The range of google.protobuf.Timestamp is the years 1 to 9999.
const (
	minProtoSeconds = -62135596800
	maxProtoSeconds = 253402300799
)

func writeProtoTimestamp(w *writer, f []protoreflect.Value) error {
	seconds := f[0].Int()
	nanos := f[1].Int()
	if seconds < minProtoSeconds || seconds > maxProtoSeconds || nanos < 0 || nanos >= 1e9 {
		return fmt.Errorf("%d seconds and %d nanoseconds are not a valid timestamp", seconds, nanos)
	}
	w.Buf = time.Unix(seconds, nanos).UTC().AppendFormat(w.Buf, `"`+time.RFC3339Nano+`"`)
	return nil
}

func writeProtoDuration(w *writer, f []protoreflect.Value) error {
	seconds := f[0].Int()
	nanos := f[1].Int()
	if nanos <= -1e9 || nanos >= 1e9 || (seconds < 0 && nanos > 0) || (seconds > 0 && nanos < 0) {
		return fmt.Errorf("%d seconds and %d nanoseconds are not a valid duration", seconds, nanos)
	}
	w.Seconds(seconds, nanos)
	return nil
}
