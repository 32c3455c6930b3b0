package source

import (
	"bytes"
	"compress/gzip"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
)

func gzipped(t *testing.T, text string) string {
	t.Helper()
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	z.Write([]byte(text))
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// TestJSONCalledCSV: rows of JSON are read as such, also if the name says CSV. CSV with JSON in it stays CSV.
func TestJSONCalledCSV(t *testing.T) {
	long := strings.Repeat("x", 200_000)
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"ndjson":         {"{\"a\":1}\n{\"a\":2}\n", []string{"1", "2"}},
		"a list":         {`[{"a":1},{"a":2}]`, []string{"1", "2"}},
		"one long row":   {`{"a":"` + long + `"}`, []string{long}},
		"a mark first":   {"\xef\xbb\xbf{\"a\":1}\n", []string{"1"}},
		"json as a cell": {"{\"a\":1},2\n{\"a\":3},4\n", []string{`{"a":1}|2`, `{"a":3}|4`}},
		"braces":         {"{x}\n{y}\n", []string{"{x}", "{y}"}},
	} {
		t.Run(name, func(t *testing.T) {
			header := false
			_, batches, err := readText(t, "x.csv", c.text, Options{CSV: CSVOptions{Header: &header}})
			if err != nil {
				t.Fatal(err)
			}
			wantRows(t, batches, c.want...)
		})
	}
}

func TestGzippedTwice(t *testing.T) {
	_, batches, err := readText(t, "x.csv.gz", gzipped(t, gzipped(t, "a,b\n1,x\n")), Options{})
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, batches, "1|x")
}

func TestMislabeledFiles(t *testing.T) {
	for _, c := range []struct{ name, text, want, hint string }{
		{"x.zip", zipOf(t, "a\n1\n", "a.csv")[:60], "damaged or incomplete", "unzip -t x.zip"},
		{"x.parquet", "a,b\n1,2\n", "is text, not a file of format parquet", "--format csv"},
		{"x.avro", `{"a":1}`, "is text, not a file of format avro", "--format json"},
		{"x.parquet", "Obj\x01\x00", "format avro, not parquet", "--format avro"},
	} {
		_, _, err := readText(t, c.name, c.text, Options{})
		e := fault.FromError(err)
		if err == nil || !strings.Contains(e.Message, c.want) || !strings.Contains(e.Hint, c.hint) {
			t.Errorf("%s: got %v; want %q and the hint %q", c.name, err, c.want, c.hint)
		}
	}
}
