package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering/disktier"
)

func init() { register(&AddDisk{}, &RemoveDisk{}, &SetDiskState{}, &DescribeDisk{}) }

// DiskFacts is a disk's id, tier and size, as its node reports them.
type DiskFacts struct {
	ID    string `json:"id"` // UUID in the disk's header
	Tier  string `json:"tier"`
	Bytes int64  `json:"bytes"`
}

// AddDisk adds a disk to a node that is up.
type AddDisk struct {
	Node string    `json:"node"`
	Disk DiskFacts `json:"disk"`
}

func (*AddDisk) kind() changeKind { return changeKind{"add_disk", onFollower} }

func (c *AddDisk) audit(before *State, _ Result) audit.Entry {
	return audit.Entry{Change: "disk add", Object: c.Disk.ID, Detail: "node " + before.Topology.nodeName(c.Node)}
}

func (c *AddDisk) apply(s *State) (Result, error) {
	if err := s.Topology.checkNodeUp(c.Node); err != nil {
		return Result{}, err
	}
	if err := base.CheckText("disk id", c.Disk.ID, base.MaxIDBytes); err != nil {
		return Result{}, err
	}
	if err := s.Topology.CheckAttach(c.Node, c.Disk.ID); err != nil {
		return Result{}, err
	}
	s.Topology.attachDisk(s.time, c.Node, c.Disk)
	return Result{}, nil
}

// RemoveDisk removes a disk that no placement group uses.
type RemoveDisk struct {
	Disk string `json:"disk"`
}

func (*RemoveDisk) kind() changeKind { return changeKind{"remove_disk", onFollower} }

func (c *RemoveDisk) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "disk remove", Object: c.Disk}
}

func (c *RemoveDisk) apply(s *State) (Result, error) {
	if _, ok := s.Topology.disks.Get(c.Disk); !ok {
		return Result{}, noSuchDisk(c.Disk)
	}
	if groups := s.Topology.groupsOn(c.Disk); len(groups) > 0 {
		return Result{}, fault.Errorf(fault.Conflict, "disk %s still has slots in %s",
			c.Disk, fault.Count(len(groups), "placement group")).
			WithHint("tarn disk drain %s", c.Disk)
	}
	collections.Edit(&s.Topology.disks).Delete(c.Disk)
	return Result{}, nil
}

// SetDiskState marks a disk as up, suspect, down, draining or lost.
type SetDiskState struct {
	Disk   string    `json:"disk"`
	State  DiskState `json:"state"`
	Reason string    `json:"reason,omitempty"`
}

func (*SetDiskState) kind() changeKind { return changeKind{"set_disk_state", onFollower} }

func (c *SetDiskState) audit(before *State, _ Result) audit.Entry {
	isAutomatic := len(before.by) == 0 && c.Reason != OperatorSaid
	if isAutomatic && c.State != DiskLost {
		return audit.Entry{}
	}
	return audit.Entry{Change: diskChanges[c.State], Object: c.Disk, Detail: c.Reason}
}

func (c *SetDiskState) apply(s *State) (Result, error) {
	d, ok := s.Topology.disks.Get(c.Disk)
	if !ok {
		return Result{}, noSuchDisk(c.Disk)
	}
	if !c.State.isValid() {
		return Result{}, fault.Errorf(fault.InvalidArgument, "invalid disk state %q", c.State)
	}

	next := *d
	next.LostWithNode = false
	switch c.State {
	case DiskUp:
		next.ReplacedBy = ""
		next.Drains = false
	case DiskDraining:
		next.Drains = true
	}

	s.Topology.setDisk(s.time, &next, c.State, c.Reason)
	switch {
	case c.State == DiskLost && d.State != DiskLost:
		s.Topology.markDiskMissing(d.ID)
	case c.State != DiskLost && d.State == DiskLost:
		s.Topology.readmitIncomplete() // the disk may have shards that could not be rebuilt
	}

	return Result{}, nil
}

// diskChanges has the audit log's name for each disk state change, such as "disk drain".
var diskChanges = map[DiskState]string{DiskUp: "disk use", DiskDraining: "disk drain", DiskLost: "disk evict"}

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

func (c *DescribeDisk) apply(s *State) (Result, error) {
	d, ok := s.Topology.disks.Get(c.Disk)
	if !ok {
		return Result{}, noSuchDisk(c.Disk)
	}
	if c.Cost != nil && !(*c.Cost >= 0 && *c.Cost <= 1e9) { // also rejects NaN
		return Result{}, fault.Errorf(fault.InvalidArgument, "invalid disk cost %v per TB and month", *c.Cost)
	}
	if c.Tier != "" && !slices.Contains(disktier.Names, c.Tier) {
		return Result{}, fault.Errorf(fault.InvalidArgument, "unknown tier %q; want %s",
			c.Tier, strings.Join(disktier.Names, ", "))
	}
	next := *d
	next.Tier = cmp.Or(c.Tier, d.Tier)
	if c.Cost != nil {
		next.Cost = *c.Cost
	}
	collections.Edit(&s.Topology.disks).Set(d.ID, &next)
	return Result{}, nil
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

// CheckAttach returns fault.Conflict if the disk is attached to another node that is up.
func (top *Topology) CheckAttach(node, disk string) error {
	d, ok := top.disks.Get(disk)
	if !ok || d.Node == node {
		return nil
	}
	if top.nodeIs(d.Node, NodeUp) && d.State != DiskDown {
		return fault.Errorf(fault.Conflict, "disk %s is attached to node %s, which is up: this disk is a copy",
			disk, top.nodeName(d.Node)).
			WithHint("remove one of the two disks, or stop that node if the disk has moved")
	}
	return nil
}

// attachDisk adds a disk to a node, or updates a known disk that the node has found again, which is then no longer
// down.
func (top *Topology) attachDisk(now time.Time, node string, facts DiskFacts) {
	d, known := top.disks.Get(facts.ID)
	if !known {
		d = &Disk{ID: facts.ID, State: DiskUp, Since: now}
	}

	next := *d
	next.Node = node
	if !known { // otherwise only DescribeDisk changes the tier
		next.Tier = facts.Tier
	}
	next.Bytes = facts.Bytes
	if d.State == DiskDown || d.State == DiskSuspect || d.LostWithNode {
		next.State = DiskUp
		next.Reason = ""
		next.Since = now
		next.LostWithNode = false
	}

	switch {
	case next.State == DiskUp && next.ReplacedBy != "":
		next.State = DiskDraining
		next.Reason = "it is replaced"
	case next.State == DiskUp && next.Drains:
		next.State = DiskDraining
		next.Reason = OperatorSaid
	}

	collections.Edit(&top.disks).Set(next.ID, &next)
	if d.State == DiskLost { // its slots have moved to other disks
		top.readmitIncomplete()
		return
	}

	for _, g := range top.groupsOn(next.ID) { // the disk may have shards that could not be rebuilt
		top.readmit(g)
	}
}

func (top *Topology) setDisk(now time.Time, d *Disk, state DiskState, reason string) {
	next := *d
	if next.State != state {
		next.Since = now
	}
	next.State = state
	next.Reason = reason
	collections.Edit(&top.disks).Set(next.ID, &next)
}

func noSuchDisk(id string) error {
	return fault.Errorf(fault.InvalidArgument, "disk %q does not exist", id).WithHint("tarn disk list")
}

// Disks returns all disks, ordered by id. Do not change them, because they are shared.
func (top *Topology) Disks() []*Disk { return top.disks.Values() }

// Disk returns a disk. Do not change it, because it is shared.
func (top *Topology) Disk(id string) (*Disk, bool) { return top.disks.Get(id) }

// Readable reports whether a disk can be read, according to the catalog: neither the disk nor its
// node is down or lost.
func (top *Topology) Readable(disk string) bool {
	d, ok := top.disks.Get(disk)
	if !ok || d.State == DiskDown || d.State == DiskLost {
		return false
	}
	n, ok := top.nodes.Get(d.Node)
	return ok && n.State == NodeUp
}

func (top *Topology) disksOf(node string) []*Disk {
	return slices.DeleteFunc(top.Disks(), func(d *Disk) bool { return d.Node != node })
}

// diskHolds reports whether a disk exists and is not lost, so that its shards count as durable.
func (top *Topology) diskHolds(id string) bool {
	d, ok := top.disks.Get(id)
	return ok && (d.State != DiskLost || failpoint.On(failpoint.CountLostDisk))
}

func (st DiskState) isValid() bool {
	switch st {
	case DiskUp, DiskSuspect, DiskDown, DiskDraining, DiskLost:
		return true
	}
	return false
}
