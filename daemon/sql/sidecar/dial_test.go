package sidecar

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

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
