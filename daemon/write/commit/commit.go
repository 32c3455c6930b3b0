package commit

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// Config has the dependencies of a Committer.
type Config struct {
	Catalog   *replica.Catalog
	Segments  *segment.Writer
	Node      string
	Forwarder *owner.Forwarder // the node's; it knows which nodes respond
	Logger    *slog.Logger

	EntryMemory int64 // limit in bytes for the catalog entries of all uncommitted segments; see Write.AdoptSegment

	Open func(context.Context, *catalog.Segment) (*format.Reader, error) // opens a segment to read its deleted rows

	Moved MovedFunc // if it is nil, statements and transactions conflict with merges of their rows

	Scans *quota.Pool // for the scans that validate reads; nil: they have no limit
}

// MovedFunc returns the new positions of a segment's rows after a merge on a node, or nil if they are unknown.
type MovedFunc func(
	ctx context.Context, node string, table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
) (map[catalog.SegmentID]index.RowNumbers, error)

// Committer commits the files of one node. It is safe for concurrent use.
type Committer struct {
	Config
	Leases *conflict.Leases // for the writes, merges and purges of this node

	// Enforce must be set before the first write to a table with an enforced foreign key.
	Enforce EnforceFunc

	propose func(context.Context, catalog.Command) (catalog.Result, error) // tests replace it

	ctx    context.Context // ends when the node stops
	lastID atomic.Uint64
	locks  tableLocks // see LockTable
}

// New returns the Committer of a node, which stops when ctx ends.
func New(ctx context.Context, cfg Config) *Committer {
	c := &Committer{Config: cfg, propose: cfg.Catalog.Propose, ctx: ctx}
	c.Leases = conflict.NewLeases(ctx, cfg.Catalog, c.NewID, cfg.Logger)
	return c
}

// NewID returns an id for a commit or a lease that no node has used.
func (c *Committer) NewID() string {
	return fmt.Sprintf("%d-%d", c.Segments.Epoch, c.lastID.Add(1))
}

// Detach returns a context that carries the transaction from ctx, if any, but is canceled only when the node stops.
func (c *Committer) Detach(ctx context.Context) context.Context {
	if t := replica.TransactionOf(ctx); t != nil {
		return t.In(c.ctx)
	}
	return c.ctx
}

// Propose is Write.Propose for a command without new files.
func (c *Committer) Propose(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	return c.Begin().Propose(ctx, cmd)
}

// Discard trashes stripes that no Write owns, and that will never be committed.
func (c *Committer) Discard(stripes []topology.NewStripe) {
	c.Segments.Discard(stripes, c.Catalog.View().Index())
}
