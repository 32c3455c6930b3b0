package repair

import (
	"context"
	"errors"
	"io"
	"iter"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
)

// canRebuild reports whether a shard can be rebuilt from other shards that can be read
// now.
func canRebuild(view *catalog.State, at topology.Location, slot int) bool {
	unread := at.Unread(view.Topology.Readable)
	others := unread.Len()
	if unread.Has(slot) {
		others--
	}
	return others < at.Group.Scheme.Parity
}

// tooFewReadable reports whether a stripe has too few readable shards to rebuild a missing shard.
func tooFewReadable(view *catalog.State, at topology.Location) bool {
	return at.Unread(view.Topology.Readable).Len() > at.Group.Scheme.Parity
}

// search yields a rebuild method for each disk that has a shard although the catalog does not expect it there, such as
// a lost disk that has returned after its shards were reassigned. Only the right hash counts. An unreachable disk is
// included, because it may have the shard; its method fails with ErrUnreachable.
func (r *Rebuilder) search(ctx context.Context, view *catalog.State, shard stripeShard) iter.Seq[rebuildMethod] {
	return func(yield func(rebuildMethod) bool) {
		for _, d := range view.Topology.Disks() {
			n, ok := view.Topology.Node(d.Node)
			isOnline := ok && n.State == topology.NodeUp && d.State != topology.DiskDown
			if !isOnline || d.ID == shard.disk() {
				continue
			}
			f, err := r.Shards.OpenOn(ctx, d.ID, shard.file(), shard.expectedShard().Bytes)
			if err != nil && !errors.Is(err, shards.ErrUnreachable) {
				continue
			}
			if err == nil {
				f.Close() // read-only
			}
			copyFromDisk := func(ctx context.Context, shard stripeShard, to io.Writer) error {
				return r.copyFrom(ctx, d.ID, shard, to)
			}
			if !yield(copyFromDisk) {
				return
			}
		}
	}
}
