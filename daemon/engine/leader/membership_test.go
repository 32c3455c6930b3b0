package leader

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// TestVoteNeedsAnswers expects no vote for a node that has not answered, because it could
// cost the majority.
func TestVoteNeedsAnswers(t *testing.T) {
	l := &leaderTerm{indexes: map[string]uint64{"new": 1}, answerStreak: map[string]int{"new": minStreak - 1}}
	view := catalog.NewState()
	if l.caughtUp("silent", view) || l.caughtUp("new", view) {
		t.Error("a node is to get a vote that has not answered for long enough")
	}
	l.answerStreak["new"]++
	if !l.caughtUp("new", view) {
		t.Error("a node gets no vote that answers and has caught up")
	}
}
