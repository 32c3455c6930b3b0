package bind

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Visitor supplies the catalog and the values of columns.
type Visitor[V any] interface {
	// Table returns the columns of a table or view, before its alias applies. It is not called for a WITH query.
	Table(ref *syntax.TableRef) Relation[V]

	// Value returns the value of an expression in a select list.
	Value(x syntax.Expr, scope *Scope[V]) V

	// Combine returns the value of a column of a set operation. right is a gap if that side's column is unknown.
	Combine(op *syntax.SetOp, left V, right Column[V]) V

	// Visit returns the columns of a query, query body, WITH query, FROM item or select item. The binder calls it for
	// each such node. It calls Binder.Bind for the nodes that need no treatment of its own.
	Visit(n syntax.Node, scope *Scope[V]) Relation[V]
}

// Binder finds the columns of the nodes of a statement and its views. It is not safe for concurrent use.
type Binder[V any] struct {
	visitor   Visitor[V]
	clauses   ClauseVisitor[V] // the visitor, or nil
	selects   map[syntax.QueryBody]*Scope[V]
	ctes      map[*syntax.TableRef]*syntax.CTE
	with      map[*syntax.CTE]Relation[V]
	stepsLeft int
}

// stepsPerCopy is the cost of a new column, so that the steps bound the memory too. Comparing a column costs one step.
const stepsPerCopy = 32

// New returns a binder for which all nodes are unknown after maxSteps. A limit is needed because each level of
// SELECT *, * doubles the columns.
func New[V any](visitor Visitor[V], maxSteps int) *Binder[V] {
	clauses, _ := visitor.(ClauseVisitor[V])
	return &Binder[V]{
		visitor:   visitor,
		clauses:   clauses,
		selects:   map[syntax.QueryBody]*Scope[V]{},
		ctes:      map[*syntax.TableRef]*syntax.CTE{},
		with:      map[*syntax.CTE]Relation[V]{},
		stepsLeft: maxSteps,
	}
}

// Declare finds the references to WITH queries in a statement or view. It must precede the binding of its nodes.
func (b *Binder[V]) Declare(tree syntax.Node) { maps.Copy(b.ctes, syntax.CTEs(tree)) }

// CTE returns the WITH query that a reference reads, or nil.
func (b *Binder[V]) CTE(ref *syntax.TableRef) *syntax.CTE { return b.ctes[ref] }

// Spend counts steps, and reports whether the limit allows them.
func (b *Binder[V]) Spend(steps int) bool {
	b.stepsLeft -= steps
	return b.stepsLeft >= 0
}

// SpendOn is Spend for one pass over the names of a scope, such as a lookup.
func (b *Binder[V]) SpendOn(s *Scope[V]) bool {
	steps := 0
	for ; s != nil; s = s.Outer {
		steps += 1 + len(s.Columns) + len(s.Results)
	}
	return b.Spend(steps)
}

// Bind returns the columns of a node, whose parts it passes to the visitor. Only a ClauseVisitor gets conditions and
// sort keys, which add no columns.
func (b *Binder[V]) Bind(n syntax.Node, scope *Scope[V]) Relation[V] {
	if !b.Spend(1) {
		return Unknown[V]()
	}
	switch n := n.(type) {
	case *syntax.Query:
		if n.With != nil {
			b.Define(scope, n.With.CTEs...)
		}
		result := b.visitor.Visit(n.Body, scope)
		b.bindTail(n, result, scope)
		return result
	case *syntax.CTE:
		return b.rename(b.visitor.Visit(n.Body, scope), n.Columns)
	case *syntax.SetOp:
		return b.setOperation(n, scope)
	case *syntax.Select:
		return b.SelectList(b.FromClause(n, scope))
	case *syntax.SelectItem:
		return b.item(n, scope)
	case *syntax.TableQuery:
		return b.visitor.Visit(n.Table, scope).Star()
	case *syntax.TableRef:
		b.bindClauses(n, scope)
		return b.rename(b.table(n, scope), n.Alias.Columns).As(Source{Name: cmp.Or(n.Alias.Name, n.Name())})
	case *syntax.DerivedTable:
		return b.Alias(b.visitor.Visit(n.Query, scope), n.Alias)
	case *syntax.JoinedTable:
		return b.join(n, scope)
	case *syntax.ParenTable:
		inner := b.visitor.Visit(n.X, scope)
		if n.Alias.Name == "" {
			return inner
		}
		return b.Alias(inner.Star(), n.Alias)
	}
	b.bindClauses(n, scope)
	return Unknown[V]()
}

// Alias returns a result as a FROM item.
func (b *Binder[V]) Alias(result Relation[V], alias syntax.Alias) Relation[V] {
	return b.rename(result, alias.Columns).As(Source{Name: alias.Name})
}

func (b *Binder[V]) rename(result Relation[V], names []syntax.Ident) Relation[V] {
	if !b.Spend(stepsPerCopy * len(result)) {
		return Unknown[V]()
	}
	return result.Rename(syntax.Names(names)...)
}

// Define binds WITH queries, once for all references. A recursive reference is unknown.
func (b *Binder[V]) Define(outer *Scope[V], ctes ...*syntax.CTE) {
	for _, cte := range ctes {
		b.with[cte] = Unknown[V]()
		b.with[cte] = b.visitor.Visit(cte, outer)
	}
}

func (b *Binder[V]) table(ref *syntax.TableRef, scope *Scope[V]) Relation[V] {
	cte := b.ctes[ref]
	if cte == nil {
		return b.visitor.Table(ref)
	}
	if result, isBound := b.with[cte]; isBound {
		return result
	}
	return b.visitor.Visit(cte, scope) // the visitor has entered the tree below the WITH clause
}

func (b *Binder[V]) setOperation(op *syntax.SetOp, outer *Scope[V]) Relation[V] {
	left := b.visitor.Visit(op.Left, outer)
	right := b.visitor.Visit(op.Right, outer)
	if op.ByName {
		return Unknown[V]()
	}

	result := slices.Clone(left)
	placed := min(len(left.Placed()), len(right.Placed()))
	for i, c := range left {
		other := Column[V]{IsGap: true}
		if i < placed {
			other = right[i]
		}
		result[i].Value = b.visitor.Combine(op, c.Value, other)
	}
	if len(left) != len(right) && !left.HasGap() && !right.HasGap() { // the query is invalid, or a side is miscounted
		return append(result, Unknown[V]()...)
	}
	return result
}

// FromClause binds the FROM clause of a SELECT, and returns the scope of its other clauses. Each item sees the earlier
// ones, because DuckDB needs no LATERAL.
func (b *Binder[V]) FromClause(s *syntax.Select, outer *Scope[V]) *Scope[V] {
	scope := &Scope[V]{Select: s, Outer: outer}
	for _, item := range s.From {
		scope.Columns = append(scope.Columns, b.visitor.Visit(item, scope)...)
	}
	scope.items = s.Items
	return scope
}

// Sides binds the two sides of a join. The right one sees the left one.
func (b *Binder[V]) Sides(j *syntax.JoinedTable, lateral *Scope[V]) (left, right Relation[V]) {
	left = b.visitor.Visit(j.Left, lateral)
	right = b.visitor.Visit(j.Right, &Scope[V]{Columns: left, Outer: lateral, isJoinSide: true})

	lookups := len(j.Using)
	if j.Natural {
		lookups = len(left)
	}
	if !b.Spend((1 + lookups) * (len(left) + len(right))) {
		return Unknown[V](), Unknown[V]()
	}
	return left, right
}

func (b *Binder[V]) join(j *syntax.JoinedTable, lateral *Scope[V]) Relation[V] {
	left, right := b.Sides(j, lateral)
	b.bindJoinCondition(j, left, right, lateral)
	if j.Kind == syntax.SemiJoin || j.Kind == syntax.AntiJoin {
		return left
	}
	pairs, isComplete := CommonColumns(j, left, right)
	joined := slices.Concat(left, right).Merge(pairs, j.Kind)
	if !isComplete { // the names still hold, but not the positions
		return append(Unknown[V](), joined...)
	}
	return joined
}

// SelectList returns the result of the SELECT for which FromClause has returned the scope.
func (b *Binder[V]) SelectList(scope *Scope[V]) Relation[V] {
	for _, item := range scope.items {
		scope.Results = append(scope.Results, b.visitor.Visit(item, scope)...)
	}
	b.bindSelectClauses(scope)
	return scope.Results
}

func (b *Binder[V]) item(item *syntax.SelectItem, scope *Scope[V]) Relation[V] {
	if star, isStar := item.X.(*syntax.Star); isStar && item.Alias.Name == "" {
		b.bindClauses(&syntax.Star{Replace: star.Replace}, scope)
		result := expandStar(star, scope.Columns)
		if !b.Spend(len(scope.Columns)*(1+len(star.Exclude)+len(star.Replace)) + stepsPerCopy*len(result)) {
			return Unknown[V]()
		}
		return result
	}

	c := Column[V]{Name: item.Alias.Name, Value: b.visitor.Value(item.X, scope), IsGap: mayExpand(item.X)}
	if c.Name != "" {
		return Relation[V]{c}
	}
	switch x := syntax.Unparen(item.X).(type) {
	case *syntax.ColumnRef:
		c.Name = x.Path.Last().Name
	case *syntax.Field:
		c.Name = x.Name.Name
		c.IsUnnamed = true
	default:
		c.IsUnnamed = true
	}
	return Relation[V]{c}
}

// expandStar returns the columns of a star. Those that it replaces have the zero value.
func expandStar[V any](star *syntax.Star, from Relation[V]) (result Relation[V]) {
	all := from.Star(syntax.Names(star.Table)...)
	mayBeStruct := len(star.Table) > 1 || len(all) == 0
	isQualified := func(c *syntax.ColumnRef) bool { return len(c.Path) > 1 }
	if mayBeStruct || len(star.Rename) > 0 || slices.ContainsFunc(star.Exclude, isQualified) {
		return Unknown[V]()
	}

	for _, c := range all {
		isExcluded := slices.ContainsFunc(star.Exclude, func(x *syntax.ColumnRef) bool {
			return c.mayBeCalled(x.Path.Last().Name)
		})
		isReplaced := slices.ContainsFunc(star.Replace, func(x *syntax.SelectItem) bool {
			return c.mayBeCalled(x.Alias.Name)
		})
		switch {
		case (isExcluded || isReplaced) && (c.IsUnnamed || c.IsGap):
			return Unknown[V]()
		case isReplaced:
			result = append(result, Column[V]{Name: c.Name})
		case !isExcluded:
			result = append(result, c)
		}
	}
	return result
}

var expandingFunctions = syntax.WordSet("columns unlist unnest unpack")

// IsExpanding reports whether a call may turn one item of a select list into several columns.
func IsExpanding(call *syntax.Call) bool {
	return expandingFunctions[ident.Fold(call.Name.Last().Name)]
}

// mayExpand reports whether an expression in a select list may become several columns, or take the name of one.
func mayExpand(x syntax.Expr) (found bool) {
	syntax.Inspect(x, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Query:
			return false
		case *syntax.Star:
			found = true
		case *syntax.Opaque:
			found = found || n.Kind == syntax.OpaquePosition
		case *syntax.Field:
			found = found || n.Name.Name == ""
		case *syntax.Call:
			found = found || IsExpanding(n)
			if len(n.Args) > 0 {
				_, countsRows := n.Args[0].(*syntax.Star)
				return !countsRows
			}
		}
		return true
	})
	return found
}
