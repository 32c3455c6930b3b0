package shards

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
)

// Complete writes the replicas that an uncommitted segment lacks because its placement group changed after it was
// written, for example during a load of several hours. st is the result of Writer.Commit. Replicas on disks that left
// the group go to the trash. Complete returns the stripe with its current disks, or st itself after an error or if st
// can be committed as it is.
func (s *Store) Complete(ctx context.Context, view *catalog.State, st topology.NewStripe) (topology.NewStripe, error) {
	g, ok := view.Topology.Group(st.Group)
	if !ok || !g.Scheme.Copies() || view.Topology.IsDurable(st) {
		return st, nil
	}
	from, err := s.openPlaced(ctx, st)
	if err != nil {
		return st, err
	}
	defer from.Close()

	w := &Writer{
		store:      s,
		id:         st.ID,
		group:      g,
		kind:       freshFillLimit,
		view:       view,
		fixedGroup: true,
		copies:     make([]*replicaWriter, len(g.Slots)),
	}
	w.content = encrypt(nil, w.writeStored, 0, st.ID) // the source is encrypted already

	placed := make([]string, len(g.Slots))
	keptCopies := 0
	for slot, to := range g.Slots {
		switch {
		case slices.Contains(st.Placed, to.Disk):
			placed[slot] = to.Disk
		case to.From != "" && slices.Contains(st.Placed, to.From):
			placed[slot] = to.From  // this copy stays if the new disk fails
			w.tryBegin(slot, false) // the commit may need the node of the new disk
		default:
			w.tryBegin(slot, false)
			continue
		}
		keptCopies++
	}

	w.need.copies = max(view.Topology.CopiesNeeded(g.ID)-keptCopies, 0)
	more, err := w.copyOf(from, st.Data[0])
	if err != nil {
		return st, err
	}
	for slot, disk := range more.Placed {
		if disk != "" {
			placed[slot] = disk
		}
	}

	left := st
	left.Placed = slices.DeleteFunc(slices.Clone(st.Placed), func(disk string) bool {
		return slices.Contains(placed, disk)
	})
	_ = s.Discard(view.Index(), left) // the rest becomes garbage when the epoch is closed
	st.Placed = placed
	return st, nil
}

// openPlaced opens an uncommitted segment on any disk that it was written to.
func (s *Store) openPlaced(ctx context.Context, st topology.NewStripe) (File, error) {
	var errs []error
	for _, disk := range st.Placed {
		if disk == "" {
			continue
		}
		f, err := s.OpenOn(ctx, disk, topology.SegmentFile(st.ID), st.Data[0].Bytes)
		if err == nil {
			return f, nil
		}
		errs = append(errs, fmt.Errorf("disk %s: %w", disk, err))
	}
	return nil, errors.Join(errs...)
}

// copyOf copies an existing segment file to the writer's disks, commits the copies and verifies their hash.
func (w *Writer) copyOf(from File, want topology.Shard) (topology.NewStripe, error) {
	if _, err := io.Copy(w, io.NewSectionReader(from, 0, want.Bytes)); err != nil {
		return topology.NewStripe{}, errors.Join(err, w.Abort())
	}
	st, err := w.Commit()
	if err != nil {
		return st, err
	}
	if len(st.Data) > 0 && st.Data[0] != want {
		err := fmt.Errorf("%w: segment %s was read as %d bytes of hash %s, and was written as %d of hash %s",
			tiering.ErrCorrupt, want.Segment, st.Data[0].Bytes, st.Data[0].Hash, want.Bytes, want.Hash)
		return st, errors.Join(err, w.store.Discard(w.view.Index(), st))
	}
	return st, nil
}
