package ingest

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/daemon/write/transaction"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/share"
)

// Config has the dependencies and limits of an Ingester. Memory, Target and Backlog are optional.
type Config struct {
	Catalog *replica.Catalog
	Shards  *shards.Store
	Epoch   catalog.Epoch // the current epoch of the node; segment ids contain it
	Cluster string
	Node    string
	Forward owner.Transport // nil: this node commits all its changes itself
	Logger  *slog.Logger

	Open func(context.Context, *catalog.Segment) (*format.Reader, error) // opens a segment to read its deleted rows

	// limit in bytes for the rows and unfinished segments of all loads, default 128 MiB; half as much is for rows that
	// are being converted
	Memory int64

	Target int64 // stored bytes at which a load closes a segment; default DefaultTarget

	// Backlog returns how many fresh segments of a table wait for a merge. It is nil
	// if there are no merges.
	Backlog func(catalog.TableID) int

	// Moved returns the new positions of a segment's rows after a merge on a node, or nil if they are unknown. If Moved
	// is nil, statements and transactions conflict with such merges.
	Moved func(
		ctx context.Context, node string, table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
	) (map[catalog.SegmentID]index.RowNumbers, error)
}

const defaultMemory = 128 << 20

// DefaultTarget is the size in stored bytes at which loads and merges end a segment: large enough for few files, small
// enough to move and repair.
const DefaultTarget = 256 << 20

// Ingester writes appends and loads of all tables. It is safe for concurrent use.
type Ingester struct {
	Config
	Segments     *segment.Writer
	Commits      *commit.Committer
	Transactions *transaction.Committer
	Leases       *conflict.Leases // for the writes, merges and purges of this node

	appends conform.Memory
	commits *pipeline.Pipeline[*request]
	pending pendingBatches

	forwarder *owner.Forwarder

	slices  conform.Memory // for the slices that loads convert
	loads   atomic.Int64   // running
	running *share.Pool    // semaphore for running loads

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
}

// New returns an Ingester. Close it when done.
func New(cfg Config) *Ingester {
	if cfg.Memory <= 0 {
		cfg.Memory = defaultMemory
	}
	if cfg.Target <= 0 {
		cfg.Target = DefaultTarget
	}
	g := &Ingester{
		Config:  cfg,
		pending: pendingBatches{byID: map[pendingID]*request{}},
		appends: conform.NewMemory(cfg.Memory / 4),
		slices:  conform.NewMemory(cfg.Memory / 4),
		running: share.NewPool(share.WithReserve(max(1, cfg.Memory/minLoadMemory))),
	}
	g.ctx, g.cancel = context.WithCancel(auth.AsNode(context.Background()))
	g.Segments = segment.NewWriter(g.ctx, segment.Config{
		Catalog:    cfg.Catalog,
		Shards:     cfg.Shards,
		Epoch:      cfg.Epoch,
		Logger:     cfg.Logger,
		CacheBytes: cfg.Memory / 32,
		Backlog:    cfg.Backlog,
	})
	g.forwarder = &owner.Forwarder{
		Node:    cfg.Node,
		View:    cfg.Catalog.View,
		Send:    cfg.Forward,
		Reserve: conform.NewMemory(cfg.Memory / 8).Reserve,
	}
	g.Commits = commit.New(g.ctx, commit.Config{
		Catalog:   cfg.Catalog,
		Segments:  g.Segments,
		Node:      cfg.Node,
		Forwarder: g.forwarder,
		Logger:    cfg.Logger,
		Open:      cfg.Open,
		Moved:     cfg.Moved,
	})
	g.Transactions = transaction.NewCommitter(g.ctx, g.Commits, g.keyMemory)
	g.Leases = g.Commits.Leases
	g.commits = pipeline.New(g.ctx, g.pipelineConfig())
	return g
}

// Close rejects new rows, fails waiting appends with fault.Unavailable, and returns when
// the current commits have ended.
func (g *Ingester) Close() {
	g.cancel()
	g.commits.Close()
}

var memAllocator = memory.DefaultAllocator
