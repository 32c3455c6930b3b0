package topology

import (
	"math/bits"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/filemap"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/tiering"
)

// Topology is the cluster's physical layout: nodes have disks, placement groups are lists of disks, stripes belong to
// placement groups, and a stripe's shards are segments or parity. See docs/internals/storage.md.
type Topology struct {
	nodes      collections.Map[string, *Node]
	disks      collections.Map[string, *Disk]
	groups     collections.Map[GroupID, *groupState]
	stripes    filemap.Map[*stripeState] // the stripes with at least one referenced segment
	members    filemap.GroupMembers
	incomplete collections.Map[base.SegmentID, struct{}]       // stripes with missing shards
	garbage    collections.Map[base.SegmentID, *garbageStripe] // unreferenced stripes, whose files may still exist
	shards     filemap.Map[base.SegmentID]                     // the stripe of each segment, also in garbage

	removedNodes []string // ids, oldest first; see RefusedNodes
}

// New returns the topology of a cluster without nodes.
func New() Topology {
	return Topology{
		nodes:      collections.NewMap[string, *Node](),
		disks:      collections.NewMap[string, *Disk](),
		groups:     collections.NewMap[GroupID, *groupState](),
		stripes:    filemap.New(codeStripe),
		members:    filemap.NewGroupMembers(),
		incomplete: collections.NewMap[base.SegmentID, struct{}](),
		garbage:    collections.NewMap[base.SegmentID, *garbageStripe](),
		shards:     filemap.New(func(id *base.SegmentID, c *manifest.Codec) { manifest.Int(c, id) }),
	}
}

// Node is one machine of the cluster. Its identity is its UUID and incarnation (epoch), never its name or address.
type Node struct {
	ID        string                  `json:"id"`   // UUID
	Name      string                  `json:"name"` // for display
	Address   string                  `json:"address,omitempty"`
	Gossip    string                  `json:"gossip,omitempty"`  // host:port, as a hint
	Zone      string                  `json:"zone,omitempty"`    // failure domain above the node; empty: none
	Version   string                  `json:"version,omitempty"` // build version
	Protocols protocols.ProtocolRange `json:"protocols,omitzero"`
	Kafka     string                  `json:"kafka,omitempty"`    // host:port for Kafka clients; "": none
	NoMerge   bool                    `json:"no_merge,omitempty"` // the node does not merge
	State     NodeState               `json:"state"`
	Reason    string                  `json:"reason,omitempty"` // why it is in this state, for display
	Since     time.Time               `json:"since,omitzero"`   // when it entered this state

	MaintenanceUntil time.Time   `json:"maintenance_until,omitzero"` // see SetMaintenance
	Unready          Unreadiness `json:"unready,omitempty"`
	ErasesLog        bool        `json:"erases_log,omitempty"` // see SetLogErasure
}

// LockedOut reports whether the cluster refuses the node's certificate, because an operator evicted it. A node that was
// evicted because it stayed down may return.
func (n *Node) LockedOut() bool { return n.State == NodeLost && n.Reason == OperatorSaid }

// NodeState is the state of a node in the catalog.
type NodeState string

// Node states. Reads and writes avoid a node that is down, and it returns unchanged. A lost node was evicted: it can
// commit no files, and the shards on its disks are missing.
const (
	NodeUp   NodeState = "up"
	NodeDown NodeState = "down"
	NodeLost NodeState = "lost"
)

// Disk is a directory that was formatted for this cluster. It may move from node to node.
type Disk struct {
	ID     string    `json:"id"` // UUID, as in the disk's header
	Node   string    `json:"node"`
	Tier   string    `json:"tier"`  // hot, warm, cold or archive
	Bytes  int64     `json:"bytes"` // size of its filesystem
	State  DiskState `json:"state"`
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since,omitzero"`

	// Cost is the price per TB (10^12 bytes) and month, in the owner's currency; 0: unknown.
	Cost float64 `json:"cost,omitempty"`

	// LostWithNode is set on a disk that was lost together with its node. It is used again when the
	// node returns.
	LostWithNode bool `json:"lost_with_node,omitempty"`

	// ReplacedBy is the disk that takes over this disk's slots; empty: none. A replaced disk takes no new shards.
	ReplacedBy string `json:"replaced_by,omitempty"`

	// Drains is set on a disk that an operator drains. It stays set if the disk fails meanwhile.
	Drains bool `json:"drains,omitempty"`
}

// Leaves reports whether the disk is being drained or replaced. That stays true if the disk fails or is down for a
// while.
func (d *Disk) Leaves() bool { return d.State == DiskDraining || d.Drains || d.ReplacedBy != "" }

// Reasons for evicting a disk or node: automatically, or by an operator.
const (
	StayedDown   = "down for too long"
	OperatorSaid = "requested by an operator"
)

// Returns reports whether a lost disk is used again when its node finds it intact: it was evicted
// automatically, and neither replaced nor lost with its node.
func (d *Disk) Returns() bool {
	return d.State == DiskLost && d.ReplacedBy == "" && d.Reason == StayedDown
}

// DiskState is the state of a disk in the catalog.
type DiskState string

// Disk states. Only a disk that is up takes new shards. A suspect disk has failed or stalled once.
// A disk that is down was missing when its node started, has failed again or hangs. A draining disk
// is read until it is empty. The shards on a lost disk are missing.
const (
	DiskUp       DiskState = "up"
	DiskSuspect  DiskState = "suspect"
	DiskDown     DiskState = "down"
	DiskDraining DiskState = "draining"
	DiskLost     DiskState = "lost"
)

// GroupID identifies a placement group, from 1.
type GroupID uint32

// Group is a placement group: an ordered list of different disks. Shard i of each of its stripes is on disk i.
type Group struct {
	ID     GroupID        `json:"id"`
	Tier   string         `json:"tier"`
	Scheme tiering.Scheme `json:"scheme"`
	Slots  []Slot         `json:"slots"` // Scheme.Width() of them
	Index  uint64         `json:"index"` // Raft index of the last command that changed its disks
}

// Slot is one shard position in a placement group, with the disk that holds the shards at this position.
type Slot struct {
	Disk string `json:"disk"` // holds the slot's shards

	// From is the old disk while the slot moves. It keeps its shards until all have moved.
	From string `json:"from,omitempty"`
}

// Stripe is the unit of redundancy: data shards, each a whole segment, and parity. Its id is the id of its first
// segment.
//
// With one data shard (k = 1) every slot (position in the placement group) has the same file, a copy of the segment.
// Otherwise data shard i is in slot i, and parity shard i in slot k+i. For example, a 4+2 stripe with three segments
// uses the slots 0, 1, 2, 4 and 5, and leaves slot 3 empty.
type Stripe struct {
	ID     base.SegmentID `json:"id"`
	Group  GroupID        `json:"group"`
	Data   []Shard        `json:"data"`             // 2 to k; 1 for copies
	Parity []Shard        `json:"parity,omitempty"` // m; none for copies
}

// Shard is one file of a stripe.
type Shard struct {
	Segment base.SegmentID `json:"segment,omitempty"` // 0: parity
	Bytes   int64          `json:"bytes"`

	// Hash is the xxh3-128 of the file in hexadecimal, computed by the node that wrote it to its disk.
	Hash string `json:"hash"`
}

// Slots is a bit set of slots, the shard positions in a stripe or placement group; slot i is bit i.
type Slots uint64

// Has reports whether a shard position is in the set.
func (s Slots) Has(slot int) bool { return s>>slot&1 != 0 }

// Len returns the number of shard positions in the set.
func (s Slots) Len() int { return bits.OnesCount64(uint64(s)) }

func slotBit(slot int) Slots { return 1 << slot }

// maxWidth is the maximum number of disks in a placement group, and so of shards in a stripe.
const maxWidth = 64

// UsedSlots returns the slots (shard positions) that the stripe fills in a placement group with this scheme.
func (s *Stripe) UsedSlots(scheme tiering.Scheme) Slots {
	if scheme.Copies() {
		return slotBit(scheme.Width()) - 1
	}
	return (slotBit(len(s.Data)) - 1) | ((slotBit(scheme.Parity) - 1) << scheme.Data)
}

// Shard returns the stripe's shard at a position (slot) in a placement group with this scheme. ok is false if the
// position is unused.
func (s *Stripe) Shard(scheme tiering.Scheme, slot int) (Shard, bool) {
	switch {
	case scheme.Copies():
		return s.Data[0], slot < scheme.Width()
	case slot < len(s.Data):
		return s.Data[slot], true
	case slot >= scheme.Data && slot < scheme.Width():
		return s.Parity[slot-scheme.Data], true
	}
	return Shard{}, false
}

// slotBytes returns the space that the stripe is charged on each disk: the longest data shard's size, which is also the
// parity size.
func (s *Stripe) slotBytes() int64 {
	longest := int64(0)
	for _, m := range s.Data {
		longest = max(longest, m.Bytes)
	}
	return longest
}

// dataBytes returns the size of all data shards.
func (s *Stripe) dataBytes() (bytes int64) {
	for _, m := range s.Data {
		bytes += m.Bytes
	}
	return bytes
}

// slotOf returns a segment's shard position in the stripe, or -1. In a replicated stripe it is 0.
func (s *Stripe) slotOf(id base.SegmentID) int {
	for i, m := range s.Data {
		if m.Segment == id {
			return i
		}
	}
	return -1
}

// Quarantined is a shard that could not be rebuilt. It is not tried again until an operator asks or its placement
// group's disks change.
type Quarantined struct {
	Slot   int       `json:"slot"`
	Reason string    `json:"reason"`
	Since  time.Time `json:"since,omitzero"`
}

// stripeState is a stripe with the state of its shards.
type stripeState struct {
	Stripe
	live        int           // data shards that a version of a table refers to
	missing     Slots         // shards that are not on the slot's Disk
	gone        Slots         // shards that are not on a moving slot's old disk (From)
	quarantined []Quarantined // missing shards whose rebuild has failed
}

// groupState is a placement group with the totals of its stripes.
type groupState struct {
	Group
	load groupLoad
}

// groupLoad has the totals of a placement group's stripes. Its JSON is part of the disk format.
type groupLoad struct {
	Stripes int   `json:"stripes"`
	Missing []int `json:"missing"` // number of missing shards, by slot
	Bytes   int64 `json:"bytes"`   // size of all stripes, per slot
	Data    int64 `json:"data"`    // bytes of all segments
}

// count adds a stripe if sign is 1, and subtracts it if sign is -1.
func (l *groupLoad) count(st *stripeState, sign int) {
	l.Stripes += sign
	l.Bytes += int64(sign) * st.slotBytes()
	l.Data += int64(sign) * st.dataBytes()
}

// countMissing records a change of a stripe's missing shards.
func (l *groupLoad) countMissing(before, after Slots) {
	for i := range l.Missing {
		l.Missing[i] += base.Btoi(after.Has(i)) - base.Btoi(before.Has(i))
	}
}

// garbageStripe is a stripe that no table version refers to, with the slots (shard positions) whose files may still
// exist.
type garbageStripe struct {
	Stripe
	slots    Slots
	replaced bool // newer segments have its rows
}
