package topology

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// ReplaceDisk only records that a disk replaces another; the leader then moves a few placement groups at a time. If
// possible, the old disk is read until it is empty. Unless node is "", the new disk is also added to that node.
func (top Topology) ReplaceDisk(id string, by DiskFacts, node string, now time.Time) (Topology, error) {
	old, ok := top.disks.Get(id)
	if !ok {
		return top, noSuchDisk(id)
	}
	if err := top.checkReplacement(old, by, node); err != nil {
		return top, err
	}
	if node != "" {
		top.attachDisk(now, node, by)
	}

	next := *old
	next.ReplacedBy = by.ID
	state := old.State
	if state == DiskUp || state == DiskSuspect {
		state = DiskDraining
	}
	top.setDisk(now, &next, state, "it is replaced")
	return top, nil
}

func (top *Topology) checkReplacement(old *Disk, facts DiskFacts, node string) error {
	if err := base.CheckText("disk id", facts.ID, base.MaxIDBytes); err != nil {
		return err
	}

	by, known := top.disks.Get(facts.ID)
	switch {
	case facts.ID == old.ID:
		return fault.Errorf(fault.InvalidArgument, "disk %s cannot replace itself", old.ID).
			WithHint("mount the new disk first, or name another directory")
	case node == "" && !known:
		return noSuchDisk(facts.ID)
	case node != "" && known && by.Node != node:
		return fault.Errorf(fault.Conflict, "disk %s is attached to node %s", by.ID, top.NodeName(by.Node))
	case node != "" && !top.nodeIs(node, NodeUp):
		return top.checkNodeUp(node)
	case !known:
		return sameTier(facts.ID, facts.Tier, old)
	case by.State != DiskUp:
		return fault.Errorf(fault.Conflict, "disk %s is %s: it cannot take new shards", by.ID, by.State).
			WithHint("tarn disk use %s", by.ID)
	}
	return sameTier(by.ID, by.Tier, old)
}

func sameTier(id, tier string, old *Disk) error {
	if tier != old.Tier {
		return fault.Errorf(fault.Conflict, "disk %s is in tier %s, but %s is in tier %s", id, tier, old.ID, old.Tier)
	}
	return nil
}
