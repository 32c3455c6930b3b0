package catalog

import (
	"iter"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/schema"
)

// sources are the base tables under the emulated system views.
var sources = map[string]func(*definer) duck.Table{
	informationColumns:  (*definer).informationColumnTable,
	"tarn_all_types":    (*definer).typeTable,
	"tarn_objects":      (*definer).objectTable,
	"tarn_constraints":  (*definer).constraintTable,
	"tarn_catalogs":     (*definer).catalogTable,
	"tarn_indexes":      (*definer).indexTable,
	"tarn_dependencies": (*definer).dependencyTable,
	"tarn_columns":      (*definer).columnTable,
	"tarn_sessions":     (*definer).sessionTable,
	"tarn_settings":     (*definer).settingTable,
	"tarn_roles":        (*definer).roleTable,
	"tarn_members":      (*definer).memberTable,
	"tarn_grants":       (*definer).grantTable,
	"tarn_policies":     (*definer).policyTable,

	"tarn_sequences":         (*definer).sequenceTable,
	"tarn_column_names":      (*definer).columnNameTable,
	"tarn_sequence_defaults": (*definer).sequenceDefaultTable,
}

// table returns a DuckDB table of int64, string and bool values, whose rows are generated on read. Columns that are not
// read may have any value.
func table(
	names []string, types []arrow.DataType, count int, rows func(columns []int) (iter.Seq[[]any], error),
) duck.Table {
	var fields []arrow.Field
	for i, name := range names {
		fields = append(fields, arrow.Field{Name: name, Type: types[i]})
	}
	return scannedTable(fields, count, func(scan duck.Scan) (iter.Seq[[]any], error) { return rows(scan.Columns) })
}

// scannedTable is like table, but rows also gets the filters of the scan.
func scannedTable(fields []arrow.Field, count int, rows func(duck.Scan) (iter.Seq[[]any], error)) duck.Table {
	scan := func(request duck.Scan) iter.Seq2[arrow.RecordBatch, error] {
		return func(yield func(arrow.RecordBatch, error) bool) {
			found, err := rows(request)
			if err != nil {
				yield(nil, err)
				return
			}
			yield(build(fields, request.Columns, found), nil)
		}
	}
	return duck.Table{Schema: arrow.NewSchema(fields, nil), Rows: func() int64 { return int64(count) }, Scan: scan}
}

var (
	integers = arrow.PrimitiveTypes.Int64
	texts    = arrow.BinaryTypes.String
	bools    = arrow.FixedWidthTypes.Boolean
)

// build returns some columns of the rows.
func build(fields []arrow.Field, columns []int, rows iter.Seq[[]any]) arrow.RecordBatch {
	var selected []arrow.Field
	for _, c := range columns {
		selected = append(selected, fields[c])
	}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(selected, nil))
	defer b.Release()
	for row := range rows {
		for i, c := range columns {
			switch v := row[c].(type) {
			case nil:
				b.Field(i).AppendNull()
			case int32:
				b.Field(i).(*array.Int32Builder).Append(v)
			case int64:
				b.Field(i).(*array.Int64Builder).Append(v)
			case string:
				b.Field(i).(*array.StringBuilder).Append(v)
			case bool:
				b.Field(i).(*array.BooleanBuilder).Append(v)
			}
		}
	}
	return b.NewRecordBatch()
}

func (d *definer) objectTable() duck.Table {
	names := []string{
		"oid", "kind", "schema", "name", "rows", "bytes", "query", "comment", "owner", "acl", "secured", "populated",
		"option", "columns",
	}
	types := []arrow.DataType{
		integers, texts, texts, texts, integers, integers, texts, texts, integers, texts, bools, bools, texts, integers,
	}
	return table(names, types, len(d.objects), func(columns []int) (iter.Seq[[]any], error) {
		width := func(object) int { return 0 }
		if slices.Contains(columns, len(names)-1) {
			if _, err := d.views(); err != nil {
				return nil, err
			}
			width = func(o object) int { return len(d.columnsOf(o)) }
		}
		r, err := d.rightsFor(names, columns)
		return func(yield func([]any) bool) {
			for _, o := range d.objects {
				if !yield([]any{
					o.oid, o.kind, o.schema, o.name, o.info.Rows, o.info.Bytes, d.viewDefinition(o), o.info.Comment(),
					r.owner(o).oid, r.acl(o, ""), r.secured[o.info.Name], !o.info.Unpopulated, o.viewOption(),
					int64(width(o)),
				}) {
					return
				}
			}
		}, err
	})
}

// rightsFor asks the node for the rights only if a scan reads a column that depends on them.
func (d *definer) rightsFor(names []string, columns []int) (*rights, error) {
	if !slices.ContainsFunc(columns, func(c int) bool {
		return names[c] == "owner" || names[c] == "acl" || names[c] == "secured"
	}) {
		return newRights(wire.RightsList{}), nil
	}
	err := d.loadRights()
	return d.rights, err
}

// columnsOf returns the columns of a table or view. That makes DuckDB bind all views, so it is not called for
// statements that only list names, such as \d.
func (d *definer) columnsOf(o object) []schema.Field {
	if o.kind != "v" {
		return o.info.Schema.Schema().Fields
	}
	views, err := d.views()
	if err != nil || views[o.info.Name] == nil {
		return nil
	}
	var fields []schema.Field
	for _, f := range views[o.info.Name].Fields() {
		comment := o.info.View.ColumnComments[f.Name]
		fields = append(fields, schema.Field{Name: f.Name, Type: f.Type, Nullable: true, Doc: comment})
	}
	return fields
}

const columnsOfView = 10 // a guess, because the true number takes time

func (d *definer) estimateColumns() (count int) {
	for _, o := range d.objects {
		if o.kind == "v" {
			count += columnsOfView
		}
		count += len(o.info.Schema.Schema().Fields)
	}
	return count
}

func (d *definer) columnTable() duck.Table {
	names := []string{
		"relid", "num", "name", "type", "modifier", "required", "initial", "comment", "acl", "identity", "default_oid",
	}
	types := []arrow.DataType{
		integers, integers, texts, integers, integers, bools, texts, texts, texts, texts, integers,
	}
	return table(names, types, d.estimateColumns(), func(columns []int) (iter.Seq[[]any], error) {
		r, err := d.rightsFor(names, columns)
		if err != nil {
			return nil, err
		}
		return d.columnRows(r)
	})
}

func (d *definer) columnRows(r *rights) (iter.Seq[[]any], error) {
	_, err := d.views()
	return func(yield func([]any) bool) {
		for _, o := range d.objects {
			for n, f := range d.columnsOf(o) {
				t := columnType(f)
				if !yield([]any{
					o.oid, int64(n + 1), f.Name, int64(t.OID), int64(t.Modifier), !f.Nullable, d.columnDefault(f),
					f.Doc, r.acl(o, f.Name), identityLetters[f.Default.Identity], o.firstDefault + int64(n),
				}) {
					return
				}
			}
		}
	}, err
}

// columnType returns the type that the catalogs show for a column.
func columnType(f schema.Field) value.Type {
	t := f.Type
	if canonical, err := schema.ResultType(t); err == nil {
		t = canonical
	}
	return value.TypeOf(t).AsDeclared(f.Declared)
}

func (d *definer) settingTable() duck.Table {
	settings := d.session.Settings
	return table([]string{"name", "setting"}, []arrow.DataType{texts, texts}, len(settings),
		func([]int) (iter.Seq[[]any], error) {
			return func(yield func([]any) bool) {
				for _, name := range slices.Sorted(maps.Keys(settings)) {
					if !yield([]any{name, settings[name]}) {
						return
					}
				}
			}, nil
		})
}
