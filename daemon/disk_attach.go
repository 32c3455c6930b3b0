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
	"github.com/tarnlake/tarn/daemon/admin"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/storage/diskcheck"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
	"golang.org/x/sys/unix"
)

// attachDisk attaches a directory as a disk to this running node, as --disk does at startup. Attaching an existing disk
// again is not an error. The caller adds the disk to the catalog.
func (dm *diskManager) attachDisk(p peer.AttachDisk) (facts topology.DiskFacts, err error) {
	if !filepath.IsAbs(p.Path) {
		return facts, fault.Errorf(fault.InvalidArgument, "the path %q of a disk is not absolute", p.Path)
	}

	if !slices.Contains(disktier.Names, p.Tier) {
		return facts, fault.Errorf(fault.InvalidArgument, "there is no tier %q", p.Tier)
	}

	dm.listMu.Lock()
	defer dm.listMu.Unlock()
	if err := dm.checkAttach(p); err != nil {
		return facts, err
	}

	before := dm.n.id.Disks
	if err := dm.forgetReplaced(p); err != nil {
		return facts, err
	}

	m, err := dm.n.id.AddDisk(nodedir.DiskConfig{Path: p.Path, Tier: p.Tier})
	if err != nil {
		dm.n.id.Disks = before
		return facts, withAccessHint(err, p.Path)
	}

	if m == nil {
		return dm.diskAttached(p.Path)
	}

	if err := m.RemoveLeftovers(); err != nil {
		return facts, fault.Errorf(fault.Unavailable, "removing unfinished writes: %w", err)
	}

	m.SetWatermarks(dm.n.cfg.Watermarks)
	dm.n.engine.Shards.Add(m)
	dm.n.id.WarnShared(dm.n.engine.Shards.LocalDisks())
	dm.n.wg.Go(func() { dm.n.engine.OpenScrub(m).Run(dm.n.background) })
	dm.n.cfg.Logger.Info("a disk was attached", "disk", m.ID(), "path", p.Path, "instead", p.Instead)
	return dm.facts(m)
}

// checkAttach rejects a directory, before anything is changed, if it does not exist (a typo, or an unmounted disk), is
// too small, or is a disk of another node.
func (dm *diskManager) checkAttach(p peer.AttachDisk) error {
	space, err := tiering.Host.Space(p.Path)
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "%s cannot be a disk of the node: %w", p.Path, err).
			WithHint("mount the disk and make an empty directory on it")
	}

	if dir, err := filepath.EvalSymlinks(p.Path); err == nil && !dm.isListed(p.Path) {
		if owner := nodedir.Enclosing(filepath.Dir(dir)); owner != "" {
			return fault.Errorf(fault.Conflict,
				"%s cannot be a disk, because it is inside the node directory or disk %s", p.Path, owner).
				WithHint("mount the disk elsewhere and make an empty directory on it")
		}
	}

	if err := admin.CheckReplacementSize(p.Instead, p.Needs, space.Total); err != nil {
		return err
	}
	m, err := tiering.Mount(tiering.Host, p.Path, dm.n.id.Cluster)
	if err != nil {
		return nil // AddDisk returns the error
	}
	return dm.n.engine.Catalog.View().Topology.CheckAttach(dm.n.id.Node, m.ID())
}

func (dm *diskManager) isListed(path string) bool {
	return slices.ContainsFunc(dm.n.id.Disks, func(d nodedir.DiskEntry) bool {
		return nodedir.Absolute(dm.n.cfg.Dir, d.Path) == path
	})
}

// forgetReplaced removes the replaced disk from this node if the new disk is mounted at the same path. The node may not
// have noticed the swap yet.
func (dm *diskManager) forgetReplaced(p peer.AttachDisk) error {
	i := slices.IndexFunc(dm.n.id.Disks, func(d nodedir.DiskEntry) bool {
		return nodedir.Absolute(dm.n.cfg.Dir, d.Path) == p.Path && d.ID == p.Instead
	})
	if i < 0 {
		return nil
	}

	m, err := tiering.Mount(tiering.Host, p.Path, dm.n.id.Cluster)
	switch {
	case err == nil && m.ID() == p.Instead: // the disk itself is there
		return nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fault.Errorf(fault.Conflict, "%w", err).
			WithHint("use an empty directory; the existing files were left unchanged")
	}

	if err := dm.reportGone(p.Instead); err != nil {
		return err
	}

	dm.n.engine.Detach(p.Instead)
	dm.n.id.UnlockDisk(p.Path)
	dm.n.id.Disks = slices.Delete(slices.Clone(dm.n.id.Disks), i, i+1)
	return nil // AddDisk saves the list
}

// reportGone marks a disk as down in the catalog, so that nobody relies on its shards.
func (dm *diskManager) reportGone(disk string) error {
	d, ok := dm.n.engine.Catalog.View().Topology.Disk(disk)
	if !ok || d.State == topology.DiskDown || d.State == topology.DiskLost {
		return nil
	}

	ctx, cancel := context.WithTimeout(dm.n.background, goneTime)
	defer cancel()
	return dm.n.engine.Must(ctx, catalog.Command{Change: &catalog.SetDiskState{
		Disk:   disk,
		State:  topology.DiskDown,
		Reason: "another disk is at its path",
	}})
}

// goneTime is the time limit for marking a swapped-out disk as down in the catalog.
const goneTime = 10 * time.Second

// forgetRemoved deletes disks from node.json that were removed from the cluster, because the next start would add them
// again. seen collects the disks that the catalog has ever listed.
func (dm *diskManager) forgetRemoved(view *catalog.State, seen map[string]bool) {
	dm.listMu.Lock()
	defer dm.listMu.Unlock()

	stay := slices.DeleteFunc(slices.Clone(dm.n.id.Disks), func(d nodedir.DiskEntry) bool {
		_, known := view.Topology.Disk(d.ID)
		seen[d.ID] = seen[d.ID] || known
		return !known && seen[d.ID]
	})
	if len(stay) == len(dm.n.id.Disks) || len(stay) == 0 {
		return
	}

	before := dm.n.id.Disks
	dm.n.id.Disks = stay
	if err := dm.n.id.Write(dm.n.cfg.Dir); err != nil {
		dm.n.id.Disks = before // the next call tries again
		dm.n.cfg.Logger.Warn("a removed disk is still in node.json", "error", err)
		return
	}

	for _, d := range before {
		if slices.Contains(stay, d) {
			continue
		}
		if m, mounted := dm.n.engine.Shards.LocalDisk(d.ID); mounted {
			dm.n.engine.Checkpoints.Drop(m)
			dm.n.engine.Detach(d.ID)
		}
		dm.n.id.UnlockDisk(nodedir.Absolute(dm.n.cfg.Dir, d.Path)) // so that it can be unmounted
	}

	dm.n.cfg.Logger.Info("removed disks were deleted from node.json", "left", len(stay))
}

// releaseIfFailed closes the files and the lock of a failed disk, so that it can be unmounted. It is still read, until
// another node of the machine takes it.
func (dm *diskManager) releaseIfFailed(m *tiering.Disk) {
	if m.Suspect() == nil {
		return
	}
	dm.listMu.Lock()
	defer dm.listMu.Unlock()
	if attached, _ := dm.n.engine.Shards.LocalDisk(m.ID()); attached != m { // the lock at its path is another disk's
		return
	}

	if dm.n.id.UnlockDisk(m.Dir()) {
		dm.n.engine.Readers.CloseFiles()
	}
	if d, known := dm.n.engine.Catalog.View().Topology.Disk(m.ID()); known && d.Node != dm.n.id.Node {
		dm.n.engine.Detach(m.ID())
	}
}

// diskAttached returns the id, tier and size of the disk mounted at a path.
func (dm *diskManager) diskAttached(path string) (facts topology.DiskFacts, err error) {
	for _, m := range dm.n.engine.Shards.LocalDisks() {
		if m.Dir() != path || m.Check() != nil {
			continue
		}
		if err := m.Suspect(); err != nil {
			return facts, admin.NeedsRestart(m.ID(), dm.n.cfg.Name, err.Error())
		}
		return dm.facts(m)
	}
	i := slices.IndexFunc(dm.n.id.Disks, func(d nodedir.DiskEntry) bool {
		return nodedir.Absolute(dm.n.cfg.Dir, d.Path) == path
	})
	missing := dm.n.id.Disks[i].ID
	return facts, fault.Errorf(fault.Conflict, "%s is the path of disk %s, which is missing", path, missing).
		WithHint("to replace it with the new disk: tarn disk replace %s %s", missing, path)
}

// facts returns a local disk's id, tier and size. A disk that the cluster already knows keeps its tier, whatever the
// node was started with.
func (dm *diskManager) facts(m *tiering.Disk) (topology.DiskFacts, error) {
	facts, err := dm.n.id.DiskFacts(m)
	if err != nil {
		return facts, err
	}
	if d, known := dm.n.engine.Catalog.View().Topology.Disk(m.ID()); known {
		facts.Tier = d.Tier
	}
	return facts, nil
}

// registration returns the command that registers the node with its addresses and disks
// when it starts.
func (dm *diskManager) registration() (*catalog.RegisterNode, error) {
	reg := &catalog.RegisterNode{
		Node:      dm.n.id.Node,
		Name:      dm.n.cfg.Name,
		Version:   dm.n.cfg.Version,
		Zone:      dm.n.cfg.Zone,
		Protocols: dm.n.cfg.Protocols,
		NoMerge:   dm.n.cfg.NoMerge,
		Kafka:     dm.n.broker.address,
	}
	if w := dm.n.network; w != nil {
		reg.Address = w.address
		reg.Gossip = w.gossip.Addr()
	}
	for _, m := range dm.n.engine.Shards.LocalDisks() {
		facts, err := dm.facts(m)
		if err != nil {
			return nil, err
		}
		reg.Disks = append(reg.Disks, facts)
	}
	return reg, nil
}

// diskManager watches a node's disks, attaches new disks, and caches the fill level and latency of remote disks. It is
// safe for concurrent use.
type diskManager struct {
	n *Node

	fills        atomic.Pointer[map[string]tiering.Fill]  // fill levels of remote disks
	short        atomic.Pointer[map[string]bool]          // remote disks that are short of space
	slow         atomic.Pointer[map[string]bool]          // slow remote disks
	syncTimes    sync.Map                                 // fsync latency (time.Duration) by disk; 0: unknown
	idleSince    sync.Map                                 // time.Time of the last access by idle local disk
	warnedAt     sync.Map                                 // last seen tiering.Fill by local disk
	latencies    diskcheck.Latencies                      // tracks which local disks are slow
	logLatencies atomic.Pointer[map[string]time.Duration] // Raft log write latency by node
	slowLog      atomic.Pointer[error]                    // why this node should not lead
	lacksFiles   atomic.Bool                              // the last probe got no file descriptor
	listMu       sync.Mutex                               // held while the list of disks changes
}

// withAccessHint adds the remedy to an error about a directory that the node may not write.
func withAccessHint(err error, path string) error {
	switch {
	case errors.Is(err, unix.EACCES):
		return fault.FromError(err).
			WithHint("give the directory to the node's user, as in: sudo install -d -o tarn -g tarn %s", path)
	case errors.Is(err, unix.EROFS):
		return fault.FromError(err).
			WithHint("mount it writable; with systemd, also add it to ReadWritePaths: sudo systemctl edit tarn")
	}
	return err
}
