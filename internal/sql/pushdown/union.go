package pushdown

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
)

// The engine runs a UNION ALL of small results with equal types, because planning it in DuckDB would cost more than the scans:
//
//	SELECT 'today', sum(total) FROM orders WHERE day = $1 UNION ALL SELECT 'yesterday', sum(total) FROM orders WHERE day = $1 - 1

// maxBranchRows limits the result of each branch.
const maxBranchRows = tinySideRows

// IsUnion reports whether the statement that starts at token first has a UNION outside parentheses.
func (t *Text) IsUnion(first int) bool {
	return len(t.split(span{first, len(t.Original.Tokens)}, "union")) > 1
}

// branches returns the SELECTs of a UNION ALL that fills a span. It is nil if there is another operator or clause.
func (t *Text) branches(in span) (blocks []*block) {
	s := t.Original
	next := in.start
	for i, part := range t.split(in, "union") {
		if part.start != next || i > 0 && (!s.Is(part.start, "all") || s.Is(part.start+1, "with")) {
			return nil
		}
		next = part.end + 1
		part.start += min(i, 1)
		b := t.queryIn(part)
		if b == nil || !b.tail.isEmpty() && t.unwrapped(part) == part {
			return nil
		}
		blocks = append(blocks, b)
	}
	if next != in.end+1 {
		return nil
	}
	return blocks
}

// Union is like Whole for a statement that IsUnion, but returns its rows.
func (p *Planner) Union(ctx context.Context, t *Text, first int) (arrow.RecordBatch, error) {
	queries, err := p.lowerAll(ctx, t, t.branches(span{first, len(t.Original.Tokens)}))
	if err != nil {
		return nil, err
	}

	columns := make([]*arrow.Schema, len(queries))
	results := make([]batches, len(queries))
	for i, q := range queries {
		limitRows(q, maxBranchRows+1)
		columns[i], results[i], err = p.start(ctx, q)
		if err != nil {
			return nil, err
		}
		if !slices.EqualFunc(columns[0].Fields(), columns[i].Fields(), hasSameType) {
			return nil, ErrNeedsDuckDB
		}
	}

	all := make([]arrow.RecordBatch, len(queries))
	for i, q := range queries {
		all[i], err = collect(columns[i], results[i])
		if err != nil {
			return nil, err
		}
		if all[i].NumRows() > maxBranchRows {
			return nil, fmt.Errorf("a branch of UNION ALL has more than %d rows", maxBranchRows)
		}
		p.Sides = append(p.Sides, fmt.Sprintf("branch %d of UNION ALL, %s: %s", i+1, fault.Count(all[i].NumRows(), "row"), sql.Format(q)))
	}
	return concatenate(columns[0], all)
}

// hasSameType also compares the metadata, which marks types such as HUGEINT.
func hasSameType(x, y arrow.Field) bool {
	return arrow.TypeEqual(x.Type, y.Type) && x.Nullable == y.Nullable && x.Metadata.Equal(y.Metadata)
}

// limitRows lowers the limit of a query to at most n rows.
func limitRows(q *expr.Query, n int64) {
	if q.Limit == nil || *q.Limit > n {
		q.Limit = &n
	}
}
