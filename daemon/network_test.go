package daemon

import (
	"testing"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/fault"
)

// TestUnknownNodesDuringStart checks that a starting node does not call unknown nodes
// removed, because its catalog may be old.
func TestUnknownNodesDuringStart(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	n := c.nodes[0]
	stranger := auth.Peer{Identity: auth.Identity{Role: auth.Node, Name: uuid.NewString()}}
	if err := n.network.check(stranger); !fault.IsCode(err, fault.Unauthenticated) {
		t.Errorf("got %v; want that the stranger was removed", err)
	}
	n.serving.Store(false)
	if err := n.network.check(stranger); !fault.IsCode(err, fault.Unavailable) {
		t.Errorf("got %v; want that this node is starting", err)
	}
	n.serving.Store(true)
}
