package peer

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
)

// activity is the gRPC method name for requests about a node's running work.
const activity = "Activity"

// Activity sends a node a request about its queries, sessions or jobs. Package api encodes request and response.
func (c *Client) Activity(ctx context.Context, node string, request []byte) ([]byte, error) {
	_, body, err := callWithBody[empty](ctx, c, node, activity, empty{}, request, maxEntry)
	return body, err
}

func (s *Server) activity(ctx context.Context, _ empty, request []byte) (raw, error) {
	if s.cfg.Activity == nil {
		return nil, fault.Errorf(fault.Unavailable, "node %s does not report its activity", s.cfg.Node)
	}
	return s.cfg.Activity(ctx, request)
}
