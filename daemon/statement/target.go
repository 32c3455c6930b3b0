package statement

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/source"
	"github.com/tarnlake/tarn/schema"
)

// target is the list of table columns that a statement assigns, in value order.
type target struct {
	table  string
	fields []schema.Field
}

// newTarget resolves an INSERT's column list; nil names means all table columns. It fails unless the list has exactly given
// columns.
func newTarget(t *catalog.Snapshot, names []string, given int) (*target, error) {
	to := &target{table: t.Name, fields: t.Schema.Fields}
	if names != nil {
		to.fields = nil
	}

	for _, name := range names {
		i := t.Schema.Index(name)
		if i < 0 {
			return nil, missingColumn(t.Name, name, t.Schema.Fields)
		}
		if slices.ContainsFunc(to.fields, func(f schema.Field) bool { return f.ID == t.Schema.Fields[i].ID }) {
			return nil, fault.Errorf(fault.InvalidArgument, "column %q is assigned more than once", t.Schema.Fields[i].Name)
		}
		to.fields = append(to.fields, t.Schema.Fields[i])
	}

	if given != len(to.fields) {
		return nil, to.wrongNumber(given)
	}
	return to, nil
}

func missingColumn(table, name string, columns []schema.Field) error {
	known := schema.Schema{Fields: columns}
	return fault.Errorf(fault.ColumnNotFound, "table %q has no column %q%s", table, name, fault.DidYouMean(name, known.Names())).
		WithHint("columns are %s", strings.Join(known.Names(), ", "))
}

func (to *target) wrongNumber(given int) error {
	var names []string
	for _, f := range to.fields {
		names = append(names, f.Name)
	}
	return fault.Errorf(fault.InvalidArgument, "the statement gives %s for %s of table %q", fault.Count(given, "value"), fault.Count(len(names), "column"), to.table).
		WithHint("list the target columns: INSERT INTO %s (%s) …", to.table, strings.Join(names, ", "))
}

func namesOf(s *arrow.Schema) []string {
	names := make([]string, s.NumFields())
	for i, f := range s.Fields() {
		names[i] = f.Name
	}
	return names
}

// schema returns the target columns as an Arrow schema.
func (to *target) schema() *arrow.Schema {
	fields := make([]arrow.Field, len(to.fields))
	for i, f := range to.fields {
		fields[i] = arrow.Field{Name: f.Name, Type: f.Type, Nullable: true}
	}
	return arrow.NewSchema(fields, nil)
}

// convert converts query rows to the target columns' types. A value that does not fit exactly is an error.
func (to *target) convert(batch arrow.RecordBatch) (arrow.RecordBatch, error) {
	columns := make([]arrow.Array, len(to.fields))
	for i, f := range to.fields {
		var err error
		columns[i], err = source.Convert(inUTC(batch.Column(i), f.Type), f.Type)
		if err != nil {
			return nil, to.misfit(f, err)
		}
	}
	return array.NewRecordBatch(to.schema(), columns, batch.NumRows()), nil
}

func (to *target) misfit(f schema.Field, err error) error {
	return fault.Errorf(fault.SchemaMismatch, "table %q, column %q: %w", to.table, f.Name, err).
		WithHint("values are never rounded or truncated implicitly; cast them: CAST(… AS %s)", schema.TypeText(f.Type))
}

// inUTC converts between timestamps with and without a zone, treating times without an offset as UTC.
func inUTC(a arrow.Array, to arrow.DataType) arrow.Array {
	from, isTime := a.DataType().(*arrow.TimestampType)
	t, toTime := to.(*arrow.TimestampType)
	if !isTime || !toTime || (from.TimeZone == "") == (t.TimeZone == "") {
		return a
	}
	d := a.Data()
	as := &arrow.TimestampType{Unit: from.Unit, TimeZone: t.TimeZone}
	return array.MakeFromData(array.NewData(as, d.Len(), d.Buffers(), nil, d.NullN(), d.Offset()))
}

// literals converts a VALUES list to the target columns' types.
func (to *target) literals(rows [][]*expr.Value) (arrow.RecordBatch, error) {
	for _, row := range rows {
		if len(row) != len(to.fields) {
			return nil, to.wrongNumber(len(row))
		}
	}

	columns := make([]arrow.Array, len(to.fields))
	for i, f := range to.fields {
		values, err := literals(rows, i, f.Type)
		if err == nil {
			columns[i], err = source.Convert(values, f.Type)
		}
		if err != nil {
			return nil, to.misfit(f, err)
		}
	}
	return array.NewRecordBatch(to.schema(), columns, int64(len(rows))), nil
}

// literals returns column i of a VALUES list, as bytes for a binary column and as text otherwise.
func literals(rows [][]*expr.Value, i int, t arrow.DataType) (arrow.Array, error) {
	b := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
	defer b.Release()
	for _, row := range rows {
		lit := row[i]
		if lit.Kind == expr.Null {
			b.AppendNull()
			continue
		}
		value, err := literal(lit, t)
		if err != nil {
			return nil, err
		}
		b.Append(value)
	}

	if t.ID() == arrow.BINARY {
		return b.NewArray(), nil
	}
	return source.Convert(b.NewArray(), arrow.BinaryTypes.String)
}

// literal encodes an SQL literal for conversion to column type t: as raw bytes for binary, hexadecimal digits for fixed-size
// binary, and text otherwise.
func literal(lit *expr.Value, t arrow.DataType) ([]byte, error) {
	isFixed := t.ID() == arrow.FIXED_SIZE_BINARY
	switch {
	case lit.Kind == expr.String && isFixed:
		return []byte(hex.EncodeToString([]byte(lit.Text))), nil
	case lit.Kind == expr.Bytes && t.ID() == arrow.BINARY:
		return hex.DecodeString(lit.Text)
	case lit.Kind == expr.Bytes != isFixed || lit.Kind != expr.String && t.ID() == arrow.BINARY:
		return nil, fmt.Errorf("%s is not of type %s", lit, schema.TypeText(t))
	}
	return []byte(lit.Text), nil
}

// FieldsOf returns table columns for a query's result schema. Duplicate names get a numeric suffix.
func FieldsOf(s *arrow.Schema) ([]schema.Field, error) {
	names := make([]string, s.NumFields())
	for i, f := range s.Fields() {
		names[i] = f.Name
	}

	names = schema.UniqueNames(names)
	fields := make([]schema.Field, s.NumFields())
	for i, f := range s.Fields() {
		t, err := schema.Canonical(f.Type)
		if err != nil {
			return nil, fault.Errorf(fault.Unsupported, "column %q: %w", f.Name, err)
		}
		fields[i] = schema.Field{Name: names[i], Type: t, Nullable: true}
	}
	return fields, nil
}
