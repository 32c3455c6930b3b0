package decode

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

type object = map[string]any

func avroRecord(fields string) *Schema {
	return &Schema{Type: AvroSchema, Text: `{"type":"record","name":"R","namespace":"n","fields":[` + fields + `]}`}
}

func encodeAvro(t testing.TB, id uint32, s *Schema, v any) Record {
	parsed, err := ParseAvro(s)
	if err != nil {
		t.Fatal(err)
	}
	data, err := parsed.AppendEncode(prefixed(id), v)
	if err != nil {
		t.Fatal(err)
	}
	return Record{Value: data}
}

func avroSample(t testing.TB) (*Schema, Record) {
	s := avroRecord(`{"name":"id","type":"long"},{"name":"note","type":["null","string"]},
		{"name":"f","type":"float"},{"name":"ok","type":"boolean"},
		{"name":"total","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},
		{"name":"raw","type":"bytes"},{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},
		{"name":"day","type":{"type":"int","logicalType":"date"}},
		{"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]}},
		{"name":"es","type":{"type":"array","items":"E"}},{"name":"m","type":{"type":"map","values":"double"}},
		{"name":"p","type":"o.P"},{"name":"u","type":["int","string"]},{"name":"next","type":["null","R"]}`)
	s.References = []Reference{{
		"o.P", &Schema{Type: AvroSchema, Text: `{"type":"record","name":"o.P","fields":[{"name":"x","type":"int"}]}`},
	}}
	at := time.Date(2026, 1, 2, 3, 4, 5, 6e6, time.UTC)
	return s, encodeAvro(t, 1, s, object{
		"id":    1,
		"note":  nil,
		"f":     0.1,
		"ok":    true,
		"total": big.NewRat(-5, 100),
		"raw":   []byte("hi"),
		"at":    at,
		"day":   at,
		"e":     "B",
		"es":    []any{"A"},
		"m":     object{"k": math.Inf(-1)},
		"p":     object{"x": 7},
		"u":     "s",
		"next":  nil,
	})
}

func TestAvroTypes(t *testing.T) {
	s, r := avroSample(t)
	next := avroRecord(`{"name":"id","type":"int"},{"name":"more","type":"string"}`)
	c := Config{Format: Avro, Table: tableOf(t, ""), Evolves: true, Schemas: registry(s, next)}
	out, added := decodeAll(t, c, []Record{r, encodeAvro(t, 2, next, object{"id": 2, "more": "é\n"}),
		{Value: r.Value[:8]}, {Value: prefixed(2, 2, 0, 0)}, {Value: prefixed(2, 2, 2, 0xff)}, {Value: []byte("{}")}})
	expectEqual(t, added, "id BIGINT; note VARCHAR; f FLOAT; ok BOOLEAN; total DECIMAL(9,2); raw BLOB; "+
		"at TIMESTAMPTZ_MS; day DATE; e VARCHAR; es VARCHAR[]; "+
		"m MAP(VARCHAR, DOUBLE); p STRUCT(x INTEGER); u JSON; next JSON; more VARCHAR")
	expect(t, out,
		`1|NULL|0.1|true|-0.05|6869|2026-01-02 03:04:05.006Z|2026-01-02|B|["A"]|{"k":"-inf"}|{"x":7}|"s"|NULL|NULL`,
		"2"+strings.Repeat("|NULL", 13)+"|é\n", `!field "f": the Avro data is cut off`, "!bytes follow",
		`!field "more"`, "!wire format")
}

func TestDeclaredTypesAreCastLikeFiles(t *testing.T) {
	for _, c := range []struct {
		avro   string
		value  any
		column string
		want   string
	}{
		{`"bytes"`, []byte("hi"), "VARCHAR", "hi"},
		{`"bytes"`, []byte{0xff}, "VARCHAR", "!UTF-8"},
		{`"bytes"`, []byte{0x12}, "INTEGER", "!cannot be implicitly cast"},
		{`"string"`, "12", "BLOB", "3132"},
		{`"string"`, "null", "JSON", "null"},
		{`"string"`, "{", "JSON", "!not valid JSON"},
		{`"float"`, 0.1, "DOUBLE", "0.10000000149011612"},
		{`"double"`, 0.1, "FLOAT", `!field "v"`},
		{`"double"`, 0.5, "DECIMAL(9,2)", "!cannot be implicitly cast"},
		{`"long"`, 1<<53 + 1, "DOUBLE", `!field "v"`},
		{`"long"`, 300, "TINYINT", `!field "v"`},
		{`{"type":"long","logicalType":"timestamp-micros"}`, 1500, "TIMESTAMP", "!cannot be implicitly cast"},
		{`{"type":"long","logicalType":"local-timestamp-micros"}`, 1500, "TIMESTAMP_MS", `!field "v"`},
		{`{"type":"long","logicalType":"time-micros"}`, -1, "TIME", "!after midnight"},
		{`{"type":"array","items":"bytes"}`, []any{[]byte("hi")}, "VARCHAR[]", `["hi"]`},
		{`{"type":"array","items":"int"}`, []any{1}, "JSON", `[1]`},
	} {
		s := avroRecord(`{"name":"v","type":` + c.avro + `}`)
		out, _ := decodeAll(t, Config{
			Format:  Avro,
			Table:   tableOf(t, "v "+c.column),
			Schemas: registry(s),
		}, []Record{encodeAvro(t, 1, s, object{"v": c.value})})
		expect(t, out, c.want)
	}
}

func TestAvroBombs(t *testing.T) {
	doubling := `{"type":"record","name":"T0","fields":[{"name":"a","type":"null"}]}`
	for i := 1; i < 60; i++ {
		doubling = fmt.Sprintf(
			`{"type":"record","name":"T%d","fields":[{"name":"a","type":%s},{"name":"b","type":"T%d"}]}`,
			i, doubling, i-1)
	}
	schemas := registry(avroRecord(`{"name":"v","type":{"type":"array","items":"null"}}`),
		avroRecord(`{"name":"v","type":["null","R"]}`),
		&Schema{Type: AvroSchema, Text: doubling})
	out, _ := decodeAll(t, Config{Format: Avro, Table: tableOf(t, ""), Evolves: true, Schemas: schemas},
		[]Record{
			{Value: binary.AppendVarint(prefixed(1), math.MaxInt64)},
			{Value: prefixed(2, []byte(strings.Repeat("\x02", 1000))...)},
			{Value: prefixed(3)},
		})
	expect(t, out, "!too many values", "!nested deeper", "!too many values")
}

var protoSample = &Schema{Type: ProtobufSchema, Text: `syntax = "proto3";
	import "google/protobuf/timestamp.proto";
	import "google/protobuf/duration.proto"; import "google/protobuf/wrappers.proto";
	import "google/protobuf/struct.proto"; import "confluent/type/decimal.proto"; import "p.proto";
	message Other { message Inner { uint64 id = 1; } }
	message M { enum E { A = 0; B = 1; }
		uint64 id = 1; optional int32 opt = 2; E e = 3; map<int32, bytes> m = 4;
		oneof o { string s = 5; double d = 6; } repeated P ps = 7;
		google.protobuf.Timestamp at = 8; google.protobuf.Duration took = 9;
		google.protobuf.BoolValue flag = 10; google.protobuf.Struct doc = 11;
		confluent.type.Decimal total = 12; }`,
	References: []Reference{{
		"p.proto",
		&Schema{Type: ProtobufSchema, Text: `syntax = "proto2"; message P { optional int32 x = 1 [default = 5]; }`},
	}}}

func protoRecord(t testing.TB, file protoreflect.FileDescriptor, id uint32, text string) Record {
	m := dynamicpb.NewMessage(file.Messages().Get(1))
	if err := prototext.Unmarshal([]byte(text), m); err != nil {
		t.Fatal(err)
	}
	data, err := proto.MarshalOptions{}.MarshalAppend(prefixed(id, 2, 2), m)
	if err != nil {
		t.Fatal(err)
	}
	return Record{Value: data}
}

const protoText = `id: 18446744073709551615 opt: 0 e: B m {key: 2 value: "hi"}
	d: 1.5 ps {} at {seconds: 1 nanos: 2} took {nanos: -5} flag {}
	doc {fields {key: "k" value {list_value {values {null_value: NULL_VALUE} values {number_value: 1}}}}}
	total {value: "\x04\xd2" scale: 2}`

func TestProtobuf(t *testing.T) {
	file, err := ParseProtobuf(protoSample)
	if err != nil {
		t.Fatal(err)
	}
	asInPython := protodesc.ToFileDescriptorProto(file)
	for _, f := range asInPython.MessageType[1].Field {
		f.JsonName = nil
	}
	serialized, _ := proto.Marshal(asInPython)
	descriptor := &Schema{
		Type:       ProtobufSchema,
		Text:       base64.StdEncoding.EncodeToString(serialized),
		References: protoSample.References,
	}

	c := Config{
		Format:  Protobuf,
		Table:   tableOf(t, "total DECIMAL(9,2)"),
		Evolves: true,
		Schemas: registry(protoSample, descriptor),
	}
	out, added := decodeAll(t, c, []Record{
		protoRecord(t, file, 1, protoText), protoRecord(t, file, 2, `e: 7 s: ""`), {Value: prefixed(1, 4, 0, 0, 8, 3)},
		{Value: prefixed(1, 2, 8)}, {Value: prefixed(1, 2, 2, 0xf8, 1, 1)}, protoRecord(t, file, 1, `at {nanos: -1}`),
		{Value: prefixed(1, 2, 2, 8)},
	})
	expectEqual(t, added, "id UBIGINT; opt INTEGER; e VARCHAR; m MAP(INTEGER, BLOB); d DOUBLE; "+
		"ps STRUCT(x INTEGER)[]; at TIMESTAMPTZ_NS; took DURATION_NS; "+
		"flag BOOLEAN; doc JSON; s VARCHAR")
	expect(t, out, `12.34|18446744073709551615|0|B|[{"key":2,"value":"6869"}]|1.5|[{"x":5}]|1970-01-01 `+
		`00:00:01.000000002Z|-5ns|false|{"k":[null,1]}|NULL`,
		"NULL|0|NULL|7|[]|NULL|[]|NULL|NULL|NULL|NULL|", "NULL|3"+strings.Repeat("|NULL", 10), "!message index",
		"!field number 31", `!field "at"`, "!not a message")
}

const connectRow = `{"type":"int32","field":"id"},
	{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal",
		"parameters":{"scale":"2","connect.decimal.precision":"9"},"field":"total"},
	{"type":"struct","name":"io.debezium.data.VariableScaleDecimal","field":"n"},
	{"type":"int32","name":"io.debezium.time.Date","field":"day"},
	{"type":"int64","name":"io.debezium.time.MicroTimestamp","field":"at"},
	{"type":"string","name":"io.debezium.time.ZonedTimestamp","field":"tz"},
	{"type":"string","name":"io.debezium.data.Json","field":"doc"},{"type":"bytes","field":"raw"},
	{"type":"array","items":{"type":"string","name":"io.debezium.data.Uuid"},"field":"ids"},
	{"type":"string","name":"io.debezium.time.Interval","field":"span"}`

func connectEvent(op, before, after string) string {
	return fmt.Sprintf(`{"schema":{"type":"struct","fields":[{"type":"struct","fields":[%s],"field":"before"},`+
		`{"type":"struct","fields":[%[1]s],"field":"after"},`+
		`{"type":"string","field":"op"}]},"payload":{"before":%s,"after":%s,"op":%q}}`, connectRow, before, after, op)
}

const connectAfter = `{"id":1,"total":"BNI=","n":{"scale":3,"value":"/w=="},"day":1,"at":1000001,` +
	`"tz":"2026-01-02T03:04:05.5Z","doc":"null","raw":"aGk=",` +
	`"ids":[null],"span":"P1Y2M3DT4H5M6.5S"}`

func TestDebeziumWithSchemas(t *testing.T) {
	records := values(connectEvent("c", "null", connectAfter),
		connectEvent("d", `{"id":1,"at":9223372036825200000}`, "null"), connectEvent("t", "null", "null"),
		connectEvent("c", "null", `{"id":2,"doc":"__debezium_unavailable_value",`+
			`"raw":"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==","ids":["b68a35a7-17ad-35b3-af2a-ae46edb4545a"]}`),
		connectEvent("u", "null", `{"id":1,"day":2147483647}`), connectEvent("m", "null", "null"), `{"id":1}`)
	records[3].Headers = func(yield func(name, value []byte) bool) { yield([]byte(oldKeyHeader), []byte(`{"id":1}`)) }
	records = append(records, Record{
		Key: []byte(`{"schema":{"type":"struct","fields":[{"type":"int32","field":"id"}]},"payload":{"id":9}}`),
	})

	c := Config{Format: Debezium, Table: tableOf(t, "id BIGINT NOT NULL"), PrimaryKey: []string{"id"}, Evolves: true}
	out, added := decodeAll(t, c, records)
	expectEqual(t, added, "total DECIMAL(9,2); n DECIMAL(15,3); day DATE; at TIMESTAMP; "+
		"tz TIMESTAMP WITH TIME ZONE; doc JSON; raw BLOB; ids UUID[]; span INTERVAL")
	expect(t, out, "1|12.34|-0.001|1970-01-02|1970-01-01 00:00:01.000001|2026-01-02 "+
		"03:04:05.500000Z|null|6869|[null]|1 year 2 months 3 days 04:05:06.5",
		"delete 1", "truncate", "2"+strings.Repeat("|NULL", 9), `!field "day": "infinite"`, `!"m" is not`,
		"!not a Debezium event", "delete 9")
	expectEqual(t, out.Unchanged, "[[] [] [] [] [] [] [1] [1] [1] []]")
	expectEqual(t, fmt.Sprint(rowTexts(out.OldKeys), out.OldKeyRows), "[1] [1]")

	c.PrimaryKey = nil
	out, _ = decodeAll(t, c, records[1:5])
	expect(t, out, "!primary key", "truncate", "!placeholder", "!primary key")
}

func TestDebeziumWithoutSchemasNeverGuesses(t *testing.T) {
	var records []Record
	for _, after := range []string{
		`"total":"12.34","day":1,"at":"2026-01-02T03:04:05Z","raw":"aGk=","doc":"{}"`,
		`"total":{"scale":1,"value":"AQ=="}`,
		`"total":"BNI="`, `"total":"1234"`, `"at":1000`, `"raw":"abcd"`, `"new":1`,
	} {
		records = append(records, Record{Value: []byte(`{"op":"r","after":{` + after + `}}`)})
	}
	out, _ := decodeAll(
		t,
		Config{
			Format:  Debezium,
			Table:   tableOf(t, "total DECIMAL(9,2); day DATE; at TIMESTAMPTZ; raw BLOB; doc JSON"),
			Evolves: true,
		},
		records,
	)
	const hint = "!value.converter.schemas.enable"
	expect(t, out, "12.34|1970-01-02|2026-01-02 03:04:05Z|6869|{}", "0.10|NULL|NULL|NULL|NULL", hint, hint, hint, hint,
		hint)
}

func TestDebeziumWithAvro(t *testing.T) {
	s := avroRecord(`{"name":"before","type":["null",{"type":"record","name":"Value","fields":[
			{"name":"id","type":"int"},{"name":"big","type":"bytes"},
			{"name":"at","type":{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}},
			{"name":"n","type":{"type":"record","name":"VariableScaleDecimal","namespace":"io.debezium.data",
			"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}}]}]},
		{"name":"after","type":["null","Value"]},{"name":"op","type":"string"}`)
	row := object{"id": 1, "big": []byte(placeholder), "at": 1, "n": object{"scale": -1, "value": []byte{5}}}
	c := Config{
		Format:     Debezium,
		Table:      tableOf(t, "id INTEGER"),
		PrimaryKey: []string{"id"},
		Evolves:    true,
		Schemas:    registry(s),
	}
	out, _ := decodeAll(t, c, []Record{
		encodeAvro(t, 1, s, object{"after": row, "op": "u"}), encodeAvro(t, 1, s, object{"before": row, "op": "d"}),
	})
	expect(t, out, "1|NULL|1970-01-01 00:00:00.000001|50", "delete 1")
	expectEqual(t, out.Unchanged, "[[] [0] [] []]")
}

// An infinite timestamp has the same value as in a table of tarn sync.
func TestDebeziumInfinity(t *testing.T) {
	c := Config{Format: Debezium, Table: tableOf(t, "id BIGINT NOT NULL"), PrimaryKey: []string{"id"}, Evolves: true}
	out, _ := decodeAll(t, c, values(connectEvent("c", "null", `{"id":1,"at":9223372036825200000,"tz":"-infinity"}`),
		connectEvent("c", "null", `{"id":2,"at":-9223372036832400000,"tz":"infinity"}`)))
	for name, want := range map[string][]arrow.Timestamp{
		"at": {math.MaxInt64, -math.MaxInt64},
		"tz": {-math.MaxInt64, math.MaxInt64},
	} {
		expectEqual(
			t, out.Rows.Column(out.Rows.Schema().FieldIndices(name)[0]).(*array.Timestamp).Values(), fmt.Sprint(want),
		)
	}
}

func TestProtobufDecimalsFollowTheirValues(t *testing.T) {
	file, err := ParseProtobuf(protoSample)
	if err != nil {
		t.Fatal(err)
	}
	c := Config{Format: Protobuf, Table: tableOf(t, "id UBIGINT"), Evolves: true, Schemas: registry(protoSample)}
	_, added := decodeAll(t, c, []Record{
		protoRecord(t, file, 1, `total {value: "\x5f" scale: 1}`),
		protoRecord(t, file, 1, `total {value: "\x01" scale: 5}`),
	})
	if want := "total DECIMAL(17,5)"; !strings.Contains(added, want) {
		t.Errorf("got the columns %s; want %s", added, want)
	}
}
