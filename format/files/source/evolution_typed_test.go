package source

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// loadedJSON returns the JSON of each value of a file's only column, or the error.
func loadedJSON(t *testing.T, name, file string, opts Options) string {
	t.Helper()
	_, batches, err := readText(t, name, file, opts)
	if err != nil {
		return err.Error()
	}
	wantSound(t, batches)
	var values []string
	for _, batch := range batches {
		for row := range int(batch.NumRows()) {
			if a := batch.Column(0); a.IsValid(row) {
				values = append(values, string(schema.JSONOf(a)(nil, row)))
			}
		}
	}
	return strings.Join(values, " ")
}

func avroColumn(avroType, value string) string {
	return avroBlock(`{"type":"record","name":"R","fields":[{"name":"c","type":`+avroType+`}]}`, []byte(value))
}

func columnC(typeText string, isInferred bool) *schema.Schema {
	table := tableWith(typeText, isInferred)
	table.Fields[0].Name = "c"
	return table
}

func TestEvolutionForArrow(t *testing.T) {
	const big = "9007199254740993"
	for _, c := range []struct{ from, fileType, value, to, loaded string }{
		{"INTEGER", "BIGINT", `3000000000`, "BIGINT", `3000000000`},
		{"BIGINT", "VARCHAR", `"17"`, "JSON", `"17"`},
		{"BIGINT", "VARCHAR", `null`, "BIGINT", ``},
		{"VARCHAR", "BIGINT", `17`, "JSON", `17`},
		{"BOOLEAN", "BIGINT[]", `[1]`, "JSON", `[1]`},
		{"JSON", "VARCHAR", `"{"`, "JSON", `"{"`},
		{"DATE", "VARCHAR", `"soon"`, "VARCHAR", `"soon"`},
		{"DOUBLE", "BIGINT", `17`, "DOUBLE", `17`},
		{"DOUBLE", "BIGINT", big, "JSON", big},
		{"DOUBLE[]", "BIGINT[]", "[1," + big + "]", "JSON[]", "[1," + big + "]"},
		{"TIMESTAMP_NS", "TIMESTAMP", `"9999-01-01 00:00:00"`, "JSON", `"9999-01-01T00:00:00"`},
		{"STRUCT(x BIGINT)", "STRUCT(x VARCHAR)", `{"x":"17"}`, "STRUCT(x JSON)", `{"x":"17"}`},
		{
			"STRUCT(x DOUBLE, y DOUBLE)", "STRUCT(x BIGINT, y BIGINT)", `{"x":1,"y":` + big + "}",
			"STRUCT(x DOUBLE, y JSON)", `{"x":1,"y":` + big + "}",
		},
		{
			"MAP(VARCHAR, DOUBLE)", "MAP(VARCHAR, BIGINT)", `[{"key":"k","value":` + big + "}]",
			"MAP(VARCHAR, JSON)", `{"k":` + big + "}",
		},
	} {
		what := c.from + " with " + c.fileType + " " + c.value
		file := string(arrowFile(t, typeOf(t, c.fileType), "["+c.value+"]"))
		kit.WantEqual(t, what, evolved(t, columnC(c.from, true), "x.arrow", file), c.to)
		kit.WantEqual(t, "declared "+what, evolved(t, columnC(c.from, false), "x.arrow", file), c.from)
		kit.WantEqual(t, "loaded "+what, loadedJSON(t, "x.arrow", file, Options{Want: columnC(c.to, true)}), c.loaded)
	}
}

func TestEvolutionForAvro(t *testing.T) {
	const union = `{"type":"record","name":"P","fields":[{"name":"u","type":["long","string"]}]}`
	for _, c := range []struct{ from, avroType, value, to, loaded string }{
		{"BIGINT", `"string"`, avroText("17"), "JSON", `"17"`},
		{"BIGINT", `"null"`, "", "BIGINT", ``},
		{"VARCHAR", `"long"`, avroLong(17), "JSON", `17`},
		{"DOUBLE", `"long"`, avroLong(1<<53 + 1), "JSON", `9007199254740993`},
		{"STRUCT(u BIGINT)", union, avroLong(1) + avroText("17"), "STRUCT(u JSON)", `{"u":"17"}`},
	} {
		what := c.from + " with " + c.avroType
		file := avroColumn(c.avroType, c.value)
		kit.WantEqual(t, what, evolved(t, columnC(c.from, true), "x.avro", file), c.to)
		kit.WantEqual(t, "loaded "+what, loadedJSON(t, "x.avro", file, Options{Want: columnC(c.to, true)}), c.loaded)
	}
}

func TestEpochUnitInTypedFiles(t *testing.T) {
	const at = `"2026-03-01 10:00:00Z"`
	for _, c := range []struct{ fileType, value, to, want string }{
		{"BIGINT", `1772359200`, "TIMESTAMPTZ", at},
		{"DOUBLE", `1772359200`, "TIMESTAMPTZ", at},
		{"VARCHAR", `"1772359200", "2026-03-01T10:00:00Z"`, "TIMESTAMPTZ", at + " " + at},
		{"STRUCT(x INTEGER[])", `{"x":[1772359200]}`, "STRUCT(x TIMESTAMPTZ[])", `{"x":[` + at + "]}"},
		{"BIGINT", `1772359200000`, "TIMESTAMPTZ", "out of range"},
		{"DOUBLE", `0.0000001`, "TIMESTAMPTZ", "rounded"},
	} {
		file := string(arrowFile(t, typeOf(t, c.fileType), "["+c.value+", null]"))
		got := loadedJSON(t, "x.arrow", file, Options{Want: columnC(c.to, false), EpochUnit: "s"})
		if !strings.Contains(got, c.want) {
			t.Errorf("%s %s: got %s; want %s", c.fileType, c.value, got, c.want)
		}
	}

	file := avroColumn(`"long"`, avroLong(1772359200000))
	opts := Options{Types: map[string]string{"c": "TIMESTAMPTZ"}, EpochUnit: "ms"}
	kit.WantEqual(t, "Avro", loadedJSON(t, "x.avro", file, opts), at)

	e := NewEvolution(columnC("TIMESTAMPTZ", true), nil)
	hasChanged := kit.Must(e.SeeFile(t.Context(), tempFile(t, "x.avro", file), Options{EpochUnit: "ms"}))
	kit.WantEqual(t, "an epoch time is a conflict", hasChanged, false)
}
