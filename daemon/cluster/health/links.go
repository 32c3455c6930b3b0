package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// BrokenLink is a node that the reporting node cannot call.
type BrokenLink struct {
	Node     string `json:"node"`
	IsOneWay bool   `json:"is_one_way,omitempty"` // its own calls still arrive
}

// links returns a problem for each node that cannot call other nodes, although they run.
func (f Facts) links() (all []wire.Problem) {
	for _, n := range f.Nodes {
		var names, addresses []string
		for _, other := range f.unreachedBy(n) {
			names = append(names, other.Name)
			addresses = append(addresses, other.Address)
		}
		if len(names) == 0 {
			continue
		}
		all = append(all, wire.Problem{
			Code:  LinkDown,
			Level: wire.LevelWarning,
			Node:  n.Name,
			Text:  fmt.Sprintf("node %s cannot call %s", n.Name, strings.Join(names, ", ")),
			Next: fmt.Sprintf("check the routes and firewalls from %s to %s; correct a wrong address with --advertise",
				n.Name, strings.Join(addresses, ", ")),
		})
	}
	return all
}

// unreachedBy returns the running nodes that n cannot call.
func (f Facts) unreachedBy(n *topology.Node) (all []*topology.Node) {
	for _, link := range f.Reports[n.ID].BrokenLinks {
		if other := f.node(link.Node); other != nil && f.isRunning(other) {
			all = append(all, other)
		}
	}
	return all
}

// isRunning reports whether any node has a sign of life from n. Otherwise nobody can tell a failure of its network from
// its own.
func (f Facts) isRunning(n *topology.Node) bool {
	if _, hasReported := f.Reports[n.ID]; hasReported {
		return true
	}
	for _, r := range f.Reports {
		if slices.Contains(r.BrokenLinks, BrokenLink{Node: n.ID, IsOneWay: true}) {
			return true
		}
	}
	return false
}

// areVotersCut reports whether a voter cannot call another, so that the running voters may be no majority without a
// third.
func (f Facts) areVotersCut() bool {
	return slices.ContainsFunc(f.Nodes, func(n *topology.Node) bool {
		return f.isVoter(n) && slices.ContainsFunc(f.unreachedBy(n), f.isVoter)
	})
}

func (f Facts) isVoter(n *topology.Node) bool {
	return f.Votes[n.ID] == "voter" || f.Votes[n.ID] == "leader"
}
