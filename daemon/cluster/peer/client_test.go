package peer

import (
	"testing"

	"google.golang.org/grpc/connectivity"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
)

func TestJoiningNodeKeepsItsConnections(t *testing.T) {
	c := NewClient(ClientConfig{
		Node:   "new",
		View:   catalog.NewState,
		Locate: func(string) (string, error) { return "127.0.0.1:1", nil },
	})
	defer c.Close()

	leader := kit.Must(c.connect("leader"))
	kit.Must(c.connect("follower"))
	if leader.GetState() == connectivity.Shutdown {
		t.Error("the call of another node has closed the connection to the leader")
	}
}
