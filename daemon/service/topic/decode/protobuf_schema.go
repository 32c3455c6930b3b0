package decode

import (
	"context"
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// rootFile is the name of a schema in the compiler's errors.
const rootFile = "(schema)"

// ParseProtobuf compiles a Protobuf schema with its references. It may also import google/protobuf/*.proto and
// builtinImports.
func ParseProtobuf(s *Schema) (protoreflect.FileDescriptor, error) {
	texts := map[string]string{}
	for _, r := range s.Imports() {
		texts[r.Name] = r.Schema.Text
	}
	texts[rootFile] = s.Text
	resolve := func(path string) (protocompile.SearchResult, error) {
		if text, ok := texts[path]; ok {
			return protobufSource(path, text)
		}
		if text, ok := builtinImports[path]; ok {
			return protobufSource(path, `syntax = "proto3"; `+text)
		}
		return protocompile.SearchResult{}, fmt.Errorf("import %q is not among the schema's references", path)
	}

	compiler := protocompile.Compiler{
		Resolver:       protocompile.WithStandardImports(protocompile.ResolverFunc(resolve)),
		MaxParallelism: 1,
	}
	files, err := compiler.Compile(context.Background(), rootFile)
	if err != nil {
		return nil, err
	}

	// The runtime's descriptors are faster than the compiler's. It also validates descriptors that were not compiled
	// from text.
	validated, err := protodesc.NewFiles(fileSet(files[0]))
	if err != nil {
		return nil, err
	}
	return validated.FindFileByPath(rootFile)
}

func protobufSource(path, text string) (protocompile.SearchResult, error) {
	file := &descriptorpb.FileDescriptorProto{}
	serialized, err := base64.StdEncoding.DecodeString(text)
	options := proto.UnmarshalOptions{RecursionLimit: maxProtobufDepth}
	if err != nil || options.Unmarshal(serialized, file) != nil {
		return parseProtobufText(path, text)
	}
	file.Name = &path
	addJSONNames(file.MessageType)
	return protocompile.SearchResult{Proto: file}, checkProtobufNames(file)
}

var wordStart = regexp.MustCompile(`_+[a-z]?`)

// addJSONNames sets the default json_name, which the compiler needs and Python's descriptors lack.
func addJSONNames(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		for _, f := range m.Field {
			if f.JsonName == nil {
				f.JsonName = new(wordStart.ReplaceAllStringFunc(f.GetName(), func(s string) string {
					return strings.ToUpper(strings.Trim(s, "_"))
				}))
			}
		}
		addJSONNames(m.NestedType)
	}
}

const decimalProto = `package confluent.type; message Decimal { bytes value = 1; uint32 precision = 2; ` +
	`int32 scale = 3; }`

// builtinImports declares the messages that Confluent's serializers import without registering them.
var builtinImports = map[string]string{
	"confluent/type/decimal.proto":  decimalProto,
	"confluent/types/decimal.proto": decimalProto,
	"confluent/meta.proto": `package confluent; import "google/protobuf/descriptor.proto";
		message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
	"google/type/date.proto": `package google.type; message Date { int32 year = 1; int32 month = 2; ` +
		`int32 day = 3; }`,
	"google/type/timeofday.proto": `package google.type; message TimeOfDay { int32 hours = 1; int32 minutes = 2; ` +
		`int32 seconds = 3; int32 nanos = 4; }`,
	"google/type/latlng.proto": `package google.type; message LatLng { double latitude = 1; double longitude = 2; }`,
	"google/type/money.proto": `package google.type; message Money { string currency_code = 1; int64 units = 2; ` +
		`int32 nanos = 3; }`,
}

// fileSet returns a file with its direct and indirect imports.
func fileSet(file protoreflect.FileDescriptor) *descriptorpb.FileDescriptorSet {
	set := &descriptorpb.FileDescriptorSet{}
	seen := map[string]bool{}
	var visit func(protoreflect.FileDescriptor)
	visit = func(f protoreflect.FileDescriptor) {
		if seen[f.Path()] {
			return
		}
		seen[f.Path()] = true
		set.File = append(set.File, protodesc.ToFileDescriptorProto(f))
		for i := range f.Imports().Len() {
			visit(f.Imports().Get(i))
		}
	}
	visit(file)
	return set
}
