package daemon

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/port/flight"
	"github.com/tarnlake/tarn/daemon/storage/diskcheck"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/tiering"
	"golang.org/x/sys/unix"
)

// attachDisk attaches a directory as a disk to this running node, as --disk does at startup. Attaching an existing disk
// again is not an error. The caller adds the disk to the catalog.
func (ds *disks) attachDisk(p peer.AttachDisk) (facts catalog.DiskFacts, err error) {
	if !filepath.IsAbs(p.Path) {
		return facts, fault.Errorf(fault.InvalidArgument, "the path %q of a disk is not absolute", p.Path)
	}

	if !slices.Contains(tiering.Tiers, p.Tier) {
		return facts, fault.Errorf(fault.InvalidArgument, "there is no tier %q", p.Tier)
	}

	ds.listMu.Lock()
	defer ds.listMu.Unlock()
	if err := ds.checkAttach(p); err != nil {
		return facts, err
	}

	before := ds.n.id.Disks
	if err := ds.forgetReplaced(p); err != nil {
		return facts, err
	}

	m, err := ds.n.id.AddDisk(nodedir.DiskConfig{Path: p.Path, Tier: p.Tier})
	if err != nil {
		ds.n.id.Disks = before
		return facts, withAccessHint(err, p.Path)
	}

	if m == nil {
		return ds.diskAttached(p.Path)
	}

	if err := m.RemoveLeftovers(); err != nil {
		return facts, fault.Errorf(fault.Unavailable, "removing unfinished writes: %w", err)
	}

	m.SetWatermarks(ds.n.cfg.Watermarks)
	ds.n.engine.Shards.Add(m)
	ds.n.id.WarnShared(ds.n.engine.Shards.LocalDisks())
	ds.n.wg.Go(func() { ds.n.engine.OpenScrub(m).Run(ds.n.background) })
	ds.n.cfg.Logger.Info("a disk was attached", "disk", m.ID(), "path", p.Path, "instead", p.Instead)
	return ds.facts(m)
}

// checkAttach rejects a directory, before anything is changed, if it does not exist (a typo, or an unmounted disk), is
// too small, or is a disk of another node.
func (ds *disks) checkAttach(p peer.AttachDisk) error {
	space, err := tiering.OSFS{}.Space(p.Path)
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "%s cannot be a disk of the node: %w", p.Path, err).
			WithHint("mount the disk and make an empty directory on it")
	}
	if dir, err := filepath.EvalSymlinks(p.Path); err == nil && !ds.isListed(p.Path) {
		if owner := nodedir.Enclosing(filepath.Dir(dir)); owner != "" {
			return fault.Errorf(fault.Conflict,
				"%s cannot be a disk, because it is inside the node directory or disk %s", p.Path, owner).
				WithHint("mount the disk elsewhere and make an empty directory on it")
		}
	}
	if err := flight.CheckReplacementSize(p.Instead, p.Needs, space.Total); err != nil {
		return err
	}
	m, err := tiering.Mount(tiering.OSFS{}, p.Path, ds.n.id.Cluster)
	if err != nil {
		return nil // AddDisk returns the error
	}
	return ds.n.engine.Catalog.View().Topology.CheckAttach(ds.n.id.Node, m.ID())
}

func (ds *disks) isListed(path string) bool {
	return slices.ContainsFunc(ds.n.id.Disks, func(d nodedir.DiskEntry) bool {
		return nodedir.Absolute(ds.n.cfg.Dir, d.Path) == path
	})
}

// forgetReplaced removes the replaced disk from this node if the new disk is mounted at the same path. The node may not
// have noticed the swap yet.
func (ds *disks) forgetReplaced(p peer.AttachDisk) error {
	i := slices.IndexFunc(ds.n.id.Disks, func(d nodedir.DiskEntry) bool {
		return nodedir.Absolute(ds.n.cfg.Dir, d.Path) == p.Path && d.ID == p.Instead
	})
	if i < 0 {
		return nil
	}

	m, err := tiering.Mount(tiering.OSFS{}, p.Path, ds.n.id.Cluster)
	switch {
	case err == nil && m.ID() == p.Instead: // the disk itself is there
		return nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fault.Errorf(fault.Conflict, "%w", err).
			WithHint("use an empty directory; the existing files were left unchanged")
	}

	if err := ds.reportGone(p.Instead); err != nil {
		return err
	}

	ds.n.engine.Detach(p.Instead)
	ds.n.id.UnlockDisk(p.Path)
	ds.n.id.Disks = slices.Delete(slices.Clone(ds.n.id.Disks), i, i+1)
	return nil // AddDisk saves the list
}

// reportGone marks a disk as down in the catalog, so that nobody relies on its shards.
func (ds *disks) reportGone(disk string) error {
	d, ok := ds.n.engine.Catalog.View().Topology.Disk(disk)
	if !ok || d.State == catalog.DiskDown || d.State == catalog.DiskLost {
		return nil
	}
	ctx, cancel := context.WithTimeout(ds.n.background, goneTime)
	defer cancel()
	return ds.n.engine.Must(ctx, catalog.Command{Change: &catalog.SetDiskState{
		Disk:   disk,
		State:  catalog.DiskDown,
		Reason: "another disk is at its path",
	}})
}

// goneTime is the time limit for marking a swapped-out disk as down in the catalog.
const goneTime = 10 * time.Second

// forgetRemoved deletes disks from node.json that were removed from the cluster, because the next start would add them
// again. seen collects the disks that the catalog has ever listed.
func (ds *disks) forgetRemoved(view *catalog.State, seen map[string]bool) {
	ds.listMu.Lock()
	defer ds.listMu.Unlock()
	stay := slices.DeleteFunc(slices.Clone(ds.n.id.Disks), func(d nodedir.DiskEntry) bool {
		_, known := view.Topology.Disk(d.ID)
		seen[d.ID] = seen[d.ID] || known
		return !known && seen[d.ID]
	})
	if len(stay) == len(ds.n.id.Disks) || len(stay) == 0 {
		return
	}

	before := ds.n.id.Disks
	ds.n.id.Disks = stay
	if err := ds.n.id.Write(ds.n.cfg.Dir); err != nil {
		ds.n.id.Disks = before // the next call tries again
		ds.n.cfg.Logger.Warn("a removed disk is still in node.json", "error", err)
		return
	}

	for _, d := range before {
		if !slices.Contains(stay, d) {
			if m, mounted := ds.n.engine.Shards.LocalDisk(d.ID); mounted {
				ds.n.engine.Checkpoints.Drop(m)
			}
			ds.n.id.UnlockDisk(nodedir.Absolute(ds.n.cfg.Dir, d.Path)) // so that it can be unmounted
		}
	}

	ds.n.cfg.Logger.Info("removed disks were deleted from node.json", "left", len(stay))
}

// diskAttached returns the id, tier and size of the disk mounted at a path.
func (ds *disks) diskAttached(path string) (facts catalog.DiskFacts, err error) {
	for _, m := range ds.n.engine.Shards.LocalDisks() {
		if m.Dir() == path && m.Check() == nil {
			return ds.facts(m)
		}
	}
	i := slices.IndexFunc(ds.n.id.Disks, func(d nodedir.DiskEntry) bool {
		return nodedir.Absolute(ds.n.cfg.Dir, d.Path) == path
	})
	return facts, fault.Errorf(fault.Conflict, "%s is the path of disk %s, which is missing",
		path, ds.n.id.Disks[i].ID).
		WithHint("to replace it with the new disk: tarn disk replace %s %s", ds.n.id.Disks[i].ID, path)
}

// facts returns a local disk's id, tier and size. A disk that the cluster already knows keeps its tier, whatever the
// node was started with.
func (ds *disks) facts(m *tiering.Disk) (catalog.DiskFacts, error) {
	facts, err := ds.n.id.DiskFacts(m)
	if err != nil {
		return facts, err
	}
	if d, known := ds.n.engine.Catalog.View().Topology.Disk(m.ID()); known {
		facts.Tier = d.Tier
	}
	return facts, nil
}

// registration returns the command that registers the node with its addresses and disks
// when it starts.
func (ds *disks) registration() (*catalog.RegisterNode, error) {
	reg := &catalog.RegisterNode{
		Node:      ds.n.id.Node,
		Name:      ds.n.cfg.Name,
		Version:   ds.n.cfg.Version,
		Zone:      ds.n.cfg.Zone,
		Protocols: ds.n.cfg.Protocols,
		NoMerge:   ds.n.cfg.NoMerge,
	}
	reg.Kafka = ds.n.broker.address
	if w := ds.n.network; w != nil {
		reg.Address = w.address
		reg.Gossip = w.gossip.Addr()
	}
	for _, m := range ds.n.engine.Shards.LocalDisks() {
		facts, err := ds.facts(m)
		if err != nil {
			return nil, err
		}
		reg.Disks = append(reg.Disks, facts)
	}
	return reg, nil
}

// disks watches a node's disks, attaches new disks, and caches the fill level and latency of remote disks. It is safe
// for concurrent use.
type disks struct {
	n *Node

	fills        atomic.Pointer[map[string]tiering.Fill]  // fill levels of remote disks
	slow         atomic.Pointer[map[string]bool]          // slow remote disks
	syncTimes    sync.Map                                 // fsync latency (time.Duration) by disk; 0: unknown
	warnedAt     sync.Map                                 // last seen tiering.Fill by local disk
	latencies    diskcheck.Latencies                      // tracks which local disks are slow
	logLatencies atomic.Pointer[map[string]time.Duration] // Raft log write latency by node
	slowLog      atomic.Pointer[error]                    // why this node should not lead
	listMu       sync.Mutex                               // held while the list of disks changes
}

// withAccessHint adds the remedy to an error about a directory that the node may not write.
func withAccessHint(err error, path string) error {
	switch {
	case errors.Is(err, unix.EACCES):
		return fault.FromError(err).WithHint(
			"give the directory to the node's user, as in: sudo install -d -o tarn -g tarn %s", path,
		)
	case errors.Is(err, unix.EROFS):
		return fault.FromError(err).WithHint(
			"mount it writable; with systemd, also add it to ReadWritePaths: sudo systemctl edit tarn",
		)
	}
	return err
}
