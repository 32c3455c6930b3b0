package ingest

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/foreignkey"
	"github.com/tarnlake/tarn/daemon/write/group"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/daemon/write/transaction"
	"github.com/tarnlake/tarn/format"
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

	Backlog func(catalog.TableID) int // see segment.Config
	Moved   commit.MovedFunc
	Scans   *quota.Pool // see commit.Config
}

const defaultMemory = 128 << 20

// DefaultTarget is the size in stored bytes at which loads and merges end a segment: large enough for few files, small
// enough to move and repair.
const DefaultTarget = 256 << 20

// Ingester takes the appends and loads of all tables, and has the other parts of the node's write path. It is safe for
// concurrent use.
type Ingester struct {
	// These are from the Config.
	Catalog *replica.Catalog
	Cluster string
	Node    string
	Forward owner.Transport
	Logger  *slog.Logger

	Segments     *segment.Writer
	Commits      *commit.Committer
	Leases       *conflict.Leases // of Commits
	Groups       *group.Queue
	Transactions *transaction.Committer
	ForeignKeys  *foreignkey.Checker

	memory  int64          // see Config.Memory
	target  int64          // see Config.Target
	slices  conform.Memory // for the slices that loads convert
	blocks  conform.Memory // for the large blocks that loads read; see readBlock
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
		Catalog: cfg.Catalog,
		Cluster: cfg.Cluster,
		Node:    cfg.Node,
		Forward: cfg.Forward,
		Logger:  cfg.Logger,
		memory:  cfg.Memory,
		target:  cfg.Target,
		slices:  conform.NewMemory(cfg.Memory / 4),
		blocks:  conform.NewMemory(cfg.Memory / 4),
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
	g.Commits = commit.New(g.ctx, commit.Config{
		Catalog:  cfg.Catalog,
		Segments: g.Segments,
		Node:     cfg.Node,
		Forwarder: &owner.Forwarder{
			Node:    cfg.Node,
			View:    cfg.Catalog.View,
			Send:    cfg.Forward,
			Reserve: conform.NewMemory(cfg.Memory / 8).Reserve,
		},
		Logger:      cfg.Logger,
		EntryMemory: cfg.Memory,
		Open:        cfg.Open,
		Moved:       cfg.Moved,
		Scans:       cfg.Scans,
	})
	g.Commits.Enforce = g.enforce
	g.ForeignKeys = &foreignkey.Checker{Commits: g.Commits, Memory: g.keyMemory}
	g.Leases = g.Commits.Leases
	g.Groups = group.NewQueue(g.ctx, g.Commits, cfg.Memory/4)
	g.Transactions = transaction.NewCommitter(g.ctx, g.Commits, g.keyMemory)
	return g
}

// Close rejects new rows, fails waiting appends with fault.Unavailable, and returns when
// the current commits have ended.
func (g *Ingester) Close() {
	g.cancel()
	g.Groups.Close()
}

var memAllocator = memory.DefaultAllocator

// Forwarder returns the node's forwarder, which all features share.
func (g *Ingester) Forwarder() *owner.Forwarder { return g.Commits.Forwarder }
