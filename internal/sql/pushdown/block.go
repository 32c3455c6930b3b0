package pushdown

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// block is one SELECT with its own ORDER BY and LIMIT, which are called its tail.
type block struct {
	text  *Text
	node  *syntax.Select
	query *syntax.Query // has the tail; it is empty for an operand of a set operation without parentheses
	items []item
	size  int // the number of nodes, with those of subqueries

	unusual   bool    // it has syntax that is left to DuckDB
	outermost bool    // no query reads its column names
	inName    bool    // its text is part of a column name that a query may read
	scalar    *scalar // its value, if it has run as a scalar subquery
	consumed  bool    // a fragment includes it
	isSplit   bool    // it reads a fragment of its own
	erased    bool    // an edit has replaced a node around it
}

// item is an entry of a select list.
type item struct {
	node  *syntax.SelectItem
	value *expr.Expr // unresolved; nil: the engine lacks it
	alias string
	name  string       // of its column; "": only DuckDB can derive it
	star  *syntax.Star // not nil: * or table.*, perhaps with EXCLUDE, REPLACE or LIKE
}

func (it item) isStar() bool { return it.star != nil }

// findBlocks makes a block of each SELECT.
func (t *Text) findBlocks() {
	t.bySelect = map[*syntax.Select]*block{}
	var enclosing []*syntax.Query
	matchesNames := false
	syntax.Inspect(t.Tree, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Query:
			t.addBlock(n.Body, n)
			if _, inParentheses := n.Body.(*syntax.Query); inParentheses && hasTail(n) {
				enclosing = append(enclosing, n)
			}
		case *syntax.SetOp:
			t.addBlock(n.Left, &syntax.Query{})
			t.addBlock(n.Right, &syntax.Query{})
			matchesNames = matchesNames || n.ByName
		}
		return true
	})

	for _, q := range enclosing { // such as (SELECT …) ORDER BY count(*), which adds an aggregate to the SELECT
		if b := t.blockOf(q); b != nil {
			b.unusual = true
		}
	}
	if !matchesNames {
		t.markOutermost(t.query().Body)
	}

	// A SELECT ends after its subqueries and after the WITH queries that it reads.
	end := func(b *block) int { return max(b.node.End(), b.query.End()) }
	slices.SortStableFunc(t.blocks, func(a, b *block) int { return cmp.Compare(end(b), end(a)) })
}

// addBlock adds a block with the tail of a query, if the body is a SELECT.
func (t *Text) addBlock(body syntax.QueryBody, query *syntax.Query) {
	node, isSelect := body.(*syntax.Select)
	if !isSelect {
		return
	}
	b := &block{text: t, node: node, query: query}
	for _, it := range node.Items {
		b.items = append(b.items, t.newItem(it))
	}

	b.unusual = len(node.Items) == 0 || len(node.From) == 0 || node.FromFirst || len(node.DistinctOn) > 0 ||
		node.Sample != nil || query.Locking != nil
	walk(b.nodes(), func(n syntax.Node, _ bool) bool {
		b.size++
		if opaque, ok := n.(*syntax.Opaque); ok && opaque.Kind == syntax.OpaquePosition {
			b.unusual = true
		}
		return true
	})
	t.blocks = append(t.blocks, b)
	t.bySelect[node] = b
}

func (t *Text) newItem(node *syntax.SelectItem) item {
	if star := starOf(node.X); star != nil {
		return item{node: node, star: star}
	}

	it := item{node: node, alias: node.Alias.Name, name: node.Alias.Name}
	if known, ok := t.parts.Item(node); ok {
		it.value = known.Expr
		it.name = cmp.Or(it.alias, known.Name)
	} else if column, ok := syntax.Unparen(node.X).(*syntax.ColumnRef); ok {
		it.name = cmp.Or(it.alias, column.Path.Last().Name)
	}
	return it
}

// starOf returns the star of an item such as * or * LIKE 'a%', or nil.
func starOf(x syntax.Expr) *syntax.Star {
	if like, ok := x.(*syntax.Like); ok {
		x = like.X
	}
	star, _ := x.(*syntax.Star)
	return star
}

// markOutermost marks the SELECTs that produce the text's result, unless a view takes column names from them.
func (t *Text) markOutermost(body syntax.QueryBody) {
	switch body := body.(type) {
	case *syntax.SetOp:
		t.markOutermost(body.Left)
		t.markOutermost(body.Right)
	case *syntax.Select:
		b := t.bySelect[body]
		b.outermost = !t.isView || (len(t.Columns) >= len(b.items) && !b.hasStar())
	}
}

// blockOf returns the SELECT that a query consists of, apart from parentheses and WITH clauses. It is nil for other
// nodes and for unusual blocks.
func (t *Text) blockOf(n syntax.Node) *block {
	t.prepare()
	switch n := n.(type) {
	case *syntax.Query:
		return t.blockOf(n.Body)
	case *syntax.Select:
		if b := t.bySelect[n]; b != nil && !b.unusual {
			return b
		}
	}
	return nil
}

// blocksIn returns the blocks within a node, at all levels.
func (t *Text) blocksIn(n syntax.Node) (blocks []*block) {
	for node := range syntax.All[*syntax.Select](n) {
		blocks = append(blocks, t.bySelect[node])
	}
	return blocks
}

func hasTail(q *syntax.Query) bool { return len(q.OrderBy) > 0 || q.Limit != nil || q.Locking != nil }

func (b *block) hasGroupBy() bool { return len(b.node.GroupBy) > 0 || b.node.GroupByAll }

func (b *block) hasStar() bool { return slices.ContainsFunc(b.items, item.isStar) }

// nodes returns the trees that make up the block.
func (b *block) nodes() []syntax.Node {
	nodes := []syntax.Node{b.node}
	for _, x := range b.tail() {
		nodes = append(nodes, x)
	}
	return nodes
}

// tail returns the expressions of ORDER BY, LIMIT and OFFSET. Some may be nil.
func (b *block) tail() []syntax.Expr {
	list := sortKeys(b.query.OrderBy)
	if limit := b.query.Limit; limit != nil {
		list = append(list, limit.Count, limit.Offset)
	}
	return list
}

// windows returns the expressions of WINDOW and QUALIFY. Some may be nil.
func (b *block) windows() (list []syntax.Expr) {
	for _, w := range b.node.Windows {
		list = append(list, w.PartitionBy...)
		list = append(list, sortKeys(w.OrderBy)...)
		if w.Frame != nil {
			list = append(list, w.Frame)
		}
	}
	return append(list, b.node.Qualify)
}

func sortKeys(order []*syntax.OrderItem) (keys []syntax.Expr) {
	for _, o := range order {
		keys = append(keys, o.X)
	}
	return keys
}

// hasWindow reports whether the block has a window or QUALIFY.
func (b *block) hasWindow() (found bool) {
	walk(b.nodes(), func(n syntax.Node, inSubquery bool) bool {
		_, isWindow := n.(*syntax.Window)
		found = found || isWindow
		return !found && !inSubquery
	})
	return found || b.node.Qualify != nil
}
