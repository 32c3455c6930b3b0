// Package segments describes and verifies the segments of tables, and reports their changes. Mounts and gateways build
// their files from it.
package segments

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/history"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/filesizes"
	"github.com/tarnlake/tarn/daemon/sql/filtered"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// Auditor records reads of tagged columns. A read must not happen if its record fails.
type Auditor interface {
	planner.Auditor

	// RecordDownload records a read of all columns of a table.
	RecordDownload(context.Context, wire.AuditDownload) (wire.None, error)
}

// segments handles the actions on the segments of one table.
type segments struct {
	engine   *engine.Engine
	planner  *planner.Planner
	filtered *filtered.Service
	auditor  Auditor
}

// Register adds the actions on segments and changes. cluster is a UUID.
func Register(h action.Handlers, cluster string, e *engine.Engine, p *planner.Planner, auditor Auditor) {
	s := &segments{engine: e, planner: p, filtered: p.Filtered(), auditor: auditor}
	action.Handle(h, wire.ActionSegments, s.segments)
	action.Handle(h, wire.ActionSegment, s.verify)
	action.HandleInSession(h, wire.ActionLayout, s.layout)

	ledgers := history.Service{
		Cluster:  cluster,
		Read:     s.engine.Catalog.Read,
		Open:     s.engine.Readers.OpenSegment,
		Filtered: s.filtered,
	}
	ledger := func(ctx context.Context, sess session.Session, req wire.GetLedger) (wire.Ledger, error) {
		ledger, err := ledgers.Ledger(ctx, sess, req)
		if err != nil {
			return ledger, err
		}
		ledger.Stopped = planner.ReplicaReads(ctx, s.engine.Catalog.View()).Stopped(ledger.Name)
		return ledger, nil
	}
	action.HandleInSession(h, wire.ActionLedger, ledger)
	stored := func(ctx context.Context, sess session.Session, req wire.GetStored) (wire.StoredList, error) {
		if _, err := s.auditor.RecordDownload(ctx, wire.AuditDownload{Table: req.Table}); err != nil {
			// zone maps have values
			return wire.StoredList{}, err
		}
		return ledgers.Stored(ctx, sess, req)
	}
	action.HandleInSession(h, wire.ActionStored, stored)
	action.Handle(h, wire.ActionDeleted, ledgers.Deleted)
	watcher{s.engine.Catalog, ledgers, s.auditor}.register(h)
}

func (s *segments) segments(ctx context.Context, req wire.GetTable) (wire.SegmentList, error) {
	view, at, err := s.engine.Catalog.ReadAt(ctx, req.Name, req.At)
	if err != nil {
		return wire.SegmentList{}, err
	}

	t, err := access.Resolve(ctx, view, req.Name, at, access.Read)
	if err == nil {
		err = s.auditor.RecordPartitions(ctx, view, t)
	}
	if err != nil {
		return wire.SegmentList{}, err
	}

	commits, err := view.History(t.Name)
	if err != nil {
		return wire.SegmentList{}, err
	}

	all := t.Segments()
	list := wire.SegmentList{Version: int64(t.Version), Segments: describeSegments(t, commits, all)}
	for i, seg := range all {
		list.Segments[i].Path = s.engine.Shards.Path(view, seg.ID)
	}
	return list, nil
}

// describeSegments converts segments of t to their API form, without paths.
func describeSegments(t *catalog.Snapshot, commits []catalog.Commit, segments []*catalog.Segment) []wire.Segment {
	all := make([]wire.Segment, len(segments))
	for i, seg := range segments {
		all[i] = filesizes.Describe(t, seg)
		all[i].Committed = committed(commits, seg.Since())
	}
	return all
}

// committed returns the commit time of a version. For a version that has expired, or that a clone has from its source,
// it returns the time of the next retained version.
func committed(history []catalog.Commit, v catalog.Version) time.Time {
	i, _ := slices.BinarySearchFunc(history, v, func(c catalog.Commit, v catalog.Version) int {
		return cmp.Compare(c.Version, v)
	})
	return history[i].Time
}

// layout returns a segment's per-block row counts and sizes, for clients that present it as a Parquet, Arrow or text
// file. layout forbids the caching of layouts in an encrypted lake, because they have values of rows and clients cache
// them in files.
func (s *segments) layout(ctx context.Context, sess session.Session, req wire.GetLayout) (wire.Layout, error) {
	if len(strings.Fields(req.Batch)) > wire.MaxLayoutBatch {
		return wire.Layout{}, fault.Errorf(fault.InvalidArgument, "a batch has at most %d layouts", wire.MaxLayoutBatch)
	}
	layout, err := s.measure(ctx, sess, req)
	layout.Measured = layout.Measured && s.engine.Shards.Keys == nil
	return layout, err
}

func (s *segments) measure(ctx context.Context, sess session.Session, req wire.GetLayout) (wire.Layout, error) {
	view, at, err := s.engine.Catalog.ReadAt(ctx, req.Table, req.At)
	if err != nil {
		return wire.Layout{}, err
	}
	t, err := access.Query(ctx, view, &expr.Query{
		Table:         req.Table,
		At:            at,
		Segments:      []string{req.Segment},
		Stored:        req.Stored,
		RestrictionID: &req.Restriction,
	})
	if err != nil {
		return wire.Layout{}, err
	}
	switch f, err := s.filtered.Open(ctx, sess, view, t); {
	case err != nil:
		return wire.Layout{}, err
	case f != nil:
		return f.Layout(ctx, req.Segment, req.Text)
	}

	segments, err := t.Named([]string{req.Segment})
	if err != nil {
		return wire.Layout{}, err
	}
	rows := func(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
		return s.planner.Rows(ctx, sess, q)
	}
	source := filesizes.Source{Open: s.engine.Readers.OpenSegment, Rows: rows}
	layoutOf := source.Text
	if !req.Text {
		layoutOf = source.Columns
		if err := s.auditor.RecordColumns(ctx, view, t, func(int32) bool { return true }); err != nil {
			// it has the bounds of each block
			return wire.Layout{}, err
		}
	}
	layout, err := layoutOf(ctx, t, segments[0])
	if err != nil {
		return wire.Layout{}, err
	}

	batch, err := t.Named(strings.Fields(req.Batch))
	if err != nil {
		return wire.Layout{}, err
	}
	for _, seg := range batch {
		next, err := layoutOf(ctx, t, seg)
		if err != nil {
			return wire.Layout{}, err
		}
		next.Measured = false // a batch is not cached in files
		layout.Batch = append(layout.Batch, wire.SegmentLayout{Segment: seg.ID.String(), Layout: next})
	}
	return layout, nil
}
