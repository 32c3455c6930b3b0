package pushdown

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// StoredField returns the table column whose values a result column of the text has, unchanged.
func (t *Text) StoredField(name string) (_ schema.Field, found bool) {
	c := new(columnTracer).output(t, t.Tree, t.Columns, name)
	if c == nil {
		return schema.Field{}, false
	}
	columns := c.table.Info.Schema.Schema()
	return columns.Fields[columns.Index(c.name)], true
}

// columnTracer follows one name to its table.
type columnTracer struct {
	queries int // visited so far; see maxInputs
}

// storedColumn is a column of a table.
type storedColumn struct {
	table *Table
	name  string
}

// trace returns the column whose values an expression of a block has, or nil in case of doubt. Unlike a scope,
// it also passes through the joins and filters that the engine lacks. DuckDB rejects an ambiguous name.
func (tr *columnTracer) trace(b *block, x syntax.Expr) *storedColumn {
	column, ok := syntax.Unparen(x).(*syntax.ColumnRef)
	if !ok {
		return nil
	}
	return tr.inFrom(b.text, column.Path, b.node.From...)
}

// inFrom is trace for a name in some FROM items.
func (tr *columnTracer) inFrom(t *Text, path syntax.Path, from ...syntax.FromItem) *storedColumn {
	var found []*storedColumn
	for _, item := range from {
		if c := tr.inItem(t, path, item); c != nil {
			found = append(found, c)
		}
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
}

func (tr *columnTracer) inItem(t *Text, path syntax.Path, item syntax.FromItem) *storedColumn {
	name := path.Last().Name
	isCalled := func(table string) bool { return len(path) == 1 || ident.Equal(path[len(path)-2].Name, table) }
	switch item := item.(type) {
	case *syntax.JoinedTable:
		mayMerge := item.Natural || slices.ContainsFunc(item.Using, func(key syntax.Ident) bool { return key.Is(name) })
		if item.Kind == syntax.SemiJoin || item.Kind == syntax.AntiJoin {
			return tr.inFrom(t, path, item.Left)
		}
		if item.Kind == syntax.InnerJoin || len(path) > 1 || !mayMerge {
			return tr.inFrom(t, path, item.Left, item.Right)
		}
	case *syntax.ParenTable:
		if item.Alias.Name == "" {
			return tr.inFrom(t, path, item.X)
		}
	case *syntax.DerivedTable:
		if isCalled(item.Alias.Name) {
			return tr.output(t, item.Query, syntax.Names(item.Alias.Columns), name)
		}
	case *syntax.TableRef:
		if isCalled(cmp.Or(item.Alias.Name, item.Name())) && item.Alias.Columns == nil {
			return tr.inTable(t, item, name)
		}
	}
	return nil
}

func (tr *columnTracer) inTable(t *Text, ref *syntax.TableRef, name string) *storedColumn {
	switch source := t.Sources[ref]; {
	case source.Table != nil && source.Table.Info.Schema.Schema().Index(name) >= 0:
		return &storedColumn{source.Table, name}
	case source.View != nil:
		return tr.output(source.View, source.View.Tree, source.View.Columns, name)
	case t.ctes[ref] != nil:
		return tr.output(t, t.ctes[ref].Body, syntax.Names(t.ctes[ref].Columns), name)
	}
	return nil
}

// output is trace for a result column of a query. aliases rename its first columns.
func (tr *columnTracer) output(t *Text, query syntax.Node, aliases []string, name string) *storedColumn {
	tr.queries++
	b := t.selectOf(query)
	if b == nil || tr.queries > maxInputs || (len(aliases) > 0 && b.hasStar()) {
		return nil
	}
	for i, it := range b.items {
		if i < len(aliases) {
			it.name = aliases[i]
		}
		switch {
		case ident.Equal(it.name, name):
			return tr.trace(b, it.node.X)
		case !it.isStar():
		case len(it.star.Replace)+len(it.star.Rename) > 0 || it.node.X != it.star:
			return nil
		case !contains(it.star, func(excluded *syntax.ColumnRef) bool { return excluded.Path.Last().Is(name) }):
			path := slices.Concat(it.star.Table, syntax.NewPath(name))
			if c := tr.inFrom(t, path, b.node.From...); c != nil {
				return c
			}
		}
	}
	return nil
}
