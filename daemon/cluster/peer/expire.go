package peer

import (
	"context"
	"encoding/json"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// gRPC method names for the early expiry of table versions.
const (
	running = "Running"
	reclaim = "Reclaim"
)

type reclaimHeader struct {
	Since uint64 `json:"since,omitempty"`
	Freed int64  `json:"freed,omitempty"`
}

// Running returns the table versions that a node is reading now.
func (c *Client) Running(ctx context.Context, node string) (versions []catalog.TableVersion, _ error) {
	_, body, err := callWithBody[empty](ctx, c, node, running, empty{}, nil, maxEntry)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(body, &versions)
	return versions, err
}

func (s *Server) running(context.Context, empty, []byte) (raw, error) {
	return json.Marshal(s.cfg.Running())
}

// Reclaim makes a node delete its garbage, and its trash from a catalog index on. It returns the freed bytes.
func (c *Client) Reclaim(ctx context.Context, node string, since uint64) (freed int64, _ error) {
	h, err := call[reclaimHeader](ctx, c, node, reclaim, reclaimHeader{Since: since}, nil)
	return h.Freed, err
}

func (s *Server) reclaim(ctx context.Context, h reclaimHeader, _ []byte) (reclaimHeader, error) {
	freed, err := s.cfg.Reclaim(ctx, h.Since)
	return reclaimHeader{Freed: freed}, err
}
