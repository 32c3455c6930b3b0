package scan

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// Snapshot returns the table version that the plan reads.
func (p *Plan) Snapshot() *catalog.Snapshot { return p.snap }

// IsGrouped reports whether the query has GROUP BY or aggregates.
func (p *Plan) IsGrouped() bool { return p.grouped }

// Resolved returns the query with exact column names, without aliases and positions, and with a Name for each output
// column. Equal expressions then have the same text. The caller may change the query, but not its expressions.
func (p *Plan) Resolved() *expr.Query {
	c := p.compiled
	q := *p.q
	q.Select = make([]expr.Item, len(c.items))
	for i, e := range c.items {
		q.Select[i] = expr.Item{Expr: e, Name: c.as[i]}
	}
	q.OrderBy = nil
	for i, e := range c.order {
		if key := p.q.OrderBy[i]; e.Op != expr.Literal {
			key.Expr = e
			q.OrderBy = append(q.OrderBy, key)
		}
	}
	q.GroupBy = nil
	for _, e := range c.groupBy {
		if e.IsInteger() { // it would be read as a position
			e = &expr.Expr{Op: expr.Cast, Name: eval.TypeText(p.TypeOf(e)), Args: []*expr.Expr{e}}
		}
		q.GroupBy = append(q.GroupBy, e)
	}
	q.Where = c.condition
	q.Having = c.groupCondition
	return &q
}

// TypeOf returns the type of a GROUP BY key or an aggregate of Resolved.
func (p *Plan) TypeOf(e *expr.Expr) arrow.DataType {
	if p.compiled.known[e.String()] == nil && e.Op == expr.Cast { // Resolved has added it to an integer
		e = e.Args[0]
	}
	return p.compiled.known[e.String()].T
}
