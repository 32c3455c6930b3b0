package source

import (
	"fmt"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// batchConformer converts batches from a file's column types to the source's output schema.
type batchConformer struct {
	name    string
	mem     *wire.Budget
	schema  *arrow.Schema
	now     time.Time       // the time that defaults use
	columns []columnMapping // one mapping for each field of the schema

	sequences convert.Sequences
}

// columnMapping says where the values of an output column come from.
type columnMapping struct {
	nulls arrow.Array // of the last batch, if the file lacks a column without a default

	field      schema.Field
	fileColumn int // column of the file, or -1: the default
	cast       arrayCaster
}

// conformTo sets the source's output schema, and plans the conversion of the file's columns.
func (s *Source) conformTo(file *arrow.Schema, opts Options) (*batchConformer, error) {
	from, err := s.storableSchema(file, opts.Want)
	if err != nil {
		return nil, err
	}
	target := opts.Want
	if target == nil {
		target, err = s.fileSchema(file, from, opts)
		if err != nil {
			return nil, err
		}
	}

	names := make([]string, from.NumFields())
	for i := range names {
		names[i] = from.Field(i).Name
	}
	if endsWithRowNumbers(from) && target.Index(pandasIndex) < 0 {
		names = names[:len(names)-1]
	}
	if opts.Want != nil {
		target = opts.wantFor(keptNames(names))
	}
	positions, err := s.matchColumns(names, target, true)
	if err != nil {
		return nil, err
	}

	c := &batchConformer{name: s.name, mem: opts.Memory.budget(), schema: target.Arrow(), now: time.Now().UTC()}
	c.sequences = opts.Sequences
	for _, f := range target.Fields {
		c.columns = append(c.columns, columnMapping{field: f, fileColumn: -1})
	}
	s.fitsByType = true
	for i, p := range positions {
		if p < 0 {
			continue
		}
		col := &c.columns[p]
		col.fileColumn = i
		rules := castRules{epochUnit: opts.EpochUnit, isInferred: col.field.IsInferred}
		col.cast = s.mappedCaster(from.Field(i), col.field.Type, opts.FieldNames, rules)
		if file.Field(i).Type.ID() == arrow.NULL { // fits any column
			col.cast = nullsOf(col.field.Type)
		}
		if opts.evolution != nil {
			values := sampledType(file.Field(i).Type, from.Field(i).Type)
			survey := opts.evolution.surveyColumn(col.field, values, opts.EpochUnit)
			s.fitsByType = s.fitsByType && survey.fitsByType()
			col.cast = survey.watch(col.cast)
		}
		if losesText(from.Field(i).Type, col.field.Type) {
			s.spellingOf(col.field).noncanonical = true
		}
		if col.cast == nil {
			return nil, fault.Errorf(fault.SchemaMismatch,
				"%s: column %q is %s in the file and %s in the table, which cannot hold all values of the file",
				s.name, names[i], schema.TypeText(from.Field(i).Type), schema.TypeText(col.field.Type))
		}
	}
	s.schema = target
	return c, nil
}

// pandasIndex is the column that pandas appends for an unnamed index.
const pandasIndex = "__index_level_0__"

// endsWithRowNumbers reports whether the last column has the former row numbers of a filtered or sorted DataFrame. An
// index of another type has data.
func endsWithRowNumbers(file *arrow.Schema) bool {
	last := file.Field(file.NumFields() - 1)
	return file.NumFields() > 1 && last.Name == pandasIndex && last.Type.ID() == arrow.INT64
}

// losesText reports whether a cast produces integers, at any nesting depth, from values that the file may spell
// differently, such as the string or decimal 17850.0.
func losesText(from, to arrow.DataType) bool {
	if arrow.IsInteger(to.ID()) {
		d, isDecimal := from.(*arrow.Decimal128Type)
		isWhole := arrow.IsInteger(from.ID()) || (isDecimal && d.Scale == 0)
		return !isWhole && from.ID() != arrow.NULL
	}
	outer, isNested := to.(arrow.NestedType)
	if !isNested {
		return false
	}
	for i, f := range outer.Fields() {
		if t := childType(from, i, f.Name); t != nil && losesText(t, f.Type) {
			return true
		}
	}
	return false
}

// childType returns a nested type's child type; struct fields are matched by name. It returns nil for a missing struct
// field, and from itself if from is not nested, such as a JSON string.
func childType(from arrow.DataType, i int, name string) arrow.DataType {
	switch t := from.(type) {
	case *arrow.StructType:
		f, _ := t.FieldByName(name)
		return f.Type
	case arrow.NestedType:
		return t.Fields()[i].Type
	}
	return from
}

// storableSchema returns the file's schema with types that a table can store and with valid, unique column names. A
// skipped column has no name.
func (s *Source) storableSchema(from *arrow.Schema, table *schema.Schema) (*arrow.Schema, error) {
	if from.NumFields() == 0 {
		return nil, fault.Errorf(fault.BadInput, "%s: has no columns", s.name)
	}
	if from.NumFields() > maxColumns {
		return nil, fault.Errorf(fault.LimitExceeded, "%s: has %d columns; the limit is %d",
			s.name, from.NumFields(), maxColumns)
	}

	names := make([]string, from.NumFields())
	for i := range names {
		names[i] = from.Field(i).Name
	}
	names, err := s.tableNames(s.mendNames(names, table))
	if err != nil {
		return nil, err
	}
	fields := make([]arrow.Field, len(names))
	for i, name := range names {
		if name == "" {
			fields[i].Type = arrow.Null
			continue
		}
		t, err := schema.Canonical(from.Field(i).Type)
		if err != nil {
			return nil, fault.Errorf(fault.Unsupported, "%s: column %q: %w", s.name, name, err).
				WithHint("--exclude-columns %s skips it; or write it as another type", fault.ShellWord(name))
		}
		fields[i] = arrow.Field{Name: name, Type: t, Nullable: true}
	}
	return arrow.NewSchema(fields, nil), nil
}

// nullsOf returns a cast that produces an all-null array of type t.
func nullsOf(t arrow.DataType) arrayCaster {
	return func(a arrow.Array) (arrow.Array, error) { return schema.Nulls(mem, t, a.Len()) }
}

// fileSchema returns the schema for a table created from the file. from holds the file's columns with canonical types.
func (s *Source) fileSchema(file, from *arrow.Schema, opts Options) (*schema.Schema, error) {
	var own, kept []arrow.Field
	for i, f := range from.Fields() {
		if f.Name != "" {
			own = append(own, file.Field(i))
			kept = append(kept, f)
		}
	}
	out, err := schema.FromArrow(arrow.NewSchema(kept, nil))
	if err != nil {
		return nil, fault.Errorf(fault.Unsupported, "%s: %w", s.name, err)
	}
	types, err := parseOverrides(s.name, opts.Types, out.Names())
	if err != nil {
		return nil, err
	}

	s.hasKinds = true
	for i, f := range out.Fields {
		why := "the file's own type"
		if own[i].Type.ID() == arrow.NULL {
			why = NoValue
		}
		s.keepSampled(f.Name, sampledType(own[i].Type, f.Type))
		if t := types[f.Name]; t != nil {
			s.keepSampled(f.Name, t)
			out.Fields[i].Type = t
			why = fmt.Sprintf("as asked; %s in the file", schema.TypeText(f.Type))
		}
		s.found(f.Name, schema.TypeText(out.Fields[i].Type), why)
	}
	return out, out.Validate()
}

// sampledType returns the table column type for a file column. It keeps arrow.Null within lists, because pandas writes
// a list<null> if all lists are empty.
func sampledType(file, stored arrow.DataType) arrow.DataType {
	if file.ID() == arrow.NULL {
		return file
	}
	switch stored := stored.(type) {
	case *arrow.ListType:
		if list, ok := file.(arrow.ListLikeType); ok && schema.Dimensions(stored) == 0 {
			elem := sampledType(list.Elem(), stored.Elem())
			return arrow.ListOfField(arrow.Field{Name: "item", Type: elem, Nullable: true})
		}
	case *arrow.StructType:
		from, ok := file.(*arrow.StructType)
		if !ok || from.NumFields() != stored.NumFields() {
			return stored
		}
		fields := stored.Fields()
		for i := range fields {
			fields[i].Type = sampledType(from.Field(i).Type, fields[i].Type)
		}
		return arrow.StructOf(fields...)
	}
	return stored
}

// conform casts a batch from the file's column types to the output schema. firstRow is its first row's number, for
// error messages.
func (c *batchConformer) conform(batch arrow.RecordBatch, firstRow int64) (arrow.RecordBatch, error) {
	cols := make([]arrow.Array, len(c.columns))
	for i, col := range c.columns {
		if col.nulls != nil && int64(col.nulls.Len()) == batch.NumRows() {
			cols[i] = col.nulls
			continue
		}
		var err error
		cols[i], err = c.column(col, batch)
		if col.fileColumn < 0 && !col.field.HasDefault() {
			c.columns[i].nulls = cols[i]
		}
		if err != nil {
			return nil, fault.Errorf(fault.BadInput, "%s: column %q, rows %d to %d: %w",
				c.name, col.field.Name, firstRow, firstRow+batch.NumRows()-1, err)
		}
	}
	return array.NewRecordBatch(c.schema, cols, batch.NumRows()), nil
}

func (c *batchConformer) column(col columnMapping, batch arrow.RecordBatch) (arrow.Array, error) {
	if col.fileColumn < 0 {
		return c.sequences.Defaults(c.mem, col.field, int(batch.NumRows()), c.now)
	}
	a, err := schema.Canonicalize(c.mem, batch.Column(col.fileColumn))
	if err != nil {
		return nil, err
	}
	a, err = col.cast(a)
	if err != nil {
		return nil, err
	}
	if !col.field.Nullable && a.NullN() > 0 {
		return nil, fmt.Errorf("%d of %d values are null, but the column is NOT NULL", a.NullN(), a.Len())
	}
	return a, nil
}
