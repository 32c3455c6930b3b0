package conform

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
)

// Only extracts the named table columns from a batch and ignores its other columns. A missing column or a null
// is fault.SchemaMismatch.
func Only(t *catalog.Snapshot, names []string, batch arrow.RecordBatch) ([]arrow.Array, error) {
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

// CheckMode rejects a mode that needs a primary key if the table has none.
func CheckMode(t *catalog.Snapshot, mode string) error {
	if (mode != wire.ModeUpsert && mode != wire.ModeDelete) || len(t.Options.PrimaryKey) > 0 {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "table %q has no primary key, which mode %q requires", t.Name, mode).
		WithHint("tarn table alter %s set primary-key=COL,…", fault.ShellWord(t.Name))
}

// RequireSequence rejects upserts without a sequence value, which would otherwise be skipped as late. cols has all
// columns of t.
func RequireSequence(t *catalog.Snapshot, column string, cols []arrow.Array) error {
	if cols[t.Schema.Index(column)].NullN() == 0 {
		return nil
	}
	return fault.Errorf(fault.NotNullViolation,
		"sequence column %q is required to upsert rows into table %q, but is missing or contains nulls",
		column, t.Name).
		WithHint("give each row a value for %s, or change the rows with UPDATE or MERGE", column)
}
