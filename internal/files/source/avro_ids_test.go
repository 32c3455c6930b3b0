package source

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/schema"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
)

func TestAvroByFieldIDs(t *testing.T) {
	record := avro.MustParse(`{"type": "record", "name": "r", "fields": [
		{"name": "dropped", "field-id": 1, "type": ["int", "string"]},
		{"name": "a_x20b", "field-id": 2, "type": {"type": "long", "logicalType": "timestamp-micros", "adjust-to-utc": false}},
		{"name": "m", "field-id": 3, "type": {"type": "array", "logicalType": "map", "items": {"type": "record", "name": "kv", "fields": [
			{"name": "key", "field-id": 4, "type": "int"},
			{"name": "value", "field-id": 5, "type": {"type": "record", "name": "v", "fields": [{"name": "old", "field-id": 6, "type": "string"}]}}]}}}]}`)
	var file bytes.Buffer
	w, err := ocf.NewWriter(&file, record)
	if err != nil {
		t.Fatal(err)
	}
	entry := map[string]any{"key": int32(7), "value": map[string]any{"old": "x"}}
	if err := errors.Join(w.Encode(map[string]any{"dropped": int32(1), "a_x20b": int64(0), "m": []any{entry}}), w.Close()); err != nil {
		t.Fatal(err)
	}

	names := map[int32]string{1: "", 2: "a b", 3: "map", 4: "key", 5: "value", 6: "new"}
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
	const want = `a b|TIMESTAMP|1970-01-01T00:00:00|map|MAP(INTEGER, STRUCT(new VARCHAR))|[{"key":7,"value":{"new":"x"}}]`
	if got := strings.Join(got, "|"); got != want {
		t.Errorf("got %s; want %s", got, want)
	}

	delete(names, 1)
	if _, err := OpenReader(t.Context(), &file, "f.avro", Options{FieldNames: names}); err == nil || !strings.Contains(err.Error(), "field id 1") {
		t.Errorf("an unknown field id: got %v", err)
	}
}
