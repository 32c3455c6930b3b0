package registry

import (
	"encoding/base64"
	"fmt"

	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

type protobufSchema struct{ file protoreflect.FileDescriptor }

// normalized returns the file's descriptor, which is the same for text and for a descriptor from any compiler.
func (s protobufSchema) normalized() ([]byte, error) {
	file := protodesc.ToFileDescriptorProto(s.file)
	file.Name = new("default") // as in Confluent's registry
	file.SourceCodeInfo = nil
	setJSONNames(file.MessageType, s.file.Messages())
	return proto.MarshalOptions{Deterministic: true}.Marshal(file)
}

// setJSONNames sets json_name, which only some compilers include.
func setJSONNames(messages []*descriptorpb.DescriptorProto, descriptors protoreflect.MessageDescriptors) {
	for i, m := range messages {
		for f, field := range m.Field {
			field.JsonName = new(descriptors.Get(i).Fields().Get(f).JSONName())
		}
		setJSONNames(m.NestedType, descriptors.Get(i).Messages())
	}
}

// serializedProtobuf returns a schema's descriptor in base64.
func serializedProtobuf(s *decode.Schema) (string, error) {
	file, err := decode.ParseProtobuf(s)
	if err != nil {
		return "", err
	}
	descriptor, err := protobufSchema{file}.normalized()
	return base64.StdEncoding.EncodeToString(descriptor), err
}

// reads applies the rules of Protobuf's language guide. As in Confluent's registry, packages and message types must
// also keep their names.
func (s protobufSchema) reads(writer parsed) error {
	written := writer.(protobufSchema).file
	if written.Package() != s.file.Package() {
		return fmt.Errorf("the package %q has become %q", written.Package(), s.file.Package())
	}
	return protobufCheck{}.messages(s.file.Messages(), written.Messages())
}

// protobufCheck has the messages that were compared.
type protobufCheck map[protoreflect.FullName]bool

func (c protobufCheck) messages(readers, writers protoreflect.MessageDescriptors) error {
	for i := range writers.Len() {
		w := writers.Get(i)
		if w.IsMapEntry() { // compared with its field
			continue
		}
		r := readers.ByName(w.Name())
		if r == nil {
			return fmt.Errorf("message %s is missing", w.FullName())
		}
		if err := c.message(r, w); err != nil {
			return err
		}
		if err := c.messages(r.Messages(), w.Messages()); err != nil {
			return err
		}
	}
	return nil
}

func (c protobufCheck) message(reader, writer protoreflect.MessageDescriptor) error {
	if c[writer.FullName()] {
		return nil
	}
	c[writer.FullName()] = true

	for i := range reader.Fields().Len() {
		r := reader.Fields().Get(i)
		if err := c.field(r, writer.Fields().ByNumber(r.Number())); err != nil {
			return err
		}
	}
	for i := range writer.Fields().Len() {
		w := writer.Fields().Get(i)
		if oneof := oneofOf(w); oneof != nil && reader.Fields().ByNumber(w.Number()) == nil {
			return fmt.Errorf("field %s of oneof %s is missing", w.FullName(), oneof.Name())
		}
	}
	return checkOneofs(reader, writer)
}

// field compares the fields with one number. writer may be nil.
func (c protobufCheck) field(reader, writer protoreflect.FieldDescriptor) error {
	switch {
	case reader.Cardinality() == protoreflect.Required &&
		(writer == nil || writer.Cardinality() != protoreflect.Required):
		return fmt.Errorf("field %s is required, but the data may lack it", reader.FullName())
	case writer == nil:
		return nil
	case wireClass(reader) != wireClass(writer):
		return fmt.Errorf("field %s has type %s, but the data has type %s",
			reader.FullName(), typeName(reader), typeName(writer))
	case writer.IsPacked() && !reader.IsList():
		return fmt.Errorf("field %s is not repeated, but the data is", reader.FullName())
	case reader.Message() != nil:
		return c.message(reader.Message(), writer.Message())
	}
	return nil
}

// wireClass returns the same text for types that can replace each other.
func wireClass(f protoreflect.FieldDescriptor) string {
	switch f.Kind() {
	case protoreflect.Int32Kind, protoreflect.Int64Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind,
		protoreflect.BoolKind, protoreflect.EnumKind:
		return "varint"
	case protoreflect.Sint32Kind:
		return "sint64"
	case protoreflect.Sfixed32Kind:
		return "fixed32"
	case protoreflect.Sfixed64Kind:
		return "fixed64"
	case protoreflect.StringKind:
		return "bytes"
	}
	return typeName(f)
}

func typeName(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return "map"
	case f.Message() != nil:
		return fmt.Sprint(f.Kind(), " ", f.Message().FullName())
	}
	return f.Kind().String()
}

// oneofOf returns the oneof of a field, or nil. It ignores the oneof that implements proto3's optional.
func oneofOf(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if oneof := f.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
		return oneof
	}
	return nil
}

// checkOneofs rejects a oneof with two fields that the writer can set together, because the reader would lose a value.
func checkOneofs(reader, writer protoreflect.MessageDescriptor) error {
	// a writer's field for each of the reader's oneofs
	first := map[protoreflect.OneofDescriptor]protoreflect.FieldDescriptor{}
	for i := range reader.Fields().Len() {
		r := reader.Fields().Get(i)
		w := writer.Fields().ByNumber(r.Number())
		oneof := oneofOf(r)
		switch other := first[oneof]; {
		case oneof == nil || w == nil:
		case other == nil:
			first[oneof] = w
		case oneofOf(w) == nil || oneofOf(w) != oneofOf(other):
			return fmt.Errorf("oneof %s has the fields %s and %s, but the data may have both",
				oneof.FullName(), other.Name(), w.Name())
		}
	}
	return nil
}
