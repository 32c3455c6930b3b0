package leader

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
)

// TestVoteNeedsAnswers expects no vote for a node that has not answered, because it could
// cost the majority.
func TestVoteNeedsAnswers(t *testing.T) {
	l := &leaderTerm{pongs: map[string]peer.Pong{"new": {Index: 1}}, answerStreak: map[string]int{"new": minStreak - 1}}
	view := catalog.NewState()
	if l.caughtUp("silent", view) || l.caughtUp("new", view) {
		t.Error("a node is to get a vote that has not answered for long enough")
	}
	l.answerStreak["new"]++
	if !l.caughtUp("new", view) {
		t.Error("a node gets no vote that answers and has caught up")
	}
}

func TestRestartedProcessIsNotReady(t *testing.T) {
	view, _ := catalog.NewState().Apply(catalog.Command{Change: &catalog.OpenEpoch{Node: "n"}}, 1000)
	for _, test := range []struct {
		pong peer.Pong
		want topology.Unreadiness
	}{
		{peer.Pong{Epoch: 1, Index: 1000}, topology.Ready},
		{peer.Pong{Epoch: 0, Index: 1000}, topology.Silent},
		{peer.Pong{Epoch: 1, Index: 10}, topology.Silent},
		{peer.Pong{Epoch: 1, Index: 1000, LogFill: peer.LogInReserve}, topology.LogFull},
	} {
		l := &leaderTerm{pongs: map[string]peer.Pong{"n": test.pong}}
		if got := l.observeReadiness(view, &topology.Node{ID: "n", Unready: topology.Silent}); got != test.want {
			t.Errorf("%+v: got %q; want %q", test.pong, got, test.want)
		}
	}
}
