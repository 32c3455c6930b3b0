package leader

import (
	"context"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
)

// roundsToBecome has the number of successive pings after which a node changes its readiness.
var roundsToBecome = map[topology.Unreadiness]int{topology.Silent: 3, topology.LogFull: 2, topology.Ready: 5}

// readinessStreak counts the successive rounds in which a node has looked the same.
type readinessStreak struct {
	observed topology.Unreadiness
	rounds   int
}

// updateReadiness takes the tables, topics and buckets from the nodes that are silent or full, and gives them back.
func (l *leaderTerm) updateReadiness(ctx context.Context, view *catalog.State) {
	earlier := l.readiness
	l.readiness = map[string]readinessStreak{}
	for _, n := range view.Topology.Nodes() {
		if n.Unready == topology.Starting || n.Unready == topology.Stopping || n.Unready == topology.Diverged {
			continue // only the node knows when it serves
		}
		streak := readinessStreak{l.observeReadiness(view, n), 1}
		if streak.observed == earlier[n.ID].observed {
			streak.rounds += earlier[n.ID].rounds
		}
		l.readiness[n.ID] = streak
		if streak.observed == n.Unready || streak.rounds < roundsToBecome[streak.observed] {
			continue
		}
		if streak.observed == topology.LogFull && n.IsReady() && l.pongs[l.Node].LogFill == peer.LogFull {
			continue // no other owner could write either, and the command would use up the ballast
		}

		change := &catalog.SetReadiness{Node: n.ID, Epoch: view.Epochs.Of(n.ID), From: n.Unready, To: streak.observed}
		err := l.Engine.Must(ctx, catalog.Command{Change: change})
		l.Logger.Info("the readiness of a node changes", "node", n.ID, "unready", streak.observed, "error", err)
	}
}

// observeReadiness returns how a node has looked in the last round. The answer of a restarted process does not count,
// because a node answers pings long before it serves.
func (l *leaderTerm) observeReadiness(view *catalog.State, n *topology.Node) topology.Unreadiness {
	pong, hasAnswered := l.pongs[n.ID]
	isCatchingUp := n.Unready == topology.Silent && pong.Index+maxLag < view.Index()
	switch {
	case !hasAnswered || pong.Epoch == 0 || pong.Epoch != view.Epochs.Of(n.ID) || isCatchingUp:
		return topology.Silent
	case l.hasLeaseExpired(view, n.ID) && !l.isUnreachable(view): // otherwise it is this node's fault
		return topology.Silent
	case pong.LogFill != peer.LogHasRoom:
		return topology.LogFull
	}
	return topology.Ready
}

// leaseProtocol is the first protocol whose nodes renew their readiness.
const leaseProtocol = 2

// hasLeaseExpired reports whether a node has stopped calling the leader. Even if it answers, it cannot commit.
func (l *leaderTerm) hasLeaseExpired(view *catalog.State, node string) bool {
	return view.Protocol() >= leaseProtocol && !l.Links.IsCalledBy(node)
}

// isUnreachable reports whether too few voters call this node to form a majority with it. Raft does not notice that,
// because the leader opens its connections.
func (l *leaderTerm) isUnreachable(view *catalog.State) bool {
	voters := 0
	callers := 0
	for _, s := range l.Engine.Catalog.Servers() {
		if !s.Voter {
			continue
		}
		voters++
		if !l.hasLeaseExpired(view, s.Node) {
			callers++
		}
	}
	return callers <= voters/2
}
