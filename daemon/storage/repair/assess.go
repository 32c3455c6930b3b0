package repair

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
)

// HealthOf computes the cluster's redundancy and pending repairs from a catalog state. It visits every placement group,
// but single stripes only if they miss shards or their group is less safe than others. The nodes in silent count as
// unreachable, although the catalog says that they are up.
func HealthOf(view *catalog.State, silent ...string) Health {
	return HealthOnDevices(view, nil, silent...)
}

// Device identifies a drive of a node. All disks on it fail together.
type Device struct{ Node, Name string }

// HealthOnDevices is HealthOf, but Health.Spare counts the disks of one device as one. devices is by disk; a disk
// without an entry has a device of its own.
func HealthOnDevices(view *catalog.State, devices map[string]Device, silent ...string) Health {
	h := healthAssessment{
		view:    view,
		devices: devices,
		Health: Health{
			Spare:       tiering.Loss{Disks: 1 << 30, Nodes: 1 << 30, Zones: 1 << 30},
			Held:        map[string]Held{},
			Unplaceable: map[string]int{},
		},
		topologies: map[string]*tiering.Topology{},
		unreadable: UnreadableDisks(view, silent...),
		staying:    stayingDisks(view),
		classes:    map[int]*Class{},
		pending:    map[pendingKey]*PendingShards{},
		counted:    map[groupLoss]bool{},
		incomplete: map[topology.GroupID]*Class{},
	}

	view.Topology.Incomplete(func(at topology.Location) bool {
		h.addStripe(at)
		h.addMissing(at)
		return true
	})
	h.addGroups()
	if h.Stripes == 0 {
		h.Spare = tiering.Loss{}
	}
	if h.shared.Name != "" && h.sharedSpare < h.Spare.Disks {
		h.Spare.Disks = h.sharedSpare
		h.SharedDevice = fmt.Sprintf("device %s of node %s", h.shared.Name, view.Topology.NodeName(h.shared.Node))
	}

	h.Classes = slices.SortedFunc(deref(maps.Values(h.classes)), func(a, b Class) int {
		return cmp.Compare(a.Spare, b.Spare)
	})
	h.Pending = slices.SortedFunc(deref(maps.Values(h.pending)), func(a, b PendingShards) int {
		return cmp.Or(cmp.Compare(a.Disk, b.Disk), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Spare, b.Spare))
	})
	return h.Health
}

// CountUnrecoverable counts the stripes that have lost more shards than can be rebuilt.
func CountUnrecoverable(view *catalog.State) (stripes int) {
	view.Topology.Incomplete(func(at topology.Location) bool {
		if at.Spare() < 0 {
			stripes++
		}
		return true
	})
	return stripes
}

// IsPending reports whether any node has a shard to rebuild or move. Quarantined shards do not count.
func IsPending(view *catalog.State) (pending bool) {
	view.Topology.Incomplete(func(at topology.Location) bool {
		pending = pending || at.Missing.Len() > len(at.Quarantined)
		return !pending
	})
	return pending
}

// CountUnreadable counts the stripes that are not lost, but have too many shards on currently unreadable disks.
func CountUnreadable(view *catalog.State) (stripes int) {
	view.Topology.Incomplete(func(at topology.Location) bool {
		if at.Spare() >= 0 && tooFewReadable(view, at) {
			stripes++
		}
		return true
	})
	return stripes
}

func deref[T any](all func(func(*T) bool)) func(func(T) bool) {
	return func(yield func(T) bool) {
		all(func(one *T) bool { return yield(*one) })
	}
}

// healthAssessment is the working state for computing the cluster's redundancy and pending repairs.
type healthAssessment struct {
	Health
	view       *catalog.State
	topologies map[string]*tiering.Topology // the topology of each tier
	unreadable map[string]bool              // disks that cannot be read from now

	staying map[string]int // number of disks that keep their data, by tier

	devices     map[string]Device // by disk
	shared      Device            // has the most shards of the weakest group that shares a device
	sharedSpare int               // the devices that this group may lose

	classes    map[int]*Class // the key is Class.Spare
	rows       int64          // the rows that classes counts so far
	pending    map[pendingKey]*PendingShards
	counted    map[groupLoss]bool          // the cases that updateSpare has seen
	incomplete map[topology.GroupID]*Class // incomplete stripes that are counted already, by group
}

type pendingKey struct {
	disk  string
	kind  Kind
	spare int
}

// groupLoss identifies a placement group together with a set of unavailable shard positions.
type groupLoss struct {
	group topology.GroupID
	slots topology.Slots
}

// UnreadableDisks returns the disks that cannot be read now, according to the catalog or because their node is among
// the unresponsive nodes in silent.
func UnreadableDisks(view *catalog.State, silent ...string) map[string]bool {
	away := map[string]bool{}
	for _, d := range view.Topology.Disks() {
		if !view.Topology.Readable(d.ID) || slices.Contains(silent, d.Node) {
			away[d.ID] = true
		}
	}
	return away
}

// addGroups adds the stripes without missing shards to the redundancy summary. For the placement groups with the most
// parity, which hold most stripes, it uses the group totals.
func (h *healthAssessment) addGroups() {
	most := -1
	data := int64(0)
	whole := func(g topology.Group) bool { return h.unreadableSlots(g) == 0 }
	all := h.view.Topology.Groups()
	for _, g := range all {
		stripes, _, _ := h.view.Topology.GroupLoad(g.ID)
		h.Stripes += stripes
		data += h.view.Topology.GroupData(g.ID)
		if stripes > 0 && whole(g) {
			most = max(most, g.Scheme.Parity)
		}
	}

	rowsPerByte := float64(newestRows(h.view)) / float64(max(1, data))
	for _, g := range all {
		h.addHeld(g)
		h.addUnplaceable(g)
		if stripes, _, _ := h.view.Topology.GroupLoad(g.ID); stripes == 0 {
			continue
		}
		if whole(g) {
			h.updateSpare(g, 0)
		}
		if !whole(g) || g.Scheme.Parity < most {
			h.addWeakerGroup(g, rowsPerByte)
			continue
		}
		h.addWholeGroup(g, 0, 0)
	}

	if c := h.classes[most]; c != nil {
		c.Rows = max(0, c.Rows+newestRows(h.view)-h.rows)
	}
}

// addWholeGroup adds a placement group's complete stripes to the redundancy summary, using the group's totals.
func (h *healthAssessment) addWholeGroup(g topology.Group, unread topology.Slots, rowsPerByte float64) {
	stripes, _, _ := h.view.Topology.GroupLoad(g.ID)
	bytes := h.view.Topology.GroupData(g.ID)
	if counted := h.incomplete[g.ID]; counted != nil {
		stripes -= counted.Stripes
		bytes -= counted.Bytes
	}
	if stripes > 0 {
		h.updateSpare(g, unread)
		rows := int64(float64(bytes) * rowsPerByte)
		h.rows += rows
		c := h.class(g.Scheme.Parity - unread.Len())
		c.Rows += rows
		c.Stripes += stripes
		c.Bytes += bytes
	}
}

// maxExactStripes is the size of a lake up to which the rows of each redundancy class are counted exactly.
const maxExactStripes = 50_000

// addWeakerGroup adds the complete stripes of a group that has less redundancy than others. In a large lake it
// estimates their rows, and assumes that they use all slots. Unreadable stripes are always counted exactly.
func (h *healthAssessment) addWeakerGroup(g topology.Group, rowsPerByte float64) {
	unread := h.unreadableSlots(g)
	if h.Stripes > maxExactStripes && unread.Len() <= g.Scheme.Parity {
		h.addWholeGroup(g, unread, rowsPerByte)
		return
	}
	h.view.Topology.Stripes(g.ID, 0, func(at topology.Location) bool {
		if at.Missing == 0 {
			h.addStripe(at)
		}
		return true
	})
}

// unreadableSlots returns a placement group's slots (shard positions) whose disk cannot be read.
func (h *healthAssessment) unreadableSlots(g topology.Group) (away topology.Slots) {
	for i, slot := range g.Slots {
		if h.unreadable[slot.Disk] {
			away |= 1 << i
		}
	}
	return away
}

// addStripe counts a stripe in its redundancy class: the stripes that can lose equally many shards.
func (h *healthAssessment) addStripe(at topology.Location) {
	unread := h.unreadSlots(at)
	c := h.class(at.Group.Scheme.Parity - unread.Len())
	rows := int64(0)
	bytes := int64(0)
	for _, m := range at.Data {
		bytes += m.Bytes
		if seg, _, ok := h.view.TableStore.SegmentOf(m.Segment); ok && seg.Removed == 0 {
			rows += seg.LiveRows()
		}
	}

	c.Stripes++
	c.Rows += rows
	c.Bytes += bytes
	h.rows += rows
	if c.Spare < 0 {
		h.Unreadable++
	}

	if at.Missing != 0 {
		counted := h.incomplete[at.Group.ID]
		if counted == nil {
			counted = &Class{}
			h.incomplete[at.Group.ID] = counted
		}
		counted.Stripes++
		counted.Bytes += bytes
	}

	h.updateSpare(at.Group, unread)
}

func (h *healthAssessment) class(spare int) *Class {
	c := h.classes[spare]
	if c == nil {
		c = &Class{Spare: spare}
		h.classes[spare] = c
	}
	return c
}

// unreadSlots returns the positions of a stripe's shards that are on no readable disk.
func (h *healthAssessment) unreadSlots(at topology.Location) topology.Slots {
	return at.Unread(h.isDiskReadable)
}

func (h *healthAssessment) isReadable(at topology.Location, slot int) bool {
	return slices.ContainsFunc(at.DisksOf(slot), h.isDiskReadable)
}

func (h *healthAssessment) isDiskReadable(disk string) bool { return !h.unreadable[disk] }

// addMissing adds a stripe's missing shards to the health counters: quarantined or waiting for repair.
func (h *healthAssessment) addMissing(at topology.Location) {
	h.Missing += at.Missing.Len()
	h.Quarantined += len(at.Quarantined)
	if at.Spare() < 0 {
		h.Unrecoverable++
	}

	spare := at.Group.Scheme.Parity - h.unreadSlots(at).Len()
	for slot := range at.Group.Slots {
		if !at.Missing.Has(slot) {
			continue
		}
		shard := stripeShard{at, slot}
		if shard.quarantined() {
			h.addQuarantined(shard)
		} else {
			h.addPending(shard, spare)
		}
	}
}

func (h *healthAssessment) addQuarantined(shard stripeShard) {
	if len(h.QuarantinedShards) == maxQuarantined {
		return
	}
	for _, p := range shard.at.Quarantined {
		if p.Slot == shard.slot {
			h.QuarantinedShards = append(h.QuarantinedShards, QuarantinedShard{
				Quarantined: p,
				Stripe:      shard.at.ID,
				Disk:        shard.disk(),
			})
		}
	}
}

func (h *healthAssessment) addPending(shard stripeShard, spare int) {
	key := pendingKey{shard.disk(), h.kind(shard), spare}
	l := h.pending[key]
	if l == nil {
		l = &PendingShards{Disk: key.disk, Kind: key.kind, Spare: spare}
		h.pending[key] = l
	}
	bytes := shard.expectedShard().Bytes
	if key.kind == Rebuild {
		h.Lost++
	}
	l.Shards++
	l.Bytes += bytes
	if from := shard.at.Group.Slots[shard.slot].From; from != "" && !shard.at.Gone.Has(shard.slot) {
		held := h.Held[from]
		held.Bytes += bytes
		h.Held[from] = held
	}
}

func (h *healthAssessment) kind(shard stripeShard) Kind {
	if !h.isReadable(shard.at, shard.slot) {
		return Rebuild
	}
	from, ok := h.view.Topology.Disk(shard.at.Group.Slots[shard.slot].From)
	switch {
	case ok && from.ReplacedBy == shard.disk():
		return Replace
	case ok && from.Leaves():
		return Drain
	}
	return Rebalance
}

// addHeld adds a placement group to each of its disks' totals of data that must move before the disk can be removed.
func (h *healthAssessment) addHeld(g topology.Group) {
	_, bytes, _ := h.view.Topology.GroupLoad(g.ID)
	for _, slot := range g.Slots {
		held := h.Held[slot.Disk]
		held.Slots++
		held.Bytes += bytes
		h.Held[slot.Disk] = held
		if slot.From != "" {
			held = h.Held[slot.From] // its bytes: see addPending
			held.Slots++
			h.Held[slot.From] = held
		}
	}
}

// addUnplaceable counts a placement group's slots (shard positions) that cannot move off a drained or evicted disk,
// because the tier has too few other disks to give each slot its own.
func (h *healthAssessment) addUnplaceable(g topology.Group) {
	stripes, _, _ := h.view.Topology.GroupLoad(g.ID)
	if stripes == 0 || h.staying[g.Tier] >= len(g.Slots) {
		return
	}
	for _, slot := range g.Slots {
		if d, ok := h.view.Topology.Disk(slot.Disk); ok && mustEmpty(d) {
			h.Unplaceable[d.ID]++
		}
	}
}

// stayingDisks counts, by tier, the disks that are not being emptied.
func stayingDisks(view *catalog.State) map[string]int {
	staying := map[string]int{}
	for _, d := range view.Topology.Disks() {
		if !mustEmpty(d) {
			staying[d.Tier]++
		}
	}
	return staying
}

// mustEmpty reports whether a disk's shards must move and no replacement disk is named for them.
func mustEmpty(d *topology.Disk) bool {
	return d.ReplacedBy == "" && (d.State == topology.DiskLost || d.Leaves())
}

// updateSpare lowers the cluster's tolerated disk, node and zone failures to those of a placement group that lacks the
// given shards.
func (h *healthAssessment) updateSpare(g topology.Group, without topology.Slots) {
	if h.counted[groupLoss{g.ID, without}] {
		return
	}

	h.counted[groupLoss{g.ID, without}] = true
	top := h.topologies[g.Tier]
	if top == nil {
		disks := append(disksOf(h.view, g.Tier), formerDisks(h.view, g.Tier)...)
		var err error
		top, err = tiering.NewTopology(disks, g.Tier)
		if err != nil {
			h.Spare = tiering.Loss{} // unknown, because the disks are inconsistent
			return
		}
		h.topologies[g.Tier] = top
	}

	slots := make([]string, len(g.Slots))
	for i, s := range g.Slots {
		switch {
		case without.Has(i):
		case s.From != "": // each shard is on one of the two disks; count the old one
			slots[i] = s.From
		default:
			slots[i] = s.Disk
		}
	}

	now := top.Survives(tiering.Group{ID: uint64(g.ID), Scheme: g.Scheme, Slots: slots})
	h.Spare = tiering.Loss{
		Disks: min(h.Spare.Disks, now.Disks),
		Nodes: min(h.Spare.Nodes, now.Nodes),
		Zones: min(h.Spare.Zones, now.Zones),
	}
	h.updateShared(slots, now.Disks)
}

// updateShared records a placement group that has several disks on one device, and may lose budget shards.
func (h *healthAssessment) updateShared(disks []string, budget int) {
	shards := map[Device]int{}
	var fullest Device
	for _, disk := range disks {
		if disk == "" {
			continue
		}
		device := cmp.Or(h.devices[disk], Device{Name: disk})
		shards[device]++
		if shards[device] > shards[fullest] {
			fullest = device
		}
	}

	spare := tiering.DomainsToLose(slices.Collect(maps.Values(shards)), budget)
	if shards[fullest] > 1 && (h.shared.Name == "" || spare < h.sharedSpare) {
		h.shared = fullest
		h.sharedSpare = spare
	}
}

// newestRows counts the rows of the newest versions of all tables.
func newestRows(view *catalog.State) (rows int64) {
	for _, t := range view.Tables() {
		rows += t.Commit.TotalRows
	}
	return rows
}
