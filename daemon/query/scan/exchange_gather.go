package scan

import (
	"bytes"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/quota"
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
// It returns the same rows in the same order as RunStored. If a node fails, another node takes over, until all nodes
// have been tried. The result is complete, or the last item is an error.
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
		return g.p.runGrouped(g.inOrder(ctx), nil, w)
	}
	for result, err := range g.inOrder(ctx) {
		if err == nil {
			err = w.writeBlockResult(result)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// inOrder yields the results from all nodes of a distributed scan, in table order.
func (g *gather) inOrder(ctx context.Context) iter.Seq2[*blockResult, error] {
	return func(yield func(*blockResult, error) bool) {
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
				if !yield(g.resultOf(it), it.err) || it.err != nil {
					return
				}
			}
		}
	}
}

func (g *gather) resultOf(it *chunk) *blockResult {
	switch {
	case it.err != nil:
		return nil
	case it.block != nil:
		return &blockResult{n: it.block.Count(), block: it.block}
	case g.p.grouped:
		return &blockResult{part: partialOfChunk(g.p, it)}
	}
	return &blockResult{n: int(it.batch.NumRows()), arrays: it.batch.Columns()}
}

// sortPlace is a row's position in a distributed ORDER BY: its sort key, then its segment index. All rows of a segment
// come from one node, which sends them in order.
type sortPlace struct {
	key []byte
	nth int32
}

func (a sortPlace) before(b sortPlace) bool {
	c := bytes.Compare(a.key, b.key)
	return c < 0 || (c == 0 && a.nth < b.nth)
}

// sortedRows is a batch of sorted rows from one node in a distributed scan, with their sort keys.
type sortedRows struct {
	n      int
	arrays []arrow.Array // without the sort columns
	keys   *array.Binary
	nths   *array.Int32
}

func sortedRowsOf(batch arrow.RecordBatch) sortedRows {
	columns := batch.Columns()
	own := len(columns) - sortColumns
	return sortedRows{int(batch.NumRows()), columns[:own], columns[own].(*array.Binary), columns[own+1].(*array.Int32)}
}

// place returns row i's sort key and segment index, which determine its position in the ORDER BY result.
func (r sortedRows) place(i int) sortPlace { return sortPlace{r.keys.Value(i), r.nths.Value(i)} }

// mergeInput is a cursor over one node's sorted rows in a distributed ORDER BY.
type mergeInput struct {
	from   *remoteFragment
	rows   sortedRows
	row    int
	at     sortPlace // sort position of the row in the whole plan
	result int32     // index of rows in merge.rows
}

// mergeHeap orders the merge inputs by their next row.
type mergeHeap []*mergeInput

func (h mergeHeap) Len() int           { return len(h) }
func (h mergeHeap) Less(i, j int) bool { return h[i].at.before(h[j].at) }
func (h mergeHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *mergeHeap) Push(x any)        { *h = append(*h, x.(*mergeInput)) }
func (h *mergeHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// merge is the k-way merge of all nodes' sorted rows in a distributed ORDER BY.
type merge struct {
	g      *gather
	inputs mergeHeap
	rows   sorter // current rows of the inputs, and earlier rows that refs still point to
	refs   []ref  // rows that were taken and not written yet
	skip   int64
	left   int64
	w      *writer
}

// mergeSorted merges all nodes' sorted rows into the query result. It applies OFFSET itself, because the output of
// skipped rows need not be computed.
func (g *gather) mergeSorted(ctx context.Context, w *writer) error {
	m := &merge{g: g, skip: w.skip, left: g.p.limit, w: w}
	w.skip = 0
	for _, c := range g.fragments {
		h := &mergeInput{from: c}
		more, err := m.fill(ctx, h)
		if err != nil {
			return err
		}
		if more {
			m.inputs = append(m.inputs, h)
		}
	}

	heap.Init(&m.inputs)
	for len(m.inputs) > 0 && m.left > 0 {
		if err := m.next(ctx); err != nil {
			return err
		}
	}

	return m.flush()
}

// next advances the k-way merge by one row: the smallest among all nodes' next rows.
func (m *merge) next(ctx context.Context) error {
	h := m.inputs[0]
	if m.skip > 0 {
		m.skip--
	} else {
		m.refs = append(m.refs, ref{h.result, int32(h.row)})
		m.left--
	}

	if len(m.refs) == m.g.p.opts.BatchRows {
		if err := m.flush(); err != nil {
			return err
		}
	}

	more, err := m.advance(ctx, h)
	switch {
	case err != nil:
		return err
	case more:
		heap.Fix(&m.inputs, 0)
	default:
		heap.Pop(&m.inputs)
	}

	if len(m.refs) == 0 && len(m.rows.results) > 2*len(m.inputs) { // OFFSET skips many results
		m.dropPast()
	}

	return nil
}

// advance moves a k-way merge cursor to its node's next row, and reports whether there is any.
func (m *merge) advance(ctx context.Context, h *mergeInput) (more bool, err error) {
	h.row++
	if h.row == h.rows.n {
		return m.fill(ctx, h)
	}
	m.locate(h)
	return true, nil
}

// locate sets a k-way merge cursor's sort position from its current row, with the segment index translated to the whole
// plan.
func (m *merge) locate(h *mergeInput) {
	h.at = h.rows.place(h.row)
	h.at.nth = int32(h.from.places[h.at.nth])
}

// fill loads a node's next sorted batch into its k-way merge cursor, and reports whether there was any.
func (m *merge) fill(ctx context.Context, h *mergeInput) (more bool, err error) {
	it, err := h.from.peek(ctx)
	if it == nil || err != nil {
		return false, err
	}
	h.from.take()
	if it.err != nil {
		return false, it.err
	}
	h.rows = sortedRowsOf(it.batch)
	h.row = 0
	m.add(h)
	m.locate(h)
	return true, nil
}

func (m *merge) add(h *mergeInput) {
	h.result = int32(len(m.rows.results))
	m.rows.results = append(m.rows.results, &blockResult{n: h.rows.n, arrays: h.rows.arrays})
}

// flush writes the rows that the k-way merge has ordered so far to the query result.
func (m *merge) flush() error {
	n := len(m.refs)
	if n == 0 {
		return nil
	}
	arrays, err := m.rows.gather(m.refs)
	if err == nil && m.g.p.isTop() {
		arrays, err = projectShown(m.w.ctx, m.g.p, arrays, n)
	}
	if err != nil {
		return err
	}
	m.dropPast()
	return m.w.write(arrays, n)
}

// dropPast releases the batches that the k-way merge has consumed, keeping each node's current batch.
func (m *merge) dropPast() {
	m.refs = m.refs[:0]
	m.rows.results = nil
	for _, h := range m.inputs {
		m.add(h)
	}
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
