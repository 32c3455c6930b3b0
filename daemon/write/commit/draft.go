package commit

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/tiering"
)

// A draft is a table's part of a commit whose files are durable. It is for a pipeline.Committer that changes
// several tables, and that excludes other writers with a position. So the keys of a draft are not checked, and it
// needs no lease against merges: after a conflict, the writer plans again.

// Draft writes the files that add rows to a table version and delete rows by their ids (see deletion.RowID). rows has
// the schema of t, or is nil. The caller must pass the draft to CommitDrafts, or its stripes to Discard.
func (g *Committer) Draft(
	ctx context.Context, t *catalog.Snapshot, rows arrow.RecordBatch, deleted []int64, purpose tiering.Purpose,
) (*catalog.CommitSegments, error) {
	draft := g.newDraft(t)
	draft.IsCleanup = purpose != tiering.ForData
	if rows != nil && !draft.IsCleanup {
		if err := g.Segments.CheckBacklog(t.ID, t.Name); err != nil {
			return nil, err
		}
	}
	if rows != nil {
		fresh := segment.AsFresh(t, rows)
		s, err := g.Segments.Write(ctx, fresh, t.Origin(nil, nil), []arrow.RecordBatch{rows}, purpose)
		if err != nil {
			return nil, err
		}
		draft.Segments = []catalog.Segment{s.Segment}
		draft.Stripes = []catalog.NewStripe{s.Stripe}
	}

	bySegment := map[int]*roaring.Bitmap{}
	for _, id := range deleted {
		segment, row := deletion.PlaceOf(id)
		AddRows(bySegment, segment, roaring.BitmapOf(row))
	}
	if err := g.DeleteRows(ctx, draft, t, bySegment, nil); err != nil {
		g.Discard(draft.Stripes)
		return nil, err
	}
	return draft, nil
}

func (g *Committer) newDraft(t *catalog.Snapshot) *catalog.CommitSegments {
	return &catalog.CommitSegments{
		Txn:       g.NewTxn(),
		Epoch:     g.Segments.Epoch,
		Table:     t.ID,
		SchemaID:  t.Schema.ID,
		Operation: catalog.OperationObjects,
		KeysAt:    catalog.KeysKept,
	}
}

// draftTimeout is how long CommitDrafts tries to learn an outcome.
const draftTimeout = 30 * time.Second

// CommitDrafts commits drafts, also those of other nodes, together with the move of a position. After an error other
// than fault.OutcomeUnknown nothing was committed, and the caller must discard its drafts.
func (g *Committer) CommitDrafts(drafts []*catalog.CommitSegments, move catalog.MovePosition, by []audit.Caller) error {
	all := &catalog.Transaction{Changes: []catalog.Command{{Change: &move}}}
	for _, draft := range drafts {
		all.Changes = append(all.Changes, catalog.Command{Change: draft})
	}

	ctx, cancel := context.WithTimeout(audit.WithCallers(g.ctx, by), draftTimeout)
	defer cancel()
	r, rejected, err := g.OfferCommand(ctx, move.To, catalog.Command{Change: all}, g.Catalog.Propose)
	switch {
	case err == nil && r.Err == nil:
		return nil
	case !rejected:
		return ErrOutcomeUnknown
	case err == nil:
		return r.Err
	}
	return err
}

// Stage begins a draft for a bucket's chunks; see segment.Writer.Stage.
func (g *Committer) Stage(t *catalog.Snapshot, class shards.StorageClass, expected int64) (*segment.Stager, error) {
	return g.Segments.Stage(g.newDraft(t), t, class, expected)
}

// DeleteRows adds deletions to a commit: rows of version t, and superseded rows of the commit's own segments. For
// partly deleted segments it writes a deletion file, whose stripe becomes part of the commit.
func (g *Committer) DeleteRows(
	ctx context.Context,
	cmd *catalog.CommitSegments,
	t *catalog.Snapshot,
	deleted map[int]*roaring.Bitmap,
	replaced map[catalog.SegmentID]*roaring.Bitmap,
) error {
	before := deletion.Files{Open: g.Open}
	all := map[catalog.SegmentID]deletion.Delta{}
	var from []catalog.DeletedFrom
	if len(deleted) > 0 {
		cmd.Seen = []catalog.SegmentID{}
	}
	for _, i := range slices.Sorted(maps.Keys(deleted)) {
		seg := t.SegmentAt(i)
		gone := seg.Rows
		if deleted[i] != nil {
			gone = seg.Rows - seg.LiveRows() + int64(deleted[i].GetCardinality())
		}
		if gone == seg.Rows {
			cmd.Remove = append(cmd.Remove, seg.ID)
			cmd.Seen = append(cmd.Seen, seg.DeletedFile())
			continue
		}

		delta, err := before.Extend(ctx, seg, deleted[i])
		if err != nil {
			return err
		}
		all[seg.ID] = delta
		from = append(from, catalog.DeletedFrom{Segment: seg.ID, Rows: gone, Seen: seg.DeletedFile(), Base: delta.Base})
	}

	for _, id := range slices.Sorted(maps.Keys(replaced)) {
		rows, err := index.NewRowNumbers(nil, replaced[id])
		if err != nil {
			return err
		}
		all[id] = deletion.Delta{Rows: rows}
		from = append(from, catalog.DeletedFrom{Segment: id, Rows: int64(replaced[id].GetCardinality())})
	}
	if len(from) == 0 {
		return nil
	}

	stripe, err := g.Segments.WriteDeletions(t.ID, all)
	if err != nil {
		return err
	}
	cmd.Delete = &catalog.DeleteRows{File: stripe.Data[0], From: from}
	cmd.Stripes = append(slices.Clip(cmd.Stripes), stripe) // the caller may have another use for them
	return nil
}

// DeleteNew sets the deleted rows of a commit's new segments.
// It writes a deletion file, whose stripe becomes part of the commit.
func (g *Committer) DeleteNew(
	ctx context.Context, cmd *catalog.CommitSegments, t *catalog.Snapshot, rows map[catalog.SegmentID]*roaring.Bitmap,
) error {
	return g.DeleteRows(ctx, cmd, t, nil, rows)
}
