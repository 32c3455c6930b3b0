package scan

import (
	"context"
	"sync"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/index"
)

// A query with expr.Query.Take returns rows by their rank among the rows of a block that pass the filter. Unlike a row
// number, a rank reveals nothing about the rows that a policy hides.

// CheckTake fails unless the plan only selects and filters, so that its rows can be read by rank.
func (p *Plan) CheckTake() error {
	if p.grouped || len(p.order) > 0 || p.q.Limit != nil || p.offset > 0 || p.q.At.Source != 0 ||
		p.q.Except != (expr.At{}) {
		return fault.Errorf(fault.InvalidArgument,
			"a query with aggregates, ORDER BY, LIMIT or OFFSET cannot be split, or read by number").
			WithHint("only select and filter the rows, and combine them in your program")
	}
	return nil
}

// IsPart reports whether the plan reads a part of a split scan.
func (p *Plan) IsPart() bool { return p.q.IsPart }

// taking returns the task for some ranks of a block. The first worker of the block's slices evaluates the filter for
// all of them.
func (p *Plan) taking(ctx context.Context, t task, ranks expr.Ranks) task {
	taken := t
	taken.all = false
	taken.found = index.Exact
	taken.mask = nil
	taken.taken = sync.OnceValues(func() (*index.Mask, error) { return p.rowsAt(ctx, t, ranks) })
	return taken
}

// loadTaken sets the mask of a task from Plan.taking.
func (t *task) loadTaken() error {
	rows, err := t.taken()
	if err == nil {
		t.mask = freeIndexMasks.Get().(*index.Mask)
		*t.mask = *rows
	}
	return err
}

// rowsAt returns the rows of a block that have the given ranks.
func (p *Plan) rowsAt(ctx context.Context, block task, ranks expr.Ranks) (rows *index.Mask, err error) {
	rows = new(index.Mask)
	rank := 0
	add := func(row int) {
		if ranks.Has(rank) {
			rows.Add(row)
		}
		rank++
	}
	if block.all {
		for rank = ranks.First; rank < min(ranks.End(), block.rows); {
			add(rank)
		}
		return rows, nil
	}

	inSlices(ctx, p, block, 0, func(t task, _ error) bool {
		s := newSelection(ctx, p, t)
		defer s.release()
		var some bool
		some, err = applyFilter(ctx, p, t, s, int64(t.rows))
		if some {
			s.Compact()
			for i := range s.N {
				add(s.RowOf(i))
			}
		}
		return err == nil && rank < ranks.End()
	})
	return rows, err
}
