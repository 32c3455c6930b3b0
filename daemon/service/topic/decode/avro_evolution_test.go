package decode

import (
	"testing"

	"github.com/tarnlake/tarn/internal/schema"
)

func inferredTable(t *testing.T, columns string) *schema.Schema {
	table := tableOf(t, columns)
	for i := range table.Fields {
		table.Fields[i].IsInferred = true
	}
	return table
}

func TestAvroWidensWithoutChangingValues(t *testing.T) {
	const big = 1<<53 + 1
	const union = `{"type":"record","name":"P","fields":[{"name":"u","type":["long","string"]}]}`
	const pair = `{"type":"record","name":"P","fields":[{"name":"x","type":"long"},{"name":"y","type":"long"}]}`
	for _, c := range []struct {
		column, avro string
		value        any
		changed, row string
	}{
		{"STRUCT(u BIGINT)", union, object{"u": "17"}, "v STRUCT(u JSON)", `{"u":"17"}`},
		{"STRUCT(u VARCHAR)", union, object{"u": 17}, "v STRUCT(u JSON)", `{"u":17}`},
		{"STRUCT(u BIGINT)", union, object{"u": 17}, "", `{"u":17}`},
		{"BIGINT[]", `{"type":"array","items":["long","string"]}`, []any{1, "2"}, "v JSON[]", `[1,"2"]`},
		{"BIGINT", `"string"`, "17", "v JSON", `"17"`},
		{"VARCHAR", `"long"`, 17, "v JSON", `17`},
		{"VARCHAR", `"bytes"`, []byte("hi"), "", `hi`},
		{"VARCHAR", `"bytes"`, []byte{0xff}, "v JSON", `"ff"`},
		{"VARCHAR[]", `{"type":"array","items":"bytes"}`, []any{[]byte{0xff}}, "v JSON[]", `["ff"]`},
		{"BIGINT", `{"type":"long","logicalType":"timestamp-millis"}`, 0, "v JSON", `"1970-01-01T00:00:00Z"`},
		{"DOUBLE", `"long"`, 17, "", `17`},
		{"DOUBLE", `"long"`, big, "v JSON", `9007199254740993`},
		{
			"STRUCT(x DOUBLE)", pair, object{"x": 1, "y": big},
			"v STRUCT(x DOUBLE, y BIGINT)", `{"x":1,"y":9007199254740993}`,
		},
		{
			"STRUCT(x DOUBLE, y DOUBLE)", pair, object{"x": 1, "y": big},
			"v STRUCT(x DOUBLE, y JSON)", `{"x":1,"y":9007199254740993}`,
		},
		{
			"MAP(VARCHAR, DOUBLE)", `{"type":"map","values":"long"}`, object{"k": big},
			"v MAP(VARCHAR, JSON)", `{"k":9007199254740993}`,
		},
	} {
		s := avroRecord(`{"name":"v","type":` + c.avro + `}`)
		config := Config{Format: Avro, Table: inferredTable(t, "v "+c.column), Evolves: true, Schemas: registry(s)}
		out, changed := decodeAll(t, config, []Record{encodeAvro(t, 1, s, object{"v": c.value})})
		expectEqual(t, changed, c.changed)
		expect(t, out, c.row)
	}
}

func TestTextKeyFitsAnInferredNumber(t *testing.T) {
	c := Config{Format: JSON, Table: inferredTable(t, "id BIGINT; v BIGINT"), PrimaryKey: []string{"id"}, Evolves: true}
	out, changed := decodeAll(t, c, []Record{{Key: []byte("17"), Value: []byte(`{"v":1}`)}})
	expectEqual(t, changed, "")
	expect(t, out, "17|1")
}

func TestAvroEpochTimes(t *testing.T) {
	s := avroRecord(`{"name":"at","type":"long"}`)
	c := Config{
		Format:    Avro,
		Table:     inferredTable(t, "at TIMESTAMPTZ"),
		Evolves:   true,
		EpochUnit: "s",
		Schemas:   registry(s),
	}
	out, changed := decodeAll(t, c, []Record{
		encodeAvro(t, 1, s, object{"at": 1772359200}),
		encodeAvro(t, 1, s, object{"at": 1772359200000}),
	})
	expectEqual(t, changed, "")
	expect(t, out, "2026-03-01 10:00:00Z", "!out of range")
}

// As text, the maximum of 9.5 and 100 would be 9.5.
func TestVariableDecimalsFollowTheirValues(t *testing.T) {
	const decimal = `{"type":"record","name":"io.debezium.data.VariableScaleDecimal",
		"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`
	s := avroRecord(`{"name":"v","type":` + decimal + `}`)
	number := func(digits byte, scale int) Record {
		return encodeAvro(t, 1, s, object{"v": object{"scale": scale, "value": []byte{digits}}})
	}
	for _, c := range []struct {
		table   *schema.Schema
		changed string
		rows    []string
	}{
		{&schema.Schema{}, "v DECIMAL(25,4)", []string{"9.5000", "100000000000000000000.0000", "0.0001"}},
		{
			inferredTable(t, "v DECIMAL(5,1)"), "v DECIMAL(25,4)",
			[]string{"9.5000", "100000000000000000000.0000", "0.0001"},
		},
		{inferredTable(t, "v DECIMAL(38,1)"), "v JSON", []string{"9.5", "100000000000000000000", "0.0001"}},
		{tableOf(t, "v VARCHAR"), "", []string{"9.5", "100000000000000000000", "0.0001"}},
		{tableOf(t, "v DECIMAL(5,1)"), "", []string{"9.5", "!out of range", "!rounded"}},
	} {
		config := Config{Format: Avro, Table: c.table, Evolves: true, Schemas: registry(s)}
		out, changed := decodeAll(t, config, []Record{number(95, 1), number(1, -20), number(1, 4)})
		expectEqual(t, changed, c.changed)
		expect(t, out, c.rows...)
	}
}
