package topology

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// DiskFacts is a disk's id, tier and size, as its node reports them.
type DiskFacts struct {
	ID    string `json:"id"` // UUID in the disk's header
	Tier  string `json:"tier"`
	Bytes int64  `json:"bytes"`
}

// AddDisk adds a disk to a node that is up.
func (top Topology) AddDisk(node string, disk DiskFacts, now time.Time) (Topology, error) {
	if err := top.checkNodeUp(node); err != nil {
		return top, err
	}
	if err := base.CheckText("disk id", disk.ID, base.MaxIDBytes); err != nil {
		return top, err
	}
	if err := top.CheckAttach(node, disk.ID); err != nil {
		return top, err
	}
	top.attachDisk(now, node, disk)
	return top, nil
}

// RemoveDisk removes a disk that no placement group uses.
func (top Topology) RemoveDisk(id string) (Topology, error) {
	if !top.disks.Contains(id) {
		return top, noSuchDisk(id)
	}
	if groups := top.groupsOn(id); len(groups) > 0 {
		return top, fault.Errorf(fault.Conflict, "disk %s still has slots in %s",
			id, fault.Count(len(groups), "placement group")).
			WithHint("tarn disk drain %s", id)
	}
	collections.Edit(&top.disks).Delete(id)
	return top, nil
}

// SetDiskState changes the state of a disk. The shards on a lost disk are missing from then on.
func (top Topology) SetDiskState(id string, state DiskState, reason string, now time.Time) (Topology, error) {
	d, ok := top.disks.Get(id)
	if !ok {
		return top, noSuchDisk(id)
	}
	if !state.isValid() {
		return top, fault.Errorf(fault.InvalidArgument, "invalid disk state %q", state)
	}

	next := *d
	next.LostWithNode = false
	switch state {
	case DiskUp:
		next.ReplacedBy = ""
		next.Drains = false
	case DiskDraining:
		next.Drains = true
	}
	top.setDisk(now, &next, state, reason)

	switch {
	case state == DiskLost && d.State != DiskLost:
		top.markDiskMissing(id)
	case state != DiskLost && d.State == DiskLost:
		top.readmitIncomplete() // the disk may have shards that could not be rebuilt
	}
	return top, nil
}

// DescribeDisk changes the tier of a disk unless tier is "", and its price unless cost is nil.
func (top Topology) DescribeDisk(id, tier string, cost *float64) (Topology, error) {
	d, ok := top.disks.Get(id)
	if !ok {
		return top, noSuchDisk(id)
	}
	if cost != nil && !(*cost >= 0 && *cost <= 1e9) { // also rejects NaN
		return top, fault.Errorf(fault.InvalidArgument, "invalid disk cost %v per TB and month", *cost)
	}
	if tier != "" && !slices.Contains(disktier.Names, tier) {
		return top, fault.Errorf(fault.InvalidArgument, "unknown tier %q; want %s",
			tier, strings.Join(disktier.Names, ", "))
	}

	next := *d
	next.Tier = cmp.Or(tier, d.Tier)
	if cost != nil {
		next.Cost = *cost
	}
	collections.Edit(&top.disks).Set(id, &next)
	return top, nil
}

// CheckAttach returns fault.Conflict if the disk is attached to another node that is up.
func (top *Topology) CheckAttach(node, disk string) error {
	d, ok := top.disks.Get(disk)
	if !ok || d.Node == node {
		return nil
	}
	if top.nodeIs(d.Node, NodeUp) && d.State != DiskDown {
		return fault.Errorf(fault.Conflict, "disk %s is attached to node %s, which is up: this disk is a copy",
			disk, top.NodeName(d.Node)).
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
