// Package rewrite applies lists of rules to a syntax tree. A rule is a function on one type of node:
//
//	func dropCollation(_ *rewrite.Cursor, c *syntax.Collate) syntax.Node { return c.X }
//
//	tree = rewrite.Apply(&rewrite.Cursor{}, tree, rewrite.On(dropCollation))
//
// Packages dialect and catalog consist of such rules.
package rewrite

import (
	"iter"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Rule returns the node that takes the place of n. That is n itself if the rule does not apply, or has changed it in
// place. The replacement must fit the parent's field: an expression for an expression, and so on.
type Rule[C Context] func(c C, n syntax.Node) syntax.Node

// Context is the state that rules share: a *Cursor, or a pointer to a struct that embeds a Cursor.
type Context interface{ cursor() *Cursor }

// On returns the rule that calls apply for the nodes of type N.
func On[C Context, N syntax.Node](apply func(C, N) syntax.Node) Rule[C] {
	return func(c C, n syntax.Node) syntax.Node {
		if matched, ok := n.(N); ok {
			return apply(c, matched)
		}
		return n
	}
}

// Apply rewrites a tree in place and from the leaves up, and returns its root. At each node the rules run in order,
// and each gets the result of the one before. The new children of a replacement are not visited, so Apply always ends.
// After a rule has failed, no other rule runs; see Cursor.Err.
func Apply[C Context, N syntax.Node](c C, root N, rules ...Rule[C]) N {
	at := c.cursor()
	var visit func(syntax.Node) syntax.Node
	visit = func(n syntax.Node) syntax.Node {
		at.path = append(at.path, n)
		syntax.RewriteChildren(n, visit)
		for _, rule := range rules {
			if at.err != nil {
				break
			}
			if replacement := rule(c, n); replacement != n && at.accepts(replacement) {
				n = replacement
			}
		}
		at.path = at.path[:len(at.path)-1]
		return n
	}
	return visit(root).(N)
}

// Cursor is the position of a rule in the tree. The zero value is ready for use. It is not safe for concurrent use.
type Cursor struct {
	path []syntax.Node // from the root to the current node
	err  error
}

func (c *Cursor) cursor() *Cursor { return c }

// Node returns the current node, as its parent still has it.
func (c *Cursor) Node() syntax.Node { return c.path[len(c.path)-1] }

// IsAt reports whether x is the current node, apart from parentheses. x may be nil.
func (c *Cursor) IsAt(x syntax.Expr) bool { return syntax.Unparen(x) == c.Node() }

// Ancestors yields the nodes around the current one, from the inside out and without parentheses. The rules have not
// yet run on them.
func (c *Cursor) Ancestors() iter.Seq[syntax.Node] {
	return func(yield func(syntax.Node) bool) {
		for _, n := range slices.Backward(c.path[:len(c.path)-1]) {
			if !Is[*syntax.Paren](n) && !yield(n) {
				return
			}
		}
	}
}

// Parent returns the first of the Ancestors, or nil.
func (c *Cursor) Parent() syntax.Node {
	for n := range c.Ancestors() {
		return n
	}
	return nil
}

// Fail ends the rewrite with an error. It returns the current node, as a result for the rule.
func (c *Cursor) Fail(err error) syntax.Node {
	if c.err == nil {
		c.err = err
	}
	return c.Node()
}

// Err returns the first error of a rule. The tree is then partly rewritten, and must not be used.
func (c *Cursor) Err() error { return c.err }

// KeepColumnName gives a column its name as an alias if it is a whole select item. A rule calls it before it replaces
// the column.
func (c *Cursor) KeepColumnName(column *syntax.ColumnRef) {
	if item, ok := c.Parent().(*syntax.SelectItem); ok && item.Alias.Name == "" {
		name := column.Path.Last()
		item.Alias = syntax.Ident{Name: name.Name, Quoted: name.Quoted}
	}
}

// accepts reports whether a node can replace the current one. The call in FROM f(x) and the column in * EXCLUDE (a)
// are not values, so a rule for values cannot put any other expression there.
func (c *Cursor) accepts(replacement syntax.Node) bool {
	switch c.Parent().(type) {
	case *syntax.TableFunction, *syntax.Star:
		return reflect.TypeOf(replacement) == reflect.TypeOf(c.Node())
	}
	return true
}
