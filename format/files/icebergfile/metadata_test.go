package icebergfile

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
)

const hiveMetadata = `{"format-version": 1, "last-column-id": 5, "last-updated-ms": 1,
	"partition-spec": [{"source-id": 2, "name": "p", "transform": "identity"}],
	"properties": {"schema.name-mapping.default": "[{\"field-id\": 1, \"names\": [\"old\"], \"fields\": ` +
	`[{\"field-id\": 3, \"names\": [\"b\"]}, {\"field-id\": 4, \"names\": [\"a\"]}]}]"},
	"schema": {"fields": [
		{"id": 1, "name": "s", "type": {"type": "struct", "fields": [
			{"id": 3, "name": "a", "type": "int"}, {"id": 4, "name": "b", "type": "int"}]}},
		{"id": 2, "name": "p", "type": "decimal(9,2)", "required": true},
		{"id": 5, "name": "n", "type": "long", "initial-default": 9007199254740993}]}}`

func TestAvroFileOfHive(t *testing.T) {
	var file bytes.Buffer
	w := kit.Must(ocf.NewWriter(&file, kit.Must(avro.Parse(`{"type": "record", "name": "r", "fields": [
		{"name": "n", "type": "int"},
		{"name": "old", "type": {"type": "record", "name": "o", "fields": [
			{"name": "a", "type": "int"}, {"name": "b", "type": "int"}, {"name": "c", "type": "int"}]}}]}`))))
	kit.Must(0, w.Encode(map[string]any{"n": 9, "old": map[string]any{"a": 1, "b": 2, "c": 3}}))
	kit.Must(0, w.Close())
	f := wire.IcebergFile{URL: filepath.Join(t.TempDir(), "0"), Format: "AVRO", Rows: 1, Bytes: int64(file.Len())}
	kit.Must(0, os.WriteFile(f.URL, file.Bytes(), 0o600))

	var m Metadata
	kit.Must(0, json.Unmarshal([]byte(hiveMetadata), &m))
	kit.Must(0, m.normalize())
	columns := kit.Must(kit.Must(m.columns()).inPartition(m.Specs[0], []any{[]byte{0x83}}))
	r := Reader{Open: new(fileStore).open, mapping: kit.Must(m.nameMapping())}
	var got []string
	for batch, err := range r.Rows(t.Context(), f, columns, nil) {
		for _, column := range kit.Must(batch, err).Columns() {
			got = append(got, column.ValueStr(0))
		}
	}
	if want := `{"a":2,"b":1} -1.25 9007199254740993`; strings.Join(got, " ") != want {
		t.Errorf("got %v; want %s", got, want)
	}
}

func FuzzMetadata(f *testing.F) {
	f.Add([]byte(hiveMetadata), []byte{0x83})
	r := Reader{Open: func(string) (source.File, error) { return nil, fs.ErrNotExist }}
	f.Fuzz(func(t *testing.T, text, value []byte) {
		source.IsIcebergMetadata(text)
		var m Metadata
		if json.Unmarshal(text, &m) != nil {
			return
		}
		table, err := r.Table(t.Context(), m)
		if err != nil {
			return
		}
		_, _ = table.PartitionBy()
		_, _ = table.PrimaryKey()
		for _, column := range table.Schema.Fields {
			_, _ = partitionDefault(column.Type, value)
		}
	})
}
