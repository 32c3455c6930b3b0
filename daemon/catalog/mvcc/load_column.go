package mvcc

import (
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// LoadField is the id of LoadColumn, and the lowest id of a hidden column.
const LoadField = math.MaxInt32 - 2

// LoadColumn has the id of the load that has brought each row from a file. It is in no schema of a table, so only the
// readers that ask for it see it. A segment without it has nulls.
var LoadColumn = schema.Field{ID: LoadField, Name: naming.LoadColumn, Type: arrow.PrimitiveTypes.Int64, Nullable: true}

// WithLoadColumn returns a copy of the snapshot whose last column is LoadColumn, for a writer of segments.
func (t *Snapshot) WithLoadColumn() *Snapshot {
	next := *t
	next.Schema = &schema.Schema{ID: t.Schema.ID, Fields: append(slices.Clip(t.Schema.Fields), LoadColumn)}
	return &next
}
