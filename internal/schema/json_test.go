package schema_test

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/extensions"

	"github.com/tarnlake/tarn/internal/schema"
)

func TestCheckJSON(t *testing.T) {
	for text, valid := range map[string]bool{
		" 1 ": true, "null": true, `{"a":1,"a":2}`: true, `"\ud83d\ude00"`: true, `"\ud83d\ude00\\"`: true,
		`"\\ud800"`: true, `"\u0041"`: true, "": false, "NaN": false, "[1,]": false, "1 2": false, "\"\xff\"": false,
		`"\ud800"`: false, `"\ude00\ud83d"`: false, `"\ud83d\ude00\ud83d"`: false,
	} {
		if err := schema.CheckJSON([]byte(text)); valid != (err == nil) {
			t.Errorf("CheckJSON(%q): got %v; want valid: %v", text, err, valid)
		}
	}
}

func TestCheckValues(t *testing.T) {
	for _, c := range []struct{ typ, rows, problem string }{
		{"JSON", `["{", "1", null]`, "not valid JSON"},
		{"STRUCT(l JSON[])", `[{"l": ["1", "x"]}, {"l": ["2", null]}, null]`, `"x" is not valid JSON`},
		{
			"INTERVAL[]", `[[{"nanoseconds": 1001}], [{"nanoseconds": 1000}], null]`,
			"00:00:00.000001001 has a fraction of a microsecond",
		},
	} {
		a := fromJSON(t, typeOf(t, c.typ), c.rows)
		if err := schema.CheckValues(a); err == nil || !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%s: got %v; want %q", c.typ, err, c.problem)
		}
		if err := schema.CheckValues(array.NewSlice(a, 1, 3)); err != nil {
			t.Errorf("%s without its first row: %v", c.typ, err)
		}
	}
}

// Polars and others store arrow.json as large strings or string views.
func TestJSONOfOtherStorage(t *testing.T) {
	large, _ := extensions.NewJSONType(arrow.BinaryTypes.LargeString)
	got, err := schema.Canonicalize(mem, fromJSON(t, large, `["{\"a\":\r\n1}"]`))
	if err != nil || !arrow.TypeEqual(got.DataType(), schema.JSON) {
		t.Fatalf("got %v, %v; want JSON", got, err)
	}
	if text := string(schema.JSONOf(got)(nil, 0)); text != `{"a":  1}` {
		t.Errorf("in JSON: got %s; want the document on one line", text)
	}
}
