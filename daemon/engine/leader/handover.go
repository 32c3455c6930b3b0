package leader

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
)

const (
	// handOverTime is how long a stopping leader tries to transfer its leadership.
	handOverTime = 2 * time.Second
	// handOverPause is the delay between an unhealthy leader's transfer attempts, because proposals wait during an
	// attempt.
	handOverPause = 30 * time.Second
)

// HandOver transfers the leadership before this node stops. Otherwise the cluster would
// wait for an election, which begins only after a timeout.
func (le *Leader) HandOver() {
	if le.Peers == nil || !le.Engine.Catalog.Leads() || le.countOtherVoters() == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), handOverTime)
	defer cancel()
	le.handOverTo(ctx, "", "this node stops")
}

// countOtherVoters counts the Raft voters other than this node.
func (le *Leader) countOtherVoters() (others int) {
	for _, s := range le.Engine.Catalog.Servers() {
		if s.Voter && s.Node != le.Node {
			others++
		}
	}
	return others
}

// handOverTo transfers the Raft leadership to successor, or to the best voter if successor is "". It reports whether
// that has succeeded.
func (le *Leader) handOverTo(ctx context.Context, successor, why string) bool {
	if err := le.Engine.Catalog.TransferLeadership(ctx, successor); err != nil {
		le.Logger.Info("the leadership could not be transferred", "reason", why, "error", err)
		return false
	}
	le.Logger.Info("another node leads", "reason", why)
	return true
}

// reasonToYield returns why this node should give up the leadership, or "". The leader's health matters most, because
// each commit is written to its log first.
func (l *leaderTerm) reasonToYield(view *catalog.State) string {
	if l.isUnreachable(view) {
		return "the other voters cannot call this node"
	}
	if l.pongs[l.Node].LogFill != peer.LogHasRoom {
		return "the disk of this node's log is full"
	}
	return l.clockOrLatencyProblem()
}

// clockOrLatencyProblem describes the wrong clock or the slow log of this node, or returns "".
func (l *leaderTerm) clockOrLatencyProblem() string {
	if len(l.ahead) > 2 && l.ahead[""].Abs() > clock.MaxSkew { // with two clocks it is unknown which one is right
		return "the clock of this node is wrong"
	}
	if why := l.SlowLog(); why != nil {
		return "the disk of this node's log: " + (*why).Error()
	}
	return ""
}

// handOverIfUnfit transfers the Raft leadership if this node has had a reason to yield in several successive
// checks. It reports whether the leadership moved.
func (l *leaderTerm) handOverIfUnfit(ctx context.Context, view *catalog.State) bool {
	why := l.reasonToYield(view)
	if why == "" {
		l.unfitRounds = 0
		return false
	}
	l.unfitRounds++
	if l.unfitRounds < minStreak || time.Since(l.since) < l.notBefore {
		return false
	}

	successor := l.successor(view)
	if successor == "" {
		return false
	}
	l.notBefore = time.Since(l.since) + handOverPause
	return l.handOverTo(ctx, successor, why)
}

// successor picks the next Raft leader among the running voters with an up-to-date replica, or "". Space matters most,
// because a full leader stops all writes. With equal space, the successor needs a correct clock and a fast enough log.
// So the leadership never moves back and forth. Any voter is better than a leader that nobody can call.
func (l *leaderTerm) successor(view *catalog.State) (best string) {
	leastFill := l.pongs[l.Node].LogFill
	if l.isUnreachable(view) {
		leastFill = peer.LogFull + 1
	}
	for _, s := range l.Engine.Catalog.Servers() {
		n, exists := view.Topology.Node(s.Node)
		if !s.Voter || !exists || n.IsAway() || !l.caughtUp(s.Node, view) {
			continue
		}

		ahead, isMeasured := l.ahead[s.Node]
		isFit := isMeasured && ahead.Abs() <= clock.MaxSkew && l.LogsFaster(s.Node)
		isFitter := isFit && l.clockOrLatencyProblem() != ""
		if fill := l.pongs[s.Node].LogFill; fill < leastFill || (fill == leastFill && isFitter) {
			best = s.Node
			leastFill = fill
		}
	}
	return best
}
