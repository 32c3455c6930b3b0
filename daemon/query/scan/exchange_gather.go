package scan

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
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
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

// Exchange describes the nodes that run a plan. The zero value runs the plan locally.
type Exchange struct {
	Nodes Nodes  // nil: local node only
	Index uint64 // catalog log index at planning time
}

// assignment lists the segments that one node scans in a distributed query.
type assignment struct {
	node     string
	segments []*catalog.Segment
	places   []int // index of each segment in the whole plan
}

// assignments divides the segments of p among nodes, with the local assignment last. It also returns the assignment
// index of each segment.
func (p *Plan) assignments(s Exchange) (all []assignment, of []int) {
	places := map[string][]int{}
	for i, seg := range p.segments {
		node := ""
		if s.Nodes != nil && !p.answeredBy(seg) { // otherwise it is not read
			node = s.Nodes.Place(seg)
		}
		places[node] = append(places[node], i)
	}

	names := slices.Sorted(maps.Keys(places))
	if len(names) > 0 && names[0] == "" {
		names = append(names[1:], "")
	}

	of = make([]int, len(p.segments))
	for _, node := range names {
		part := assignment{node: node, places: places[node]}
		for _, i := range part.places {
			of[i] = len(all)
			part.segments = append(part.segments, p.segments[i])
		}
		all = append(all, part)
	}

	return all, of
}

// isLocal reports whether all of a query's segments are assigned to the local node.
func isLocal(all []assignment) bool { return len(all) == 0 || (len(all) == 1 && all[0].node == "") }

// RunExchange is the distributed form of RunStored: each node scans its own segments, and o opens the local segments.
// It returns the same rows as RunStored, and in the same order unless they are groups. If a node fails, another node
// takes over, until all nodes have been tried. The result is complete, or the last item is an error.
func (p *Plan) RunExchange(ctx context.Context, o Opener, accept format.Features, s Exchange) iter.Seq2[Part, error] {
	if p.counting != nil {
		return p.runRanked(ctx, o, s)
	}
	if s.Nodes == nil || p.limit == 0 {
		return p.RunStored(ctx, o, accept)
	}

	all, of := p.assignments(s)
	if isLocal(all) {
		return p.RunStored(ctx, o, accept)
	}

	if !p.passesThrough() {
		accept = 0
	}

	return p.result(ctx, func(w *writer) error {
		g := &gather{p: p, fragmentOf: of, budget: w.budget, suspects: suspectTurn{pool: p.opts.Pool}}
		ctx, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		defer func() {
			cancel()
			running.Wait()
			g.release()
		}()
		for _, part := range all {
			c := newRemoteFragment(p, part, o, accept, s, g)
			c.maxHeld = heldBytes(p) / int64(len(all))
			g.fragments = append(g.fragments, c)
			running.Go(func() { c.run(ctx) })
		}
		return g.run(ctx, w)
	})
}

// gather combines the results from all nodes of a distributed scan.
type gather struct {
	p          *Plan
	fragmentOf []int // by segment of p: its fragment
	fragments  []*remoteFragment
	budget     *quota.Query
	suspects   suspectTurn
}

func (g *gather) release() {
	for _, c := range g.fragments {
		c.release()
	}
	g.suspects.end()
}

func (g *gather) run(ctx context.Context, w *writer) error {
	switch yieldOf(g.p) {
	case YieldSorted, YieldTop:
		return g.mergeSorted(ctx, w)
	case YieldGroups:
		return g.mergeGroups(ctx, w)
	}
	for it, err := range g.inOrder(ctx) {
		if err == nil {
			err = w.writeBlockResult(it.result())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// inOrder yields the results from all nodes of a distributed scan, in table order.
func (g *gather) inOrder(ctx context.Context) iter.Seq2[*chunk, error] {
	return func(yield func(*chunk, error) bool) {
		for i := range g.p.segments {
			c := g.fragments[g.fragmentOf[i]]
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

// result returns the rows of a chunk.
func (it *chunk) result() *blockResult {
	if it.block != nil {
		return &blockResult{block: it.block}
	}
	return &blockResult{Rows: sorting.Rows{N: int(it.batch.NumRows()), Arrays: it.batch.Columns()}}
}

// text returns the EXPLAIN line that says which nodes scan the segments. It is empty for a purely local scan.
func (s Exchange) text(p *Plan) string {
	if s.Nodes == nil {
		return ""
	}
	all, _ := p.assignments(s)
	if isLocal(all) {
		return ""
	}
	where := make([]string, len(all))
	for i, part := range all {
		where[i] = fmt.Sprintf("%d on node %s", len(part.segments), part.node)
		if part.node == "" {
			where[i] = fmt.Sprintf("%d here", len(part.segments))
		}
	}
	return fmt.Sprintf("gather %s of %s: %s",
		yieldOf(p), fault.Count(len(p.segments), "segment"), strings.Join(where, ", "))
}
