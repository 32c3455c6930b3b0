package load

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
)

// avroFile returns the path of a file with one row.
func avroFile(t *testing.T, fields string, row map[string]any) string {
	var file bytes.Buffer
	w := kit.Must(ocf.NewWriter(&file, avro.MustParse(`{"type":"record","name":"R","fields":[`+fields+`]}`)))
	path := filepath.Join(t.TempDir(), "x.avro")
	kit.Must(0, errors.Join(w.Encode(row), w.Close(), os.WriteFile(path, file.Bytes(), 0o600)))
	return path
}

func TestConflictsOfTypedFilesBecomeJSON(t *testing.T) {
	files := []string{
		avroFile(t, `{"name":"a","type":"long"},{"name":"exact","type":"long"},{"name":"large","type":"long"}`,
			map[string]any{"a": 17, "exact": 1, "large": 1<<53 + 1}),
		avroFile(t, `{"name":"a","type":"string"},{"name":"exact","type":"double"},{"name":"large","type":"double"}`,
			map[string]any{"a": "17", "exact": 0.5, "large": 0.5}),
	}
	var got []string
	for _, f := range kit.Must(inferSchema(t.Context(), files, nil, source.Options{}, nil)).schema().Fields {
		got = append(got, schema.TypeText(f.Type))
	}
	kit.WantEqual(t, "types", strings.Join(got, " "), "JSON DOUBLE JSON")
}
