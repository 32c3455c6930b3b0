package ingest

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// conformOnly extracts the named table columns from a batch and ignores its other columns. A missing column or a null
// is fault.SchemaMismatch.
func conformOnly(t *catalog.Snapshot, names []string, batch arrow.RecordBatch) ([]arrow.Array, error) {
	sent := &schema.Schema{}
	for _, f := range batch.Schema().Fields() {
		sent.Fields = append(sent.Fields, schema.Field{Name: f.Name})
	}

	var cols []arrow.Array
	for _, name := range names {
		at := sent.Index(name)
		field := t.Schema.Fields[t.Schema.Index(name)]
		if batch.NumRows() == 0 && batch.NumCols() == 0 { // such as an empty list in Python
			cols = append(cols, array.MakeArrayOfNull(memAllocator, field.Type, 0))
			continue
		}
		if at < 0 {
			return nil, fault.Errorf(fault.SchemaMismatch,
				"the input has no column %q, which is required to delete rows from table %q", name, t.Name)
		}
		col, err := conformColumn(memAllocator, t.Name, field, batch.Column(at))
		if err != nil {
			return nil, err
		}
		if col.NullN() > 0 {
			return nil, fault.Errorf(fault.SchemaMismatch,
				"column %q is required to delete rows from table %q, but is missing or contains nulls", name, t.Name).
				WithHint("give each row values for %s", strings.Join(names, ", "))
		}
		cols = append(cols, col)
	}
	return cols, nil
}

// onlyKeys converts a batch of deletes to the table's columns. All columns except the primary key and the sequence
// column are null.
func (l *Load) onlyKeys(batch arrow.RecordBatch) ([]arrow.Array, error) {
	names := slices.Clone(l.table.Options.PrimaryKey)
	if l.sequence != nil && !slices.Contains(names, l.sequence.Name) {
		names = append(names, l.sequence.Name)
	}
	of, err := conformOnly(l.table, names, batch)
	if err != nil {
		return nil, err
	}

	cols := make([]arrow.Array, len(l.table.Schema.Fields))
	for i, f := range l.table.Schema.Fields {
		if at := slices.Index(names, f.Name); at >= 0 {
			cols[i] = of[at]
		} else {
			cols[i] = schema.UncheckedNulls(memAllocator, f.Type, int(batch.NumRows()))
		}
	}
	return cols, nil
}
