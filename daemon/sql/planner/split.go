package planner

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/query/split"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/format"
)

// split handles wire.ActionSplit.
func (s *Planner) split(ctx context.Context, sess session.Session, req wire.Split) (plan wire.SplitPlan, _ error) {
	if req.Parts < 1 || req.Parts > wire.MaxScanParts {
		return plan, fault.Errorf(fault.InvalidArgument, "a scan can be split into 1 to %d parts, not %d",
			wire.MaxScanParts, req.Parts)
	}
	err := s.withNumbered(ctx, sess, req.Statement, func(ctx context.Context, p Prepared, pinned expr.Query) error {
		segments, err := s.segmentsToSplit(ctx, sess, p)
		if err != nil {
			return err
		}
		pinned.IsPart = true
		plan = wire.SplitPlan{Query: pinned, Parts: split.Divide(segments, req.Parts)}
		return nil
	})
	return plan, err
}

// segmentsToSplit returns the segments that a query reads. Under a row policy it counts the visible rows, because the
// result of pruning would reveal the values of hidden rows.
func (s *Planner) segmentsToSplit(
	ctx context.Context, sess session.Session, p Prepared,
) (segments []split.Segment, _ error) {
	holders := &locations{view: s.engine.Catalog.View()}
	if !p.plan.IsRestricted() {
		for _, seg := range p.plan.Segments() {
			segments = append(segments, split.Segment{
				ID:     seg.ID.String(),
				Node:   s.addressFor(holders, seg.ID),
				Rows:   seg.Rows,
				Bytes:  seg.Bytes,
				Blocks: format.BlocksOf(seg.Rows),
			})
		}
		return segments, nil
	}

	// A policy that reads the clock would fail each part.
	if _, err := s.filtered.Open(ctx, sess, holders.view, p.plan.Snapshot()); err != nil {
		return nil, err
	}
	blocks, err := s.rowsByBlock(ctx, sess, p.plan, *p.pinned)
	for i, b := range blocks {
		if i == 0 || b.Segment != blocks[i-1].Segment {
			id, _ := base.ParseSegmentID(b.Segment) // rowsByBlock has formatted it
			segments = append(segments, split.Segment{ID: b.Segment, Node: s.addressFor(holders, id)})
		}
		last := &segments[len(segments)-1]
		last.Rows += b.Rows
		last.Blocks = b.Block + 1
	}
	return segments, err
}

// addressFor returns the address of the node that usually scans a segment. It is "" without a cluster, and if no
// available node stores the segment.
func (s *Planner) addressFor(holders *locations, id catalog.SegmentID) string {
	nodes := holders.of(id)
	if s.peers == nil || len(nodes) == 0 {
		return ""
	}
	node, _ := holders.view.Topology.Node(chosen(nodes, id))
	return node.Address
}
