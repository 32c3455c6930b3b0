package scale

import (
	"fmt"

	"github.com/tarnlake/tarn/tiering"
)

// The hardware that all estimates in scale.md assume.
const (
	disksPerNode = 24
	diskBytes    = 20e12
	filled       = 0.7 // used fraction of a disk's capacity
	slotsPerDisk = 64  // must match package tiering; placementTables checks it

	usedPerDisk = filled * diskBytes
	usedPerNode = usedPerDisk * disksPerNode

	shardBytes = 256 << 20 // size of a fully merged segment
)

// cluster is a cluster configuration to simulate.
type cluster struct {
	nodes   int
	perNode int // disks
	mix     mix
}

// mix is the distribution of disk sizes, such as a third each of 10, 20 and 30 TB.
type mix string

const (
	equal      mix = ""
	mixedDisks mix = ", mixed disks" // sizes differ within each node
	mixedNodes mix = ", mixed nodes" // sizes differ between nodes
)

// upTo returns the clusters to simulate, up to the given number of nodes.
func upTo(nodes int) []cluster {
	var all []cluster
	for _, c := range []cluster{
		// with 24, planning would take minutes
		{10, 24, equal}, {10, 24, mixedDisks}, {10, 24, mixedNodes}, {100, 24, equal}, {100, 24, mixedNodes},
		{1000, 4, equal},
	} {
		if c.nodes <= nodes {
			all = append(all, c)
		}
	}
	return all
}

func (c cluster) String() string { return count(float64(c.nodes)) + string(c.mix) }

func (c cluster) disks() []tiering.Candidate {
	var all []tiering.Candidate
	for n := range c.nodes {
		all = append(all, c.node(n)...)
	}
	return all
}

// node returns the disks of a simulated cluster's n-th node.
func (c cluster) node(n int) []tiering.Candidate {
	disks := make([]tiering.Candidate, c.perNode)
	for i := range disks {
		size := int64(diskBytes)
		switch c.mix {
		case mixedDisks:
			size = diskBytes / 2 * int64(1+i%3)
		case mixedNodes:
			size = diskBytes / 2 * int64(1+n%3)
		}
		disks[i] = tiering.Candidate{
			ID:     fmt.Sprintf("disk-%d-%d", n, i),
			Node:   fmt.Sprint("node-", n),
			Tier:   "hot",
			Weight: size,
		}
	}
	return disks
}

// schemeOf returns the erasure coding scheme of merged segments in a cluster of this size.
func schemeOf(nodes int) tiering.Scheme {
	return tiering.DefaultSchemes(tiering.Shape{Zones: 1, Nodes: nodes, DisksPerNode: disksPerNode}).Merged
}
