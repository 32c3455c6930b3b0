package pushdown

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql"
)

// Limits of the small sides of a query.
const (
	maxSideRows        = 300_000
	maxSideBytes       = 6 << 20 // of all sides together
	sideRowsPerRootRow = 3
	tinySideRows       = 16_384 // a side up to this size is sent regardless of the root's row count
)

// sizeError means that a side exceeds a limit.
type sizeError struct {
	side  *side
	limit string
}

func (e sizeError) Error() string {
	return fmt.Sprintf("%s has more than %s, the limit of a small side", e.side.r.tables()[0].Info.Name, e.limit)
}

func (s *side) errTooManyRows() error { return sizeError{s, fmt.Sprint(maxSideRows, " rows")} }

func (s *side) errTooWide() error { return sizeError{s, fmt.Sprint(maxSideBytes>>20, " MiB")} }

// readSides reads all sides of l. A side that is large, or much larger than the filtered root, is read last, and only
// for the root's keys; see reduce.go.
func (p *Planner) readSides(ctx context.Context, l *lowering) error {
	most, err := p.sideLimit(ctx, l)
	if err != nil {
		return err
	}

	for _, s := range l.bySize() {
		if !p.SchemaOnly {
			l.reduceBySides(s)
			if s.keys == nil && s.canReduce() && s.mayExceed(most, l.root) {
				continue
			}
		}
		err := p.readSide(ctx, l, s)
		if size, _ := errors.AsType[sizeError](err); err != nil && (size.side != s || !s.canReduce()) {
			return err
		}
	}

	for _, s := range l.sides {
		if s.rows == nil {
			p.reduceByRoot(ctx, l, s)
			if err := p.readSide(ctx, l, s); err != nil {
				return err
			}
		}
	}
	return nil
}

// sideLimit returns the row count above which a side should be reduced by the root's keys.
func (p *Planner) sideLimit(ctx context.Context, l *lowering) (int64, error) {
	rows := l.root.table.Info.Rows
	dependsOnCount := func(s *side) bool {
		return s.r.rows() > tinySideRows && !s.mayExceed(maxSideRows, l.root) && !s.r.isFiltered()
	}
	count := l.root.table.query()
	if !p.SchemaOnly && slices.ContainsFunc(l.sides, dependsOnCount) && len(l.local()) > 0 {
		count.Select = []expr.Item{{Expr: expr.New(expr.Count, expr.New(expr.Star))}}
		count.Where = expr.AllOf(l.local())
		result, err := p.readAll(ctx, count)
		if err != nil {
			return 0, err
		}
		rows = result.Column(0).(*array.Int64).Value(0)
	}
	return min(max(rows*sideRowsPerRootRow, tinySideRows), maxSideRows), nil
}

// mayExceed reports whether row counts suggest that the side has more than the given number of rows, or too many bytes.
// A filter probably makes a table small if the root is larger.
func (s *side) mayExceed(most int64, root *input) bool {
	const bytesPerValue = 8
	rows := s.r.rows()
	if s.r.isFiltered() && rows <= root.table.Info.Rows {
		return false
	}
	return rows > most || rows*int64(len(s.outputs))*bytesPerValue > maxSideBytes
}

// isFiltered reports whether r has a condition other than the equalities of its joins.
func (r *relation) isFiltered() bool {
	for _, c := range r.where {
		if c.Op != expr.Eq || isConstant(c.Args[0]) || isConstant(c.Args[1]) {
			return true
		}
	}
	return slices.ContainsFunc(r.inputs, func(in *input) bool {
		return (in.table != nil && len(in.table.Implied) > 0) || (in.sub != nil && in.kind != leftJoin)
	})
}

// readSide reads the rows of a side, unless it has them.
func (p *Planner) readSide(ctx context.Context, l *lowering, s *side) error {
	switch {
	case s.rows != nil:
		return nil
	case s.failure != nil && s.keys == nil:
		return s.failure
	case p.SchemaOnly || p.Alone || s.keys != nil || s.r.summarizes() || !s.mayExceed(maxSideRows, l.root):
		s.rows, s.failure = p.runSide(ctx, s)
	case s.r.rows() > maxSideRows:
		s.failure = s.errTooManyRows()
	default:
		s.failure = s.errTooWide()
	}
	return s.failure
}

// runSide runs the query of a side.
func (p *Planner) runSide(ctx context.Context, s *side) (arrow.RecordBatch, error) {
	r, outputs := p.reduced(s)
	if s.kind >= semiJoin && r.isPlain() && r.largest() != nil {
		r.grouped = true
		for _, key := range outputs {
			r.groupBy = append(r.groupBy, key.Expr)
		}
	}
	query, err := p.lower(ctx, r, outputs, false)
	if err != nil {
		return nil, err
	}
	if s.keys == nil && s.r.rows() > 2*maxSideRows && p.isCertainlyLarge(ctx, *query) {
		return nil, s.errTooManyRows()
	}
	limitRows(query, maxSideRows+1)

	rows, err := p.readAll(ctx, query)
	switch {
	case errors.Is(err, errTooManyBytes):
		return nil, s.errTooWide()
	case err != nil:
		return nil, err
	case rows.NumRows() > maxSideRows:
		return nil, s.errTooManyRows()
	}
	p.Sides = append(
		p.Sides, fmt.Sprintf("small side %s, %s: %s", s.id, fault.Count(rows.NumRows(), "row"), sql.Format(query)),
	)
	return rows, nil
}

// isCertainlyLarge reports whether a grouped side has too many rows. Its limit cannot end the scan early, so a sample
// and a count are much cheaper than the attempt.
func (p *Planner) isCertainlyLarge(ctx context.Context, q expr.Query) bool {
	const fewRepeats = 4 // a sample of maxSideRows random keys has about 28
	mayBeSmaller := len(q.GroupBy) == 0 || q.Having != nil || q.Limit != nil || len(q.OrderBy) > 0
	if mayBeSmaller || p.SchemaOnly || p.Alone || p.ByKeys {
		return false
	}
	if distinct, err := p.sampleKeys(ctx, q); err != nil || distinct < sampleRows-fewRepeats {
		return false
	}
	q.Select = []expr.Item{{Expr: expr.New(expr.Count, expr.New(expr.Star))}}
	q.GroupBy = nil
	count, err := p.readAll(ctx, &q)
	return err == nil && count.Column(0).(*array.Int64).Value(0) > maxSideRows
}

// addJoins attaches the rows of sides to a query over the root. It returns the conditions of their joins.
func addJoins(q *expr.Query, sides []*side) (conditions []*expr.Expr, err error) {
	bytes := 0
	for _, s := range sides {
		stream, err := wire.EncodeBatch(s.rows)
		if err != nil {
			return nil, err
		}
		if q.Joins == nil {
			q.Joins = map[string]expr.Join{}
		}
		q.Joins[s.id] = expr.Join{Rows: stream, Keys: len(s.probe), Semi: s.kind >= semiJoin}
		conditions = append(conditions, s.conditions()...)
		bytes += len(stream)
	}
	if bytes > maxSideBytes {
		return nil, errors.New("the small sides are too large together")
	}
	return conditions, nil
}

// conditions returns the filter of the join with the side's rows.
func (s *side) conditions() []*expr.Expr {
	no := expr.Lit(expr.Bool, "false")
	match := &expr.Expr{Op: expr.Match, Table: s.id, Args: s.probe}
	missing := expr.New(expr.Not, &expr.Expr{Op: expr.Call, Name: "coalesce", Args: []*expr.Expr{match, no}})
	switch {
	case s.kind == leftJoin:
		return nil
	case s.kind == antiJoin || (s.kind == notIn && s.rows.NumRows() == 0):
		return []*expr.Expr{missing}
	case s.kind == notIn && s.rows.Column(0).NullN() > 0:
		return []*expr.Expr{no}
	case s.kind == notIn:
		return []*expr.Expr{expr.New(expr.Not, match)}
	}
	return []*expr.Expr{match}
}
