package sidecar

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/inherit"
	"github.com/tarnlake/tarn/test/kit"
	"google.golang.org/grpc/connectivity"
)

func TestDialWaitsForASlowStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, child := net.Pipe()
		defer child.Close()
		calls := kit.Must(dial(node))
		defer calls.Close()

		calls.Connect()
		time.Sleep(time.Minute)
		if state := calls.GetState(); state != connectivity.Connecting {
			t.Errorf("after a minute, the connection is in the state %s", state)
		}
	})
}

func TestChildWaitsForASlowNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, child := net.Pipe()
		defer node.Close()
		patience := rpc.WithDialTimeout(inherit.HandshakeTimeout)
		go rpc.Dial(t.Context(), "127.0.0.1:0", rpc.WithConnection(child), patience)

		start := time.Now()
		_, _ = io.Copy(io.Discard, node)
		if waited := time.Since(start); waited < inherit.HandshakeTimeout {
			t.Errorf("the child has closed its only connection after %v", waited)
		}
	})
}
