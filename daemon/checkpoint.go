package daemon

import (
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/tiering"
)

// secondDeviceTest returns a function that reports whether a disk is on another device than the Raft log. It examines
// each disk once, because every commit calls it. An unknown device counts as another one, which only costs a journal.
func (n *Node) secondDeviceTest() func(*tiering.Disk) bool {
	var results sync.Map
	return func(m *tiering.Disk) bool {
		if isSecond, ok := results.Load(m); ok {
			return isSecond.(bool)
		}
		log := n.cfg.DeviceOf(nodedir.RaftDir(n.cfg.Dir)) // known whenever the log can be written
		isSecond := log != "" && n.cfg.DeviceOf(m.Dir()) != log
		results.Store(m, isSecond)
		return isSecond
	}
}

// rejectOldCatalog fails the start if this node is the only Raft voter and its disks hold newer data than its catalog,
// because those commits would be lost.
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

	r, err := replica.Inspect(n.keys.Keys, nodedir.RaftDir(n.cfg.Dir), disks...)
	if err != nil || r.State == nil || !r.SoleVoter(n.id.Node) {
		return nil // opening the catalog returns the error
	}
	return n.oldCatalogError(recovery.AheadOf(r.State, disks))
}

// oldCatalogError returns the error for a stale catalog. newer describes the newer data that was found; if it is
// nil, the result is nil.
func (n *Node) oldCatalogError(newer error) error {
	if newer == nil {
		return nil
	}
	return fault.Errorf(fault.Conflict,
		"the catalog of this node is an older copy that lacks acknowledged rows: %w", newer).
		WithHint("nothing was changed; %s restores a newer checkpoint and lists the later rows",
			n.commandLine("tarn recover --from-disks"))
}
