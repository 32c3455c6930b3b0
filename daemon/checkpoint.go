package daemon

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering"
)

// defaultCheckpointEvery is the default interval between catalog checkpoints.
const defaultCheckpointEvery = 5 * time.Minute

// checkpointDisks is how many of a node's disks get a catalog checkpoint.
const checkpointDisks = 3

// checkpointJob writes a catalog checkpoint to this node's disks if the catalog has changed.
func (n *Node) checkpointJob() job.Job {
	every := n.cfg.CheckpointEvery
	written := uint64(0)
	return job.Job{Name: "checkpoint", Every: every, Retry: retry.Policy{Delay: every / 8, MaxDelay: every}, Run: func(context.Context) error {
		view := n.engine.Catalog.View()
		if view.Index() <= written {
			return nil
		}
		if err := n.checkpoint(view); err != nil {
			return err
		}
		written = view.Index()
		return nil
	}}
}

// saveCheckpoint writes a catalog checkpoint to this node's disks now. After a failure, the periodic checkpoint job tries
// again.
func (n *Node) saveCheckpoint() {
	if err := n.checkpoint(n.engine.Catalog.View()); err != nil {
		n.cfg.Logger.Warn("writing a checkpoint of the catalog", "error", err)
	}
}

// checkpoint writes a catalog state, without its secret keys, to up to three local disks, skipping disks that are being
// removed. It fails only if no disk accepts the checkpoint.
func (n *Node) checkpoint(view *catalog.State) error {
	view = view.ForDisks()
	kept := 0
	errs := []error{errors.New("no disk of the node accepts the checkpoint")}
	leaves := func(m *tiering.Disk) bool {
		d, known := view.Topology.Disk(m.ID())
		return known && d.Leaves() || !known && len(view.Topology.Disks()) > 0 // it was removed
	}
	staying, leaving := split(n.engine.Shards.LocalDisks(), leaves)
	if len(staying) == 0 {
		return nil // the node is being removed; the others have the catalog
	}

	for _, m := range staying {
		if kept == checkpointDisks {
			break
		}
		if err := m.PutCheckpoint(recovery.CheckpointName(view), func(w io.Writer) error { return view.Encode(w) }); err != nil {
			errs = append(errs, err)
			continue
		}
		kept++
	}

	if kept == 0 {
		return errors.Join(errs...)
	}

	for _, m := range leaving {
		if err := m.DropCheckpoints(); err != nil {
			n.cfg.Logger.Warn("cannot delete the catalog checkpoint from a disk that is being removed", "disk", m.ID(), "path", m.Dir(), "error", err)
		}
	}

	return nil
}

// split returns the disks for which pick is false, and those for which it is true.
func split(disks []*tiering.Disk, pick func(*tiering.Disk) bool) (others, picked []*tiering.Disk) {
	for _, m := range disks {
		if pick(m) {
			picked = append(picked, m)
		} else {
			others = append(others, m)
		}
	}
	return others, picked
}

// rejectOldCatalog fails the start if this node is the only Raft voter and its disks hold newer data than its catalog, because
// those commits would be lost.
func (n *Node) rejectOldCatalog(disks []*tiering.Disk) error {
	last := replica.LastEntry(nodedir.RaftDir(n.cfg.Dir))
	newest := uint64(0)
	for _, m := range disks {
		if _, index, ok := recovery.NewestName(m); ok {
			newest = max(newest, index)
		}
	}
	if last == 0 || newest <= last {
		return nil
	}
	r, err := replica.Inspect(nodedir.RaftDir(n.cfg.Dir))
	if err != nil || r.State == nil || !r.SoleVoter(n.id.Node) {
		return nil // opening the catalog returns the error
	}
	return n.oldCatalogError(recovery.AheadOf(r.State, disks))
}

// oldCatalogError returns the error for a stale catalog. something describes the newer data that was found; if it is nil, the
// result is nil.
func (n *Node) oldCatalogError(something error) error {
	if something == nil {
		return nil
	}
	return fault.Errorf(fault.Conflict, "the catalog of this node is an older copy that lacks acknowledged rows: %w", something).
		WithHint("nothing was changed; tarn recover --from-disks --dir %s recovers these rows", n.cfg.Dir)
}
