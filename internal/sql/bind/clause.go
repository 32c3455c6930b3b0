package bind

import (
	"slices"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ClauseVisitor is a Visitor that needs all expressions, also those that add no columns.
type ClauseVisitor[V any] interface {
	Visitor[V]

	// Clause receives each part of a node that Visit and Value do not, such as a condition, a sort key, a name in USING
	// or the call of a table function. It passes the subqueries within the part to Visit.
	Clause(part syntax.Node, scope *Scope[V])
}

// bindClauses passes the children of a node to a ClauseVisitor. A FROM item among them becomes visible to the later
// ones, as in PIVOT.
func (b *Binder[V]) bindClauses(n syntax.Node, scope *Scope[V]) {
	if b.clauses == nil {
		return
	}
	for child := range syntax.Children(n) {
		switch child.(type) {
		case *syntax.Query, *syntax.TableRef, *syntax.DerivedTable, *syntax.JoinedTable, *syntax.ParenTable:
			scope = &Scope[V]{Columns: b.visitor.Visit(child, scope).As(Source{}), Outer: scope}
		default:
			b.clauses.Clause(child, scope)
		}
	}
}

// bindSelectClauses is bindClauses for a SELECT whose FROM clause and select list are bound.
func (b *Binder[V]) bindSelectClauses(scope *Scope[V]) {
	if b.clauses == nil {
		return
	}
	b.selects[scope.Select] = scope
	rest := *scope.Select
	rest.Items = nil
	rest.From = nil
	b.bindClauses(&rest, scope)
}

// bindTail is bindClauses for ORDER BY and LIMIT. After a set operation, they see only its result.
func (b *Binder[V]) bindTail(q *syntax.Query, result Relation[V], outer *Scope[V]) {
	if b.clauses == nil {
		return
	}
	body := q.Body
	for inner, ok := body.(*syntax.Query); ok; inner, ok = body.(*syntax.Query) {
		body = inner.Body
	}
	scope := b.selects[body]
	if scope == nil {
		scope = &Scope[V]{Columns: result.As(Source{}), Outer: outer}
	}
	b.bindClauses(&syntax.Query{OrderBy: q.OrderBy, Limit: q.Limit}, scope)
}

// bindJoinCondition is bindClauses for ON, USING and NATURAL. Each common name finds the columns of both sides.
func (b *Binder[V]) bindJoinCondition(j *syntax.JoinedTable, left, right Relation[V], lateral *Scope[V]) {
	if b.clauses == nil {
		return
	}
	scope := &Scope[V]{On: j.On, Columns: slices.Concat(left, right), Outer: lateral}
	for _, name := range CommonNames(j, left, right) {
		b.clauses.Clause(syntax.NewColumn(name), scope)
	}
	if j.On != nil {
		b.clauses.Clause(j.On, scope)
	}
}
