package commit

import (
	"context"
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/index"
)

// Draft is one table's part of a commit, while its writer builds it. It has the fields and the JSON form of
// catalog.CommitSegments. The writer sets the fields that describe the commit, such as Key or Positions. The lists of
// files must agree with each other, so only the methods of Draft and Write.DeleteRows change them.
//
// A Draft has one id, by which the catalog recognizes its retries.
type Draft struct {
	fields

	// ReadAt is the table version from which the draft was computed, or 0 if it depends on none. Write.Commit builds
	// another draft only as long as that finds a newer version.
	ReadAt catalog.Version `json:"-"`

	// Effect selects the actions of foreign keys that the draft's deletions trigger; nil: none.
	Effect *catalog.RowEffect `json:"-"`

	// Companion, if not nil, is committed together with this draft. Its table has no foreign keys.
	Companion *Draft `json:"-"`

	hasReadOthers bool // it depends on the versions of other tables, too
}

// fields has no methods, so that a Draft is not itself a catalog.Change.
type fields catalog.CommitSegments

// NewDraft returns a commit that changes nothing in t yet. operation is its name in the table's history.
func (c *Committer) NewDraft(t *catalog.Snapshot, operation string) *Draft {
	return &Draft{fields: fields(catalog.CommitSegments{
		Txn:       c.NewID(),
		Epoch:     c.Segments.Epoch,
		Table:     t.ID,
		SchemaID:  t.Schema.ID,
		Operation: operation,
	})}
}

// Command returns the catalog command. It shares the fields of the draft.
func (d *Draft) Command() catalog.Command {
	return catalog.Command{Change: d.change()}
}

func (d *Draft) change() *catalog.CommitSegments { return (*catalog.CommitSegments)(&d.fields) }

// Add adds segments that each have a stripe of their own.
func (d *Draft) Add(segments ...segment.Durable) {
	for _, s := range segments {
		d.Segments = append(d.Segments, s.Segment)
		d.Stripes = append(d.Stripes, s.Stripe)
	}
}

// AddInStripes adds segments, and the stripes that hold them. An archived segment is in no stripe.
func (d *Draft) AddInStripes(segments []catalog.Segment, stripes []topology.NewStripe) {
	d.Segments = append(d.Segments, segments...)
	d.Stripes = append(d.Stripes, stripes...)
}

// RemoveSegment removes a segment. The catalog rejects the commit if the segment has another deletion file by then.
func (d *Draft) RemoveSegment(seg *catalog.Segment) {
	d.Seen = append(d.Seen, make([]catalog.SegmentID, len(d.Remove)-len(d.Seen))...) // for RemoveIntact
	d.Remove = append(d.Remove, seg.ID)
	d.Seen = append(d.Seen, seg.DeletedFile())
}

// RemoveIntact is RemoveSegment for a segment without a deletion file. A commit with only such segments is shorter.
func (d *Draft) RemoveIntact(id catalog.SegmentID) {
	d.Remove = append(d.Remove, id)
	if d.Seen != nil {
		d.Seen = append(d.Seen, 0)
	}
}

// Repeat makes an empty draft add and delete the same rows as a commit in the private state of a transaction.
func (d *Draft) Repeat(step *catalog.CommitSegments) {
	d.AddInStripes(step.Segments, step.Stripes)
	d.Remove = step.Remove
	d.Seen = step.Seen
	d.Delete = step.Delete
	d.Truncates = step.Truncates
}

// checkNames does the work of CommitSegments.CheckNames for a catalog of protocol 1, which does not know the name.
func (d *Draft) checkNames(view *catalog.State) error {
	if view.Protocol() >= 2 {
		return nil
	}
	err := d.change().CheckNames(view)
	d.Name = ""
	return err
}

// DeleteRows adds deletions to a draft: rows of version t, by the position of their segment, and superseded rows of the
// draft's own segments. A nil bitmap in deleted stands for all rows. For partly deleted segments it writes a deletion
// file, which lasts for one proposal. Call it at most once for a draft.
func (w *Write) DeleteRows(
	ctx context.Context,
	d *Draft,
	t *catalog.Snapshot,
	deleted map[int]*roaring.Bitmap,
	replaced map[catalog.SegmentID]*roaring.Bitmap,
) error {
	before := deletion.Files{Open: w.c.Open}
	all := map[catalog.SegmentID]deletion.Delta{}
	var from []catalog.DeletedFrom
	for _, i := range slices.Sorted(maps.Keys(deleted)) {
		seg := t.SegmentAt(i)
		gone := seg.Rows
		if deleted[i] != nil {
			gone = seg.Rows - seg.LiveRows() + int64(deleted[i].GetCardinality())
		}
		if gone == seg.Rows {
			d.RemoveSegment(seg)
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

	stripe, err := w.c.Segments.WriteDeletions(t.FileOwner(), all)
	if err != nil {
		return err
	}
	w.own(ownedFile{NewStripe: stripe, isForOneProposal: true})
	d.Delete = &catalog.DeleteRows{File: stripe.Data[0], From: from}
	d.Stripes = append(d.Stripes, stripe)
	return nil
}
