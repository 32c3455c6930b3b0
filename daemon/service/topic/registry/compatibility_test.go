package registry

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon/service/topic/decode"
)

func mustParse(t *testing.T, schemaType, text string) parsed {
	t.Helper()
	p, err := parse(&decode.Schema{Type: schemaType, Text: text})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return p
}

// checkReads takes triples of a writer, a reader, and a part of the error or "".
func checkReads(t *testing.T, schemaType, template string, cases ...[3]string) {
	for _, c := range cases {
		err := mustParse(t, schemaType, fmt.Sprintf(template, c[1])).
			reads(mustParse(t, schemaType, fmt.Sprintf(template, c[0])))
		if (err == nil) != (c[2] == "") || (err != nil && !strings.Contains(err.Error(), c[2])) {
			t.Errorf("writer %s, reader %s: got %v, want %q", c[0], c[1], err, c[2])
		}
	}
}

func TestAvroCompatibility(t *testing.T) {
	checkReads(t, decode.AvroSchema, `{"type":"record","name":"R","fields":[%s]}`, [][3]string{
		{`{"name":"a","type":"int"}`, `{"name":"a","type":"long"},{"name":"b","type":"int","default":0}`, ""},
		{`{"name":"a","type":"long"}`, `{"name":"a","type":"int"}`, "long"},
		{``, `{"name":"added","type":"int"}`, "added"},
	}...)
}

func TestProtobufCompatibility(t *testing.T) {
	checkReads(t, decode.ProtobufSchema, `syntax = "proto3"; message M { %s }`, [][3]string{
		{
			`int32 a = 1; string s = 2; M m = 3; bool gone = 4;`,
			`int64 renamed = 1; bytes s = 2; M m = 3; double added = 5;`, "",
		},
		{`int32 a = 1;`, `sint32 a = 1;`, "has type sint32"},
		{`repeated int32 a = 1;`, `int32 a = 1;`, "not repeated"},
		{`message N {}`, ``, "M.N is missing"},
		{`map<string, int32> a = 1;`, `map<string, string> b = 1;`, "has type string"},
		{`int32 a = 1;`, `oneof o { int32 a = 1; int32 b = 2; }`, ""},
		{`int32 a = 1; optional int32 b = 2;`, `oneof o { int32 a = 1; int32 b = 2; }`, "may have both"},
		{`oneof o { int32 a = 1; int32 b = 2; }`, `oneof o { int32 a = 1; }`, "of oneof o is missing"},
	}...)
	checkReads(t, decode.ProtobufSchema, `syntax = "proto2"; %s`, [][3]string{
		{`message M {}`, `message M { required int32 a = 1; }`, "required"},
		{`package a;`, `package b;`, "package"},
	}...)
}

func TestJSONSchemaCompatibility(t *testing.T) {
	const closed = `"type":"object","additionalProperties":false,`
	const list = closed + `"properties":{"next":{"$ref":"#"},"v":{"$ref":"#/$defs/v"}},"$defs":{"v":{"type":"%s"}}`
	checkReads(t, decode.JSONSchema, `{%s}`, [][3]string{
		{`"type":"integer","minimum":1,"title":"a"`, `"type":["number","null"],"minimum":0.5`, ""},
		{`"type":"number"`, `"type":"integer"`, "type number"},
		{`"type":"string","maxLength":5`, `"type":"string","maxLength":4`, "maxLength"},
		{`"type":"string"`, `"type":"string","minLength":1`, "minLength"},
		{`"enum":["a"]`, `"type":"string","enum":["a","b"]`, ""},
		{`"enum":["a","b"]`, `"const":"a"`, `value "b"`},
		{closed + `"properties":{}`, closed + `"properties":{"a":{"type":"string"}}`, ""},
		{`"type":"object"`, `"type":"object","properties":{"a":{"type":"string"}}`, "any additional property"},
		{closed + `"properties":{"a":{}}`, closed + `"properties":{}`, "is false"},
		{`"type":"object"`, `"type":"object","required":["a"]`, "requires"},
		{`"type":"array","items":{"type":"number"}`, `"type":"array","items":{"type":"string"}`, "#/items"},
		{`"type":["string","null"]`, `"anyOf":[{"type":"null"},{"type":"string"}]`, ""},
		{`"oneOf":[{"type":"null"},{"type":"string"}]`, `"type":["string","null"]`, ""},
		{`"oneOf":[{"type":"null"},{"type":"string"}]`, `"oneOf":[{"type":"string"}]`, "no branch"},
		{fmt.Sprintf(list, "integer"), fmt.Sprintf(list, "number"), ""},
		{fmt.Sprintf(list, "number"), fmt.Sprintf(list, "integer"), "#/$defs/v"},
		{`"type":"string","pattern":"a"`, `"type":"string","pattern":"b"`, "pattern cannot be checked"},
		{
			`"type":"object","patternProperties":{"a":{}},"additionalProperties":false`, closed + `"title":""`,
			"cannot be checked",
		},
		{`"type":"string"`, `"$ref":"#"`, "too complex"},
	}...)
}

func TestNormalized(t *testing.T) {
	const proto = `syntax = "proto3"; message M { int32 a_b = 1; }`
	descriptor, _ := mustParse(t, decode.ProtobufSchema, proto).normalized()
	for _, c := range [][4]string{ // a schema, another spelling, another schema
		{decode.AvroSchema, `{"type":"record","name":"n.R","fields":[{"name":"a","type":"int"}]}`,
			`{"fields":[{"type":{"type":"int"},"name":"a"}], "name":"R","namespace":"n","type":"record"}`,
			`{"type":"record","name":"n.R","fields":[{"name":"a","type":{"type":"int","logicalType":"date"}}]}`},
		{
			decode.ProtobufSchema, proto + " // comment", base64.StdEncoding.EncodeToString(descriptor),
			strings.Replace(proto, "32", "64", 1),
		},
		{
			decode.JSONSchema, `{"type":"string","maxLength":1}`, `{"maxLength": 1, "type": "string"}`,
			`{"type":"string"}`,
		},
	} {
		var forms []string
		for _, text := range c[1:] {
			form, err := mustParse(t, c[0], text).normalized()
			if err != nil {
				t.Fatal(err)
			}
			forms = append(forms, string(form))
		}
		if forms[0] != forms[1] || forms[0] == forms[2] {
			t.Errorf("%s: %q", c[0], forms)
		}
	}
}

// FuzzCompatibility checks that any two schemas can be compared, and that a schema reads its own data.
func FuzzCompatibility(f *testing.F) {
	f.Add(`{"type":"record","name":"R","fields":[{"name":"a","type":["null","R"]}]}`, `"int"`)
	f.Add(`{"properties":{"a":{"$ref":"#"}},"anyOf":[{"maximum":1e3},true]}`, `{"allOf":[{"items":[{}]}],"enum":[1]}`)
	f.Add(`message M { oneof o { M m = 1; } }`, `syntax = "proto3"; message M { map<int32, M> m = 1; }`)
	f.Fuzz(func(t *testing.T, a, b string) {
		for _, schemaType := range []string{decode.AvroSchema, decode.ProtobufSchema, decode.JSONSchema} {
			reader, err := parse(&decode.Schema{Type: schemaType, Text: a})
			if err != nil {
				continue
			}
			_, _ = reader.normalized()
			if err := reader.reads(reader); err != nil {
				t.Errorf("%s: %v", schemaType, err)
			}
			if writer, err := parse(&decode.Schema{Type: schemaType, Text: b}); err == nil {
				_ = reader.reads(writer)
			}
		}
	})
}
