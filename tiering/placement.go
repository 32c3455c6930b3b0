package tiering

import (
	"cmp"
	"fmt"
	"slices"
)

// Candidate describes a disk to the placement algorithm.
type Candidate struct {
	ID     string // disk id
	Node   string
	Zone   string // nodes of a zone may fail together; may be empty
	Tier   string
	Weight int64 // capacity in bytes, above 0; disks get shards in proportion to it
	State  DiskState
}

// DiskState says whether a disk keeps its shards and accepts new shards. Lost disks are not considered for placement at
// all.
type DiskState uint8

// States of a disk.
const (
	DiskOpen    DiskState = iota // keeps its shards and accepts more
	DiskFull                     // keeps its shards and accepts no more
	DiskLeaving                  // is draining: its shards move to other disks
)

// Group is a placement group: shard i of all its stripes is on disk Slots[i].
type Group struct {
	ID     uint64
	Scheme Scheme
	Slots  []string // ids of disks; empty where there is none yet
	Bytes  int64    // current or expected size of one slot

	// Moving means that slots are still moving to the disks in Slots. The group is counted on these disks, and is not
	// moved again until it has arrived.
	Moving bool
	From   []string // source disks of the moves; they cannot take another slot of the group
}

// Topology holds one tier's disks with their nodes and zones, and computes shard placement on them. It is immutable and
// safe for concurrent use. Results depend only on the disks and the arguments: they are the same on every machine, and
// do not depend on the order of the disks.
type Topology struct {
	disks []Candidate    // sorted by id
	index map[string]int // position in disks, by id
	nodes []int          // node number of each disk
	zones []int          // zone number of each disk

	nodeCount, zoneCount int
}

// NewTopology builds the shard placement topology from the disks that belong to a tier. Ids must be unique, weights
// above zero, and all disks of a node in one zone.
func NewTopology(disks []Candidate, tier string) (*Topology, error) {
	t := &Topology{index: map[string]int{}}
	for _, d := range disks {
		if d.Tier == tier {
			t.disks = append(t.disks, d)
		}
	}

	slices.SortFunc(t.disks, func(a, b Candidate) int { return cmp.Compare(a.ID, b.ID) })
	nodes := domainNumbers{}
	zones := domainNumbers{}
	zoneOf := map[string]string{}
	for i, d := range t.disks {
		if _, twice := t.index[d.ID]; d.ID == "" || twice || d.Weight <= 0 {
			return nil, fmt.Errorf("disk %q of node %s with %d bytes: the id must be unique and the weight positive",
				d.ID, d.Node, d.Weight)
		}
		if zone, ok := zoneOf[d.Node]; ok && zone != d.Zone {
			return nil, fmt.Errorf("node %s is in zone %q and in zone %q", d.Node, zone, d.Zone)
		}
		t.index[d.ID] = i
		zoneOf[d.Node] = d.Zone
		t.nodes = append(t.nodes, nodes.numberOf(d.Node))
		t.zones = append(t.zones, zones.numberOf(d.Zone))
	}

	t.nodeCount = len(nodes)
	t.zoneCount = len(zones)
	return t, nil
}

// domainNumbers assigns dense integers to node or zone names, in order of first use.
type domainNumbers map[string]int

func (n domainNumbers) numberOf(name string) int {
	if _, ok := n[name]; !ok {
		n[name] = len(n)
	}
	return n[name]
}

// slotsPerDisk limits the number of placement groups that a disk belongs to. It is high enough to rebuild a lost disk
// from many disks in parallel, and low enough that the loss of m+1 disks rarely hits a single group.
const slotsPerDisk = 64

// Groups returns how many placement groups a tier should have for a scheme; 0 if fewer disks accept shards than a
// stripe needs. Small clusters get fewer groups per disk, because a stripe is formed only once a group has enough
// segments.
func (t *Topology) Groups(s Scheme) int {
	openDisks := 0
	for _, d := range t.disks {
		if d.State == DiskOpen {
			openDisks++
		}
	}
	if openDisks < s.Width() {
		return 0
	}
	slots := openDisks * min(4*openDisks, slotsPerDisk)
	return (slots + s.Width() - 1) / s.Width()
}

// noDisk marks a placement group's slot (shard position) that has no disk.
const noDisk = -1

// resolve converts a placement group's disk ids to indexes into Topology.disks; -1 for unknown disks and duplicates.
func (t *Topology) resolve(g Group) []int {
	slots := make([]int, g.Scheme.Width())
	for i := range slots {
		slots[i] = noDisk
		if i >= len(g.Slots) {
			continue
		}
		if d, ok := t.index[g.Slots[i]]; ok && !slices.Contains(slots[:i], d) {
			slots[i] = d
		}
	}
	return slots
}

// diskIndexes converts disk ids to indexes into Topology.disks, omitting disks outside this tier.
func (t *Topology) diskIndexes(disks []string) (all []int) {
	for _, id := range disks {
		if d, ok := t.index[id]; ok {
			all = append(all, d)
		}
	}
	return all
}

// keptSlots converts a placement group's disk ids to indexes into Topology.disks; -1 for draining and unknown disks.
func (t *Topology) keptSlots(g Group) []int {
	slots := t.resolve(g)
	for i, d := range slots {
		if d != noDisk && t.disks[d].State == DiskLeaving {
			slots[i] = noDisk
		}
	}
	return slots
}

func (t *Topology) isOpen(d int) bool { return t.disks[d].State == DiskOpen }
