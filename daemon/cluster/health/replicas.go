package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// rejoin returns the advice that replaces the catalog of a stopped node with that of the leader.
func rejoin(n *topology.Node) string {
	return fmt.Sprintf("run on the machine of node %s: tarn recover --rejoin --dir DIR, and start it again", n.Name)
}

// mismatch returns what one node has reported about the catalog of another.
func (f Facts) mismatch(reporter, other *topology.Node) (replica.Mismatch, bool) {
	all := f.Reports[reporter.ID].Mismatches
	if i := slices.IndexFunc(all, func(m replica.Mismatch) bool { return m.Node == other.ID }); i >= 0 {
		return all[i], true
	}
	return replica.Mismatch{}, false
}

// hasDiverged reports whether the node itself or another node has found that a majority has another catalog.
func (f Facts) hasDiverged(n *topology.Node) bool {
	isWitness := func(reporter *topology.Node) bool {
		m, _ := f.mismatch(reporter, n)
		return m.IsOutvoted
	}
	return !n.LockedOut() && (n.Unready == topology.Diverged || slices.ContainsFunc(f.Nodes, isWitness))
}

// replicas returns the problems of catalogs with different hashes.
func (f Facts) replicas() (all []wire.Problem) {
	var undecided []*topology.Node
	for _, n := range f.Nodes {
		if !f.hasDiverged(n) {
			undecided = append(undecided, n)
			continue
		}
		p := wire.Problem{Code: ReplicaDiverged, Level: wire.LevelDanger, Node: n.Name, Next: rejoin(n),
			Text: fmt.Sprintf("the catalog of node %s differs from that of a majority of the voters, "+
				"so the node stops until it is rebuilt; the rows on its disks are kept", n.Name)}
		if _, isRunning := f.Reports[n.ID]; isRunning {
			p.Next = fmt.Sprintf("stop node %s if it still runs; then %s", n.Name, p.Next)
		}
		all = append(all, p)
	}

	for i, a := range undecided {
		for _, b := range undecided[i+1:] {
			m, differs := f.mismatch(a, b)
			if !differs {
				m, differs = f.mismatch(b, a)
			}
			if differs {
				all = append(all, f.undecidedMismatch(a, b, m.Index))
			}
		}
	}
	return all
}

// undecidedMismatch never advises to rebuild the leader, or a voter that differs from a learner.
func (f Facts) undecidedMismatch(a, b *topology.Node, index uint64) wire.Problem {
	suspect := b
	if f.Votes[a.ID] == "learner" || f.Votes[b.ID] == "leader" {
		suspect = a
	}
	next := fmt.Sprintf("if this lasts, make a backup, and check that the leader has the right tables; "+
		"then stop node %s, %s", suspect.Name, rejoin(suspect))
	if away := f.votersAway(); len(away) > 0 {
		next = "check the leader's tables, and stop it if they are wrong, because a node that is far behind copies " +
			"its catalog; then start node " + strings.Join(away, " and ") + " again, so that a majority can decide"
	}
	return wire.Problem{Code: ReplicasDiffer, Level: wire.LevelDanger, Node: suspect.Name, Next: next,
		Text: fmt.Sprintf("the catalogs of nodes %s and %s differ at log entry %d; "+
			"both go on, because no majority of three or more voters shows which is right", a.Name, b.Name, index)}
}

// maxUncompared is the time of 30 comparisons.
const maxUncompared = 5 * time.Minute

// uncompared returns a problem for each node on which a divergence would go unnoticed.
func (f Facts) uncompared() (all []wire.Problem) {
	for _, n := range f.Nodes {
		if f.Reports[n.ID].Uncompared <= maxUncompared {
			continue
		}
		all = append(all, wire.Problem{Code: ReplicaUncompared, Level: wire.LevelWarning, Node: n.Name,
			Text: fmt.Sprintf("node %s has not compared its catalog with a voter for more than %.0f minutes, "+
				"so a divergence would go unnoticed", n.Name, maxUncompared.Minutes()),
			Next: fmt.Sprintf("check that node %s reaches the voters, and keeps up with them: tarn node list; "+
				"otherwise restart it, and then the voters one by one", n.Name)})
	}
	return all
}
