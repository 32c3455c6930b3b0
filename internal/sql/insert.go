package sql

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Insert is INSERT INTO or INSERT OVERWRITE. Its rows come from either Rows or Source.
type Insert struct {
	With      *syntax.With
	Table     string
	Alias     string   // defaults to the unqualified table name
	Overwrite bool     // replace all rows of the table
	Columns   []string // target columns; nil: all columns in table order
	ByName    bool     // match the columns of Source to the table's by name

	Rows   [][]syntax.Expr // VALUES
	Source *syntax.Query   // a query

	Nextvals   []Nextval // the columns of Source that are placeholders
	Overriding syntax.Overriding

	Conflict *OnConflict // nil: a duplicate key is an error

	sourceWith *syntax.With // the WITH clause directly before VALUES
}

// SourceQuery returns the query for the rows of INSERT … SELECT.
func (i *Insert) SourceQuery() *syntax.Query { return i.within(i.Source) }

// ValuesQuery returns a query that evaluates expressions of VALUES. Its result is one row with a column for each
// expression, because several rows would get a common type.
func (i *Insert) ValuesQuery(values []syntax.Expr) *syntax.Query {
	rows := []*syntax.Row{{Values: values}}
	return i.within(&syntax.Query{With: i.sourceWith, Body: &syntax.Values{Rows: rows}})
}

// HasWith reports whether the rows may use common table expressions.
func (i *Insert) HasWith() bool { return i.With != nil || i.sourceWith != nil }

// Mentions reports whether the rows may come from a table or view.
func (i *Insert) Mentions(table string) bool {
	if i.Source != nil {
		return Mentions(i.SourceQuery(), table)
	}
	return Mentions(i.ValuesQuery(slices.Concat(i.Rows...)), table)
}

// within puts a query into the scope of the statement's WITH clause.
func (i *Insert) within(query *syntax.Query) *syntax.Query {
	if i.With == nil {
		return query
	}
	return &syntax.Query{With: i.With, Body: syntax.SelectAll(&syntax.DerivedTable{Query: query})}
}

func (d *dmlLowerer) insert(x *syntax.Insert) *Insert {
	i := &Insert{
		With:       d.with,
		Table:      d.table,
		Alias:      d.alias,
		Overwrite:  x.Overwrite,
		Columns:    syntax.Names(x.Columns),
		ByName:     x.ByName,
		Overriding: x.Overriding,
	}
	if i.ByName && i.Columns != nil {
		d.fail(fault.Errorf(fault.InvalidArgument, "INSERT BY NAME cannot have a column list").
			WithHint("remove either BY NAME or the column list"))
	}

	d.insertSource(i, x.Source)
	i.Conflict = d.onConflict(x.Or, x.OnConflict)
	if i.Overwrite && i.Conflict != nil {
		d.fail(unsupported("INSERT OVERWRITE with ON CONFLICT").
			WithHint("deduplicate the rows: SELECT DISTINCT ON (id) …"))
	}
	return i
}

// insertSource lowers an INSERT's rows: VALUES, a query, or nil for DEFAULT VALUES.
func (d *dmlLowerer) insertSource(i *Insert, source *syntax.Query) {
	if source == nil {
		i.Columns = []string{}
		i.Rows = [][]syntax.Expr{{}}
		return
	}

	query := source.Unparen()
	d.checkWith(query.With)
	values, isValues := query.Body.(*syntax.Values)
	hasTail := query.OrderBy != nil || query.Limit != nil || query.Locking != nil
	if !isValues || hasTail || i.ByName {
		i.Source = source
		i.cutNextvals()
		d.checkNoNextval(i.Source)
		return
	}

	i.sourceWith = query.With
	for _, row := range values.Rows {
		i.Rows = append(i.Rows, d.row(row.Values))
	}
}
