package pushdown

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// If the engine lacks a function in the column of a merged subquery, the fragment has the function's inputs, and DuckDB
// computes the column from them:
//
//	SELECT k, count(*) FROM (SELECT md5(os) AS k FROM clicks) GROUP BY k
//	SELECT k, sum(n) FROM (SELECT md5(os) AS k, n FROM (SELECT os, count(*) AS n FROM clicks GROUP BY os)) GROUP BY k

// origin is the item of a subquery that defines a column.
type origin struct {
	block *block
	scope *scope
	item  item
}

// inputsOf returns the columns from which DuckDB can compute a column over the fragment. It is nil if a name in the
// column's expression might mean something else there.
func (x *split) inputsOf(c *column) (inputs []*column) {
	o := c.origin
	if o == nil {
		return nil
	}
	t := o.block.text
	alone := &split{block: &block{text: t, items: []item{{span: o.item.span}}}, scope: o.scope}
	ok := !alone.readsRows()
	for i := o.item.start; i < o.item.end; i++ {
		ok = ok && !t.opensQuery(i)
	}

	alone.eachName(alone.remaining(), func(path []string, _ int, _ bool) {
		_, isInner := o.scope.find(path[:1])
		_, isOuter := x.scope.find(path[:1])
		_, isAlias := aliased(o.block.items, path[:1])
		isQualified := o.scope.hasTable(path[0]) && len(*o.scope.tables) == 1
		ok = ok &&
			((isInner && !o.scope.hasTable(path[0])) || (isQualified && !isInner) ||
				(len(path) == 1 && !isInner && !isOuter && !isAlias))
	})
	for _, m := range alone.mentions(o.item.span) {
		ok = ok && m.column.value != nil
		inputs = append(inputs, m.column)
	}
	if !ok || (x.computedIn != nil && x.computedIn != o.scope) {
		return nil
	}
	return inputs
}

// keepComputed adds the inputs of a column to the fragment.
func (x *split) keepComputed(c *column, inputs []*column) {
	for _, in := range inputs {
		x.addOutput(in.name, in.value)
	}
	o := c.origin
	x.computedIn = o.scope
	x.selected = append(x.selected, o.block.text.edited(o.item.span)+"AS "+syntax.QuoteName(x.names[c]))
}

// source returns the FROM item that replaces the block's FROM clause.
func (x *split) source(f *Fragment) string {
	if x.computedIn == nil {
		return f.relation(f.Name)
	}
	items := slices.Clone(x.selected)
	for _, c := range x.calls {
		for _, i := range c.columns {
			if name := syntax.QuoteName(x.outputs[i].Name); !slices.Contains(items, name) {
				items = append(items, name)
			}
		}
	}
	return fmt.Sprintf("(SELECT %s FROM %s) AS %s",
		strings.Join(items, ", "), f.relation(cmp.Or(x.computedIn.columns[0].table, f.Name)), x.name)
}
