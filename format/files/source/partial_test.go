package source

import (
	"context"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

func wantPartial() Options {
	want := &schema.Schema{ID: 1}
	for i, name := range []string{"id", "a", "b"} {
		want.Fields = append(want.Fields,
			schema.Field{ID: int32(i + 1), Name: name, Type: arrow.BinaryTypes.String, Nullable: name != "a"})
	}
	return Options{Want: want, Partial: true}
}

// columnsOrError reads a source, and returns the names of its columns or its error.
func columnsOrError(src *Source, err error) string {
	if err != nil {
		return err.Error()
	}
	defer src.Close()
	for _, err := range src.Batches() {
		if err != nil {
			return err.Error()
		}
	}
	return fmt.Sprint(src.Schema().Names())
}

func TestPartialHasTheColumnsOfTheFile(t *testing.T) {
	lateKey := strings.Repeat(`{"id":"`+strings.Repeat("x", 1<<20)+"\"}\n", 9) + `{"id":"y","b":null}`
	for _, test := range []struct{ name, content, ofFile, ofPipe string }{
		{"header.csv", "B,id\nx,y\n", "[id b]", "[id b]"},
		{"positions.csv", "1,2,3\n4,5,6\n", "[id a b]", "[id a b]"},
		{"sparse.jsonl", `{"id":"x"}` + "\n" + `{"id":"y","b":null}`, "[id b]", "[id b]"},
		{"late.jsonl", lateKey, "[id b]", `key "b" ` + keyLate},
	} {
		path := filepath.Join(t.TempDir(), test.name)
		if err := os.WriteFile(path, []byte(test.content), 0o600); err != nil {
			t.Fatal(err)
		}
		ofFile := columnsOrError(Open(t.Context(), path, wantPartial()))
		ofPipe := columnsOrError(OpenReader(t.Context(), strings.NewReader(test.content), test.name, wantPartial()))
		if ofFile != test.ofFile || !strings.Contains(ofPipe, test.ofPipe) {
			t.Errorf("%s: the file gives %s, and the pipe %s; want %s and %s",
				test.name, ofFile, ofPipe, test.ofFile, test.ofPipe)
		}
	}
}

// TestPartialOfTypedColumns covers the conversion that Parquet, Avro and Arrow files share with tables.
func TestPartialOfTypedColumns(t *testing.T) {
	opts := wantPartial()
	stored := &schema.Schema{Fields: opts.Want.Fields[2:]}
	opts.Table = &Table{Schema: stored, Scan: func(context.Context) iter.Seq2[arrow.RecordBatch, error] {
		cols := []arrow.Array{schema.UncheckedNulls(mem, stored.Fields[0].Type, 1)}
		return func(yield func(arrow.RecordBatch, error) bool) {
			yield(array.NewRecordBatch(stored.Arrow(), cols, 1), nil)
		}
	}}
	if got := columnsOrError(Open(t.Context(), "table", opts)); got != "[b]" {
		t.Errorf("the source gives %s; want [b]", got)
	}
}
