package pushdown

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
)

// Limits of the small sides of a query.
const (
	maxSideRows        = 300_000
	maxSideBytes       = 6 << 20 // of all sides together
	sideRowsPerRootRow = 3
	tinySideRows       = 16_384 // a side up to this size is sent regardless of the root's row count
)

// sideLimit returns the number of rows that a side of l may have. If the root has few rows after its filter, DuckDB does better,
// by pruning the side with the root's keys. It fails if row counts show that a side is too large.
func (p *Planner) sideLimit(ctx context.Context, l *lowering) (int64, error) {
	if p.SchemaOnly || p.Alone {
		return maxSideRows, nil
	}
	most := min(max(l.root.table.Info.Rows, tinySideRows), maxSideRows)
	if err := l.checkSizes(most); err != nil || !slices.ContainsFunc(l.sides, func(s *side) bool { return s.r.rows() > tinySideRows }) {
		return most, err
	}

	count := l.root.table.query()
	count.Select = []expr.Item{{Expr: expr.New(expr.Count, expr.New(expr.Star))}}
	count.Where = and(l.local())
	if count.Where == nil {
		return most, nil
	}
	result, err := p.readAll(ctx, count)
	if err != nil {
		return 0, err
	}
	most = min(most, max(result.Column(0).(*array.Int64).Value(0)*sideRowsPerRootRow, tinySideRows))
	return most, l.checkSizes(most)
}

// checkSizes fails if a side is too large and has no filter, or if its table is larger than the root.
func (l *lowering) checkSizes(most int64) error {
	const bytesPerValue = 8
	for _, s := range l.sides {
		rows := s.r.rows()
		switch isWide := rows*int64(len(s.outputs))*bytesPerValue > maxSideBytes; {
		case s.r.summarizes() || s.r.isFiltered() && rows <= l.root.table.Info.Rows:
		case rows > most:
			return errTooManyRows(s, most)
		case isWide:
			return errTooWide(s)
		}
	}
	return nil
}

func errTooManyRows(s *side, most int64) error {
	name := s.r.tables()[0].Info.Name
	if most < maxSideRows {
		return fmt.Errorf("%s has too many rows compared with the rows that are joined to it", name)
	}
	return fmt.Errorf("%s has more than %d rows, the limit of a small side", name, maxSideRows)
}

func errTooWide(s *side) error {
	return fmt.Errorf("%s has more than %d MiB, the limit of a small side", s.r.tables()[0].Info.Name, maxSideBytes>>20)
}

// isFiltered reports whether r has a condition other than the equalities of its joins.
func (r *relation) isFiltered() bool {
	for _, c := range r.where {
		if c.Op != expr.Eq || isConstant(c.Args[0]) || isConstant(c.Args[1]) {
			return true
		}
	}
	return slices.ContainsFunc(r.inputs, func(in *input) bool {
		return in.table != nil && len(in.table.Implied) > 0 || in.sub != nil && in.kind != leftJoin
	})
}

// readSide reads a side of at most the given number of rows, adds it to q, and returns the conditions of its join.
func (p *Planner) readSide(ctx context.Context, q *expr.Query, s *side, most int64) ([]*expr.Expr, error) {
	r := *s.r
	isSemi := s.kind >= semiJoin
	if isSemi && r.isPlain() && r.largest() != nil {
		r.grouped = true
		for _, key := range s.outputs {
			r.groupBy = append(r.groupBy, key.Expr)
		}
	}
	query, err := p.lower(ctx, &r, s.outputs, false)
	if err != nil {
		return nil, err
	}
	if query.Limit == nil || *query.Limit > most {
		query.Limit = new(most + 1)
	}

	rows, err := p.readAll(ctx, query)
	switch {
	case errors.Is(err, errTooManyBytes):
		return nil, errTooWide(s)
	case err != nil:
		return nil, err
	case rows.NumRows() > most:
		return nil, errTooManyRows(s, most)
	}
	stream, err := wire.EncodeBatch(rows)
	if q.Joins == nil {
		q.Joins = map[string]expr.Join{}
	}
	q.Joins[s.id] = expr.Join{Rows: stream, Keys: len(s.probe), Semi: isSemi}
	p.Sides = append(p.Sides, fmt.Sprintf("small side %s, %s: %s", s.id, fault.Count(rows.NumRows(), "row"), sql.Format(query)))
	return s.conditions(rows), err
}

// conditions returns the filter of a join with the side's rows.
func (s *side) conditions(rows arrow.RecordBatch) []*expr.Expr {
	no := expr.Lit(expr.Bool, "false")
	match := &expr.Expr{Op: expr.Match, Table: s.id, Args: s.probe}
	missing := expr.New(expr.Not, &expr.Expr{Op: expr.Call, Name: "coalesce", Args: []*expr.Expr{match, no}})
	switch {
	case s.kind == leftJoin:
		return nil
	case s.kind == antiJoin || s.kind == notIn && rows.NumRows() == 0:
		return []*expr.Expr{missing}
	case s.kind == notIn && rows.Column(0).NullN() > 0:
		return []*expr.Expr{no}
	case s.kind == notIn:
		return []*expr.Expr{expr.New(expr.Not, match)}
	}
	return []*expr.Expr{match}
}
