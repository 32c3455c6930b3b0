package ingest

import (
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/schema"
)

// The segments of a table's small commits resemble each other, and searching for their encodings and training their symbol tables costs more
// than encoding them. So each small segment first tries the encodings of the previous small segment.

// choiceKey is the cache key for encoding choices.
type choiceKey struct {
	columns *schema.Schema
	profile string
}

const (
	minChoiceRows     = 256     // fewer rows are a poor sample, and are encoded quickly
	choiceColumnBytes = 4 << 10 // mostly a symbol table
)

func isChoiceSample(rows int64) bool { return minChoiceRows <= rows && rows < format.BlockRows }

// recentChoices returns the encodings of a table's last small segment, if they are still cached.
func (g *Ingester) recentChoices(t *catalog.Snapshot) format.Choices {
	c, _ := g.choices.Get(choiceKey{t.Schema, t.Options.Profile})
	return c
}

// keepChoices caches the encodings of a finished segment, if it is small.
func (s *openSegment) keepChoices() {
	if t := s.table; isChoiceSample(s.rows.Rows()) {
		s.g.choices.Put(choiceKey{t.Schema, t.Options.Profile}, s.rows.Choices().Encodings(), choiceColumnBytes*int64(len(t.Schema.Fields)))
	}
}
