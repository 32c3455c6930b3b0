package catalog

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// tableIndex is a row of pg_index.
type tableIndex struct {
	wire.Index
	isPrimary bool
}

// indexes returns a table's named indexes, including that of its primary key.
func (o object) indexes() (all []tableIndex) {
	if columns := o.info.Options.PrimaryKey; len(columns) > 0 {
		primary := wire.Index{Name: o.info.PrimaryKeyName(), IsUnique: true, IsConstraint: true}
		for _, column := range columns {
			primary.Keys = append(primary.Keys, wire.IndexKey{Column: column})
		}
		all = append(all, tableIndex{Index: primary, isPrimary: true})
	}
	for _, i := range o.info.Options.Indexes {
		all = append(all, tableIndex{Index: i})
	}
	return all
}

// indexTable lists the named indexes.
func (d *definer) indexTable() duck.Table {
	var rows [][]any
	for _, o := range d.objects {
		for _, i := range o.indexes() {
			rows = append(rows, []any{
				o.indexOIDs[i.Name], o.oid,
				i.Name, sql.FormatIndex(i.Index, o.qualifiedName(), identifier), columnList(i.Columns()),
				o.positions(i.Columns()), numberList(i.Keys, classOID), numberList(i.Keys, orderFlags),
				i.isPrimary, i.IsUnique, i.IsHash, i.Deferral.IsDeferrable, i.NullsNotDistinct,
			})
		}
	}
	names := []string{
		"oid", "relid",
		"name", "definition", "column_list", "keys", "classes", "flags",
		"is_primary", "is_unique", "is_hash", "is_deferrable", "nulls_not_distinct",
	}
	types := []arrow.DataType{
		integers, integers,
		texts, texts, texts, texts, texts, texts,
		bools, bools, bools, bools, bools,
	}
	return tableOf(names, types, rows)
}

// classOIDs has the rows of pg_opclass. One default class stands for those of all types.
var classOIDs = map[string]int{
	"":                    3126,
	"text_pattern_ops":    4217,
	"varchar_pattern_ops": 4218,
	"bpchar_pattern_ops":  4219,
}

func classOID(key wire.IndexKey) int { return classOIDs[key.Class] }

// orderFlags returns an element of pg_index.indoption.
func orderFlags(key wire.IndexKey) (flags int) {
	if key.Desc {
		flags |= 1
	}
	if key.NullsFirst {
		flags |= 2
	}
	return flags
}

// partitionAncestors replaces a function that psql calls for a table with foreign keys. It yields no rows, because
// partitions are not tables. A macro could not be called both in FROM and in a select list.
func partitionAncestors(_ *queryTranslator, c *syntax.Call) syntax.Node {
	if !c.Name.Is("pg_partition_ancestors") {
		return c
	}
	return syntax.NewCall("unnest", syntax.NewCast(&syntax.Array{}, new(systemTypes["oidvector"])))
}
