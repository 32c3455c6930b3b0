package pushdown

import (
	"slices"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// edit makes the block read the fragment.
func (x *split) edit(f *Fragment) {
	for _, m := range x.mentions(x.remaining()...) {
		x.requalify(m)
	}
	for _, c := range x.calls {
		x.text.erase(c.node)
		x.text.Replace(c.node, x.merge(c, f))
	}
	for _, it := range x.items {
		x.editItem(it)
	}
	for _, condition := range x.pushed {
		x.text.erase(condition)
		x.text.Replace(condition, syntax.NewBool(true))
	}
	if x.ungrouped {
		x.removeGroups()
	}

	for _, from := range x.node.From {
		x.text.erase(from)
	}
	source := x.source(f)
	modify(x.text, x.node, func(s *syntax.Select) { s.From = []syntax.FromItem{syntax.Clone(source)} })
	x.text.Changed = true
}

// erase records that the blocks within a node need no fragments, because the node is replaced or removed.
func (t *Text) erase(n syntax.Node) {
	for _, b := range t.blocksIn(n) {
		b.erased = true
	}
}

// requalify makes a qualified name refer to its column in the fragment.
func (x *split) requalify(m mention) {
	name := x.names[m.column]
	if name == "" || m.length == 1 {
		return
	}
	fields := len(*pathOf(m.node)) - m.length // counted from the end, because an earlier edit may remove the schema
	modify(x.text, m.node, func(n syntax.Node) {
		path := pathOf(n)
		*path = slices.Concat(syntax.NewPath(x.name, name), (*path)[len(*path)-fields:])
	})
}

// editItem makes an item keep its columns and their names.
func (x *split) editItem(it item) {
	switch {
	case it.isStar():
		modify(x.text, it.star, func(star *syntax.Star) {
			if len(star.Table) > 0 {
				star.Table = syntax.NewPath(x.name)
			}
			star.Exclude = append(x.callColumns(), star.Exclude...)
		})
	case it.value != nil && x.renames(it):
		modify(x.text, it.node, func(node *syntax.SelectItem) { node.Alias = syntax.QuotedIdent(it.name) })
	}
}

func (x *split) removeGroups() {
	for _, key := range x.node.GroupBy {
		x.text.erase(key)
	}
	x.text.erase(x.node.Having)
	modify(x.text, x.node, func(s *syntax.Select) {
		s.GroupBy = nil
		s.GroupByAll = false
		s.Having = nil
	})
}

// derivedTable returns (SELECT items FROM from) AS alias.
func derivedTable(items []*syntax.SelectItem, from syntax.FromItem, alias string) syntax.FromItem {
	body := &syntax.Select{Items: items, From: []syntax.FromItem{from}}
	return &syntax.DerivedTable{Query: syntax.NewQuery(body), Alias: syntax.NewAlias(alias)}
}
