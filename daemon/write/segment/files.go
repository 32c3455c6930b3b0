package segment

import (
	"context"
	"errors"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/tiering"
)

// Durable is a durable segment that no version refers to yet.
type Durable struct {
	catalog.Segment
	Stripe catalog.NewStripe
	Held   int64 // bytes of memory that its writer needed in the end
}

// NewID returns an unused segment id. The id contains the epoch, a number that is unique to this node and this
// start.
func (w *Writer) NewID() (catalog.SegmentID, error) {
	n := w.lastID.Add(1)
	if n == 0 {
		return 0, errors.New("this epoch has no more segment ids: restart the node")
	}
	return catalog.NewSegmentID(w.Epoch, n), nil
}

// WriteDeletions writes a durable deletion file that is not yet committed. It may use the reserve of full disks.
func (w *Writer) WriteDeletions(
	table catalog.TableID, rows map[catalog.SegmentID]deletion.Delta,
) (st catalog.NewStripe, err error) {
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

// Open opens an uncommitted segment on the first disk that has it. The caller must close the file.
func (w *Writer) Open(ctx context.Context, s Durable) (shards.File, error) {
	var errs []error
	for _, disk := range s.Stripe.Placed {
		if disk == "" {
			continue
		}
		f, err := w.Shards.OpenOn(ctx, disk, catalog.SegmentFile(s.ID), s.Bytes)
		if err == nil {
			return f, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// Discard trashes the files of stripes that will never be committed. index is the catalog index at which that is known.
func (w *Writer) Discard(stripes []catalog.NewStripe, index uint64) {
	for _, st := range stripes {
		if completed, ok := w.completed.LoadAndDelete(st.ID); ok {
			st = completed.(catalog.NewStripe)
		}
		if err := w.Shards.Discard(st, index); err != nil {
			w.Logger.Warn("a stripe of a rejected commit stays until the next start", "stripe", st.ID, "error", err)
		}
	}
}
