package scale

import (
	"fmt"

	"github.com/tarnlake/tarn/tiering"
)

// detection is how long a node must be unreachable before it counts as lost and its data is rebuilt. A failed disk is
// reported at once.
const detection = 0.25 // hours

// bandwidths are the per-node repair bandwidths, for both network and disks.
var bandwidths = []float64{200e6, 1e9}

// repairHours returns the time to rebuild lost bytes that belong to slots placement groups, at a per-node bandwidth in
// bytes per second. Each byte costs k reads and one write. One node rebuilds each group's share, so at most slots nodes
// take part.
func repairHours(s tiering.Scheme, bytes float64, slots, nodes int, bandwidth float64) float64 {
	cost := float64(s.Data + 1)
	if s.Copies() {
		cost = 2
	}
	return bytes * cost / (float64(min(nodes-1, slots)) * bandwidth) / 3600
}

func diskHours(s tiering.Scheme, nodes int, bandwidth float64) float64 {
	return repairHours(s, usedPerDisk, slotsPerDisk, nodes, bandwidth)
}

func nodeHours(s tiering.Scheme, nodes int, bandwidth float64) float64 {
	return repairHours(s, usedPerNode, slotsPerDisk*disksPerNode, nodes, bandwidth)
}

func repairTables() ([]table, error) {
	t := table{name: "repair", head: []string{"nodes, scheme"}}
	for _, b := range bandwidths {
		t.head = append(t.head, "disk at "+scaled(b)+"/s", "node at "+scaled(b)+"/s", "urgent part")
	}
	for _, c := range []struct {
		nodes  int
		scheme tiering.Scheme
	}{
		{10, tiering.Scheme{Data: 1, Parity: 2}}, {10, tiering.Scheme{Data: 4, Parity: 2}}, {10, schemeOf(10)},
		{30, schemeOf(30)}, {100, tiering.Scheme{Data: 6, Parity: 3}}, {100, schemeOf(100)}, {1000, schemeOf(1000)},
	} {
		cells := []string{fmt.Sprintf("%s, %v", count(float64(c.nodes)), c.scheme)}
		for _, b := range bandwidths {
			node := nodeHours(c.scheme, c.nodes, b)
			cells = append(
				cells, hours(diskHours(c.scheme, c.nodes, b)), hours(node), hours(node*criticalPart(c.scheme, c.nodes)),
			)
		}
		t.add(cells...)
	}
	return []table{t}, nil
}

// criticalPart returns the fraction of the m-th lost node's data that is in stripes with m-1 earlier losses. That data
// is repaired first.
func criticalPart(s tiering.Scheme, nodes int) float64 {
	part := 1.0
	for lost := 1; lost < s.Parity; lost++ {
		part *= float64(s.Width()-lost) / float64(nodes-lost)
	}
	return min(part, 1)
}
