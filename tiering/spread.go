package tiering

import (
	"cmp"
	"slices"
)

// shardLimits are the maximum shard counts of one stripe per zone and per node.
type shardLimits struct {
	zone, node int
}

// limitsFor returns a stripe's shard limits per zone and per node that maximize the tolerated zone failures, and then
// the tolerated node failures. If not even one zone (or node) failure can be tolerated, that limit is omitted.
func (t *Topology) limitsFor(s Scheme) shardLimits {
	width := min(s.Width(), t.shardCapacity(shardLimits{maxWidth, maxWidth}))
	l := shardLimits{maxWidth, maxWidth}
	l.zone = domainLimit(s, func(n int) bool { return t.shardCapacity(shardLimits{n, maxWidth}) >= width })
	l.node = domainLimit(s, func(n int) bool { return t.shardCapacity(shardLimits{l.zone, n}) >= width })
	return l
}

// domainLimit returns the highest shard limit per failure domain (node or zone) that tolerates as many domain failures
// as the lowest feasible limit.
func domainLimit(s Scheme, enough func(int) bool) int {
	for n := 1; n <= s.Parity; n++ {
		if enough(n) {
			return s.Parity / (s.Parity / n)
		}
	}
	return maxWidth
}

// shardCapacity returns how many shards of one stripe fit on the tier's disks under the given per-node and per-zone
// limits.
func (t *Topology) shardCapacity(l shardLimits) int {
	inNode := make([]int, t.nodeCount)
	inZone := make([]int, t.zoneCount)
	for d := range t.disks {
		node := t.nodes[d]
		zone := t.zones[d]
		if t.disks[d].State != DiskLeaving && inNode[node] < l.node && inZone[zone] < l.zone {
			inNode[node]++
			inZone[zone]++
		}
	}
	n := 0
	for _, shards := range inZone {
		n += shards
	}
	return n
}

// shardSpread measures how well the shards of one stripe are separated across failure domains.
type shardSpread struct {
	zones, nodes int // tolerated failures
	excess       int // shards above the limits
}

// NodesToLose returns how many node failures a scheme tolerates on these disks, given the best possible placement.
func (t *Topology) NodesToLose(s Scheme) int { return s.Parity / t.limitsFor(s).node }

// worse reports whether shard distribution s is less fault tolerant than before.
func (s shardSpread) worse(before shardSpread) bool {
	return s.zones < before.zones || s.nodes < before.nodes || s.excess > before.excess
}

// spreadOf measures how well a placement group's disks are separated across nodes and zones. Shards without a disk
// count as lost.
func (t *Topology) spreadOf(s Scheme, slots []int, l shardLimits) shardSpread {
	zones := shardsPerDomain(slots, t.zones)
	nodes := shardsPerDomain(slots, t.nodes)
	budget := s.Parity - countEmptySlots(slots)
	return shardSpread{
		zones:  survives(zones, budget),
		nodes:  survives(nodes, budget),
		excess: shardsOverLimit(zones, l.zone) + shardsOverLimit(nodes, l.node),
	}
}

// shardsPerDomain returns a placement group's shard count in each failure domain (node or zone), the largest first.
func shardsPerDomain(slots, of []int) []int {
	var in, counts [maxWidth]int
	n := 0
	for _, d := range slots {
		if d == noDisk {
			continue
		}
		i := slices.Index(in[:n], of[d])
		if i < 0 {
			i = n
			in[n] = of[d]
			n++
		}
		counts[i]++
	}

	slices.SortFunc(counts[:n], func(a, b int) int { return cmp.Compare(b, a) })
	return counts[:n:n]
}

// survives returns how many failure domains may be lost in the worst case, if budget shards may be lost.
func survives(fullestFirst []int, budget int) int {
	for lost, n := range fullestFirst {
		budget -= n
		if budget < 0 {
			return lost
		}
	}
	return len(fullestFirst)
}

// DomainsToLose is survives for shard counts in any order, which it sorts.
func DomainsToLose(shards []int, budget int) int {
	slices.Sort(shards)
	slices.Reverse(shards)
	return survives(shards, budget)
}

func shardsOverLimit(counts []int, limit int) int {
	sum := 0
	for _, n := range counts {
		sum += max(n-limit, 0)
	}
	return sum
}

func countEmptySlots(slots []int) int {
	n := 0
	for _, d := range slots {
		if d == noDisk {
			n++
		}
	}
	return n
}

// Survives returns how many disk, node and zone failures a placement group tolerates now. Shards on unknown disks count
// as lost.
func (t *Topology) Survives(g Group) Loss {
	slots := t.resolve(g)
	now := t.spreadOf(g.Scheme, slots, shardLimits{maxWidth, maxWidth})
	return Loss{Disks: max(g.Scheme.Parity-countEmptySlots(slots), 0), Nodes: now.nodes, Zones: now.zones}
}
