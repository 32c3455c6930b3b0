package pushdown

import (
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Text is a statement, or the query of a view, with the edits that DuckDB needs. The planner resolves names as the user
// wrote them, so edits are recorded beside the tree and applied to copies. A Text is not safe for concurrent use.
type Text struct {
	Tree       syntax.Stmt // as it was parsed; it must not be modified
	Parameters wire.Parameters
	Sources    map[*syntax.TableRef]Source
	Columns    []string // the names that a view gives to its first columns
	Changed    bool     // set if the edited text reads a fragment

	edits  map[syntax.Node][]func(syntax.Node) syntax.Node
	isView bool
	traced *columnTracer // see tracer
	stored storedColumns // of the result; see StoredField

	// These are set by prepare.
	parts    *sql.Parts
	ctes     map[*syntax.TableRef]*syntax.CTE
	uses     map[*syntax.CTE]int // the number of references
	blocks   []*block            // each before the subqueries and WITH queries that it reads
	bySelect map[*syntax.Select]*block
}

// Source is a table or view in a FROM clause.
type Source struct {
	Table *Table
	View  *Text
}

// Edit records an edit of a node of Tree, other than an identifier. The function gets a copy of the node that has the
// edits of its children and its own earlier edits. It may modify and return that copy, and is called again for each
// further copy. A name, a star, an item and a SELECT must keep their type, because the planner edits them too.
func (t *Text) Edit(original syntax.Node, edit func(syntax.Node) syntax.Node) {
	if t.edits == nil {
		t.edits = map[syntax.Node][]func(syntax.Node) syntax.Node{}
	}
	t.edits[original] = append(t.edits[original], edit)
}

// Replace records that a node of Tree is replaced by a copy of another node.
func (t *Text) Replace(original, by syntax.Node) {
	t.Edit(original, func(syntax.Node) syntax.Node { return syntax.Clone(by) })
}

// modify is like Edit for a node that keeps its type in all edits.
func modify[T syntax.Node](t *Text, original T, change func(T)) {
	t.Edit(original, func(n syntax.Node) syntax.Node {
		change(n.(T))
		return n
	})
}

// Edited returns a copy of Tree with all edits so far. The caller owns it.
func (t *Text) Edited() syntax.Stmt { return Edited(t, t.Tree) }

// Edited is like Text.Edited for a part of the tree, which may be nil. The edited part must be a T too.
func Edited[T syntax.Node](t *Text, part T) T {
	original := syntax.Node(part)
	if original == nil {
		return part
	}

	edited := syntax.CloneWith(original, func(n syntax.Node) syntax.Node {
		if n == original || t.edits[n] == nil {
			return nil
		}
		return Edited(t, n)
	})
	for _, edit := range t.edits[original] {
		edited = edit(edited)
	}
	return edited.(T)
}

// query returns the text's query, without EXPLAIN. It is nil for other statements.
func (t *Text) query() *syntax.Query {
	statement := t.Tree
	if explain, ok := statement.(*syntax.ExplainStmt); ok {
		statement = explain.Body
	}
	q, _ := statement.(*syntax.Query)
	return q
}

// prepare finds the blocks and the references to WITH queries on its first call.
func (t *Text) prepare() {
	if t.parts != nil || t.query() == nil {
		return
	}
	t.parts = sql.NewParts(t.Parameters)
	t.ctes = syntax.CTEs(t.Tree)
	t.uses = map[*syntax.CTE]int{}
	for _, cte := range t.ctes {
		t.uses[cte]++
	}
	t.findBlocks()
}

// walk visits trees like syntax.Inspect, and also tells f whether a node is in a subquery.
func walk[T syntax.Node](trees []T, f func(n syntax.Node, inSubquery bool) bool) {
	inside := func(n syntax.Node) bool { return f(n, true) }
	outside := func(n syntax.Node) bool {
		if _, isSubquery := n.(*syntax.Query); isSubquery {
			syntax.Inspect(n, inside)
			return false
		}
		return f(n, false)
	}
	for _, tree := range trees {
		syntax.Inspect(tree, outside)
	}
}

// contains reports whether a tree, with its subqueries, has a node of type T that satisfies f.
func contains[T syntax.Node](tree syntax.Node, f func(T) bool) bool {
	for n := range syntax.All[T](tree) {
		if f(n) {
			return true
		}
	}
	return false
}
