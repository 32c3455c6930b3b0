package segment

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/tiering"
)

// Durable is a durable segment that no version refers to yet.
type Durable struct {
	catalog.Segment
	Stripe topology.NewStripe
	Held   int64 // bytes of memory that its writer needed in the end
}

// NewID returns an unused segment id. The id contains the epoch, a number that is unique to this node and this
// start.
func (w *Writer) NewID() (catalog.SegmentID, error) {
	n := w.lastID.Add(1)
	if n == 0 {
		return 0, errors.New("this epoch has no more segment ids: restart the node")
	}
	return base.NewSegmentID(w.Epoch, n), nil
}

// WriteDeletions writes a durable deletion file that is not yet committed. It may use the reserve of full disks.
func (w *Writer) WriteDeletions(
	table catalog.TableID, rows map[catalog.SegmentID]deletion.Delta,
) (st topology.NewStripe, err error) {
	id, err := w.NewID()
	if err != nil {
		return st, err
	}
	file, err := w.create(table, id, tiering.ForDeletion)
	if err != nil {
		return st, storeError(err)
	}
	if err := deletion.Write(file, id, table, rows); err != nil {
		if failed := file.Abort(); failed != nil {
			w.Logger.Warn("a file of an aborted deletion stays until the next start", "segment", id, "error", failed)
		}
		return st, storeError(err)
	}
	st, err = file.Commit()
	return st, storeError(err)
}

// Uncommitted reads durable segments that the catalog does not know yet. It is not safe for concurrent use.
type Uncommitted struct {
	Entries []*catalog.Segment

	store  *shards.Store
	placed map[catalog.SegmentID][]string
	files  []shards.File
}

// Reopen returns a reader for segments. Close it when done.
func (w *Writer) Reopen(segments []Durable) *Uncommitted {
	u := &Uncommitted{store: w.Shards, placed: map[catalog.SegmentID][]string{}}
	for i, s := range segments {
		u.Entries = append(u.Entries, &segments[i].Segment)
		u.placed[s.ID] = s.Stripe.Placed
	}
	return u
}

// Open opens one of the Entries on the first disk that has it.
func (u *Uncommitted) Open(ctx context.Context, seg *catalog.Segment) (*format.Reader, error) {
	var errs []error
	for _, disk := range u.placed[seg.ID] {
		if disk == "" {
			continue
		}
		f, err := u.store.OpenOn(ctx, disk, topology.SegmentFile(seg.ID), seg.Bytes)
		if err == nil {
			u.files = append(u.files, f)
			return shards.OpenReader(u.store.Keys, seg.ID, f, f.Size())
		}
		errs = append(errs, err)
	}
	return nil, fmt.Errorf("reading the keys of segment %s: %w", seg.ID, errors.Join(errs...))
}

// Close closes the files that Open has opened.
func (u *Uncommitted) Close() {
	for _, f := range u.files {
		_ = f.Close() // it was only read
	}
}

// Discard trashes the files of stripes that will never be committed. index is the catalog index at which that is known.
func (w *Writer) Discard(stripes []topology.NewStripe, index uint64) {
	if len(stripes) == 0 {
		return
	}
	stripes = slices.Clone(stripes)
	for i, st := range stripes {
		if completed, ok := w.completed.LoadAndDelete(st.ID); ok {
			stripes[i] = completed.(topology.NewStripe)
		}
	}
	if err := w.Shards.Discard(index, stripes...); err != nil {
		w.Logger.Warn("files of a rejected commit stay until the next start", "error", err)
	}
}
