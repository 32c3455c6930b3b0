package leader

import (
	"context"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// Successive pings after which a Kafka broker changes its state.
const (
	missesToSuspend = 3
	answersToResume = 5
)

// suspendBrokers suspends the Kafka brokers that do not answer, and resumes them when they do.
func (l *leaderTerm) suspendBrokers(ctx context.Context, view *catalog.State) {
	misses := map[string]int{}
	for _, n := range view.Topology.Nodes() {
		if n.ID != l.Node && l.answerStreak[n.ID] == 0 {
			misses[n.ID] = l.missStreak[n.ID] + 1
		}
		staysSuspended := n.BrokerSuspended && n.ID != l.Node && l.answerStreak[n.ID] < answersToResume
		suspended := misses[n.ID] >= missesToSuspend || staysSuspended
		if n.Kafka == "" || suspended == n.BrokerSuspended {
			continue
		}

		err := l.Engine.Must(ctx, catalog.Command{Change: &catalog.SuspendBroker{Node: n.ID, Suspended: suspended}})
		l.Logger.Info("the state of a Kafka broker changes", "node", n.ID, "suspended", suspended, "error", err)
	}
	l.missStreak = misses
}
