package source

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/schema"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
)

func TestAvroByFieldIDs(t *testing.T) {
	record := avro.MustParse(`{"type": "record", "name": "r", "fields": [
		{"name": "dropped", "field-id": 1, "type": ["int", "string"]},
		{"name": "a_x20b", "field-id": 2,
			"type": {"type": "long", "logicalType": "timestamp-micros", "adjust-to-utc": false}},
		{"name": "at", "field-id": 7, "type": {"type": "long", "logicalType": "timestamp-micros"}},
		{"name": "u", "field-id": 8, "type": {"type": "fixed", "name": "u", "size": 16, "logicalType": "uuid"}},
		{"name": "m", "field-id": 3, "type": {"type": "array", "logicalType": "map", "items": {
			"type": "record", "name": "kv", "fields": [
			{"name": "key", "field-id": 4, "type": "int"},
			{"name": "value", "field-id": 5, "type": {"type": "record", "name": "v", "fields": [
				{"name": "old", "field-id": 6, "type": "string"}]}}]}}}]}`)
	var file bytes.Buffer
	w, err := ocf.NewWriter(&file, record)
	if err != nil {
		t.Fatal(err)
	}
	entry := map[string]any{"key": int32(7), "value": map[string]any{"old": "x"}}
	row := map[string]any{"dropped": int32(1), "a_x20b": int64(0), "at": int64(0), "u": [16]byte{1}, "m": []any{entry}}
	err = errors.Join(w.Encode(row), w.Close())
	if err != nil {
		t.Fatal(err)
	}

	names := map[int32]string{1: "", 2: "a b", 3: "map", 4: "key", 5: "value", 6: "new", 7: "at", 8: "u"}
	src, err := OpenReader(t.Context(), bytes.NewReader(file.Bytes()), "f.avro", Options{FieldNames: names})
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()
	var got []string
	for batch, err := range src.Batches() {
		if err != nil {
			t.Fatal(err)
		}
		for i, f := range src.Schema().Fields {
			got = append(got, f.Name, schema.TypeText(f.Type), batch.Column(i).ValueStr(0))
		}
	}
	const want = `a b|TIMESTAMP|1970-01-01T00:00:00|at|TIMESTAMP|1970-01-01T00:00:00|` +
		`u|UUID|01000000-0000-0000-0000-000000000000|map|MAP(INTEGER, STRUCT(new VARCHAR))|` +
		`[{"key":7,"value":{"new":"x"}}]`
	if got := strings.Join(got, "|"); got != want {
		t.Errorf("got %s; want %s", got, want)
	}

	delete(names, 1)
	_, err = OpenReader(t.Context(), &file, "f.avro", Options{FieldNames: names})
	if err == nil || !strings.Contains(err.Error(), "field id 1") {
		t.Errorf("an unknown field id: got %v", err)
	}
}

// A skipped column defines named types, each with references to the previous type. The other column expands the last
// type.
func TestAvroReferencesCannotExhaustMemory(t *testing.T) {
	for references, types := range map[int]int{1: 900, 2: 30} {
		definitions := `{"name": "f0", "type": {"type": "fixed", "name": "t0", "size": 1}}`
		for i := 1; i <= types; i++ {
			fields := repeatNumbered(fmt.Sprintf(`{"name": "f%%d", "type": ["null", "t%d"]},`, i-1), references)
			definitions += fmt.Sprintf(
				`, {"name": "f%d", "type": {"type": "record", "name": "t%[1]d", "fields": [%s]}}`,
				i, strings.TrimSuffix(fields, ","))
		}
		file := avroBlock(fmt.Sprintf(`{"type": "record", "name": "r", "fields": [
			{"name": "skipped", "field-id": 1, "type": {"type": "record", "name": "all", "fields": [%s]}},
			{"name": "a", "field-id": 2, "type": "t%d"}]}`, definitions, types), nil)

		_, err := OpenReader(t.Context(), strings.NewReader(file), "f.avro", Options{
			FieldNames: map[int32]string{1: "", 2: "a"},
			Memory:     testReservation,
		})
		if err == nil || !strings.Contains(err.Error(), "the expanded Avro schema has more than") {
			t.Errorf("%d references: %.300v", references, err)
		}
	}
}
