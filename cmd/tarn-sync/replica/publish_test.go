package replica

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/schema"
)

func TestMayHaveRenames(t *testing.T) {
	have := &schema.Schema{Fields: []schema.Field{{Name: "id"}, {Name: "note"}, {Name: "ssn"}}}
	for columns, want := range map[string]bool{ // a minus sign marks an excluded column
		"id note ssn":        false,
		"id note ssn more":   false,
		"id -card note -ssn": false,
		"id note tax":        true,
		"id ssn note":        true,
		"id note":            true,
		"id old note ssn":    true,
	} {
		var next table
		for _, word := range strings.Fields(columns) {
			name, isOmitted := strings.CutPrefix(word, "-")
			next.Definition.Columns = append(next.Definition.Columns, cdc.Column{Name: name, IsOmitted: isOmitted})
		}
		if got := mayHaveRenames(have, &next); got != want {
			t.Errorf("%s: got %t; want %t", columns, got, want)
		}
	}
}
