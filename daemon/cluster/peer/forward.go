package peer

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
)

const forward = "Forward"

// maxForwarded limits an encoded change and its answer, in bytes.
const maxForwarded = 4 << 20

// Forward sends a small change to the node that owns its table, and returns the answer: see ingest.Ingester.Receive.
func (c *Client) Forward(ctx context.Context, node string, change []byte) ([]byte, error) {
	_, answer, err := callWithBody[empty](ctx, c, node, forward, empty{}, change, maxForwarded)
	return answer, err
}

func (s *Server) forward(ctx context.Context, _ empty, change []byte) (raw, error) {
	if s.cfg.Receive == nil {
		return nil, fault.Errorf(fault.Unsupported, "this node accepts no forwarded changes")
	}
	return s.cfg.Receive(ctx, change)
}
