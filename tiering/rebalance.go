package tiering

import (
	"cmp"
	"math"
	"slices"
)

// Move relocates one slot of a placement group (shard i of all its stripes) to another disk.
type Move struct {
	Group    uint64
	Slot     int
	From, To string // From is empty or unknown if the slot has lost its disk
}

// Rebalance plans a limited number of moves of placement group slots (shard positions) between disks, in order of
// priority:
//  1. slots without a disk or on a draining disk, the most affected groups first;
//  2. shards that exceed the limit of a node or zone;
//  3. slots from the fullest disks to the emptiest, until usage differs by less than 5 % of the mean.
//
// No slot moves twice. Each group moves at most one slot off a healthy disk, because another slot could otherwise be
// planned for a disk that is not free yet. No move reduces a group's fault tolerance, except that a lost slot may share
// a failure domain if there is no better disk.
//
// Slots without a suitable target are omitted. groups must include all groups with slots on these disks, including
// moving groups, whose target disks would otherwise appear empty.
func (t *Topology) Rebalance(groups []Group, most int) []Move {
	b := t.newRebalancer(groups, most)
	b.fillEmptySlots()
	b.separate()
	b.evenOut()
	return b.moves
}

// ReplaceLost plans a new disk for every placement group slot (shard position) that has lost its disk, the most
// affected groups first. Unlike Rebalance, it has no move limit and includes groups that are already moving. Slots
// without a suitable target are omitted. groups must include all groups that use these disks.
func (t *Topology) ReplaceLost(groups []Group) []Move {
	b := t.newRebalancer(groups, math.MaxInt)
	for g := range b.groups {
		clear(b.groups[g].moved)
	}
	b.fillSlots(b.lost)
	return b.moves
}

// rebalancer is the working state of Rebalance: the placement groups and disk usage after the moves planned so far.
type rebalancer struct {
	*Topology
	maxMoves int // limit of len(moves)
	moves    []Move
	groups   []groupState
	limits   map[Scheme]shardLimits
	used     []float64  // bytes of each disk
	slotsOn  [][]slotID // slots on each disk
	order    []int      // disks that are not draining, emptiest first
}

// groupState is a placement group's state during a Rebalance.
type groupState struct {
	Group
	slots []int  // planned disk of each slot, or noDisk
	from  []int  // Group.From, as indexes into Topology.disks
	moved []bool // marks the slots that may not move again in this plan
}

// slotID identifies one shard position of one placement group.
type slotID struct{ group, slot int }

func (t *Topology) newRebalancer(groups []Group, most int) *rebalancer {
	b := &rebalancer{
		Topology: t,
		maxMoves: most,
		limits:   map[Scheme]shardLimits{},
		used:     make([]float64, len(t.disks)),
		slotsOn:  make([][]slotID, len(t.disks)),
	}
	for _, g := range groups {
		b.groups = append(b.groups, groupState{
			Group: g,
			slots: t.keptSlots(g),
			from:  t.diskIndexes(g.From),
			moved: slices.Repeat([]bool{g.Moving}, g.Scheme.Width()),
		})
		if _, ok := b.limits[g.Scheme]; !ok {
			b.limits[g.Scheme] = t.limitsFor(g.Scheme)
		}
	}

	slices.SortFunc(b.groups, func(x, y groupState) int {
		return cmp.Or(cmp.Compare(countEmptySlots(y.slots), countEmptySlots(x.slots)), cmp.Compare(x.ID, y.ID))
	})
	for g, p := range b.groups {
		for slot, d := range p.slots {
			if d != noDisk {
				b.put(slotID{g, slot}, d)
			}
		}
	}

	for d := range t.disks {
		if t.disks[d].State != DiskLeaving {
			b.order = append(b.order, d)
		}
	}

	slices.SortFunc(b.order, b.byFill)
	return b
}

func (b *rebalancer) atMoveLimit() bool { return len(b.moves) >= b.maxMoves }

func (b *rebalancer) fill(d int) float64 { return b.used[d] / float64(b.disks[d].Weight) }

func (b *rebalancer) byFill(x, y int) int {
	return cmp.Or(cmp.Compare(b.fill(x), b.fill(y)), cmp.Compare(x, y))
}

func (b *rebalancer) put(s slotID, d int) {
	b.groups[s.group].slots[s.slot] = d
	b.used[d] += float64(b.groups[s.group].Bytes)
	b.slotsOn[d] = append(b.slotsOn[d], s)
}

func (b *rebalancer) take(s slotID, d int) {
	b.groups[s.group].slots[s.slot] = noDisk
	b.used[d] -= float64(b.groups[s.group].Bytes)
	b.slotsOn[d] = slices.DeleteFunc(b.slotsOn[d], func(x slotID) bool { return x == s })
}

// move plans the move of a placement group's slot (shard position) to another disk, and updates the planned disk usage.
func (b *rebalancer) move(s slotID, to int) {
	g := &b.groups[s.group]
	m := Move{Group: g.ID, Slot: s.slot, To: b.disks[to].ID}
	if s.slot < len(g.Slots) {
		m.From = g.Slots[s.slot]
	}

	if from := g.slots[s.slot]; from != noDisk {
		b.updateUsage(from, func() { b.take(s, from) })
		g.moved = slices.Repeat([]bool{true}, len(g.moved))
	}
	b.updateUsage(to, func() { b.put(s, to) })
	g.moved[s.slot] = true
	b.moves = append(b.moves, m)
}

// updateUsage applies change to the planned usage of disk d, and keeps the disks sorted by usage.
func (b *rebalancer) updateUsage(d int, change func()) {
	i, _ := slices.BinarySearchFunc(b.order, d, b.byFill)
	b.order = slices.Delete(b.order, i, i+1)
	change()
	i, _ = slices.BinarySearchFunc(b.order, d, b.byFill)
	b.order = slices.Insert(b.order, i, d)
}

// fillEmptySlots plans new disks for placement group slots (shard positions) on lost disks first, then for slots on
// draining disks. Draining disks still have their shards, so a lost slot has priority for the last free disk.
func (b *rebalancer) fillEmptySlots() {
	b.fillSlots(b.lost)
	b.fillSlots(b.leaving)
}

func (b *rebalancer) lost(p *groupState, slot int) bool { return !b.leaving(p, slot) }

func (b *rebalancer) leaving(p *groupState, slot int) bool {
	if slot >= len(p.Slots) {
		return false
	}
	d, ok := b.index[p.Slots[slot]]
	return ok && b.disks[d].State == DiskLeaving
}

func (b *rebalancer) fillSlots(which func(p *groupState, slot int) bool) {
	for g := range b.groups {
		p := &b.groups[g]
		for slot, d := range p.slots {
			isFillable := d == noDisk && !p.moved[slot]
			if !isFillable || b.atMoveLimit() || !which(p, slot) {
				continue
			}
			occupied := slices.Concat(p.slots, p.from)
			to := b.bestDisk(occupied, b.limits[p.Scheme], b.emptier(p.Group))
			if to != noDisk {
				b.move(slotID{g, slot}, to)
			}
		}
	}
}

// emptier returns a disk comparison that prefers the lower usage after taking on placement group g's shards, and then
// the better rendezvous hash.
func (b *rebalancer) emptier(g Group) func(x, y int) bool {
	with := func(d int) float64 { return (b.used[d] + float64(g.Bytes)) / float64(b.disks[d].Weight) }
	return func(x, y int) bool {
		fx := with(x)
		fy := with(y)
		return fx < fy || (fx == fy && b.score(g.ID, x) < b.score(g.ID, y))
	}
}

// separate plans moves off nodes and zones that hold too many shards of one placement group.
func (b *rebalancer) separate() {
	for g := range b.groups {
		for !b.atMoveLimit() && b.separateOne(g) {
		}
	}
}

// separateOne plans the move that most reduces a placement group's shards above the node and zone limits.
func (b *rebalancer) separateOne(g int) bool {
	p := &b.groups[g]
	l := b.limits[p.Scheme]
	best := b.spreadOf(p.Scheme, p.slots, l)
	bestSlot := noDisk
	bestTo := noDisk
	if best.excess == 0 {
		return false
	}

	for slot, from := range p.slots {
		if from == noDisk || p.moved[slot] {
			continue
		}
		p.slots[slot] = noDisk
		to := b.bestDisk(p.slots, l, b.emptier(p.Group))
		if to != noDisk {
			p.slots[slot] = to
			if s := b.spreadOf(p.Scheme, p.slots, l); s.excess < best.excess && !s.worse(best) {
				best = s
				bestSlot = slot
				bestTo = to
			}
		}
		p.slots[slot] = from
	}
	if bestSlot == noDisk {
		return false
	}

	b.move(slotID{g, bestSlot}, bestTo)
	return true
}

// Disk usage balancing limits: the accepted usage difference, as a fraction of the mean, and how many of the emptiest
// disks are tried as targets.
const (
	balancedFraction = 0.05
	maxTargets       = 64
)

// evenOut balances disk usage: it plans shard moves from the fullest disks to the emptiest disks that accept shards.
func (b *rebalancer) evenOut() {
	enough := balancedFraction * b.mean()
	stuck := make([]bool, len(b.disks))
	for i := len(b.order) - 1; i >= 0 && !b.atMoveLimit(); i-- {
		from := b.order[i]
		if stuck[from] {
			continue
		}
		if b.relieve(from, enough) {
			i = len(b.order) // start over, because another disk may be the fullest now
		} else {
			stuck[from] = true
		}
	}
}

// mean returns the average disk usage.
func (b *rebalancer) mean() float64 {
	used := 0.0
	weight := 0.0
	for _, d := range b.order {
		used += b.used[d]
		weight += float64(b.disks[d].Weight)
	}
	return used / weight
}

// relieve plans one move of a placement group's shards from a disk to another whose usage is lower by more than the
// given margin. It reports whether it found such a move.
func (b *rebalancer) relieve(from int, enough float64) bool {
	tries := 0
	for _, to := range b.order {
		if tries == maxTargets || b.fill(from)-b.fill(to) <= enough {
			return false
		}
		if !b.isOpen(to) {
			continue
		}
		tries++
		if s, ok := b.choose(from, to); ok {
			b.move(s, to)
			return true
		}
	}
	return false
}

// choose returns the placement group slot (shard position) whose move between two disks evens out their usage most.
func (b *rebalancer) choose(from, to int) (best slotID, ok bool) {
	most := 0.0
	for _, s := range b.slotsOn[from] {
		p := &b.groups[s.group]
		gain := b.gain(float64(p.Bytes), from, to)
		if gain > most && !p.moved[s.slot] && b.mayMove(s, to) {
			best = s
			most = gain
			ok = true
		}
	}
	return best, ok
}

// gain scores a move of bytes between two disks: the reduction in the sum of capacity × usage², which guarantees that
// rebalancing ends. A move that narrows the usage gap by less than a tenth scores 0, because it would only chase
// rounding errors.
func (b *rebalancer) gain(bytes float64, from, to int) float64 {
	apart := b.fill(from) - b.fill(to)
	closer := bytes/float64(b.disks[from].Weight) + bytes/float64(b.disks[to].Weight)
	if closer > 1.9*apart {
		return 0
	}
	return bytes * (2*apart - closer)
}

// mayMove reports whether a placement group keeps its fault tolerance if one of its shard positions moves to another
// disk.
func (b *rebalancer) mayMove(s slotID, to int) bool {
	p := &b.groups[s.group]
	if slices.Contains(p.slots, to) {
		return false
	}

	l := b.limits[p.Scheme]
	from := p.slots[s.slot]
	before := b.spreadOf(p.Scheme, p.slots, l)
	p.slots[s.slot] = to
	after := b.spreadOf(p.Scheme, p.slots, l)
	p.slots[s.slot] = from
	return !after.worse(before)
}
