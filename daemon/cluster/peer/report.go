package peer

import (
	"cmp"
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// gRPC method names for administration.
const (
	report     = "Report"
	scrubDisk  = "ScrubDisk"
	attachDisk = "AttachDisk"
)

// maxReport limits the size of a health report.
const maxReport = maxChunk

// raw is an RPC response that is sent as the message body instead of being encoded into the JSON header.
type raw []byte

type reportHeader struct {
	Node string `json:"node,omitempty"` // default: the receiver
}

// Report asks the node via for the health report of a node, encoded by the daemon. The two may be the same. A node of
// protocol 1 always returns its own report.
func (c *Client) Report(ctx context.Context, via, node string) ([]byte, error) {
	_, body, err := callWithBody[empty](ctx, c, via, report, reportHeader{node}, nil, maxReport)
	return body, err
}

// Scrub makes a node start to scrub one of its disks, and does not wait for the end.
func (c *Client) Scrub(ctx context.Context, node, disk string) error {
	_, err := call[empty](ctx, c, node, scrubDisk, shardHeader{Disk: disk}, nil)
	return err
}

func (s *Server) report(ctx context.Context, h reportHeader, _ []byte) (raw, error) {
	if s.cfg.Report == nil {
		return nil, fault.Errorf(fault.Unavailable, "node %s does not serve health reports", s.cfg.Node)
	}
	b, err := s.cfg.Report(ctx, cmp.Or(h.Node, s.cfg.Node))
	if err == nil && len(b) > maxReport {
		err = fault.Errorf(fault.LimitExceeded, "the report has %d bytes; the limit is %d", len(b), maxReport)
	}
	return b, err
}

func (s *Server) scrubDisk(_ context.Context, h shardHeader, _ []byte) (empty, error) {
	if s.cfg.Scrub == nil {
		return empty{}, fault.Errorf(fault.Unavailable, "node %s does not support scrubbing", s.cfg.Node)
	}
	return empty{}, s.cfg.Scrub(h.Disk)
}

// AttachDisk asks a node to use a directory as a disk.
type AttachDisk struct {
	Path    string `json:"path"`
	Tier    string `json:"tier"`
	Instead string `json:"instead,omitempty"` // id of the disk that it replaces
	Needs   int64  `json:"needs,omitempty"`   // bytes of free space that it must have
}

// AttachDisk makes a node format a directory as one of its disks, and returns its id, tier and size for the catalog.
func (c *Client) AttachDisk(ctx context.Context, node string, p AttachDisk) (topology.DiskFacts, error) {
	return call[topology.DiskFacts](ctx, c, node, attachDisk, p, nil)
}

func (s *Server) attachDisk(_ context.Context, p AttachDisk, _ []byte) (topology.DiskFacts, error) {
	if s.cfg.AttachDisk == nil {
		return topology.DiskFacts{}, fault.Errorf(
			fault.Unavailable,
			"node %s does not support adding disks",
			s.cfg.Node,
		)
	}
	return s.cfg.AttachDisk(p)
}
