package source

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

const variableDecimal = `{"type":"record","name":"io.debezium.data.VariableScaleDecimal",
	"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`

func avroDecimal(digits byte, scale int64) string { return avroLong(scale) + avroText(string(digits)) }

// avroRows returns a file with one column, and a block for each value.
func avroRows(avroType string, values ...string) string {
	file := avroColumn(avroType, values[0])
	sync := file[len(file)-16:]
	for _, v := range values[1:] {
		file += avroLong(1) + avroText(v) + sync
	}
	return file
}

// As text, the maximum of 9.5 and 100 would be 9.5. Topics have the same cases.
func TestAvroVariableDecimalsFollowTheirValues(t *testing.T) {
	file := avroRows(variableDecimal, avroDecimal(95, 1), avroDecimal(1, -20), avroDecimal(1, 4))
	const padded, exact = "9.5000 100000000000000000000.0000 0.0001", "9.5 100000000000000000000 0.0001"
	loaded := func(opts Options) string {
		return strings.ReplaceAll(loadedJSON(t, "x.avro", file, opts), `"`, "")
	}

	path := tempFile(t, "x.avro", file)
	src := kit.Must(Open(t.Context(), path, Options{}))
	defer src.Close()
	kit.WantEqual(t, "type", schema.TypeText(src.Schema().Fields[0].Type), "DECIMAL(25,4)")
	kit.WantEqual(t, "rows", kit.Must(drain(src))[0].NumRows(), 3)
	kit.WantEqual(t, "a stream", loaded(Options{}), padded)
	kit.WantEqual(t, "a table", loaded(Options{Want: columnC("VARCHAR", false)}), exact)
	kit.WantEqual(t, "a given type", loaded(Options{Types: map[string]string{"c": "VARCHAR"}}), exact)
	if got := loaded(Options{Want: columnC("DECIMAL(30,1)", false)}); !strings.Contains(got, "rounded") {
		t.Errorf("a declared decimal: got %s; want an error", got)
	}

	for from, want := range map[string]string{"DECIMAL(5,1)": "DECIMAL(25,4)", "DECIMAL(38,1)": "JSON"} {
		e := NewEvolution(columnC(from, true), nil)
		kit.Must(e.SeeFile(t.Context(), path, Options{}))
		kit.WantEqual(t, from, schema.TypeText(e.Schema().Fields[0].Type), want)
	}
}

func TestNestedAvroVariableDecimalsGrowSeparately(t *testing.T) {
	const name = `"io.debezium.data.VariableScaleDecimal"`
	record := `{"type":"record","name":"P","fields":[{"name":"a","type":["null",` + variableDecimal + `]},
		{"name":"b","type":{"type":"array","items":` + name + `}},
		{"name":"m","type":{"type":"map","values":` + name + `}}]}`
	file := avroRows(record, "\x00\x00\x00",
		"\x02"+avroDecimal(1, -30)+"\x02"+avroDecimal(1, 20)+"\x00\x02\x02k"+avroDecimal(1, 40)+"\x00")
	src, _, err := readText(t, "x.avro", file, Options{})
	kit.NoError(t, err)
	kit.WantEqual(t, "type", schema.TypeText(src.Schema().Fields[0].Type),
		"STRUCT(a DECIMAL(31,0), b DECIMAL(32,20)[], m MAP(VARCHAR, JSON))")

	// A column that began with the usual 12 digits before the point would have no room for this scale.
	want := columnC("STRUCT(a DOUBLE, b DECIMAL(38,37)[], m MAP(VARCHAR, VARCHAR))", false)
	_, _, err = readText(t, "x.avro", file, Options{Want: want})
	kit.NoError(t, err)
}
