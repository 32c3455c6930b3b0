package peer

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
)

const readManifest = "Manifest"

// maxManifest limits a manifest, in bytes. Only the pages of very wide tables make it larger than 16 MiB.
const maxManifest = 256 << 20

type manifestHeader struct {
	Name string `json:"name"`
}

// Manifest returns another node's copy of a catalog manifest.
func (c *Client) Manifest(ctx context.Context, node, name string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.readTime(16<<20))
	defer cancel()
	_, content, err := callWithBody[empty](ctx, c, node, readManifest, manifestHeader{name}, nil, maxManifest)
	return content, err
}

func (s *Server) readManifest(_ context.Context, h manifestHeader, _ []byte) (raw, error) {
	if s.cfg.Manifest == nil {
		return nil, fault.Errorf(fault.Unsupported, "this node serves no manifests")
	}
	return s.cfg.Manifest(h.Name)
}
