package peer

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"google.golang.org/grpc/connectivity"
)

const forward = "Forward"

// maxForwarded limits an encoded change and its answer, in bytes.
const maxForwarded = 4 << 20

// Forward sends a small change to the node that owns its table, and returns the answer: see owner.Transport.
// If there is no connection, nothing is sent and the answer is empty, so that the outcome is not in doubt.
func (c *Client) Forward(ctx context.Context, node string, change []byte) ([]byte, error) {
	if !c.awaitConnection(ctx, node) {
		return nil, nil
	}
	_, answer, err := callWithBody[empty](ctx, c, node, forward, empty{}, change, maxForwarded)
	return answer, err
}

// awaitConnection reports whether a node is connected. It waits for the result of one attempt.
func (c *Client) awaitConnection(ctx context.Context, node string) bool {
	conn, err := c.connect(node)
	if err != nil {
		return false
	}
	for {
		state := conn.GetState()
		switch state {
		case connectivity.Ready:
			return true
		case connectivity.TransientFailure, connectivity.Shutdown:
			return false
		case connectivity.Idle:
			conn.Connect()
		}
		if !conn.WaitForStateChange(ctx, state) {
			return false
		}
	}
}

func (s *Server) forward(ctx context.Context, _ empty, change []byte) (raw, error) {
	if s.cfg.Receive == nil {
		return nil, fault.Errorf(fault.Unsupported, "this node accepts no forwarded changes")
	}
	return s.cfg.Receive(ctx, change)
}
