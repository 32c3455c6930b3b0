package filtered

import (
	"cmp"
	"context"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/sql/filesizes"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/format"
)

// fileKey identifies the rows and columns of a filtered file.
type fileKey struct {
	restriction      string // includes the table
	schema           int
	segment, deleted catalog.SegmentID
	text             bool // only for layouts
}

const keyBytes = 200 // of a cache entry without its value

func (t *Table) keyOf(seg *catalog.Segment) fileKey {
	return fileKey{
		restriction: t.Info.Restriction,
		schema:      t.Info.Schema.ID,
		segment:     seg.ID,
		deleted:     seg.DeletedFile(),
	}
}

func (t *Table) query(seg *catalog.Segment, v catalog.Version, items []expr.Item) *expr.Query {
	return &expr.Query{
		Table:         t.Info.Name,
		At:            expr.At{Table: t.Info.ID, Version: int64(v)},
		Segments:      []string{seg.ID.String()},
		Select:        items,
		RestrictionID: &t.Info.Restriction,
	}
}

// Count returns the visible, live rows of a segment entry. Version v must have the entry and the schema of t. It fails
// with fault.Archived for an archived segment that the row policy does not rule out.
func (t *Table) Count(ctx context.Context, seg *catalog.Segment, v catalog.Version) (int64, error) {
	n, err := t.count(ctx, seg, v)
	if err == nil && n > 0 && seg.IsArchived() {
		return 0, fault.Errorf(fault.Archived, "the files of table %q need archived rows", t.Info.Name).
			WithHint("the owner can run: tarn tier restore %s", fault.ShellWord(t.Info.Name))
	}
	return n, err
}

func (t *Table) count(ctx context.Context, seg *catalog.Segment, v catalog.Version) (int64, error) {
	if t.policy == nil {
		return seg.LiveRows(), nil
	}
	n, found := t.counts.Get(t.keyOf(seg))
	if found {
		return n, nil
	}
	sess := t.sess
	sess.MayNameHidden = true
	countAll := &expr.Expr{Op: expr.Count, Args: []*expr.Expr{{Op: expr.Star}}}
	for batch, err := range t.rows(ctx, sess, t.view, t.query(seg, v, []expr.Item{{Expr: countAll}})) {
		if err != nil {
			return 0, err
		}
		n = batch.Column(0).(*array.Int64).Value(0)
	}
	if !seg.IsArchived() { // the caller may have asked to skip archived rows
		t.counts.Put(t.keyOf(seg), n, keyBytes)
	}
	return n, nil
}

// Segment describes the file of a segment entry with visible rows. Its size is unknown, so clients request its Layout.
func (t *Table) Segment(ctx context.Context, seg *catalog.Segment, rows int64) (wire.Segment, error) {
	out := wire.Segment{
		ID:        seg.ID.String(),
		Partition: t.partitionOf(seg),
		Rows:      rows,
		SchemaID:  t.Info.Schema.ID,
		Added:     int64(seg.Added),
		Blocks:    format.BlocksOf(seg.Rows),
	}
	state, err := t.State(ctx, seg)
	if state != 0 {
		out.Deleted = catalog.SegmentID(state).String()
	}
	return out, err
}

// NoFile returns the error for a segment that does not exist or has no visible rows.
func (t *Table) NoFile(segment string) error {
	return fault.Errorf(fault.VersionNotFound, "table %q has no file for segment %.40q", t.Info.Name, segment).
		WithHint("list the table again")
}

// withFile returns the entry of a segment that has visible rows.
func (t *Table) withFile(ctx context.Context, segment string) (*catalog.Segment, error) {
	id, _ := base.ParseSegmentID(segment) // no segment has id 0
	seg := t.snap.Segment(id)
	if seg == nil {
		return nil, t.NoFile(segment)
	}
	if n, err := t.Count(ctx, seg, t.snap.Version); n == 0 {
		return nil, cmp.Or(err, t.NoFile(segment))
	}
	return seg, nil
}

// CheckSegments rejects a query under a row policy that names a segment without visible rows, as if the segment did not
// exist. Otherwise the caller could find the hidden segments and their numbers of blocks. snap is the result of
// access.Query.
func (s *Service) CheckSegments(
	ctx context.Context, sess session.Session, view *catalog.State, snap *catalog.Snapshot, q *expr.Query,
) error {
	if len(q.Segments) == 0 || q.Restriction == nil || q.Restriction.Where == nil || sess.MayNameHidden {
		return nil
	}
	t, err := s.Open(ctx, sess, view, snap)
	if t == nil || err != nil {
		return err
	}
	if q.Except != (expr.At{}) { // snap has only the changed segments, also if only hidden rows have changed
		return access.Of(ctx, view, snap).NeedsAll(snap.Name)
	}
	for _, segment := range q.Segments {
		if _, err := t.withFile(ctx, segment); err != nil {
			return err
		}
	}
	return nil
}

// Layout returns the row counts and sizes of a segment's file; see wire.GetLayout.
func (t *Table) Layout(ctx context.Context, segment string, text bool) (wire.Layout, error) {
	seg, err := t.withFile(ctx, segment)
	if err != nil {
		return wire.Layout{}, err
	}

	key := t.keyOf(seg)
	key.text = text
	if layout, found := t.layouts.Get(key); found {
		return layout, nil
	}
	blocks := format.BlocksOf(seg.Rows)
	layout, err := filesizes.Measure(t.Info.Schema.Fields, blocks, text,
		func(block int) iter.Seq2[arrow.RecordBatch, error] {
			q := t.query(seg, t.snap.Version, t.columns())
			q.Blocks = &expr.Blocks{First: block, End: block + 1}
			return t.rows(ctx, t.sess, t.view, q)
		})
	if err == nil {
		const columnBytes, blockBytes = 100, 80 // estimates; blockBytes is for each column
		t.layouts.Put(key, layout, int64(keyBytes+len(t.Info.Schema.Fields)*(columnBytes+blocks*blockBytes)))
	}
	return layout, err
}
