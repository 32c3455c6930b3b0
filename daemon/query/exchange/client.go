package exchange

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/longlock"
)

// remoteFragment fetches one node's share of a distributed scan (a fragment), with failover. Aggregates are delivered
// once all have arrived; rows are streamed. After a failure, another node restarts at the interrupted segment. It must
// send the same rows, and rows that were already delivered are skipped.
type remoteFragment struct {
	part     *Scan // with the segments of the fragment only
	exchange Cluster
	node     string
	budget   *quota.Query
	suspects *suspectTurn
	suspect  bool  // the fragment may have crashed a node
	maxHeld  int64 // limit on buffered bytes; one chunk is always allowed
	places   []int // index of each segment in the whole plan

	waiting chan Chunk
	next    *Chunk // returned by peek

	mu    sync.Mutex
	held  int64         // bytes of buffered chunks, also charged to the pool
	taken chan struct{} // signals that a chunk was taken

	done delivered
	kept []Chunk // groups, buffered until all have arrived
}

// maxWaiting limits the result batches buffered from one node in a distributed scan. Usually the byte limit maxHeld is
// reached first.
const maxWaiting = 64

// delivered records how much of a node's scan result was passed on, for failover: all segments before nth, plus the
// given rows of segment nth. Sorted rows are counted across all segments.
type delivered struct {
	nth  int
	rows rowHash
}

// run fetches a scan fragment's result and queues it for the gather step, failing over to other nodes. If that fails,
// the last queued item is the error.
func (c *remoteFragment) run(ctx context.Context) {
	defer close(c.waiting)
	err := contain.Call("a scan", func() error { return c.fetchWithFailover(ctx) })
	if err != nil {
		c.deliver(ctx, Chunk{nth: max(c.done.nth, placeOf(err)), err: err})
	}
}

func (c *remoteFragment) fetchWithFailover(ctx context.Context) error {
	var failed []string
	for {
		err := c.attempt(ctx)
		if err == nil || ctx.Err() != nil {
			return nil
		}
		if c.node == "" || !canRetryElsewhere(err) {
			return err
		}
		if errors.Is(err, ErrNodeLost) {
			c.node = ""
			c.suspect = true
			continue
		}
		failed = append(failed, c.node)
		c.node = c.exchange.Nodes.Instead(c.part.Segments[c.done.nth:], failed, err)
		if slices.Contains(failed, c.node) {
			c.node = ""
		}
	}
}

// suspectTurn is a query's exclusive use of the pool for queries that may have crashed a node (quota.Pool.Suspects).
// All scan fragments that the query reruns there share it, because one fragment may have to wait for the rows of
// another.
type suspectTurn struct {
	pool  *quota.Pool
	mu    longlock.Mutex
	leave func() // nil until the turn is acquired
}

// wait blocks until the query has exclusive use of the pool for queries that may have crashed a node.
func (t *suspectTurn) wait(ctx context.Context) (err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leave == nil {
		t.leave, err = t.pool.Alone(ctx)
	}
	return err
}

func (t *suspectTurn) end() {
	if t.leave != nil {
		t.leave()
	}
}

// placeOf returns the index of the segment in which a scan error occurred, or 0 if it is unknown.
func placeOf(err error) int {
	if f, ok := err.(*SegmentError); ok {
		return f.Segment
	}
	return 0
}

// canRetryElsewhere reports whether another node may succeed. It is false if the query itself is invalid or too large.
func canRetryElsewhere(err error) bool {
	f, ok := err.(*SegmentError)
	if !ok {
		return !errors.Is(err, errDiffers)
	}
	switch fault.FromError(f.Err).Code {
	case fault.InvalidArgument, fault.Unsupported, fault.LimitExceeded, fault.ColumnNotFound, fault.SchemaMismatch:
		return false
	}
	return true
}

// attempt makes one try to fetch the rest of a scan fragment's result, from the node that is now assigned to it.
func (c *remoteFragment) attempt(ctx context.Context) error {
	base := c.done.nth
	again := &replay{want: &c.done.rows, left: c.done.rows.rows}
	c.discardGroups()
	for it, err := range c.chunks(ctx, c.part.restrictedTo(c.part.Segments[base:])) {
		if err == nil {
			err = again.cut(&it)
		}
		if err != nil {
			return shifted(err, base)
		}
		it.nth += base
		if it.rows() == 0 {
			continue
		}
		if err := c.deliver(ctx, it); err != nil {
			return err
		}
	}

	if again.left > 0 {
		return again.differs()
	}

	return c.deliverGroups(ctx)
}

// shifted adds base to a scan error's segment index, because a failover node numbers only the remaining segments.
func shifted(err error, base int) error {
	if f, ok := err.(*SegmentError); ok {
		return &SegmentError{f.Segment + base, f.Err}
	}
	return err
}

// chunks runs a scan fragment on its assigned node, remote or local, and yields the result batches. Scan errors have
// the type failure; other errors come from the node or the connection.
func (c *remoteFragment) chunks(ctx context.Context, part *Scan) iter.Seq2[Chunk, error] {
	if c.node == "" {
		return c.localChunks(ctx, part)
	}

	return func(yield func(Chunk, error) bool) {
		request, err := part.fragment(c.exchange.Index).Bytes()
		if err != nil {
			yield(Chunk{}, &SegmentError{0, err})
			return
		}
		in := newFrameReader(part, request)
		for frame, err := range c.exchange.Nodes.Scan(ctx, c.node, request) {
			var it Chunk
			any := false
			if err == nil {
				it, any, err = in.chunk(frame)
			}
			if ((any || err != nil) && !yield(it, err)) || err != nil {
				return
			}
		}
		if !in.ended {
			yield(Chunk{}, fault.Errorf(fault.Unavailable, "node %s stopped before the end of its result", c.node))
		}
	}
}

// errStopped ends a local fragment whose consumer has stopped.
var errStopped = errors.New("the consumer has stopped")

func (c *remoteFragment) localChunks(ctx context.Context, part *Scan) iter.Seq2[Chunk, error] {
	return func(yield func(Chunk, error) bool) {
		err := contain.Call("a scan", func() error {
			run := part.Run
			if c.suspect {
				if err := c.suspects.wait(ctx); err != nil {
					return err
				}
				run = part.RunSuspect
			}
			return run(ctx, part.Segments, func(it Chunk) error {
				if !yield(it, nil) {
					return errStopped
				}
				return nil
			})
		})
		if err != nil && !errors.Is(err, errStopped) {
			yield(Chunk{}, err)
		}
	}
}

// deliver queues a scan fragment's result batch for the gather step, and blocks while the queue is full. Partial
// aggregates are held back until the fragment is complete.
func (c *remoteFragment) deliver(ctx context.Context, it Chunk) error {
	if c.part.Groups != nil && it.err == nil {
		c.kept = append(c.kept, it)
		if err := c.budget.Take(it.weight, aggregate.Clause); err != nil {
			return &SegmentError{it.nth, err}
		}
		return nil
	}

	if c.part.isSorted() && it.err == nil { // here, because each fragment has its own goroutine
		it.run = sortedRowsOf(it.Batch).asRun(c.places)
		it.weight += it.run.Keys.Bytes()
	}

	c.hold(it.weight)
	if !send(ctx, c.waiting, it) {
		return ctx.Err()
	}

	if it.err == nil && c.node != "" { // the local node has no failover
		c.done.add(&it, c.part.Request.Yield == YieldRows)
	}

	for c.full() {
		select {
		case <-c.taken:
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	return nil
}

func (d *delivered) add(it *Chunk, bySegment bool) {
	if bySegment && it.nth > d.nth {
		*d = delivered{nth: it.nth}
	}
	d.rows.add(it, it.rows())
}

// discardGroups drops the partial aggregates received from a node that failed during its scan.
func (c *remoteFragment) discardGroups() {
	for _, it := range c.kept {
		c.budget.Take(-it.weight, aggregate.Clause)
	}
	c.kept = nil
}

// deliverGroups queues a scan fragment's partial aggregates for the gather step, once all have arrived.
func (c *remoteFragment) deliverGroups(ctx context.Context) error {
	for i, it := range c.kept {
		c.kept[i] = Chunk{}
		if !send(ctx, c.waiting, it) {
			return ctx.Err()
		}
	}
	return nil
}

// full reports whether a scan fragment's receive buffer is at its limit. One fragment's buffered rows must not use the
// memory that another fragment needs to make progress.
func (c *remoteFragment) full() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.held > 0 && (c.held > c.maxHeld || c.budget.Crowded())
}

func (c *remoteFragment) hold(bytes int64) {
	c.budget.Hold(bytes)
	c.mu.Lock()
	c.held += bytes
	c.mu.Unlock()
}

// release returns the memory of a scan fragment's unconsumed result batches to the query's budget.
func (c *remoteFragment) release() { c.hold(-c.held) }

// peek returns a scan fragment's next result batch without consuming it, or nil at the end.
func (c *remoteFragment) peek(ctx context.Context) (*Chunk, error) {
	if c.next != nil {
		return c.next, nil
	}
	select {
	case it, ok := <-c.waiting:
		if ok {
			c.next = &it
		}
		if ctx.Err() != nil { // the channel may be closed for that reason
			return nil, ctx.Err()
		}
		return c.next, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// take consumes the result batch that peek returned, and releases its memory.
func (c *remoteFragment) take() {
	if c.part.Groups != nil {
		c.budget.Take(-c.next.weight, aggregate.Clause)
	} else {
		c.hold(-c.next.weight)
		select {
		case c.taken <- struct{}{}:
		default:
		}
	}
	c.next = nil
}

// replay handles a scan's failover: it skips the rows that the failed node has already delivered, and verifies that
// they are the same.
type replay struct {
	want *rowHash // must not change before left is 0
	seen rowHash
	left int64
}

// cut removes from a failover node's result batch the rows that the failed node has already delivered.
func (r *replay) cut(it *Chunk) error {
	if r.left == 0 {
		return nil
	}

	n := it.rows()
	again := min(n, r.left)
	if it.nth > 0 || (it.Block != nil && again < n) {
		return r.differs()
	}

	r.seen.add(it, again)
	r.left -= again
	if r.left == 0 && !r.seen.equal(r.want) {
		return r.differs()
	}

	if it.Block != nil {
		*it = Chunk{kind: it.kind, nth: it.nth}
		return nil
	}

	it.Batch = it.Batch.NewSlice(again, n)
	return nil
}

// errDiffers ends a scan whose failover node returned different rows. That is a bug, and a third node could not show
// which result is right.
var errDiffers = errors.New("the rows differ")

func (r *replay) differs() error {
	return fault.Errorf(fault.Internal,
		"a node failed during the scan, and its replacement returned a different result for the first %d rows: %w",
		r.want.rows, errDiffers).
		WithHint("retry, and run the same version of tarn on all nodes")
}

func send[J any](ctx context.Context, to chan<- J, j J) bool {
	select {
	case to <- j:
		return true
	case <-ctx.Done():
		return false
	}
}
