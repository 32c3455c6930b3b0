package source

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/test/kit"
)

// TestHash wants the hash of the whole file in every format, whether its bytes
// are read in order or not, and whether all are read or not.
func TestHash(t *testing.T) {
	csv := []byte("a\n1\n2\n")
	for name, data := range map[string][]byte{
		"x.csv":     csv,
		"x.zip":     []byte(zipOf(t, string(csv), "x.csv")),
		"x.parquet": seedParquet(0),
		"x.arrow":   arrowFile(t, arrow.PrimitiveTypes.Int64, `[1]`),
		"x.json":    []byte(`[{"a":1}]` + "\n\n"),
	} {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
		want, err := HashFile(t.Context(), path, Options{})
		if err != nil || len(want) != 32 {
			t.Fatalf("%s: hash %q, %v", name, want, err)
		}
		file, err := Open(context.Background(), path, Options{Hash: true})
		if err != nil {
			t.Fatal(err)
		}
		stream, err := OpenReader(context.Background(), bytes.NewReader(data), name, Options{Hash: true})
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range []*Source{file, stream} {
			if _, err := drain(s); err != nil {
				t.Fatal(err)
			}
			if got, err := s.Hash(); got != want || err != nil {
				t.Errorf("%s: got %s, %v; want %s", name, got, err, want)
			}
			s.Close()
		}
	}
}

// A hash that included the later rows would make the next load skip them.
func TestHashOmitsRowsAppendedAfterTheEnd(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.csv")
	kit.NoError(t, os.WriteFile(path, []byte("a\n1\n"), 0o644))
	want := kit.Must(HashFile(t.Context(), path, Options{}))
	s := kit.Must(Open(t.Context(), path, Options{Hash: true}))
	defer s.Close()
	_, err := drain(s)
	kit.NoError(t, err)

	kit.NoError(t, os.WriteFile(path, []byte("a\n1\n2\n"), 0o644))
	if got := kit.Must(s.Hash()); got != want {
		t.Errorf("got %s; want %s, the hash of the rows that were read", got, want)
	}
}
