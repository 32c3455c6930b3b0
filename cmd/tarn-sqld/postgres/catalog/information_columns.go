package catalog

import (
	"iter"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// informationColumns is a base table, because tools query it for each table that they touch. Creating a view would take
// DuckDB several times as long as such a query.
const informationColumns = "information_schema_columns"

// namedRow has the values of a row by column. The other columns are null.
type namedRow map[string]any

func (d *definer) informationColumnTable() duck.Table {
	var fields []arrow.Field
	for _, c := range relations()[informationColumns] {
		f := arrow.Field{Name: c.name, Type: texts, Nullable: true}
		if c.kind == "int" {
			f.Type = arrow.PrimitiveTypes.Int32
		}
		fields = append(fields, f)
	}

	const estimate = 1000
	return scannedTable(fields, estimate, func(scan duck.Scan) (iter.Seq[[]any], error) {
		matching, err := d.restrict(
			possibleValues(scan.Filters, fields, "table_schema"), possibleValues(scan.Filters, fields, "table_name"),
		)
		if err != nil {
			return nil, err
		}
		if _, err := matching.views(); err != nil {
			return nil, err
		}
		return func(yield func([]any) bool) {
			for _, o := range matching.objects {
				if o.kind != "r" && o.kind != "v" { // the standard has no materialized views
					continue
				}
				for i, f := range matching.columnsOf(o) {
					if !yield(matching.describeColumn(o, i+1, f).values(fields)) {
						return
					}
				}
			}
		}, nil
	})
}

func (r namedRow) values(fields []arrow.Field) []any {
	values := make([]any, len(fields))
	for i, f := range fields {
		values[i] = r[f.Name]
	}
	return values
}

// possibleValues returns the texts to which a filter with = or IN limits a column, or nil if none does.
func possibleValues(filters []*duck.Expression, fields []arrow.Field, column string) (values []string) {
	isVariable := func(e *duck.Expression) bool { return e.Kind != duck.Constant }
	for _, f := range filters {
		comparesColumn := (f.Kind == duck.Equal || f.Kind == duck.In) && f.Args[0].Kind == duck.ColumnRef
		if !comparesColumn || fields[f.Args[0].Column].Name != column || slices.ContainsFunc(f.Args[1:], isVariable) {
			continue
		}
		for _, constant := range f.Args[1:] {
			values = append(values, constant.Text)
		}
	}
	return values
}

// restrict returns a definer with only the tables and views that have one of the schemas and one of the names, and with
// the sequences of their identity columns. A nil list allows all.
func (d *definer) restrict(schemas, names []string) (*definer, error) {
	list, isComplete := d.findByName(schemas, names)
	if !isComplete {
		if err := d.load(); err != nil {
			return nil, err
		}
		list = d.list
	}

	allows := func(values []string, v string) bool { return values == nil || slices.Contains(values, v) }
	restricted := &definer{session: d.session, bindViews: d.bindViews}
	restricted.setObjects(list, slices.DeleteFunc(newObjects(list), func(o object) bool {
		matches := allows(schemas, o.schema) && allows(names, o.name)
		return !matches && o.sequence == nil
	}))
	return restricted, nil
}

// findByName describes some tables of one schema, at a cost that does not grow with the lake. If that is not possible,
// isComplete is false.
func (d *definer) findByName(schemas, names []string) (_ wire.TableList, isComplete bool) {
	if len(schemas) != 1 || wire.IsSystemSchema(schemas[0]) || names == nil {
		return wire.TableList{}, false
	}
	var qualified []string
	for _, name := range names {
		qualified = append(qualified, naming.JoinName(schemas[0], name))
	}
	list, err := d.find(qualified)
	lacksSequences := slices.ContainsFunc(list.Tables, func(t wire.TableInfo) bool {
		return slices.ContainsFunc(t.Schema.Fields, func(f schema.Field) bool { return f.Default.Identity != "" })
	})
	return list, err == nil && !lacksSequences
}

func (d *definer) describeColumn(o object, position int, f schema.Field) namedRow {
	row := namedRow{
		"table_catalog":       d.session.Database,
		"table_schema":        o.schema,
		"table_name":          o.name,
		"column_name":         f.Name,
		"ordinal_position":    int32(position),
		"is_nullable":         yesOrNo(f.Nullable),
		"udt_catalog":         d.session.Database,
		"udt_schema":          "pg_catalog",
		"dtd_identifier":      strconv.Itoa(position),
		"is_self_referencing": "NO",
		"is_identity":         "NO",
		"identity_cycle":      "NO",
		"is_generated":        "NEVER",
		"is_updatable":        yesOrNo(o.kind == "r"),
	}
	if f.Default.Identity != "" {
		d.describeIdentity(row, f.Default)
	}
	if initial := d.columnDefault(f); initial != "" {
		row["column_default"] = initial
	}
	row.setType(columnType(f))
	if unit, ok := f.Type.(arrow.TemporalWithUnit); ok && row["datetime_precision"] != nil {
		row["datetime_precision"] = min(3*int32(unit.TimeUnit()), 6)
	}
	return row
}

func (r namedRow) setType(t value.Type) {
	builtin := builtinTypeOf(t.OID)
	r["udt_name"] = builtin.name
	r["data_type"] = builtin.sqlName
	if builtin.element != 0 {
		r["data_type"] = "ARRAY"
	}

	modifier := t.Modifier - 4 // without the length of a header; negative: there is none
	switch t.OID {
	case value.Int2, value.Int4, value.Int8:
		r.setBits(8 * int32(builtin.length))
		r["numeric_scale"] = int32(0)
	case value.Float4:
		r.setBits(24)
	case value.Float8:
		r.setBits(53)
	case value.Numeric:
		r["numeric_precision_radix"] = int32(10)
		if modifier >= 0 {
			r["numeric_precision"] = modifier >> 16
			r["numeric_scale"] = modifier & 0xffff
		}
	case value.Text, value.Varchar, value.Bpchar:
		r["character_octet_length"] = int32(1 << 30)
		if modifier >= 0 {
			r["character_maximum_length"] = modifier
			r["character_octet_length"] = 4 * modifier
		}
	case value.Date:
		r["datetime_precision"] = int32(0)
	case value.Time, value.Timestamp, value.TimestampTZ, value.Interval:
		r["datetime_precision"] = int32(6)
	}
}

func (r namedRow) setBits(precision int32) {
	r["numeric_precision"] = precision
	r["numeric_precision_radix"] = int32(2)
}

func yesOrNo(is bool) string {
	if is {
		return "YES"
	}
	return "NO"
}
