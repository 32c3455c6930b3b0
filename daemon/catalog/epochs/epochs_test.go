package epochs

import (
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

func TestOpenClosesThePreviousEpoch(t *testing.T) {
	first := kit.Must(New().Open("a")).Remember(1, "txn", Outcome{Version: 5})
	second := kit.Must(first.Open("a"))
	kit.WantEqual(t, "the epoch of the node", second.Of("a"), 2)
	if _, isKnown := second.Outcome(1, "txn"); isKnown || second.IsOpen(1) {
		t.Error("the first epoch is still open")
	}
	if outcome, _ := first.Outcome(1, "txn"); outcome.Version != 5 || first.Last() != 1 {
		t.Error("Open has changed its receiver")
	}
}

func TestRecoverySkipsTheEpochsInDoubt(t *testing.T) {
	before := kit.Must(kit.Must(New().Open("a")).Open("b")).Close("a")
	after, firstInDoubt := before.Recovered(9)
	kit.WantEqual(t, "the first epoch in doubt", firstInDoubt, 2)
	kit.WantEqual(t, "the last epoch", after.Last(), 9+reservedEpochs)
	kit.WantEqual(t, "the epoch of b", after.Of("b"), 0)
}
