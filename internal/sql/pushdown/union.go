package pushdown

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// The engine runs a UNION ALL of small results with equal types, because planning it in DuckDB would cost more than the
// scans:
//
//	SELECT 'today', sum(total) FROM orders WHERE day = $1
//	UNION ALL SELECT 'yesterday', sum(total) FROM orders WHERE day = $1 - 1

// maxBranchRows limits the result of each branch.
const maxBranchRows = tinySideRows

// branches returns the SELECT that the text consists of, or the SELECTs of its UNION ALL. It is nil if there is another
// operator or clause.
func (t *Text) branches() (blocks []*block) {
	q := t.query()
	if q == nil {
		return nil
	}

	body := q.Body
	for {
		union, isSetOp := body.(*syntax.SetOp)
		if !isSetOp {
			break
		}
		if union.Op != "UNION" || !union.All || union.ByName || hasTail(q) {
			return nil
		}
		blocks = append(blocks, t.blockOf(union.Right))
		body = union.Left
	}
	blocks = append(blocks, t.blockOf(body))
	if slices.Contains(blocks, nil) {
		return nil
	}
	slices.Reverse(blocks)
	return blocks
}

// checkBranches fails unless all queries have the same column types.
func (p *Planner) checkBranches(ctx context.Context, queries []*expr.Query) error {
	var first []arrow.Field
	for i, q := range queries {
		columns, _, err := p.start(ctx, q)
		if err != nil {
			return err
		}
		if i == 0 {
			first = columns.Fields()
		}
		if !slices.EqualFunc(first, columns.Fields(), hasSameType) {
			return ErrNeedsDuckDB
		}
	}
	return nil
}

func hasSameType(x, y arrow.Field) bool {
	x.Name = y.Name
	return x.Equal(y)
}

// Union runs the queries that Whole has returned for a UNION ALL, and concatenates their rows. It fails if a result is
// too large.
func (p *Planner) Union(ctx context.Context, queries []*expr.Query) (_ arrow.RecordBatch, err error) {
	all := make([]arrow.RecordBatch, len(queries))
	for i, q := range queries {
		limitRows(q, maxBranchRows+1)
		all[i], err = p.readAll(ctx, q)
		if err != nil {
			return nil, err
		}
		if all[i].NumRows() > maxBranchRows {
			return nil, fmt.Errorf("a branch of UNION ALL has more than %d rows", maxBranchRows)
		}
	}
	return concatenate(all[0].Schema(), all)
}

// limitRows lowers the limit of a query to at most n rows.
func limitRows(q *expr.Query, n int64) {
	if q.Limit == nil || *q.Limit > n {
		q.Limit = &n
	}
}
