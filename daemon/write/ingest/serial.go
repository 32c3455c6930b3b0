package ingest

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
)

// maxAppendedSerials limits the values that an append takes from sequences before its memory is reserved. A larger
// append becomes a load.
const maxAppendedSerials = 8192

// omittedSerials returns the columns that a write must fill from their sequences.
func omittedSerials(t *catalog.Snapshot, mode string, batch arrow.RecordBatch) []schema.Field {
	if mode == wire.ModeDelete {
		return nil
	}
	return convert.OmittedSerials(t.Schema.Fields, batch)
}

// Sequences returns the source of the defaults of a table into which the caller may insert.
func (g *Ingester) Sequences(ctx context.Context) convert.Sequences {
	return func(id string, count int) ([]int64, error) { return g.Catalog.NextValues(ctx, id, count) }
}
