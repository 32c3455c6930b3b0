package source

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// readAll opens text under a name and returns its rows as batches.
func readText(t testing.TB, name, text string, opts Options) (*Source, []arrow.RecordBatch, error) {
	t.Helper()
	s, err := OpenReader(context.Background(), strings.NewReader(text), name, opts)
	if err != nil {
		return nil, nil, err
	}
	defer s.Close()
	batches, err := drain(s)
	return s, batches, err
}

func drain(s *Source) (batches []arrow.RecordBatch, err error) {
	for b, err := range s.Batches() {
		if err != nil {
			return batches, err
		}
		batches = append(batches, b)
	}
	return batches, nil
}

func countRows(batches []arrow.RecordBatch) (n int64) {
	for _, b := range batches {
		n += b.NumRows()
	}
	return n
}

// drainCount reads all rows and keeps none.
func drainCount(s *Source) (n int64, err error) {
	for b, err := range s.Batches() {
		if err != nil {
			return n, err
		}
		n += b.NumRows()
	}
	return n, nil
}

func schemaOf(t testing.TB, name string, data []byte) *schema.Schema {
	t.Helper()
	s, err := OpenReader(context.Background(), bytes.NewReader(data), name, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	return s.Schema()
}
