package console

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
)

// mostCards is the number of nodes that the Cluster page shows in detail. A larger cluster has a small tile for each
// node.
const mostCards = 12

type zone struct {
	Name  string
	Nodes []node
	Tiers []tierSpace
}

type node struct {
	wire.Node
	Drives []wire.Disk
}

// tierSpace sums up the disks of one tier.
type tierSpace struct {
	Tier        string
	Disks       int
	Used, Bytes int64
}

func cluster(v *visit) {
	status := call(v, wire.ActionStatus, wire.None{})
	known := call(v, wire.ActionKnownNodes, wire.None{})
	disks := call(v, wire.ActionKnownDisks, wire.None{})
	v.calls.Wait()

	nodes := nodesOf(known.Data.Nodes, disks.Data.Disks, status.Data.Health.Problems)
	d := data{
		"Status": status,
		"Zones":  byZone(nodes),
		"Tiles":  len(nodes) > mostCards,
		"Err":    cmp.Or(known.Err, disks.Err),
	}
	if at := slices.IndexFunc(nodes, func(n node) bool { return n.Name == v.r.FormValue("node") }); at >= 0 {
		d["Selected"] = nodes[at]
	}
	v.render("cluster", "Cluster", d)
}

var tierOrder = []string{"hot", "warm", "cold", "archive"}

func compareTiers(a, b string) int { return slices.Index(tierOrder, a) - slices.Index(tierOrder, b) }

// nodesOf returns the nodes with their disks, by zone and name.
func nodesOf(known []wire.Node, disks []wire.Disk, problems []wire.Problem) (nodes []node) {
	byNode := map[string][]wire.Disk{}
	slices.SortFunc(disks, func(a, b wire.Disk) int {
		return cmp.Or(compareTiers(a.Tier, b.Tier), cmp.Compare(a.ID, b.ID))
	})
	for _, d := range disks {
		byNode[d.Node] = append(byNode[d.Node], d)
	}

	slices.SortFunc(known, func(a, b wire.Node) int { // shorter names first, so that n9 precedes n10
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), len(a.Name)-len(b.Name), cmp.Compare(a.Name, b.Name))
	})
	for _, n := range known {
		isSilent := slices.ContainsFunc(problems, func(p wire.Problem) bool {
			return p.Code == "node_silent" && p.Node == n.Name
		})
		if n.State == "up" && (isSilent || n.Held != "" || (n.Gossip != "" && n.Gossip != "alive")) {
			n.State = "unreachable" // without a quorum, nobody can mark it as down
		}
		nodes = append(nodes, node{n, byNode[n.Name]})
	}
	return nodes
}

func byZone(nodes []node) (zones []zone) {
	for _, n := range nodes {
		if len(zones) == 0 || zones[len(zones)-1].Name != n.Zone {
			zones = append(zones, zone{Name: n.Zone})
		}
		zones[len(zones)-1].add(n)
	}
	return zones
}

func (z *zone) add(n node) {
	z.Nodes = append(z.Nodes, n)
	for _, d := range n.Drives {
		if d.State == "lost" {
			continue
		}
		at, found := slices.BinarySearchFunc(z.Tiers, d.Tier, func(t tierSpace, tier string) int {
			return compareTiers(t.Tier, tier)
		})
		if !found {
			z.Tiers = slices.Insert(z.Tiers, at, tierSpace{Tier: d.Tier})
		}
		z.Tiers[at].Disks++
		z.Tiers[at].Used += d.Used
		z.Tiers[at].Bytes += d.Bytes
	}
}
