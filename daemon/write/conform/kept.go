package conform

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
)

// Kept returns the columns whose values an upsert takes from the rows that it replaces: those that its batch lacks. The
// primary key and the sequence column, which may be "", decide which row is replaced, so they get their defaults.
// With protocol 1 all columns do.
func Kept(view *catalog.State, t *catalog.Snapshot, sequence string, batch arrow.RecordBatch) (kept []schema.Field) {
	if view.Protocol() < 2 || batch.NumRows() == 0 {
		return nil
	}
	from, err := sourceColumns(t.Name, t.Schema, batch.Schema())
	if err != nil {
		return nil // Columns reports it
	}
	sequenceAt := t.Schema.Index(sequence)
	for i, f := range t.Schema.Fields {
		if from[i] < 0 && !slices.Contains(t.Options.PrimaryKey, f.Name) && i != sequenceAt {
			kept = append(kept, f)
		}
	}
	return kept
}
