package source

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func tableWith(typeText string, isInferred bool) *schema.Schema {
	t := kit.Must(schema.ParseType(typeText))
	f := schema.Field{ID: 1, Name: "a", Type: t, Nullable: true, IsInferred: isInferred}
	return &schema.Schema{ID: 1, Fields: []schema.Field{f}}
}

func tempFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	kit.Must(0, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// evolved returns the column types after a table has evolved for a file.
func evolved(t *testing.T, table *schema.Schema, name, text string) string {
	t.Helper()
	path := tempFile(t, name, text)
	e := NewEvolution(table, nil)
	for kit.Must(e.SeeFile(t.Context(), path, Options{})) {
	}
	var types []string
	for _, f := range e.Schema().Fields {
		types = append(types, schema.TypeText(f.Type))
	}
	return strings.Join(types, "; ")
}

func TestEvolutionForJSON(t *testing.T) {
	for _, c := range []struct{ from, value, inferred, declared string }{
		{"BIGINT", `1.0E7`, "BIGINT", "BIGINT"},
		{"INTEGER", `3000000000`, "BIGINT", "INTEGER"},
		{"BIGINT", `12.5`, "DECIMAL(22,3)", "BIGINT"},
		{"DECIMAL(22,3)", `0.0000000000000000001`, "DECIMAL(38,19)", "DECIMAL(22,3)"},
		{"DECIMAL(22,3)", `0.00000000000000000001`, "DOUBLE", "DECIMAL(22,3)"},
		{"DECIMAL(22,3)", `1e-20`, "DOUBLE", "DECIMAL(22,3)"},
		{"DECIMAL(18,3)", `0.30000000000000004`, "DOUBLE", "DECIMAL(18,3)"},
		{"DECIMAL(18,3)", `0.123456789012345678901`, "DECIMAL(36,21)", "DECIMAL(18,3)"},
		{"DECIMAL(18,3)[]", `[0.30000000000000004,0.123456789012345678901]`, "DECIMAL(36,21)[]", "DECIMAL(18,3)[]"},
		{"STRUCT(x BIGINT)", `{"x":1e-300}`, "STRUCT(x DOUBLE)", "STRUCT(x BIGINT)"},
		{"DOUBLE", `"NaN"`, "DOUBLE", "DOUBLE"},
		{"BIGINT", `"17"`, "JSON", "BIGINT"},
		{"VARCHAR", `17`, "JSON", "VARCHAR"},
		{"DATE", `"infinity"`, "VARCHAR", "DATE"},
		{"DATE", `"2026-3-1"`, "VARCHAR", "DATE"},
		{"TIMESTAMP", `"epoch"`, "JSON", "TIMESTAMP"},
		{"DATE", `"soon"`, "VARCHAR", "DATE"},
		{"DATE", `"2026-03-01 10:00:00"`, "TIMESTAMP", "DATE"},
		{"TIMESTAMP", `"soon"`, "JSON", "TIMESTAMP"},
		{"TIMESTAMP", `"2026-03-01T10:00:00Z"`, "JSON", "TIMESTAMP"},
		{"TIMESTAMPTZ", `"2026-03-01T10:00:00+01:00"`, "TIMESTAMP WITH TIME ZONE", "TIMESTAMP WITH TIME ZONE"},
		{"TIMESTAMPTZ", `"2026-03-01 10:00:00"`, "JSON", "TIMESTAMP WITH TIME ZONE"},
		{"TIMESTAMPTZ", `"2026-03-01"`, "JSON", "TIMESTAMP WITH TIME ZONE"},
		{"BIGINT[]", `[1,[2]]`, "JSON[]", "BIGINT[]"},
		{"STRUCT(x BIGINT)", `{"x":true,"n":null}`, "STRUCT(x JSON)", "STRUCT(x BIGINT)"},
		{"STRUCT(x BIGINT)", `{"y":{}}`, "STRUCT(x BIGINT, y JSON)", "STRUCT(x BIGINT, y JSON)"},
		{"STRUCT(x BIGINT)", `{"x":1,"x":2}`, "JSON", "STRUCT(x BIGINT)"},
		{"STRUCT(x BIGINT)", `{"X":1}`, "JSON", "STRUCT(x BIGINT)"},
		{"STRUCT(x BIGINT)", `{"":1}`, "JSON", "STRUCT(x BIGINT)"},
	} {
		text := `{"a":` + c.value + "}\n"
		kit.WantEqual(t, "inferred "+c.from+text, evolved(t, tableWith(c.from, true), "x.ndjson", text), c.inferred)
		kit.WantEqual(t, "declared "+c.from+text, evolved(t, tableWith(c.from, false), "x.ndjson", text), c.declared)
		if _, _, err := readText(t, "x.ndjson", text, Options{Want: tableWith(c.inferred, true)}); err != nil {
			t.Errorf("%s does not hold %s: %v", c.inferred, c.value, err)
		}
	}
}

func TestEvolutionAfterTheSample(t *testing.T) {
	pad := strings.Repeat("x", 1000)
	lines := strings.Repeat(`{"a":{"x":"`+pad+`"}}`+"\n", sampleBytes/1000)
	got := evolved(t, tableWith("STRUCT(x VARCHAR)", true), "x.ndjson", lines+`{"a":{"z":1},"b":true}`)
	kit.WantEqual(t, "JSON", got, "STRUCT(x VARCHAR, z BIGINT); BOOLEAN")

	rows := "a\n" + strings.Repeat("1000000000000000\n", sampleBytes/16)
	kit.WantEqual(t, "CSV", evolved(t, tableWith("BIGINT", true), "x.csv", rows+"12A\n"), "VARCHAR")
}

func TestEpochUnit(t *testing.T) {
	opts := Options{Want: tableWith("TIMESTAMPTZ", false), EpochUnit: "s"}
	for name, text := range map[string]string{
		"x.csv":    "a\n1772359200\n-0.5\n1.7723592E9\n2026-03-01T10:00:00Z\n",
		"x.ndjson": `{"a":1772359200}{"a":"-0.5"}{"a":1.7723592E9}{"a":"2026-03-01T10:00:00Z"}`,
	} {
		_, batches, err := readText(t, name, text, opts)
		if err != nil {
			t.Fatal(err)
		}
		const at = "2026-03-01T10:00:00Z"
		wantRows(t, batches, at, "1969-12-31T23:59:59.5Z", at, at)
	}

	for value, want := range map[string]string{"1772359200000": "out of range", "0.0000001": "rounded"} {
		_, _, err := readText(t, "x.ndjson", `{"a":`+value+"}", opts)
		if !fault.IsCode(err, fault.BadInput) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %s", value, err, want)
		}
	}
}
