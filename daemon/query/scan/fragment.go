package scan

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// yieldOf returns what other nodes send back for a plan: rows, sorted rows, top-N candidates or partial aggregates.
func yieldOf(p *Plan) exchange.Yield {
	switch {
	case p.grouped:
		return exchange.YieldGroups
	case p.isTop():
		return exchange.YieldTop
	case len(p.order) > 0:
		return exchange.YieldSorted
	}
	return exchange.YieldRows
}

// exchanged describes the plan to the exchange.
func (p *Plan) exchanged(o Opener, accept format.Features) *exchange.Scan {
	q := *p.q
	q.At = expr.At{Version: int64(p.snap.Version), Schema: q.At.Schema}
	return &exchange.Scan{
		Request: exchange.Fragment{
			Table:      p.snap.ID,
			Query:      q,
			Yield:      yieldOf(p),
			Pages:      accept,
			Memory:     p.opts.RoleMemory,
			Counts:     p.opts.counts,
			Statistics: p.opts.statistics,
		},
		Segments: p.segments,
		Columns:  sentColumns(p),
		Groups:   p.groups,
		Run: func(ctx context.Context, segments []*catalog.Segment, put func(exchange.Chunk) error) error {
			return withCode(runFragment(ctx, withSegments(p, segments), o, accept, put))
		},
		RunSuspect: func(ctx context.Context, segments []*catalog.Segment, put func(exchange.Chunk) error) error {
			return withCode(runFragment(ctx, asSuspect(withSegments(p, segments)), o, accept, put))
		},
	}
}

// withCode is like wrapError, but keeps the segment of the error.
func withCode(err error) error {
	if f, ok := err.(*exchange.SegmentError); ok {
		return &exchange.SegmentError{Segment: f.Segment, Err: wrapError(f.Err)}
	}
	return wrapError(err)
}

// sentColumns returns the columns of the rows that nodes send: the output, or for a top-N its inputs.
func sentColumns(p *Plan) *arrow.Schema {
	if !p.isTop() {
		return p.schema
	}
	return arrow.NewSchema(eval.Convert(shownSlots(p), func(slot int) arrow.Field {
		in := &p.inputs[slot]
		return arrow.Field{Name: in.field.Name, Type: in.typ(), Nullable: true}
	}), nil)
}

// withSegments returns a copy of p that scans the given segments.
func withSegments(p *Plan, segments []*catalog.Segment) *Plan {
	part := *p
	part.segments = segments
	return &part
}

// planFragment compiles another node's scan request against the local catalog.
func planFragment(ctx context.Context, s *exchange.Fragment, view *catalog.State, opts Options) (*Plan, error) {
	if view.Index() < s.Index {
		return nil, fault.Errorf(fault.Unavailable,
			"the catalog of this node is behind: it is at entry %d, and the query needs entry %d",
			view.Index(), s.Index)
	}
	newest, err := view.TableByID(s.Table)
	if err != nil {
		return nil, err
	}
	snap, err := view.Queried(newest.Name, &s.Query)
	if err != nil {
		return nil, err
	}
	return planFragmentOn(ctx, s, snap, opts)
}

func planFragmentOn(ctx context.Context, s *exchange.Fragment, snap *catalog.Snapshot, opts Options) (*Plan, error) {
	opts.RoleMemory = s.Memory
	opts.isFragment = true
	opts.counts = s.Counts
	opts.statistics = s.Statistics
	p, err := New(ctx, snap, &s.Query, opts)
	if err != nil {
		return nil, err
	}

	// Keep all requested segments, even if this node could exclude some, because
	// the result refers to them by their index.
	p.segments, err = snap.Named(s.Query.Segments)
	if err != nil {
		return nil, err
	}

	same := slices.EqualFunc(p.segments, s.Query.Segments, func(seg *catalog.Segment, id string) bool {
		return seg.ID.String() == id
	})
	if !same {
		return nil, exchange.BadFragment("segments are not in table order")
	}

	d := descent{p: p}
	p.segments = eval.Convert(p.segments, d.trimmed)

	if yieldOf(p) != s.Yield {
		return nil, exchange.BadFragment("result kind %q was requested, but the query returns %q", s.Yield, yieldOf(p))
	}

	return p, nil
}

// Serve scans the segments that another node has requested, using o and the limits of opts. The catalog must have
// applied the request's Index. See exchange.Fragment.Respond for send and the result.
func Serve(
	ctx context.Context, s *exchange.Fragment, view *catalog.State, o Opener, opts Options, send func([]byte) error,
) error {
	return serve(ctx, s, o, send, func() (*Plan, error) { return planFragment(ctx, s, view, opts) })
}

func serve(
	ctx context.Context, s *exchange.Fragment, o Opener, send func([]byte) error, plan func() (*Plan, error),
) error {
	return s.Respond(ctx, send, func() (*exchange.Scan, error) {
		p, err := plan()
		if err != nil {
			return nil, wrapError(err)
		}
		return p.exchanged(o, s.Pages), nil
	})
}

// asSuspect returns a copy of p that runs in the small pool for queries that may have crashed a node.
func asSuspect(p *Plan) *Plan {
	s := *p
	s.opts.Pool = p.opts.Pool.Suspects()
	s.opts.MemoryBytes = min(p.opts.MemoryBytes, s.opts.Pool.Limit())
	s.opts.SliceRows = min(p.opts.SliceRows, sliceRows(&s))
	s.opts.BatchRows = min(p.opts.BatchRows, s.opts.SliceRows)
	return &s
}

// runFragment executes one node's share of a distributed scan, and calls put for each result batch. Rows come by
// segment, or by sort key and segment, so that another node can resume them. Groups come in any order.
func runFragment(
	ctx context.Context, p *Plan, o Opener, accept format.Features, put func(exchange.Chunk) error,
) error {
	e := p.begin(ctx, o, accept)
	defer e.budget.Close()
	send := put
	put = func(it exchange.Chunk) (err error) {
		e.budget.Send(func() bool { err = send(it); return err == nil })
		return err
	}

	switch yieldOf(p) {
	case exchange.YieldGroups:
		g := e.groups.NewGrouping(e.limits)
		return g.Export(ctx, e.groupResults(ctx, g), func(groups aggregate.Exported) error {
			return put(exchange.GroupsChunk(groups))
		})
	case exchange.YieldTop:
		return e.sendTop(ctx, put)
	case exchange.YieldSorted:
		return e.sendSorted(ctx, put)
	}
	return e.sendRows(ctx, put)
}

// sendRows sends this node's rows for a distributed scan without ORDER BY or aggregates, in table order.
func (e *execution) sendRows(ctx context.Context, put func(exchange.Chunk) error) error {
	left := e.window()
	var shared dictionaries
	for result, err := range e.blockResults(ctx) {
		if err != nil {
			return err
		}
		if result.stored != nil {
			part, err := shared.part(ctx, result.stored)
			if err == nil {
				err = put(exchange.BlockChunk(result.Segment, part))
			}
			if err != nil {
				return &exchange.SegmentError{Segment: result.Segment, Err: err}
			}
			continue
		}
		n := min(left, int64(result.N))
		arrays := eval.SliceArrays(result.Arrays, 0, n)
		if err := put(exchange.RowsChunk(result.Segment, e.schema, arrays, int(n))); err != nil {
			return err
		}
		left -= n
		if left == 0 {
			return nil
		}
	}

	return nil
}

// shownSlots returns the indexes of the input columns that the select list reads.
func shownSlots(p *Plan) (slots []int) {
	for slot := range p.inputs {
		if p.shown(slot) {
			slots = append(slots, slot)
		}
	}
	return slots
}

// sendSorted sends this node's rows for a distributed scan, sorted by ORDER BY.
func (e *execution) sendSorted(ctx context.Context, put func(exchange.Chunk) error) error {
	s, err := e.collectSorted(e.blockResults(ctx))
	if err != nil {
		return err
	}

	for run, err := range s.Runs() {
		if err != nil {
			return err
		}
		for from := 0; from < run.N; from += e.opts.BatchRows {
			if err := put(exchange.SortedChunk(e.schema, run, from, min(run.N, from+e.opts.BatchRows))); err != nil {
				return err
			}
		}
	}

	return nil
}

// sendTop sends this node's candidate rows for a distributed ORDER BY with LIMIT. It sends the select list's input
// columns, not the computed output, because an expression may only raise errors for rows of the final result.
func (e *execution) sendTop(ctx context.Context, put func(exchange.Chunk) error) error {
	rows, err := e.findTopRows(ctx)
	if len(rows) == 0 || err != nil {
		return err
	}
	arrays, err := e.readTopRows(ctx, rows, func(batch *eval.Batch) ([]arrow.Array, error) {
		return eval.Convert(shownSlots(e.Plan), batch.Array), nil
	})
	if err != nil {
		return err
	}

	run := &sorting.Rows{N: len(rows), Arrays: arrays}
	var keys []byte
	var ends []int
	for _, r := range rows {
		keys = append(keys, r.key...)
		ends = append(ends, len(keys))
		run.Segments = append(run.Segments, int32(r.t.nth))
	}
	run.Keys = index.NewRowKeys(keys, ends)
	return put(exchange.SortedChunk(sentColumns(e.Plan), run, 0, run.N))
}
