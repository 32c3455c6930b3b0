package pushdown

import (
	"slices"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// storedColumn is the origin of a column's values. Unlike a columnValue, it also passes through the joins and filters
// that the engine lacks. The zero value stands for a computed or unknown column.
type storedColumn struct {
	table *Table // nil unless the column has the values of one field, unchanged
	field *schema.Field

	isPlain bool // it has only stored values, their fields and constants
	class   valueClass
}

type (
	storedColumns = bind.Relation[storedColumn]
	storedScope   = bind.Scope[storedColumn]
)

// StoredField returns the table column whose values a result column of the text has, unchanged.
func (t *Text) StoredField(name string) (_ schema.Field, found bool) {
	if t.stored == nil {
		t.stored = t.tracer().result(t).As(bind.Source{})
	}
	if field := findOrigin(t.stored, name).field; field != nil {
		return *field, true
	}
	return schema.Field{}, false
}

// PlainColumns returns the positions of the result columns on which a condition cannot reach an expression. In
// SELECT CAST(code AS INT) AS n FROM t WHERE is_public, an optimizer could evaluate n > 1 first, and fail on a hidden
// row. There are none if a filter or join of the text may fail; see fallible.go. names are those of the actual result.
func (t *Text) PlainColumns(names []string) (positions []int) {
	tr := t.tracer()
	result := tr.result(t).Placed()
	if (tr.hasFilter && tr.mayFail) || !tr.binder.Spend(0) {
		return nil
	}
	for i := range min(len(result), len(names)) {
		if result[i].Value.isPlain && ident.Equal(result[i].Name, names[i]) {
			positions = append(positions, i)
		}
	}
	return positions
}

// storedColumnOf returns the origin of an expression over the block's FROM clause.
func (b *block) storedColumnOf(x syntax.Expr) storedColumn {
	tr := b.text.tracer()
	return tr.Value(x, tr.binder.FromClause(b.node, nil))
}

// columnTracer follows columns to their tables, through subqueries, WITH queries and views.
type columnTracer struct {
	binder  *bind.Binder[storedColumn]
	sources map[*syntax.TableRef]Source
	ctes    map[*syntax.CTE]storedColumns

	hasFilter bool // the text hides rows, by a condition or a join
	mayFail   bool // an expression may fail on such a row
}

const maxTracerSteps = 20_000_000

// tracer returns the tracer for all names of the text.
func (t *Text) tracer() *columnTracer {
	if t.traced == nil {
		t.traced = &columnTracer{sources: t.Sources, ctes: map[*syntax.CTE]storedColumns{}}
		t.traced.binder = bind.New(t.traced, maxTracerSteps)
		t.traced.binder.Declare(t.Tree)
	}
	return t.traced
}

// result returns the columns of a statement or view.
func (tr *columnTracer) result(t *Text) storedColumns {
	if t.Tree == nil || !tr.binder.Spend(len(t.Tree.Pos().Input())) {
		return bind.Unknown[storedColumn]()
	}
	defer func(outer map[*syntax.TableRef]Source) { tr.sources = outer }(tr.sources)
	tr.sources = t.Sources
	tr.binder.Declare(t.Tree)
	return tr.Visit(t.Tree, nil).Rename(t.Columns...)
}

// Table implements bind.Visitor.
func (tr *columnTracer) Table(ref *syntax.TableRef) (columns storedColumns) {
	source := tr.sources[ref]
	if source.View != nil {
		return tr.result(source.View)
	}
	if source.Table == nil {
		return bind.Unknown[storedColumn]()
	}
	fields := source.Table.Info.Schema.Fields
	for i, f := range fields {
		stored := storedColumn{table: source.Table, field: &fields[i], isPlain: true, class: classOf(f.Type)}
		columns = append(columns, bind.Column[storedColumn]{Name: f.Name, Value: stored})
	}
	return columns
}

// Visit implements bind.Visitor.
func (tr *columnTracer) Visit(n syntax.Node, s *storedScope) storedColumns {
	switch n := n.(type) {
	case *syntax.CTE: // a trace may begin below its WITH clause
		if _, isKnown := tr.ctes[n]; !isKnown {
			tr.ctes[n] = bind.Unknown[storedColumn]()
			tr.ctes[n] = tr.binder.Bind(n, nil)
		}
		return tr.ctes[n]
	case *syntax.JoinedTable:
		joined := tr.binder.Bind(n, s)
		if n.Kind != syntax.InnerJoin && (n.Natural || n.Using != nil) && joined.HasGap() {
			return bind.Unknown[storedColumn]() // a common column may have the values of the gap
		}
		return joined
	}
	return tr.binder.Bind(n, s)
}

// Value implements bind.Visitor.
func (tr *columnTracer) Value(x syntax.Expr, s *storedScope) (value storedColumn) {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.Literal:
		value.isPlain = true
	case *syntax.ColumnRef:
		if tr.binder.SpendOn(s) {
			value = findStored(s.Columns, syntax.Names(x.Path))
		}
	}
	value.class = tr.classify(x, s)
	return value
}

// findStored returns the origin of a column or of a field within one.
func findStored(from storedColumns, path []string) storedColumn {
	if _, isColumn := from.Find(path[0]); len(path) > 2 && !isColumn && !from.HasSource(path[0]) {
		path = path[1:] // a schema
	}
	length := 1
	if len(path) > 1 && from.HasSource(path[0]) {
		length = 2
	}

	column := findOrigin(from, path[:length]...)
	if length < len(path) {
		return storedColumn{isPlain: column.isPlain && !from.HasGap()} // a gap may be a source with this name
	}
	return column
}

// findOrigin returns the value of a column. It may follow a gap in its subquery, such as an unnest. It does not count
// as plain then, because the gap could have taken its name.
func findOrigin(from storedColumns, path ...string) storedColumn {
	if i, _ := from.Find(path...); i >= 0 {
		return from[i].Value
	}
	known := slices.DeleteFunc(slices.Clone(from), func(c bind.Column[storedColumn]) bool { return c.IsGap })
	if i, _ := known.Find(path...); i >= 0 {
		return storedColumn{table: known[i].Value.table, field: known[i].Value.field}
	}
	return storedColumn{}
}

// Combine implements bind.Visitor.
func (tr *columnTracer) Combine(_ *syntax.SetOp, left storedColumn, right bind.Column[storedColumn]) storedColumn {
	return storedColumn{isPlain: left.isPlain && right.Value.isPlain, class: common(left.class, right.Value.class)}
}
