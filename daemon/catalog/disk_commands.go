package catalog

import (
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

func init() { register(&AddDisk{}, &RemoveDisk{}, &SetDiskState{}, &DescribeDisk{}, &ReplaceDisk{}) }

// AddDisk adds a disk to a node that is up.
type AddDisk struct {
	Node string             `json:"node"`
	Disk topology.DiskFacts `json:"disk"`
}

func (*AddDisk) kind() changeKind { return changeKind{"add_disk", onFollower} }

func (c *AddDisk) audit(before *State, _ Result) audit.Entry {
	return audit.Entry{Change: "disk add", Object: c.Disk.ID, Detail: "node " + before.Topology.NodeName(c.Node)}
}

func (c *AddDisk) apply(s *State) (_ Result, err error) {
	s.Topology, err = s.Topology.AddDisk(c.Node, c.Disk, s.time)
	return Result{}, err
}

// RemoveDisk removes a disk that no placement group uses.
type RemoveDisk struct {
	Disk string `json:"disk"`
}

func (*RemoveDisk) kind() changeKind { return changeKind{"remove_disk", onFollower} }

func (c *RemoveDisk) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "disk remove", Object: c.Disk}
}

func (c *RemoveDisk) apply(s *State) (_ Result, err error) {
	s.Topology, err = s.Topology.RemoveDisk(c.Disk)
	return Result{}, err
}

// SetDiskState marks a disk as up, suspect, down, draining or lost.
type SetDiskState struct {
	Disk   string             `json:"disk"`
	State  topology.DiskState `json:"state"`
	Reason string             `json:"reason,omitempty"`
}

func (*SetDiskState) kind() changeKind { return changeKind{"set_disk_state", onFollower} }

func (c *SetDiskState) audit(before *State, _ Result) audit.Entry {
	isAutomatic := len(before.by) == 0 && c.Reason != topology.OperatorSaid
	if isAutomatic && c.State != topology.DiskLost {
		return audit.Entry{}
	}
	return audit.Entry{Change: diskChanges[c.State], Object: c.Disk, Detail: c.Reason}
}

func (c *SetDiskState) apply(s *State) (_ Result, err error) {
	s.Topology, err = s.Topology.SetDiskState(c.Disk, c.State, c.Reason, s.time)
	return Result{}, err
}

// diskChanges has the audit log's name for each disk state change, such as "disk drain".
var diskChanges = map[topology.DiskState]string{
	topology.DiskUp:       "disk use",
	topology.DiskDraining: "disk drain",
	topology.DiskLost:     "disk evict",
}

// DescribeDisk changes the tier of a disk, its price, or both.
type DescribeDisk struct {
	Disk string   `json:"disk"`
	Tier string   `json:"tier,omitempty"` // "": unchanged; shards of other tiers then move to other disks
	Cost *float64 `json:"cost,omitempty"` // per TB (10^12 bytes) and month; nil: unchanged
}

func (*DescribeDisk) kind() changeKind { return changeKind{"describe_disk", onFollower} }

func (c *DescribeDisk) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "disk alter", Object: c.Disk, Detail: c.String()}
}

func (c *DescribeDisk) apply(s *State) (_ Result, err error) {
	s.Topology, err = s.Topology.DescribeDisk(c.Disk, c.Tier, c.Cost)
	return Result{}, err
}

// String returns the changed settings, such as "tier=cold cost=4".
func (c DescribeDisk) String() string {
	var changes []string
	if c.Tier != "" {
		changes = append(changes, "tier="+c.Tier)
	}
	if c.Cost != nil {
		changes = append(changes, fmt.Sprintf("cost=%v", *c.Cost))
	}
	return strings.Join(changes, " ")
}

// ReplaceDisk moves all shards of a disk directly to a new disk. The old disk may be up, down or lost. The new disk
// must be up; if Node is set, the command also adds it to that node.
type ReplaceDisk struct {
	Disk string             `json:"disk"`
	By   topology.DiskFacts `json:"by"`
	Node string             `json:"node,omitempty"`
}

func (*ReplaceDisk) kind() changeKind { return changeKind{"replace_disk", onFollower} }

func (c *ReplaceDisk) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "disk replace", Object: c.Disk, Detail: "by " + c.By.ID}
}

func (c *ReplaceDisk) apply(s *State) (_ Result, err error) {
	s.Topology, err = s.Topology.ReplaceDisk(c.Disk, c.By, c.Node, s.time)
	return Result{}, err
}
