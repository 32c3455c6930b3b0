package pushdown

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// A scalar subquery in WHERE or HAVING that reads no column of the enclosing query runs first, and becomes a constant
// that can prune:
//
//	WHERE ts > (SELECT max(ts) FROM loaded) - INTERVAL 1 DAY

// scalar is the result of a scalar subquery. value is nil if the engine cannot compute it.
type scalar struct {
	value  *expr.Expr
	blocks []*block
}

// resolveScalar returns the value of a subquery that sql.Parts has found, or nil.
func (s *scope) resolveScalar(e *expr.Expr) *expr.Expr {
	b := s.text.blockOf(s.text.parts.Query(e))
	if b == nil {
		return nil
	}
	if b.scalar == nil {
		b.scalar = &scalar{} // a recursive query finds no value
		b.scalar = s.p.evaluate(b)
	}
	if b.scalar.value == nil && s.filtered != nil {
		return s.decorrelate(b)
	}
	s.scalars = append(s.scalars, b.scalar.blocks...)
	return b.scalar.value
}

// runScalar computes a query that must have one column and at most one row.
func (p *Planner) runScalar(ctx context.Context, b *block) *scalar {
	r, columns := p.subquery(b)
	if len(columns) != 1 || columns[0].Value.expr == nil {
		return &scalar{}
	}
	q, err := p.lower(ctx, r, itemsOf(columns), false)
	if err != nil {
		return &scalar{}
	}
	limitRows(q, 2)
	rows, err := p.readAll(ctx, q)
	if err != nil || rows.NumRows() > 1 {
		return &scalar{}
	}

	value := sql.Literal(rows.Column(0))
	if value != nil && transport.IsHugeint(rows.Schema().Field(0)) {
		value.Lit.Type = "HUGEINT"
	}
	return &scalar{value, r.blocks}
}
