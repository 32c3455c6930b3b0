package postgres

import (
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/files/source/dialect"
	"github.com/tarnlake/tarn/schema"
)

// TestEndMarkerAsValue: only a bare \. ends the data.
func TestEndMarkerAsValue(t *testing.T) {
	for name, value := range map[string]string{"text": `\\.`, "csv": `"\."`} {
		r := &copyRows{
			format: &copyFormat{name: name, delimiter: ",", null: `\N`},
			fields: make([]schema.Field, 1),
			in:     strings.NewReader(value + "\nx\n\\.\ny\n"),
			csv:    dialect.Splitter{Dialect: dialect.Dialect{Delimiter: ',', Quote: '"'}},
		}
		var got []string
		for r.next() == nil {
			got = append(got, string(r.cells[0].text))
		}
		if want := []string{`\.`, "x"}; !slices.Equal(got, want) {
			t.Errorf("%s: got %q; want %q", name, got, want)
		}
	}
}
