package purge

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// source is a segment to write again.
type source struct {
	id      catalog.SegmentID
	table   catalog.TableID
	reader  *format.Reader
	purged  *roaring.Bitmap
	deleted func(context.Context, *catalog.Segment) (*roaring.Bitmap, error) // returns the deleted rows of an entry
}

func (src source) isGone() bool { return int64(src.purged.GetCardinality()) == src.reader.Rows() }

// rewrite is a catalog.RewriteSegments whose files are being written.
type rewrite struct {
	*Service
	cmd     catalog.RewriteSegments
	sources []source // of cmd.Segments
	bytes   int64
	files   *commit.Write // owns cmd.Stripes
}

func (s *Service) newRewrite(p *purges.Purge) *rewrite {
	return &rewrite{
		Service: s,
		cmd:     catalog.RewriteSegments{Purge: p.ID, Epoch: s.Engine.Segments().Epoch},
		files:   s.Engine.Committer().Begin(),
	}
}

// addNewStripes adds durable stripes to the command.
func (w *rewrite) addNewStripes(stripes ...topology.NewStripe) {
	w.files.Adopt(stripes...)
	w.cmd.Stripes = append(w.cmd.Stripes, stripes...)
}

// Limits for one catalog command. After a conflict, all its files are written again.
const (
	maxStripes = 32
	maxBytes   = 64 << 20
)

// rewriteStripes replaces the stripes with purged rows. Their other segments are copied, because parity would give the
// old segments back.
func (s *Service) rewriteStripes(ctx context.Context, view *catalog.State, p *purges.Purge, d *dirty) error {
	ids := slices.Sorted(maps.Keys(d.stripes))
	for len(ids) > 0 {
		w := s.newRewrite(p)
		var err error
		for ; len(ids) > 0 && err == nil && w.cmd.Replaces < maxStripes && w.bytes < maxBytes; ids = ids[1:] {
			err = w.addStripe(ctx, view, d.stripes[ids[0]], d.rows)
		}
		if err := w.commit(ctx, err); err != nil {
			return err
		}
	}
	return nil
}

func (w *rewrite) addStripe(
	ctx context.Context, view *catalog.State, at topology.Location, rows map[catalog.SegmentID]*roaring.Bitmap,
) error {
	var sources []source
	for _, member := range at.Data {
		seg, t, isReferenced := view.TableStore.SegmentOf(member.Segment)
		if !isReferenced {
			continue
		}
		r, err := w.Engine.Readers.OpenSegment(ctx, seg)
		if err != nil {
			return err
		}
		sources = append(sources, source{seg.ID, t.ID, r, cmp.Or(rows[seg.ID], roaring.New()), w.deletedRows})
	}
	return w.add(ctx, shards.StorageClass{Tier: at.Group.Tier, Scheme: at.Group.Scheme}, sources...)
}

// add writes segments as one stripe. It writes copies instead if one segment is left, or if a disk for the stripe is
// missing.
func (w *rewrite) add(ctx context.Context, class shards.StorageClass, sources ...source) error {
	w.cmd.Replaces++
	for _, src := range sources {
		if src.isGone() {
			w.record(src, nil, topology.Shard{})
		}
	}
	sources = slices.DeleteFunc(sources, source.isGone)
	files := w.Engine.Segments().NewOutput(w.copiesOn(class.Tier))
	defer func() { w.addNewStripes(files.Stripes...) }()
	if len(sources) > 1 && w.Engine.Shards.CanStripe(w.Engine.Catalog.View(), class) {
		if err := files.BeginStripe(class, sources[0].table, sources[0].id); err != nil {
			return err
		}
	}

	for _, src := range sources {
		if err := w.write(ctx, src, files); err != nil {
			return errors.Join(err, files.Abort())
		}
	}
	return files.Seal(ctx)
}

func (w *rewrite) record(src source, next *catalog.Segment, file topology.Shard) {
	if next != nil {
		next.Bytes = file.Bytes
		next.Hash = file.Hash
	}
	w.bytes += file.Bytes
	w.sources = append(w.sources, src)
	w.cmd.Segments = append(w.cmd.Segments, catalog.Rewritten{
		Old:       src.id,
		New:       next,
		Deletions: map[catalog.SegmentID]mvcc.Deleted{},
	})
}

func (w *rewrite) copiesOn(tier string) segment.CreateFunc {
	return func(table catalog.TableID, id catalog.SegmentID) (*shards.Writer, error) {
		view := w.Engine.Catalog.View()
		file, err := w.Engine.Shards.CreateMerged(view, tier, table, id)
		if err != nil { // the storage policy moves it later
			return w.Engine.Shards.Create(view, table, id)
		}
		return file, nil
	}
}

// write writes the successor of a segment.
func (w *rewrite) write(ctx context.Context, src source, files *segment.Output) error {
	id, err := w.Engine.Segments().NewID()
	if err != nil {
		return err
	}
	to, err := files.Create(src.table, id)
	if err != nil {
		return err
	}
	next, err := segment.Rewrite(ctx, to, id, src.reader, src.purged)
	if err != nil {
		return err
	}
	file, err := files.Commit()
	w.record(src, next, file)
	return err
}

// commit writes the deletion files and replaces the segments, unless there was a failure. After a conflict with
// concurrent deletions, it tries again under a lease. It discards the files unless they may be committed.
func (w *rewrite) commit(ctx context.Context, failure error) error {
	defer w.files.End()
	if failure != nil {
		return failure
	}

	attempt := func(ctx context.Context) error {
		if err := w.writeDeletions(ctx); err != nil {
			return err
		}
		id := "rewrite " + w.Engine.Committer().NewID()
		_, err := w.files.Propose(ctx, catalog.Command{Statement: id, Change: new(w.cmd)})
		return err
	}
	return conflict.Rewrite.RetryRebuilding(ctx, attempt, w.lease)
}

// lease stops the deletions from the live segments until the commit.
func (w *rewrite) lease(ctx context.Context) error {
	view := w.Engine.Catalog.View()
	w.cmd.Lease = "purge " + w.sources[0].id.String()
	live := map[catalog.TableID][]catalog.SegmentID{}
	for _, src := range w.sources {
		if !view.TableStore.IsReferenced(src.id) {
			return fault.Errorf(fault.Conflict, "segment %s has expired", src.id)
		}
		for t, seg := range view.TableStore.AllEntries(src.id) {
			if _, dropped := view.TableByID(t.ID); dropped == nil && seg.Removed == 0 {
				live[t.ID] = append(live[t.ID], seg.ID)
			}
		}
	}
	for table, segments := range live { // without a lease, the commit may still succeed
		_, err := w.Engine.Ingester().Leases.BlockChanges(ctx, w.cmd.Lease, table, segments, 0 /* patience */)
		if err != nil {
			return err
		}
	}
	return nil
}

// writeDeletions writes a successor for each deletion file of the segments that has none yet.
func (w *rewrite) writeDeletions(ctx context.Context) error {
	view, err := w.Engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	entries := map[catalog.SegmentID]map[int]*catalog.Segment{} // by deletion file and source
	for i, r := range w.cmd.Segments {
		for _, seg := range view.TableStore.AllEntries(r.Old) {
			if _, isKnown := r.Of(seg); isKnown {
				continue
			}
			if entries[seg.DeletedFile()] == nil {
				entries[seg.DeletedFile()] = map[int]*catalog.Segment{}
			}
			entries[seg.DeletedFile()][i] = seg
		}
	}

	for _, file := range slices.Sorted(maps.Keys(entries)) {
		if err := w.writeDeletion(ctx, file, entries[file]); err != nil {
			return err
		}
	}
	return nil
}

func (w *rewrite) writeDeletion(
	ctx context.Context, old catalog.SegmentID, entries map[int]*catalog.Segment,
) (err error) {
	deltas := map[catalog.SegmentID]deletion.Delta{}
	counts := map[int]int64{}
	for i, seg := range entries {
		var d deletion.Delta
		d, counts[i], err = w.sources[i].deletedAfter(ctx, seg)
		if err != nil {
			return err
		}
		if counts[i] > 0 {
			deltas[w.cmd.Segments[i].New.ID] = d
		}
	}

	var file topology.NewStripe
	share := int64(0)
	if len(deltas) > 0 {
		file, err = w.Engine.Segments().WriteDeletions(
			w.sources[slices.Min(slices.Collect(maps.Keys(entries)))].table, deltas,
		)
		if err != nil {
			return err
		}
		w.addNewStripes(file)
		share = file.Data[0].Bytes / int64(len(deltas))
	}
	for i, rows := range counts {
		w.cmd.Segments[i].Deletions[old] = mvcc.Deleted{File: file.ID, Rows: rows, Bytes: share}
	}
	return nil
}

// deletedAfter returns the deleted rows of an entry, with the row numbers of the segment's successor.
func (src source) deletedAfter(ctx context.Context, seg *catalog.Segment) (d deletion.Delta, count int64, _ error) {
	before, err := src.deleted(ctx, seg)
	if err != nil {
		return d, 0, err
	}
	after := roaring.New()
	for row := range roaring.Values(roaring.AndNot(before, src.purged)) {
		after.Add(row - uint32(src.purged.Rank(row)))
	}
	d.Rows, err = index.NewRowNumbers(nil, after)
	return d, int64(after.GetCardinality()), err
}

// deletedRows returns the deleted rows of a segment on the disks.
func (s *Service) deletedRows(ctx context.Context, seg *catalog.Segment) (*roaring.Bitmap, error) {
	rows, err := (&deletion.Files{Open: s.Engine.Readers.OpenSegment}).Rows(ctx, seg)
	if err != nil || rows == nil {
		return roaring.New(), err
	}
	return rows.Bitmap()
}
