package sql

import (
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Parts lowers parts of a statement that the engine cannot run as a whole. It never changes their syntax trees. Parts
// is not safe for concurrent use.
type Parts struct{ l *lowerer }

// NewParts returns the Parts for a statement with the given parameter values.
func NewParts(values wire.Parameters) *Parts {
	l := newLowerer(values)
	l.inParts = true
	return &Parts{l}
}

// Expr returns an expression, or nil if x is nil or the engine lacks it. Its columns are not resolved; see Path.
func (p *Parts) Expr(x syntax.Expr) *expr.Expr {
	p.l.err = nil
	if x == nil {
		return nil
	}

	e := p.l.expr(x)
	if p.l.err != nil {
		return nil
	}
	return e
}

// Subquery is the operator of a scalar subquery in the result of WithSubqueries; see Parts.Query. The engine does not
// know it.
const Subquery expr.Op = "subquery"

// WithSubqueries is like Expr, and also accepts scalar subqueries.
func (p *Parts) WithSubqueries(x syntax.Expr) *expr.Expr {
	p.l.subqueries = true
	defer func() { p.l.subqueries = false }()
	return p.Expr(x)
}

// Condition is like WithSubqueries for a part of WHERE.
func (p *Parts) Condition(x syntax.Expr) *expr.Expr {
	p.l.inWhere = true
	defer func() { p.l.inWhere = false }()
	return p.WithSubqueries(x)
}

// Item lowers an expression with an optional alias. Name is the column's name without the alias.
func (p *Parts) Item(x *syntax.SelectItem) (item expr.Item, ok bool) {
	p.l.err = nil
	item = p.l.item(x)
	if p.l.err != nil {
		return expr.Item{}, false
	}

	item.Name = item.Expr.Name
	if item.Expr.Op != expr.Column && item.As == "" {
		item.Name = nameOf(x.X)
	}
	return item, true
}

// Tail lowers the ORDER BY, LIMIT and OFFSET of x, each of which may be missing, to a query without a table. It refuses
// a locking clause.
func (p *Parts) Tail(x *syntax.Query) (q expr.Query, ok bool) {
	p.l.err = nil
	q.OrderBy = p.l.orderBy(x.OrderBy)
	p.l.limit(&q, x.Limit)
	return q, p.l.err == nil && x.Locking == nil
}

// Path returns the qualified name of a column that p has lowered, such as [orders id].
func (p *Parts) Path(column *expr.Expr) []string {
	if path := p.l.paths[column]; path != nil {
		return path
	}
	return []string{column.Name}
}

// Query returns the syntax tree of a Subquery that p has lowered.
func (p *Parts) Query(subquery *expr.Expr) *syntax.Query {
	i, _ := strconv.Atoi(subquery.Name)
	return p.l.queries[i]
}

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
