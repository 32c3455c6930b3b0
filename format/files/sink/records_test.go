package sink_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestWidth draws a result as a table where it fits the terminal, and else with
// one column per line.
func TestWidth(t *testing.T) {
	s, b := sample(t)
	narrow := &schema.Schema{ID: 1, Fields: s.Fields[:3]}
	rows := array.NewRecordBatch(narrow.Arrow(), b.Columns()[:3], b.NumRows())

	const records = `
── row 1 ─────────
id    │ 1
text  │ say "hi",
      │ you
price │ -2.50
── row 2 ─────────
id    │ NULL
text  │ NULL
price │ NULL
… 1 more
3 rows
`
	for width, want := range map[int]string{0: "┌──", 41: "┌──", 40: "── row 1", 18: records[1:]} {
		var out bytes.Buffer
		w, err := sink.New("table", &out, narrow.Arrow(), sink.Options{MaxRows: 2, Width: width})
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Write(rows); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if got := out.String(); !strings.HasPrefix(got, want) {
			t.Errorf("%d columns: got\n%s\nwant\n%s", width, got, want)
		}
	}
}

func TestWrap(t *testing.T) {
	for _, c := range []struct {
		text  string
		width int
		want  []string
	}{
		{"", 5, []string{""}},
		{"one two", 7, []string{"one two"}},
		{"one two", 6, []string{"one", "two"}},
		{"one two", 3, []string{"one", "two"}},
		{"one  two three", 8, []string{"one  two", "three"}},
		{"abcdefg", 3, []string{"abc", "def", "g"}},
		{"  try: tarn status", 12, []string{"  try: tarn", "status"}},
		{"日本語", 4, []string{"日本", "語"}},
		{"日本", 1, []string{"日", "本"}},
	} {
		if got := sink.Wrap(c.text, c.width); !slices.Equal(got, c.want) {
			t.Errorf("Wrap(%q, %d) = %q; want %q", c.text, c.width, got, c.want)
		}
	}
}
