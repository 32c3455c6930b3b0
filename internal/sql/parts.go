package sql

import (
	"errors"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Parts parses token ranges of a statement that the engine cannot run as a whole. Each method takes a range [start,
// end), and reports whether it is entirely in the engine's grammar. Parts is not safe for concurrent use.
type Parts struct {
	p   *parser
	all []token
}

// NewParts returns a parser for the parts of a statement with the given parameter values.
func NewParts(s syntax.Statement, values wire.Parameters) *Parts {
	p := parserOf(s.Source(), s.Tokens)
	p.values = values
	p.inParts = true
	return &Parts{p, p.in}
}

func (x *Parts) parse(start, end int, rule func(p *parser)) bool {
	p := x.p
	p.in = x.all[:end]
	p.pos = start
	p.err = nil
	rule(p)
	return p.err == nil && p.ended()
}

// Expr returns an expression, or nil. Its columns are not resolved; see Path.
func (x *Parts) Expr(start, end int) (e *expr.Expr) {
	if !x.parse(start, end, func(p *parser) { e = p.expr().e }) {
		return nil
	}
	return e
}

// Subquery is the operator of a scalar subquery in the result of WithSubqueries. Its Name is the token index of the
// opening parenthesis. The engine does not know it.
const Subquery expr.Op = "subquery"

// Literal returns the first value of an array as a literal of the array's type, which is null for an empty array. It is
// nil for a nested type other than a vector.
func Literal(a arrow.Array) *expr.Expr {
	if a.Len() == 0 {
		a = array.MakeArrayOfNull(memory.DefaultAllocator, a.DataType(), 1)
	}
	value := valueOf(a, 0)
	if schema.Dimensions(a.DataType()) > 0 {
		value = vectorValue(a)
	}
	if value == nil {
		return nil
	}
	return &expr.Expr{Op: expr.Literal, Lit: value}
}

// WithSubqueries is like Expr, and also accepts scalar subqueries.
func (x *Parts) WithSubqueries(start, end int) *expr.Expr {
	x.p.subqueries = true
	defer func() { x.p.subqueries = false }()
	return x.Expr(start, end)
}

// Condition is like WithSubqueries for a part of WHERE.
func (x *Parts) Condition(start, end int) *expr.Expr {
	x.p.inWhere = true
	defer func() { x.p.inWhere = false }()
	return x.WithSubqueries(start, end)
}

// Item parses an expression with an optional alias. Name is the column's name without the alias.
func (x *Parts) Item(start, end int) (item expr.Item, ok bool) {
	if !x.parse(start, end, func(p *parser) { item = p.item() }) {
		return expr.Item{}, false
	}
	item.Name = item.Expr.Name
	if item.Expr.Op != expr.Column && item.As == "" {
		item.Name = x.p.nameOf(item.Expr)
	}
	return item, true
}

// Tail parses ORDER BY, LIMIT and OFFSET, each of which may be missing, into a query without a table.
func (x *Parts) Tail(start, end int) (q expr.Query, ok bool) {
	ok = x.parse(start, end, func(p *parser) {
		q.OrderBy = p.orderBy()
		p.limit(&q)
	})
	return q, ok
}

// Unsupported returns why the engine lacks an expression, or with isTail the clauses of Tail. It is nil for a syntax
// error, which may be valid SQL.
func (x *Parts) Unsupported(start, end int, isTail bool) error {
	x.p.subqueries = true
	defer func() { x.p.subqueries = false }()
	if isTail {
		x.Tail(start, end)
	} else {
		x.Expr(start, end)
	}
	if _, isFeature := errors.AsType[Feature](x.p.err); isFeature {
		return x.p.err
	}
	return nil
}

// Path returns the qualified name of a column that x has parsed, such as [orders id].
func (x *Parts) Path(column *expr.Expr) []string {
	if path := x.p.paths[column]; path != nil {
		return path
	}
	return []string{column.Name}
}
