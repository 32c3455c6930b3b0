package tiering

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/tiering/disktier"
)

// Shape counts a cluster's zones, nodes and disks, which determine the default schemes. DisksPerNode is the minimum
// over all nodes.
type Shape struct {
	Zones, Nodes, DisksPerNode int
}

// ShapeOf counts zones, nodes and disks, excluding draining disks. Disks without a zone count as one zone.
func ShapeOf(disks []Candidate) Shape {
	zones := map[string]bool{}
	nodes := map[string]int{}
	for _, d := range disks {
		if d.State == DiskLeaving {
			continue
		}
		zones[d.Zone] = true
		nodes[d.Node]++
	}

	s := Shape{Zones: len(zones), Nodes: len(nodes)}
	for _, n := range nodes {
		if s.DisksPerNode == 0 || n < s.DisksPerNode {
			s.DisksPerNode = n
		}
	}

	return s
}

// Fits returns nil if stripes of the scheme can be placed on these disks, ignoring draining disks. Each shard needs its
// own disk and, if there are several nodes, no node may hold more shards than the scheme can lose.
func (s Scheme) Fits(disks []Candidate) error {
	there := 0
	nodes := map[string]int{}
	for _, d := range disks {
		if d.State != DiskLeaving {
			there++
			nodes[d.Node]++
		}
	}
	if there < s.Width() {
		return fmt.Errorf("scheme %v needs %d disks; the cluster has %d", s, s.Width(), there)
	}

	room := 0
	for _, n := range nodes {
		room += min(n, s.Parity)
	}
	if len(nodes) > 1 && room < s.Width() {
		return fmt.Errorf("scheme %v can lose %d shards; on %d nodes with %d disks, one node would hold more shards "+
			"than that, and its failure would lose rows", s, s.Parity, len(nodes), there)
	}

	return nil
}

// Schemes are a cluster's default erasure coding schemes for L0 segments and for merged segments.
type Schemes struct {
	L0     Scheme // fresh segments
	Merged Scheme // merged segments, L1 and above
}

// DefaultSchemes returns the default schemes for a cluster shape. Even if a stripe has more shards than there are
// nodes, no node holds more shards than the scheme can lose.
func DefaultSchemes(s Shape) Schemes {
	return Schemes{L0: defaultL0Scheme(s), Merged: defaultMergedScheme(s)}
}

// IsSlow reports whether a tier is for rows that are seldom read: cold or archive.
func IsSlow(tier string) bool {
	return slices.Index(disktier.Names, tier) >= slices.Index(disktier.Names, "cold")
}

// MergedScheme returns the default scheme of merged segments on a tier. Slow tiers are rarely read, so they use wider
// stripes if these save space and tolerate as many node failures.
func MergedScheme(tier string, disks []Candidate) Scheme {
	shape := ShapeOf(disks)
	usual := DefaultSchemes(shape).Merged
	wide := Scheme{8, 3}
	if !IsSlow(tier) || wide.Fits(disks) != nil {
		return usual
	}

	savesSpace := wide.Overhead() < usual.Overhead()
	isAsSafe := wide.Survives(shape).Nodes >= usual.Survives(shape).Nodes
	if savesSpace && isAsSafe {
		return wide
	}
	return usual
}

// defaultL0Scheme returns the replication scheme for L0 segments: three copies where possible, because two would be
// less safe than merged segments.
func defaultL0Scheme(s Shape) Scheme {
	places := s.Nodes
	if s.Nodes == 1 {
		places = s.DisksPerNode
	}
	return Scheme{1, min(max(places, 1), 3) - 1}
}

func defaultMergedScheme(s Shape) Scheme {
	switch {
	case s.Nodes >= 18 && s.Zones != 3:
		// With three zones, one zone would hold five of 14 shards, more than may be lost.
		return Scheme{10, 4}
	case s.Nodes >= 10:
		return Scheme{6, 3}
	case s.Nodes >= 6:
		return Scheme{4, 2}
	case s.Nodes == 5:
		return Scheme{3, 2}
	case s.Nodes >= 3 && s.DisksPerNode >= 2:
		return Scheme{4, 2} // two shards per node
	case s.Nodes == 4:
		return Scheme{2, 2}
	case s.Nodes == 1 && s.DisksPerNode >= 4:
		return Scheme{min(s.DisksPerNode-2, 4), 2}
	}

	return defaultL0Scheme(s)
}

// Loss is a fault tolerance: no rows are lost if any Disks disks, any Nodes nodes, or any Zones zones fail.
type Loss struct {
	Disks, Nodes, Zones int
}

// Survives returns the fault tolerance of the scheme in a cluster of the given shape, assuming that shards are spread
// as evenly as possible.
func (s Scheme) Survives(in Shape) Loss {
	return Loss{
		Disks: s.Parity,
		Nodes: survivable(s, in.Nodes),
		Zones: survivable(s, in.Zones),
	}
}

// Survives returns how many disk, node and zone failures both the L0 scheme and the merged segment scheme tolerate.
func (s Schemes) Survives(in Shape) Loss {
	a := s.L0.Survives(in)
	b := s.Merged.Survives(in)
	return Loss{min(a.Disks, b.Disks), min(a.Nodes, b.Nodes), min(a.Zones, b.Zones)}
}

// survivable returns how many of n failure domains (nodes or zones) a stripe can lose, if its shards are distributed
// evenly.
func survivable(s Scheme, n int) int {
	if n == 0 {
		return 0
	}
	perDomain := (s.Width() + n - 1) / n
	return s.Parity / perDomain
}
