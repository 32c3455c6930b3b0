package node_test

import (
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestEveryActionHasAHandler(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	defer n.Close()

	registered := n.Services.Actions
	for _, a := range wire.Actions() {
		if registered[a.Name] == nil {
			t.Errorf("action %s has no handler: register it in the package that implements it", a.Name)
		}
	}
	if len(registered) != len(wire.Actions()) {
		t.Errorf("%d handlers for %d declared actions", len(registered), len(wire.Actions()))
	}
}
