package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

func init() { register(&ReplaceDisk{}) }

// ReplaceDisk moves all shards of a disk directly to a new disk. The old disk may be up, down or lost. The new disk
// must be up; if Node is set, the command also adds it to that node.
type ReplaceDisk struct {
	Disk string    `json:"disk"`
	By   DiskFacts `json:"by"`
	Node string    `json:"node,omitempty"`
}

func (*ReplaceDisk) kind() changeKind { return changeKind{"replace_disk", onFollower} }

func (c *ReplaceDisk) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "disk replace", Object: c.Disk, Detail: "by " + c.By.ID}
}

// apply only records the disk replacement; the leader then moves a few placement groups at a time. If possible, the old
// disk is read until it is empty.
func (c *ReplaceDisk) apply(s *State) (Result, error) {
	old, ok := s.Topology.disks.Get(c.Disk)
	if !ok {
		return Result{}, noSuchDisk(c.Disk)
	}
	if err := c.check(s, old); err != nil {
		return Result{}, err
	}
	if c.Node != "" {
		s.Topology.attachDisk(s.time, c.Node, c.By)
	}

	next := *old
	next.ReplacedBy = c.By.ID
	state := old.State
	if state == DiskUp || state == DiskSuspect {
		state = DiskDraining
	}

	s.Topology.setDisk(s.time, &next, state, "it is replaced")
	return Result{}, nil
}

func (c *ReplaceDisk) check(s *State, old *Disk) error {
	if err := base.CheckText("disk id", c.By.ID, base.MaxIDBytes); err != nil {
		return err
	}

	by, known := s.Topology.disks.Get(c.By.ID)
	switch {
	case c.By.ID == c.Disk:
		return fault.Errorf(fault.InvalidArgument, "disk %s cannot replace itself", c.Disk).
			WithHint("mount the new disk first, or name another directory")
	case c.Node == "" && !known:
		return noSuchDisk(c.By.ID)
	case c.Node != "" && known && by.Node != c.Node:
		return fault.Errorf(fault.Conflict, "disk %s is attached to node %s", c.By.ID, s.Topology.nodeName(by.Node))
	case c.Node != "" && !s.Topology.nodeIs(c.Node, NodeUp):
		return s.Topology.checkNodeUp(c.Node)
	case !known:
		return sameTier(c.By.ID, c.By.Tier, old)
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
