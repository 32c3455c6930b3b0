package repair

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/tiering"
)

// HealthOf computes the cluster's redundancy and pending repairs from a catalog state. It visits every placement group,
// but single stripes only if they miss shards or their group is less safe than others. The nodes in silent count as
// unreachable, although the catalog says that they are up.
func HealthOf(view *catalog.State, silent ...string) Health {
	j := assessment{
		view: view,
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
		counted:    map[loss]bool{},
		incomplete: map[catalog.GroupID]*Class{},
	}
	view.Topology.Incomplete(func(at catalog.Location) bool {
		j.stripe(at)
		j.addMissing(at)
		return true
	})
	j.groups()
	if j.Stripes == 0 {
		j.Spare = tiering.Loss{}
	}

	j.Classes = slices.SortedFunc(deref(maps.Values(j.classes)), func(a, b Class) int {
		return cmp.Compare(a.Spare, b.Spare)
	})
	j.Pending = slices.SortedFunc(deref(maps.Values(j.pending)), func(a, b PendingShards) int {
		return cmp.Or(cmp.Compare(a.Disk, b.Disk), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Spare, b.Spare))
	})
	return j.Health
}

// CountUnrecoverable counts the stripes that have lost more shards than can be rebuilt.
func CountUnrecoverable(view *catalog.State) (stripes int) {
	view.Topology.Incomplete(func(at catalog.Location) bool {
		if at.Spare() < 0 {
			stripes++
		}
		return true
	})
	return stripes
}

// IsPending reports whether any node has a shard to rebuild or move. Quarantined shards do not count.
func IsPending(view *catalog.State) (pending bool) {
	view.Topology.Incomplete(func(at catalog.Location) bool {
		pending = pending || at.Missing.Len() > len(at.Quarantined)
		return !pending
	})
	return pending
}

// CountUnreadable counts the stripes that are not lost, but have too many shards on currently unreadable disks.
func CountUnreadable(view *catalog.State) (stripes int) {
	view.Topology.Incomplete(func(at catalog.Location) bool {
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

// assessment is the working state for computing the cluster's redundancy and pending repairs.
type assessment struct {
	Health
	view       *catalog.State
	topologies map[string]*tiering.Topology // by tier
	unreadable map[string]bool              // disks that cannot be read from now

	staying map[string]int // number of disks that keep their data, by tier

	classes    map[int]*Class
	rows       int64 // counted in classes
	pending    map[pendingKey]*PendingShards
	counted    map[loss]bool
	incomplete map[catalog.GroupID]*Class // incomplete stripes that are counted already, by group
}

type pendingKey struct {
	disk  string
	kind  Kind
	spare int
}

// loss identifies a placement group together with a set of unavailable shard positions.
type loss struct {
	group catalog.GroupID
	slots catalog.Slots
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

// groups adds the stripes without missing shards to the redundancy summary. For the placement groups with the most
// parity, which hold most stripes, it uses the group totals.
func (j *assessment) groups() {
	most := -1
	data := int64(0)
	whole := func(g catalog.Group) bool { return j.unreadableSlots(g) == 0 }
	all := j.view.Topology.Groups()
	for _, g := range all {
		stripes, _, _ := j.view.Topology.GroupLoad(g.ID)
		j.Stripes += stripes
		data += j.view.Topology.GroupData(g.ID)
		if stripes > 0 && whole(g) {
			most = max(most, g.Scheme.Parity)
		}
	}

	rowsPerByte := float64(newestRows(j.view)) / float64(max(1, data))
	for _, g := range all {
		j.addHeld(g)
		j.addUnplaceable(g)
		if stripes, _, _ := j.view.Topology.GroupLoad(g.ID); stripes == 0 {
			continue
		}
		if whole(g) {
			j.updateSpare(g, 0)
		}
		if !whole(g) || g.Scheme.Parity < most {
			j.addWeakerGroup(g, rowsPerByte)
			continue
		}
		j.addWholeGroup(g, 0, 0)
	}

	if c := j.classes[most]; c != nil {
		c.Rows = max(0, c.Rows+newestRows(j.view)-j.rows)
	}
}

// addWholeGroup adds a placement group's complete stripes to the redundancy summary, using the group's totals.
func (j *assessment) addWholeGroup(g catalog.Group, unread catalog.Slots, rowsPerByte float64) {
	stripes, _, _ := j.view.Topology.GroupLoad(g.ID)
	bytes := j.view.Topology.GroupData(g.ID)
	if counted := j.incomplete[g.ID]; counted != nil {
		stripes -= counted.Stripes
		bytes -= counted.Bytes
	}
	if stripes > 0 {
		j.updateSpare(g, unread)
		rows := int64(float64(bytes) * rowsPerByte)
		j.rows += rows
		c := j.class(g.Scheme.Parity - unread.Len())
		c.Rows += rows
		c.Stripes += stripes
		c.Bytes += bytes
	}
}

// maxExactStripes is the size of a lake up to which the rows of each redundancy class are counted exactly.
const maxExactStripes = 50_000

// addWeakerGroup adds the complete stripes of a group that has less redundancy than others. In a large lake it
// estimates their rows, and assumes that they use all slots. Unreadable stripes are always counted exactly.
func (j *assessment) addWeakerGroup(g catalog.Group, rowsPerByte float64) {
	if unread := j.unreadableSlots(g); j.Stripes > maxExactStripes && unread.Len() <= g.Scheme.Parity {
		j.addWholeGroup(g, unread, rowsPerByte)
		return
	}
	j.view.Topology.Stripes(g.ID, 0, func(at catalog.Location) bool {
		if at.Missing == 0 {
			j.stripe(at)
		}
		return true
	})
}

// unreadableSlots returns a placement group's slots (shard positions) whose disk cannot be read.
func (j *assessment) unreadableSlots(g catalog.Group) (away catalog.Slots) {
	for i, slot := range g.Slots {
		if j.unreadable[slot.Disk] {
			away |= 1 << i
		}
	}
	return away
}

// stripe counts a stripe in its redundancy class: the stripes that can lose equally many shards.
func (j *assessment) stripe(at catalog.Location) {
	unread := j.unreadSlots(at)
	c := j.class(at.Group.Scheme.Parity - unread.Len())
	rows := int64(0)
	bytes := int64(0)
	for _, m := range at.Data {
		bytes += m.Bytes
		if seg, _, ok := j.view.TableStore.SegmentOf(m.Segment); ok && seg.Removed == 0 {
			rows += seg.LiveRows()
		}
	}

	c.Stripes++
	c.Rows += rows
	c.Bytes += bytes
	j.rows += rows
	if c.Spare < 0 {
		j.Unreadable++
	}

	if at.Missing != 0 {
		counted := j.incomplete[at.Group.ID]
		if counted == nil {
			counted = &Class{}
			j.incomplete[at.Group.ID] = counted
		}
		counted.Stripes++
		counted.Bytes += bytes
	}

	j.updateSpare(at.Group, unread)
}

func (j *assessment) class(spare int) *Class {
	c := j.classes[spare]
	if c == nil {
		c = &Class{Spare: spare}
		j.classes[spare] = c
	}
	return c
}

// unreadSlots returns the positions of a stripe's shards that are on no readable disk.
func (j *assessment) unreadSlots(at catalog.Location) catalog.Slots {
	return at.Unread(j.isDiskReadable)
}

func (j *assessment) isReadable(at catalog.Location, slot int) bool {
	return slices.ContainsFunc(at.DisksOf(slot), j.isDiskReadable)
}

func (j *assessment) isDiskReadable(disk string) bool { return !j.unreadable[disk] }

// addMissing adds a stripe's missing shards to the health counters: lost, quarantined or waiting for repair.
func (j *assessment) addMissing(at catalog.Location) {
	lost := at.Lost()
	j.Missing += at.Missing.Len()
	j.Lost += lost.Len()
	j.Quarantined += len(at.Quarantined)
	if at.Spare() < 0 {
		j.Unrecoverable++
	}

	spare := at.Group.Scheme.Parity - j.unreadSlots(at).Len()
	for slot := range at.Group.Slots {
		i := item{at, slot}
		switch {
		case !at.Missing.Has(slot):
			continue
		case i.quarantined():
			j.addQuarantined(i)
			continue
		}
		j.addPending(i, spare)
	}
}

func (j *assessment) addQuarantined(i item) {
	if len(j.QuarantinedShards) == maxQuarantined {
		return
	}
	for _, p := range i.at.Quarantined {
		if p.Slot == i.slot {
			j.QuarantinedShards = append(j.QuarantinedShards, QuarantinedShard{
				Quarantined: p,
				Stripe:      i.at.ID,
				Disk:        i.disk(),
			})
		}
	}
}

func (j *assessment) addPending(i item, spare int) {
	key := pendingKey{i.disk(), j.kind(i), spare}
	l := j.pending[key]
	if l == nil {
		l = &PendingShards{Disk: key.disk, Kind: key.kind, Spare: spare}
		j.pending[key] = l
	}
	bytes := i.want().Bytes
	l.Shards++
	l.Bytes += bytes
	if from := i.at.Group.Slots[i.slot].From; from != "" && !i.at.Gone.Has(i.slot) {
		held := j.Held[from]
		held.Bytes += bytes
		j.Held[from] = held
	}
}

func (j *assessment) kind(i item) Kind {
	if !j.isReadable(i.at, i.slot) {
		return Rebuild
	}
	from, ok := j.view.Topology.Disk(i.at.Group.Slots[i.slot].From)
	switch {
	case ok && from.ReplacedBy == i.disk():
		return Replace
	case ok && from.Leaves():
		return Drain
	}
	return Rebalance
}

// addHeld adds a placement group to each of its disks' totals of data that must move before the disk can be removed.
func (j *assessment) addHeld(g catalog.Group) {
	_, bytes, _ := j.view.Topology.GroupLoad(g.ID)
	for _, slot := range g.Slots {
		held := j.Held[slot.Disk]
		held.Slots++
		held.Bytes += bytes
		j.Held[slot.Disk] = held
		if slot.From != "" {
			held = j.Held[slot.From] // its bytes: see addPending
			held.Slots++
			j.Held[slot.From] = held
		}
	}
}

// addUnplaceable counts a placement group's slots (shard positions) that cannot move off a drained or evicted disk,
// because the tier has too few other disks to give each slot its own.
func (j *assessment) addUnplaceable(g catalog.Group) {
	stripes, _, _ := j.view.Topology.GroupLoad(g.ID)
	if stripes == 0 || j.staying[g.Tier] >= len(g.Slots) {
		return
	}
	for _, slot := range g.Slots {
		if d, ok := j.view.Topology.Disk(slot.Disk); ok && mustEmpty(d) {
			j.Unplaceable[d.ID]++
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
func mustEmpty(d *catalog.Disk) bool {
	return d.ReplacedBy == "" && (d.State == catalog.DiskLost || d.Leaves())
}

// updateSpare lowers the cluster's tolerated disk, node and zone failures to those of a placement group that lacks the
// given shards.
func (j *assessment) updateSpare(g catalog.Group, without catalog.Slots) {
	if j.counted[loss{g.ID, without}] {
		return
	}

	j.counted[loss{g.ID, without}] = true
	top := j.topologies[g.Tier]
	if top == nil {
		var err error
		top, err = tiering.NewTopology(append(disksOf(j.view, g.Tier), formerDisks(j.view, g.Tier)...), g.Tier)
		if err != nil {
			j.Spare = tiering.Loss{} // unknown, because the disks are inconsistent
			return
		}
		j.topologies[g.Tier] = top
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
	j.Spare = tiering.Loss{
		Disks: min(j.Spare.Disks, now.Disks),
		Nodes: min(j.Spare.Nodes, now.Nodes),
		Zones: min(j.Spare.Zones, now.Zones),
	}
}

// newestRows counts the rows of the newest versions of all tables.
func newestRows(view *catalog.State) (rows int64) {
	for _, t := range view.Tables() {
		rows += t.Commit.TotalRows
	}
	return rows
}
