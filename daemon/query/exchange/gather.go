package exchange

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/ordered"
)

// Nodes gives a scan access to the other nodes. An instance serves one query and must be safe for concurrent use. The
// empty name means the local node.
type Nodes interface {
	// Place returns the node that scans a segment. It is called once for each
	// segment that must be read, in the order of the table.
	Place(seg *catalog.Segment) string

	// Instead returns the failover node for segments. failed lists the nodes that have failed so far, and err is the
	// error of the last. If Instead returns a node in failed, the local node scans the segments, because it can read
	// any segment.
	Instead(segments []*catalog.Segment, failed []string, err error) string

	// Scan sends a fragment to another node (see ParseFragment) and yields the result frames, which the caller may
	// retain. An error is the last item and means that the node or the connection failed; a hanging node must time out.
	// The remote scan stops when the loop ends or ctx is canceled. The error wraps ErrNodeLost if the node died or
	// stopped responding during the scan.
	Scan(ctx context.Context, node string, fragment []byte) iter.Seq2[[]byte, error]
}

// ErrNodeLost means that a node died or hung during a scan, which may have caused that. The work is not retried on
// another node: the local node scans the remainder in a small, separate memory pool (see quota.Pool.Suspects).
var ErrNodeLost = errors.New("a node was lost during a scan")

// Cluster describes the nodes that run a plan. The zero value runs the plan locally.
type Cluster struct {
	Nodes Nodes  // nil: local node only
	Index uint64 // catalog log index at planning time
}

// assignment lists the segments that one node scans in a distributed query.
type assignment struct {
	node     string
	segments []*catalog.Segment
	places   []int // index of each segment in the whole plan
}

// Placement divides the segments of a scan among nodes.
type Placement struct {
	cluster     Cluster
	assignments []assignment // the local one is last
	bySegment   []int        // the index of its assignment
}

// Place assigns each segment to a node. Segments that are not read stay on the local node.
func (s Cluster) Place(segments []*catalog.Segment, isUnread func(*catalog.Segment) bool) Placement {
	if s.Nodes == nil {
		return Placement{}
	}
	places := map[string][]int{}
	for i, seg := range segments {
		node := ""
		if !isUnread(seg) {
			node = s.Nodes.Place(seg)
		}
		places[node] = append(places[node], i)
	}

	names := slices.Sorted(maps.Keys(places))
	if len(names) > 0 && names[0] == "" {
		names = append(names[1:], "")
	}

	p := Placement{cluster: s, bySegment: make([]int, len(segments))}
	for _, node := range names {
		part := assignment{node: node, places: places[node]}
		for _, i := range part.places {
			p.bySegment[i] = len(p.assignments)
			part.segments = append(part.segments, segments[i])
		}
		p.assignments = append(p.assignments, part)
	}
	return p
}

// IsLocal reports whether all of a query's segments are assigned to the local node.
func (p Placement) IsLocal() bool { return len(p.assignments) == 0 || p.assignments[0].node == "" }

// Explain returns the EXPLAIN line that says which nodes scan the segments. It is empty for a purely local scan.
func (p Placement) Explain(yield Yield) string {
	if p.IsLocal() {
		return ""
	}
	where := make([]string, len(p.assignments))
	for i, part := range p.assignments {
		where[i] = fmt.Sprintf("%d on node %s", len(part.segments), part.node)
		if part.node == "" {
			where[i] = fmt.Sprintf("%d here", len(part.segments))
		}
	}
	return fmt.Sprintf("gather %s of %s: %s",
		yield, fault.Count(len(p.bySegment), "segment"), strings.Join(where, ", "))
}

// Gather combines the results from all nodes of a distributed scan. Its consumer calls the one method that fits the
// scan's Yield.
type Gather struct {
	fragmentOf []int // by segment: its fragment
	fragments  []*remoteFragment
	limits     ordered.Limits
	suspects   suspectTurn
	cancel     context.CancelFunc
	running    sync.WaitGroup
}

// Start runs a fragment of s on each node. The caller must close the result.
func (p Placement) Start(ctx context.Context, s *Scan, limits ordered.Limits) *Gather {
	g := &Gather{fragmentOf: p.bySegment, limits: limits, suspects: suspectTurn{pool: limits.Pool}}
	ctx, g.cancel = context.WithCancel(ctx)
	for _, part := range p.assignments {
		c := &remoteFragment{
			part:     s.restrictedTo(part.segments),
			node:     part.node,
			places:   part.places,
			exchange: p.cluster,
			budget:   limits.Budget,
			suspects: &g.suspects,
			maxHeld:  limits.HeldBytes / int64(len(p.assignments)),
			waiting:  make(chan Chunk, maxWaiting),
			taken:    make(chan struct{}, 1),
		}
		g.fragments = append(g.fragments, c)
		g.running.Go(func() { c.run(ctx) })
	}
	return g
}

// Close stops all fragments, waits for them, and releases their memory.
func (g *Gather) Close() {
	g.cancel()
	g.running.Wait()
	for _, c := range g.fragments {
		c.release()
	}
	g.suspects.end()
}

// Rows yields the results from all nodes of a distributed scan, in table order.
func (g *Gather) Rows(ctx context.Context) iter.Seq2[*Chunk, error] {
	return func(yield func(*Chunk, error) bool) {
		for i, fragment := range g.fragmentOf {
			c := g.fragments[fragment]
			for {
				it, err := c.peek(ctx)
				if err != nil {
					yield(nil, err)
					return
				}
				if it == nil || c.places[it.nth] > i {
					break
				}
				c.take()
				if !yield(it, it.err) || it.err != nil {
					return
				}
			}
		}
	}
}

// Groups waits for the groups of all nodes, and returns the results of adding them to groups. The workers start
// when all chunks have arrived, because a worker that waited for the local fragment might keep it from running.
func (g *Gather) Groups(
	ctx context.Context, groups *aggregate.Grouping,
) (iter.Seq2[*aggregate.Partial, error], error) {
	var chunks []*Chunk
	for it, err := range g.Rows(ctx) {
		if err != nil {
			return nil, err
		}
		if err := g.limits.Budget.Take(it.weight, aggregate.Clause); err != nil {
			return nil, err
		}
		chunks = append(chunks, it)
	}

	add := func(_ context.Context, it *Chunk) (*aggregate.Partial, error) {
		defer func() { *it = Chunk{} }() // frees the batch
		if err := g.limits.Budget.Take(-it.weight, aggregate.Clause); err != nil {
			return nil, err
		}
		return groups.AddExported(it.groups())
	}
	return ordered.Map(ctx, g.limits, chunks, add), nil
}
