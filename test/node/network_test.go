package node_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestUnknownNodesDuringStart checks that a starting node does not call unknown nodes
// removed, because its catalog may be old.
func TestUnknownNodesDuringStart(t *testing.T) {
	t.Parallel()
	c := testnode.NewCluster(t, 1)
	n := c.Nodes[0]
	stranger := auth.Peer{Identity: auth.Identity{Role: auth.Node, Name: uuid.NewString()}}
	if err := n.Guard().Check(stranger); !fault.IsCode(err, fault.Unauthenticated) {
		t.Errorf("got %v; want that the stranger was removed", err)
	}
	n.SetServing(false)
	if err := n.Guard().Check(stranger); !fault.IsCode(err, fault.Unavailable) {
		t.Errorf("got %v; want that this node is starting", err)
	}
	n.SetServing(true)
}
