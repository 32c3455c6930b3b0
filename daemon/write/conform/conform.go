package conform

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/write/constraint"
	"github.com/tarnlake/tarn/internal/schema"
)

// Validate validates a client's Arrow batch: too many rows are fault.LimitExceeded, and inconsistent buffers are
// fault.BadInput.
func Validate(batch arrow.RecordBatch) error {
	if n := batch.NumRows(); n > maxBatchRows {
		return fault.Errorf(fault.LimitExceeded, "a batch has %d rows; the limit is %d", n, maxBatchRows).
			WithHint("send smaller batches")
	}
	for i, col := range batch.Columns() {
		if err := schema.Validate(col); err != nil {
			return fault.Errorf(fault.BadInput, "column %q: %w", batch.ColumnName(i), err)
		}
	}
	return nil
}

// Columns converts a valid batch to the columns of the table: in the order and the types
// of s, with the defaults at time now for missing columns. A batch that does not fit is
// fault.SchemaMismatch or fault.NotNullViolation.
func Columns(
	mem memory.Allocator, table string, s *schema.Schema, batch arrow.RecordBatch, now time.Time,
) ([]arrow.Array, error) {
	from, err := sourceColumns(table, s, batch.Schema())
	if err != nil {
		return nil, err
	}

	cols := make([]arrow.Array, len(s.Fields))
	for i, f := range s.Fields {
		if from[i] < 0 {
			cols[i], err = convert.Defaults(mem, f, int(batch.NumRows()), now)
		} else {
			cols[i], err = conformColumn(mem, table, f, batch.Column(from[i]))
		}
		if err != nil {
			return nil, err
		}
		if !f.Nullable && cols[i].NullN() > 0 {
			return nil, fault.Errorf(fault.NotNullViolation,
				"null value in column %q of table %q violates not-null constraint", f.Name, table)
		}
	}

	return cols, nil
}

// Admit converts a batch like Columns, and verifies the table's check constraints.
func Admit(ctx context.Context, t *catalog.Snapshot, batch arrow.RecordBatch, now time.Time) ([]arrow.Array, error) {
	if err := t.Traits().CheckInternal(t.Name, tablekind.Insert); err != nil && batch.NumRows() > 0 {
		return nil, err
	}
	if err := checkFormerText(t, batch.Schema()); err != nil {
		return nil, err
	}
	cols, err := Columns(memAllocator, t.Name, t.Schema, batch, now)
	if err != nil {
		return nil, err
	}
	checks, err := constraint.Bind(ctx, t.Name, t.Schema, t.Options.Checks)
	if err != nil {
		return nil, err
	}
	return cols, checks.Verify(cols)
}

// checkFormerText rejects a batch that has text where an evolution has turned text into JSON. Its writer may not know
// of the change, and the text 17 would be parsed as a number.
func checkFormerText(t *catalog.Snapshot, batch *arrow.Schema) error {
	for _, sent := range batch.Fields() {
		i := t.Schema.Index(sent.Name)
		if i < 0 || !t.Schema.Fields[i].IsInferred {
			continue
		}
		f := t.Schema.Fields[i]
		from, err := schema.Canonical(sent.Type)
		if err != nil || arrow.TypeEqual(from, f.Type) { // Columns reports the error
			continue
		}
		for _, c := range schema.TypeChanges("", from, f.Type) {
			if c.IsTextToJSON() && wasText(t, f, c.Path) {
				return fault.Errorf(fault.SchemaMismatch,
					"table %q: column %q has evolved from text to %.200s, so its text may mean strings or documents",
					t.Name, f.Name, schema.TypeText(f.Type)).
					WithHint("read the table's columns again, and send values of the type JSON")
			}
		}
	}
	return nil
}

// wasText reports whether the JSON at a path below a column was text in an earlier schema.
func wasText(t *catalog.Snapshot, f schema.Field, path string) bool {
	isConverted := func(c schema.TypeChange) bool { return c.Path == path && c.IsTextToJSON() }
	return slices.ContainsFunc(t.TypesSince(0, f.ID), func(former arrow.DataType) bool {
		return slices.ContainsFunc(schema.TypeChanges("", former, f.Type), isConverted)
	})
}

// boundIDKey is the key of a column's id in the metadata of an Arrow field; see Bind.
const boundIDKey = "tarn.bound_id"

// Bind returns batch with the ids that its columns have in s, which must have them all. An append finds columns by
// name only when it commits, and then fails with fault.Conflict if a name has passed to another column.
func Bind(s *schema.Schema, batch arrow.RecordBatch) arrow.RecordBatch {
	fields := batch.Schema().Fields() // a copy
	for i, f := range fields {
		id := s.Fields[s.Index(f.Name)].ID
		fields[i].Metadata = arrow.NewMetadata([]string{boundIDKey}, []string{fmt.Sprint(id)})
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), batch.Columns(), batch.NumRows())
}

// sourceColumns maps each field in s to its column index in the batch, or -1.
func sourceColumns(table string, s *schema.Schema, batch *arrow.Schema) ([]int, error) {
	from := make([]int, len(s.Fields))
	for i := range from {
		from[i] = -1
	}

	for i, f := range batch.Fields() {
		at := s.Index(f.Name)
		id, isBound := f.Metadata.GetValue(boundIDKey)
		if isBound && (at < 0 || id != fmt.Sprint(s.Fields[at].ID)) {
			return nil, fault.Errorf(fault.Conflict,
				"column %q of table %q was renamed, dropped or converted during the statement", f.Name, table).
				WithHint("run the statement again")
		}
		if at < 0 {
			return nil, fault.Errorf(fault.SchemaMismatch, "table %q has no column %q%s",
				table, f.Name, fault.DidYouMean(f.Name, s.Names())).
				WithHint("tarn table alter %s add '%s TYPE'", fault.ShellWord(table), f.Name)
		}
		if from[at] >= 0 {
			return nil, fault.Errorf(fault.SchemaMismatch, "the batch has column %q twice", s.Fields[at].Name)
		}
		from[at] = i
	}

	return from, nil
}

func conformColumn(mem memory.Allocator, table string, f schema.Field, col arrow.Array) (arrow.Array, error) {
	plain, err := schema.Canonicalize(mem, col)
	if err != nil {
		return nil, fault.Errorf(fault.SchemaMismatch, "column %q: %w", f.Name, err)
	}
	if plain.NullN() == plain.Len() {
		return schema.UncheckedNulls(mem, f.Type, plain.Len()), nil
	}
	widen := convert.Widen
	if schema.RoundsToVector(plain.DataType(), f.Type) {
		widen = schema.RoundToVector
	}
	wide, err := widen(mem, plain, f.Type)
	if err != nil && schema.Converts(plain.DataType(), f.Type) != schema.NoValues {
		return nil, fault.Errorf(fault.SchemaMismatch, "table %q: column %q is %s: %w",
			table, f.Name, schema.TypeText(f.Type), err).
			WithHint("omit the row, or widen the column with: tarn table alter %s widen %s TYPE",
				fault.ShellWord(table), f.Name)
	}
	if err != nil {
		return nil, fault.Errorf(fault.SchemaMismatch, "table %q: column %q is %s, and the batch has %s",
			table, f.Name, schema.TypeText(f.Type), schema.TypeText(plain.DataType())).
			WithHint("send %s, or widen the column with: tarn table alter %s widen %s TYPE",
				schema.TypeText(f.Type), fault.ShellWord(table), f.Name)
	}
	if err := cmp.Or(schema.CheckValues(wide), schema.CheckVectors(wide, f.Type)); err != nil {
		return nil, fault.Errorf(fault.BadInput, "table %q: column %q: %w", table, f.Name, err)
	}
	fitted, err := convert.Fit(mem, wide, f.Declared)
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "table %q: column %q: %w", table, f.Name, err)
	}
	return fitted, nil
}

var memAllocator = memory.DefaultAllocator
