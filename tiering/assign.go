package tiering

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/zeebo/xxh3"
)

// ErrTooFewDisks means that some slots of a placement group have no disk.
var ErrTooFewDisks = errors.New("too few disks")

// AssignDisks returns a disk for each slot (shard position) of a placement group. A slot keeps its current disk, unless
// that disk is draining. Other slots get disks by weighted rendezvous hashing of the group id. No disk gets two shards
// and, given enough disks, no node or zone gets more shards than the scheme can lose. A slot without a suitable disk
// gets an empty name, and the error wraps ErrTooFewDisks; the other slots are valid.
//
// The choice is independent of other groups. Rebalance corrects an uneven result.
func (t *Topology) AssignDisks(g Group) ([]string, error) {
	slots := t.keptSlots(g)
	drawn := t.draw(g, slots)

	// Disks with a high weight tend to be drawn first. Shuffle, so that they do not get data shards more often.
	slices.SortFunc(drawn, func(a, b int) int {
		return cmp.Or(cmp.Compare(t.hash(g.ID, a), t.hash(g.ID, b)), cmp.Compare(a, b))
	})

	for i, d := range slots {
		if d == noDisk && len(drawn) > 0 {
			slots[i] = drawn[0]
			drawn = drawn[1:]
		}
	}
	return t.diskIDs(slots), t.checkFull(g, slots)
}

// draw chooses disks for a placement group's empty slots, until no suitable disk is left.
func (t *Topology) draw(g Group, slots []int) []int {
	l := t.limitsFor(g.Scheme)
	shards := slices.Clone(slots)
	scores := t.scores(g.ID)
	var drawn []int
	for i, d := range slots {
		if d != noDisk {
			continue
		}
		best := t.bestDisk(shards, l, func(a, b int) bool { return scores[a] < scores[b] })
		if best == noDisk {
			break
		}
		shards[i] = best
		drawn = append(drawn, best)
	}

	return drawn
}

// bestDisk returns the disk for one more shard of a stripe: the disk that violates the fewest per-node and per-zone
// shard limits, with ties broken by the function before. It returns -1 if no disk is left.
func (t *Topology) bestDisk(shards []int, l shardLimits, before func(a, b int) bool) int {
	best := noDisk
	bestOver := 0
	for d := range t.disks {
		if best != noDisk && bestOver == 0 && !before(d, best) { // the common case, checked first
			continue
		}
		if !t.isOpen(d) || slices.Contains(shards, d) {
			continue
		}
		over := t.limitsExceededWith(shards, d, l)
		if best == noDisk || over < bestOver || (over == bestOver && before(d, best)) {
			best = d
			bestOver = over
		}
	}

	return best
}

// limitsExceededWith returns how many shard limits (per node, per zone) a stripe would exceed with one more shard on
// disk d.
func (t *Topology) limitsExceededWith(shards []int, d int, l shardLimits) int {
	inNode := 1
	inZone := 1
	for _, m := range shards {
		if m != noDisk && t.nodes[m] == t.nodes[d] {
			inNode++
		}
		if m != noDisk && t.zones[m] == t.zones[d] {
			inZone++
		}
	}

	exceeded := 0
	if inNode > l.node {
		exceeded++
	}
	if inZone > l.zone {
		exceeded++
	}
	return exceeded
}

func (t *Topology) diskIDs(slots []int) []string {
	names := make([]string, len(slots))
	for i, d := range slots {
		if d != noDisk {
			names[i] = t.disks[d].ID
		}
	}
	return names
}

func (t *Topology) checkFull(g Group, slots []int) error {
	if n := countEmptySlots(slots); n > 0 {
		return fmt.Errorf("group %d (%v): %w: %d slots have no disk; a stripe needs %d disks",
			g.ID, g.Scheme, ErrTooFewDisks, n, g.Scheme.Width())
	}
	return nil
}

// score is the weighted rendezvous hash of a disk for a placement group. The lowest score wins. Each disk wins with a
// probability in proportion to its weight, and adding or removing a disk changes only the draws that this disk wins.
func (t *Topology) score(group uint64, d int) float64 {
	return exponential(t.hash(group, d)) / float64(t.disks[d].Weight)
}

func (t *Topology) scores(group uint64) []float64 {
	scores := make([]float64, len(t.disks))
	for d := range scores {
		scores[d] = t.score(group, d)
	}
	return scores
}

func (t *Topology) hash(group uint64, d int) uint64 { return xxh3.HashStringSeed(t.disks[d].ID, group) }

// exponential converts a hash to a sample of the exponential distribution, -ln(u). It
// does not use math.Log, whose last bit differs between processors; the conversions
// prevent fused operations.
func exponential(hash uint64) float64 {
	bits53 := hash>>11 | 1
	halvings := bits.LeadingZeros64(bits53) - 11
	m := float64(bits53<<halvings) / (1 << 53) // u = m / 2^halvings, m in [1/2, 1)
	if m < math.Sqrt2/2 {
		m = 2 * m
		halvings++
	}
	s := (1 - m) / (1 + m)
	sum := 0.0
	square := float64(s * s)
	for _, c := range artanh {
		sum = float64(sum*square) + c
	}
	return float64(float64(halvings)*math.Ln2) + float64(2*float64(s*sum)) // -ln(m) = 2 artanh(s)
}

// artanh has the coefficients of the series of artanh(s)/s in s², the last term first.
var artanh = [...]float64{1. / 19, 1. / 17, 1. / 15, 1. / 13, 1. / 11, 1. / 9, 1. / 7, 1. / 5, 1. / 3, 1}
