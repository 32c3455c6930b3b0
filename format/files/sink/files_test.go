package sink_test

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// TestFilesRoundTrip takes every real Parquet and Avro file that source reads
// through every format and back.
func TestFilesRoundTrip(t *testing.T) {
	dir := kit.Data(t, "formats")
	files, err := source.Expand([]string{
		filepath.Join(dir, "parquet"), filepath.Join(dir, "avro", "*.avro"), filepath.Join(dir, "events"),
	})
	if err != nil {
		t.Fatal(err)
	}
	read := 0
	for _, f := range files {
		s, batches := tryFile(f)
		if len(batches) == 0 {
			continue // refused, or empty: the tests of source tell which
		}
		read++
		if testing.Short() && batches[0].NumRows() > 200 {
			batches = []arrow.RecordBatch{batches[0].NewSlice(0, 200)}
		}
		for _, format := range sink.Formats() {
			if format == "table" {
				continue
			}
			t.Run(filepath.Base(f)+" "+format, func(t *testing.T) {
				wantEqual(t, batches, readBack(t, format, render(t, format, s, batches), s))
			})
		}
	}
	if read < 50 {
		t.Errorf("got %d files; want more than 50", read)
	}
}

func tryFile(path string) (*schema.Schema, []arrow.RecordBatch) {
	s, err := source.Open(context.Background(), path, source.Options{})
	if err != nil {
		return nil, nil
	}
	defer s.Close()
	var batches []arrow.RecordBatch
	for b, err := range s.Batches() {
		if err != nil {
			return nil, nil
		}
		batches = append(batches, b)
	}
	return s.Schema(), batches
}
