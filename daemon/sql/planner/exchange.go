package planner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/zeebo/xxh3"
)

// exchange returns the nodes over which a scan can be distributed. A retried call that may have crashed a node (see
// transport.SuspectHeader) runs only locally, so that it cannot crash more nodes.
func (s *Planner) exchange(ctx context.Context, sess session.Session, p *scan.Plan) exchange.Cluster {
	if s.peers == nil || sess.IsSuspect || !session.CanDistribute(ctx) || p.IsLocal() {
		return exchange.Cluster{}
	}
	view := s.engine.Catalog.View()
	nodes := &locations{
		self:  s.self,
		user:  session.User(ctx),
		view:  view,
		peers: s.peers,
		meter: s.meters.Of(ctx),
		load:  map[string]int64{},
	}
	nodes.prefersSelf = p.IsKeyLookup() || p.IsPart()
	return exchange.Cluster{Index: view.Index(), Nodes: nodes}
}

// locations assigns each segment of a distributed scan to a node that stores it. It is safe for concurrent use.
type locations struct {
	self  string
	user  string // who runs the query
	view  *catalog.State
	peers *peer.Client
	meter *progress.Meter // the query's progress meter; nil: none

	prefersSelf bool // the scan reads little of each segment, or its client has chosen this node

	mu   sync.Mutex
	load map[string]int64 // bytes assigned so far, by node
}

// minRemoteBytes is the number of bytes that this node scans locally before it assigns replicated segments to other
// nodes. Scanning them takes about as long as a round trip.
const minRemoteBytes = 1 << 20

// Place returns the node that should scan a segment; "" is this node.
func (h *locations) Place(seg *catalog.Segment) string { return h.named(h.assign(seg, h.of(seg.ID))) }

// assign chooses among the nodes that store a segment. It prefers a hash of segment and node, so that the same node
// always has the segment in its cache, unless that node is more than half a segment ahead of another.
func (h *locations) assign(seg *catalog.Segment, nodes []string) (node string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(nodes) == 0 ||
		((h.prefersSelf || h.load[h.self]+seg.Bytes < minRemoteBytes) && slices.Contains(nodes, h.self)) {
		node = h.self
	} else {
		least := slices.MinFunc(nodes, func(a, b string) int { return cmp.Compare(h.load[a], h.load[b]) })
		node = chosen(nodes, seg.ID)
		if h.load[node] > h.load[least]+seg.Bytes/2 {
			node = least
		}
	}
	h.load[node] += seg.Bytes
	return node
}

// Instead chooses another node to scan segments whose node has failed: one that stores the first segment and is not in
// failed. "" is this node.
func (h *locations) Instead(segments []*catalog.Segment, failed []string, _ error) string {
	left := slices.DeleteFunc(h.of(segments[0].ID), func(node string) bool { return slices.Contains(failed, node) })
	if len(left) == 0 || slices.Contains(left, h.self) {
		return ""
	}
	return chosen(left, segments[0].ID)
}

// Scan runs a fragment of a distributed scan on another node, and yields its encoded results.
func (h *locations) Scan(ctx context.Context, node string, share []byte) iter.Seq2[[]byte, error] {
	ctx = peer.ForUser(ctx, h.user)
	return func(yield func([]byte, error) bool) {
		for frame, err := range h.peers.Scan(ctx, node, share, h.meter) {
			if errors.Is(err, peer.ErrLost) {
				err = fmt.Errorf("%w: %w", exchange.ErrNodeLost, err)
			}
			if !yield(frame, err) {
				return
			}
		}
	}
}

func (h *locations) named(node string) string {
	if node == h.self {
		return ""
	}
	return node
}

// of returns the available nodes that have a segment on a disk.
func (h *locations) of(id catalog.SegmentID) []string {
	at, ok := h.view.Topology.Locate(id)
	if !ok {
		return nil
	}
	var nodes []string
	for _, c := range at.DataCopies() {
		d, ok := h.view.Topology.Disk(c.Disk)
		if !ok || d.State == topology.DiskDown || slices.Contains(nodes, d.Node) {
			continue
		}
		if n, ok := h.view.Topology.Node(d.Node); ok && n.State == topology.NodeUp {
			nodes = append(nodes, d.Node)
		}
	}
	return nodes
}

// chosen returns the node with the highest rendezvous weight for a segment.
func chosen(nodes []string, id catalog.SegmentID) string {
	return slices.MaxFunc(nodes, func(a, b string) int {
		if xxh3.HashStringSeed(a, uint64(id)) < xxh3.HashStringSeed(b, uint64(id)) {
			return -1
		}
		return 1
	})
}

// catchUpTimeout limits how long a scan request from another node waits for the local catalog replica to catch up.
const catchUpTimeout = 5 * time.Second

// ServeFragment executes a fragment of another node's scan. evict cancels ctx. send may keep its argument.
func (s *Planner) ServeFragment(
	ctx context.Context, sess session.Session, request []byte, meter *progress.Meter, evict func(error),
	send func([]byte) error,
) error {
	share, err := exchange.ParseFragment(request)
	if err != nil {
		return err
	}
	s.metrics.scans.Inc()
	catchingUp, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	view, _ := s.engine.Catalog.StateAt(catchingUp, share.Index) // with an older state Serve returns an error

	opts := s.ScanOptions(ctx, sess, evict)
	opts.Meter = meter
	return scan.Serve(ctx, share, view, s.engine.Readers, opts, send)
}
