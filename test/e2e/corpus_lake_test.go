package e2e

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestCorpusInTables loads one file of each kind into a table. What a scan
// returns is what TestCorpus compares, which reads files without a node.
func TestCorpusInTables(t *testing.T) {
	t.Parallel()
	root := kit.Data(t, "duckdb")
	n := testproc.Start(t)
	for i, name := range []string{
		"csv/titanic.csv", "csv/timestamp_with_tz.csv", "csv/who.csv.gz", "csv/auto/tab.csv",
		"csv/headers/all_varchar.csv", "json/with_list.json", "json/simple_map.jsonl", "parquet/userdata1.parquet",
		"parquet/arrow/list_columns.parquet",
	} {
		path := filepath.Join(root, name)
		table := fmt.Sprintf("t%d", i)
		n.Tarn("ingest", table, path, "--create")
		got := strings.Split(n.Tarn("scan", table, "--output", "ndjson"), "\n")
		want := strings.Split(fileText(t, path), "\n")
		n.WantQuery("SELECT count(*) FROM "+table, fmt.Sprint(len(want)-1))
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s: the table has other rows than the file", name)
		}
	}
}

// fileText reads a file without a node and returns its rows as NDJSON.
func fileText(t *testing.T, path string) string {
	t.Helper()
	s, err := source.Open(t.Context(), path, source.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var text bytes.Buffer
	out, err := sink.New("ndjson", &text, s.Schema().Arrow(), sink.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for batch, err := range s.Batches() {
		if err != nil {
			t.Fatal(err)
		}
		if err := out.Write(batch); err != nil {
			t.Fatal(err)
		}
	}
	if err := out.Close(); err != nil {
		t.Fatal(err)
	}
	return text.String()
}
