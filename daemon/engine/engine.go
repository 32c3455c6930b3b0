package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine/attempt"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/lifecycle"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/group"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/longlock"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/blockcache"
)

// Config configures an engine. Its functions may be called concurrently.
type Config struct {
	Disks   []*tiering.Disk // this node's mounted disks
	Replica replica.Config  // catalog replica; Connect fills in the network
	Keys    *keystore.Store // default: no encryption
	Logger  *slog.Logger

	// Connect, if not nil, returns the connections to other nodes. It is called once, before the catalog is opened and
	// before the engine has an epoch.
	Connect func(*Engine) (Network, error)

	// Registration returns the command that registers this node and its disks.
	Registration func() (*catalog.RegisterNode, error)

	Memory int64         // in bytes; a quarter is for ingest, an eighth for merges, a sixteenth for manifests
	Parts  *format.Cache // read cache for segments
	Scans  *quota.Pool   // the workers and memory of queries

	// Blocks, if not nil, returns the cache for segments on slow tiers, or nil if there is none.
	Blocks func() *blockcache.Cache

	// Crashes delays repair, merges, purges and backups in a crash loop. It may be nil.
	Crashes *job.CrashBackoff

	SafeMode    bool        // disables users' jobs
	NoMerge     bool        // disables merges
	MergeTarget int64       // stored bytes of a merged or loaded segment; default merge.DefaultTarget
	MergeRoom   func() bool // reports whether there is memory to spare for a merge; nil: always

	// Fill returns the fill level of a remote disk, and Slow whether it is unusually slow; nil: unknown.
	Fill func(disk string) tiering.Fill
	Slow func(disk string) bool

	// IsShort reports whether a disk of any node is known to be short of space; nil: none is.
	IsShort func(disk string) bool

	// Throttle, if not nil, limits the repair bandwidth.
	Throttle func(ctx context.Context, lost bool, bytes int64) error

	// Damaged, if not nil, is called for each damaged shard that is found. It must not block.
	Damaged func(at topology.ShardAt, err error)

	// Diverged must stop the node, because the voters have outvoted its catalog; see replica.Catalog.HashJob. It must
	// not block, and is required with Connect.
	Diverged func(error)

	// LoadScrub returns the saved scrub progress of a disk, and KeepScrub saves it durably.
	LoadScrub func(disk string) repair.ScrubState
	KeepScrub func(disk string, st repair.ScrubState) error
	Scrub     repair.ScrubConfig // scrub schedule: only Every and Wait are used

	// ClockWrong, if not nil, returns why the node's clock cannot be trusted, or nil.
	ClockWrong func() error

	// VersionsInUse returns the versions that queries of other nodes read; false: not known yet.
	// Nil: there are no other nodes.
	VersionsInUse func() ([]catalog.TableVersion, bool)

	IncrementalFrom int                      // see recovery.CheckpointConfig
	IsSecondDevice  func(*tiering.Disk) bool // likewise

	TrashFor        time.Duration // how long deleted files stay in the trash
	MaintainEvery   time.Duration // default 10 seconds
	CheckpointEvery time.Duration // shortest interval between routine catalog checkpoints; default 10 seconds
	DoubtEvery      time.Duration // retry interval for damaged shards; default 1 minute
}

// Network connects the engine to other nodes.
type Network struct {
	Transport replica.Transport
	Peers     replica.Peers
	Reaches   func(node string) bool        // see replica.Config
	Disk      func(disk string) shards.Disk // a disk of another node

	// Moved calls Engine.Moved on another node. If nil, only local merges are consulted.
	Moved movedRowsFunc

	// Forward calls Engine.Receive on another node. If nil, this node commits all its changes itself.
	Forward owner.Transport
}

// movedRowsFunc returns the new positions of a segment's rows after a merge on a node, or nil; see merge.Merger.Moved.
type movedRowsFunc = func(
	ctx context.Context, node string, table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
) (map[catalog.SegmentID]index.RowNumbers, error)

func (c Config) withDefaults() Config {
	if c.Keys == nil {
		c.Keys = keystore.Plain(nil)
	}
	if c.MaintainEvery <= 0 {
		c.MaintainEvery = maintainEvery
	}
	if c.CheckpointEvery <= 0 {
		c.CheckpointEvery = 10 * time.Second
	}
	if c.DoubtEvery <= 0 {
		c.DoubtEvery = time.Minute
	}
	if c.TrashFor <= 0 {
		c.TrashFor = 24 * time.Hour
	}
	return c
}

// Engine is an open storage engine. It is safe for concurrent use.
type Engine struct {
	Shards   *shards.Store
	Catalog  *replica.Catalog
	Keys     *keystore.Store
	Jobs     *job.Runner      // runs all background jobs of the node
	Attempts *attempt.Tracker // runs the steps of users' jobs
	Readers  *Readers
	Sweeper  *repair.Sweeper
	Rebuild  *repair.Rebuilder
	Rebuilt  *repair.Meter     // counts rebuilt shard bytes
	InUse    VersionsInUse     // versions that this node's queries read
	Places   *lifecycle.Placer // computes target tiers from storage policies

	Checkpoints *recovery.Checkpointer

	cfg     Config
	epoch   atomic.Uint32 // this process's epoch; 0 before Register
	ingest  atomic.Pointer[ingest.Ingester]
	merger  atomic.Pointer[merge.Merger]
	scrubs  sync.Map      // *repair.Scrub by disk
	moved   movedRowsFunc // asks other nodes for merged row positions; see Network.Moved
	forward owner.Transport

	receivers sync.Map     // Receiver by tag
	receiving atomic.Int32 // running calls of Receive
	isReady   atomic.Bool  // from DeclareReady to DeclareStopping

	placeNow   job.Signal
	planned    atomic.Pointer[placementInput]
	rebuildNow job.Signal
	damaged    chan topology.ShardAt
	repairing  atomic.Bool
	reconciled bool // Begin has compared the disks with the catalog, so Run need not

	expireFrom time.Time    // no version expires before this time; see delayExpiryAfterDowntime
	swept      atomic.Int64 // time of the last sweep, in Unix nanoseconds

	moving longlock.Mutex // guards placed
	placed groupsByDisk   // at the last ClearMoved

	wg sync.WaitGroup

	failing sync.Map // see warnOnce
}

// Open opens the catalog and the storage components. Call Close afterwards, even if Register or Begin fails.
func Open(cfg Config) (*Engine, error) {
	cfg = cfg.withDefaults()
	e := &Engine{
		cfg:        cfg,
		Keys:       cfg.Keys,
		Shards:     shards.NewStore(cfg.Disks...),
		Rebuilt:    repair.NewMeter(time.Now),
		placeNow:   job.NewSignal(),
		rebuildNow: job.NewSignal(),
		damaged:    make(chan topology.ShardAt, 64),
	}
	e.Shards.Keys = cfg.Keys.Keys
	if cfg.Fill != nil {
		e.Shards.SetRemoteFills(cfg.Fill)
	}
	if cfg.Slow != nil {
		e.Shards.SetRemoteSlow(cfg.Slow)
	}
	if cfg.Connect != nil {
		network, err := cfg.Connect(e)
		if err != nil {
			return nil, err
		}
		e.Shards.SetRemoteDisks(network.Disk)
		cfg.Replica.Transport = network.Transport
		cfg.Replica.Peers = network.Peers
		cfg.Replica.Reaches = network.Reaches
		e.moved = network.Moved
		e.forward = network.Forward
	}

	cfg.Replica.Keys = cfg.Keys.Keys
	cfg.Replica.Disks = e.Shards.LocalDisks
	cfg.Replica.CacheBytes = cmp.Or(cfg.Replica.CacheBytes, cfg.Memory/16)
	cfg.Replica.Borrow = func(bytes int64) { e.Readers.lend(bytes) }
	var err error
	e.Catalog, err = replica.Open(cfg.Replica)
	if err != nil {
		return nil, fmt.Errorf("opening the catalog: %w", err)
	}

	e.Shards.View = e.Catalog.View
	e.Keys.Attach(keystore.Node{ID: cfg.Replica.Node, Catalog: e.Catalog, Disks: e.Shards.LocalDisks})
	e.Jobs = &job.Runner{Leads: e.Catalog.Leads, Logger: cfg.Logger, Crashes: cfg.Crashes}
	e.Attempts = &attempt.Tracker{Catalog: e.Catalog, Epoch: e.Epoch, IsSafeMode: cfg.SafeMode}
	e.Readers = NewReaders(e.Shards, e.Catalog.View, e.ReportDamage, cfg.Parts)
	e.Readers.MaxBytes = cmp.Or(cfg.Memory/10, e.Readers.MaxBytes)
	e.Readers.blocks = cfg.Blocks
	e.Places = &lifecycle.Placer{
		Open:   e.Readers.OpenSegment,
		Now:    e.policyTime,
		Logger: cfg.Logger,
		Reads:  lifecycle.Reads{Now: e.Catalog.Now},
	}
	e.Checkpoints = e.newCheckpointer()
	e.Sweeper = &repair.Sweeper{
		Shards:      e.Shards,
		Logger:      cfg.Logger,
		Read:        e.Catalog.Read,
		View:        e.Catalog.View,
		Propose:     e.Must,
		Forget:      e.Readers.Forget,
		Missing:     e.markMissing,
		Checkpoints: e.Checkpoints,
	}
	e.Rebuild = &repair.Rebuilder{
		Shards:   e.Shards,
		Logger:   cfg.Logger,
		View:     e.Catalog.View,
		Report:   e.ReportDamage,
		Meter:    e.Rebuilt,
		Propose:  e.Must,
		Throttle: cfg.Throttle,
		Whole:    e.markWhole,
	}

	for _, m := range cfg.Disks {
		e.OpenScrub(m)
	}
	e.placed = groupsByDiskOf(e.Catalog.View())
	e.delayExpiryAfterDowntime()
	return e, nil
}

// Epoch returns the incarnation number that the catalog has given this node's process, or 0 before Register.
func (e *Engine) Epoch() catalog.Epoch { return catalog.Epoch(e.epoch.Load()) }

// Ingester returns the node's ingester, or nil before Begin.
func (e *Engine) Ingester() *ingest.Ingester { return e.ingest.Load() }

// Segments returns the node's writer of segments. Call it only after Begin.
func (e *Engine) Segments() *segment.Writer { return e.Ingester().Segments }

// Committer returns the node's committer of segments. Call it only after Begin.
func (e *Engine) Committer() *commit.Committer { return e.Ingester().Commits }

// Receive passes a message from another node to the Receiver for its first byte; see owner.Transport. It declines the
// message if there is none, and before DeclareReady and after DeclareStopping.
func (e *Engine) Receive(ctx context.Context, message []byte) ([]byte, error) {
	e.receiving.Add(1)
	defer e.receiving.Add(-1)
	if !e.isReady.Load() || len(message) == 0 {
		return nil, nil
	}
	receive, ok := e.receivers.Load(message[0])
	if !ok {
		return nil, nil
	}
	return receive.(Receiver)(ctx, message)
}

// Receiver handles a message that another node has forwarded, and returns the answer.
type Receiver func(ctx context.Context, message []byte) ([]byte, error)

// HandleForwarded sets the Receiver of the messages that begin with a tag.
func (e *Engine) HandleForwarded(tag byte, receive Receiver) { e.receivers.Store(tag, receive) }

// Must commits a catalog command. A rejection is an error.
func (e *Engine) Must(ctx context.Context, cmd catalog.Command) error {
	_, err := e.Catalog.Change(ctx, cmd)
	return err
}

// ErrOldCopy is wrapped by the error of Register if the catalog is stale: the disks contain commits that it lacks.
var ErrOldCopy = errors.New(
	"the catalog of this node is an older copy, and rows that were acknowledged since are not in it",
)

// Register catches up with the cluster, registers the node and its disks, and opens an epoch (a new incarnation of the
// node). It may be called again after an error.
func (e *Engine) Register(ctx context.Context) error {
	if err := e.Catalog.Ready(ctx); err != nil {
		return err
	}
	if !e.Catalog.HasOtherVoters() { // no other voter can have newer commits
		if newer := recovery.AheadOf(e.Catalog.View(), e.Shards.LocalDisks()); newer != nil {
			return fault.Errorf(fault.Conflict, "%w: %w", ErrOldCopy, newer)
		}
	}

	epoch, err := e.register(ctx)
	if err != nil {
		return err
	}
	e.epoch.Store(uint32(epoch))
	return nil
}

// register registers the node and opens its epoch (incarnation). Both are repeated if the cluster evicts the
// node between them.
func (e *Engine) register(ctx context.Context) (catalog.Epoch, error) {
	for tries := 3; ; tries-- {
		reg, err := e.cfg.Registration()
		if err != nil {
			return 0, err
		}
		if err := e.Must(ctx, catalog.Command{Change: reg}); err != nil {
			return 0, fmt.Errorf("registering the node: %w", err)
		}

		r, err := e.Catalog.Change(ctx, catalog.Command{Change: &catalog.OpenEpoch{Node: reg.Node}})
		if err == nil {
			return r.Epoch, nil
		}
		if tries == 0 || !fault.IsCode(err, fault.Conflict) {
			return 0, fmt.Errorf("opening an epoch: %w", err)
		}
	}
}

// Begin creates placement groups, reconciles the disks with the catalog, and starts ingest and merging. It may be
// called again after an error.
func (e *Engine) Begin(ctx context.Context) error {
	if err := e.Keys.Begin(ctx); err != nil {
		return err
	}
	if err := e.Place(ctx); err != nil {
		return err
	}

	g := ingest.New(ingest.Config{
		Catalog: e.Catalog,
		Shards:  e.Shards,
		Epoch:   e.Epoch(),
		Cluster: e.cfg.Replica.Cluster,
		Node:    e.cfg.Replica.Node,
		Forward: e.forward,
		Logger:  e.cfg.Logger,
		Memory:  e.cfg.Memory / 4,
		Target:  e.cfg.MergeTarget,
		Backlog: e.Backlog,
		Open:    e.Readers.OpenSegment,
		Moved:   e.movedOn,
		Scans:   e.cfg.Scans,
	})
	e.HandleForwarded(group.ForwardTag, g.Groups.Receive)

	e.reconciled = e.Catalog.View().Topology.StripeCount() <= reconcileAtStart
	if e.reconciled {
		e.reconcile(ctx)
	}
	e.startMerging(g)
	e.ingest.Store(g)
	return nil
}

// reconcileAtStart is the number of stripes up to which a start waits for reconcile. A larger lake is reconciled in the
// background.
const reconcileAtStart = 5000

func (e *Engine) reconcile(ctx context.Context) {
	if _, err := e.Sweeper.Reconcile(ctx, e.Shards.LocalDisks()...); err != nil && ctx.Err() == nil {
		e.cfg.Logger.Error("comparing disks with the catalog", "error", err) // each scrub tries again
	}
}

// CompareReplicas starts the comparison of catalog hashes in the background, until ctx ends. Call it after
// DeclareReady, which would otherwise wait in vain on a node that the comparison has stopped.
func (e *Engine) CompareReplicas(ctx context.Context) {
	if e.cfg.Connect != nil {
		e.Jobs.Start(ctx, e.Catalog.HashJob(e.declareDiverged))
	}
}

// Run starts placement, rebuilds, scrubs, checkpoints and version expiry in the background. They end with ctx, and
// Close waits for them.
func (e *Engine) Run(ctx context.Context) {
	e.Catalog.UseSecondDevice(e.Checkpoints.SaveOnSecondDevice) // not earlier: a checkpoint must have the new epoch
	e.Jobs.Start(ctx, e.placementJob(), e.rebuildJob(), e.maintenanceJob(), e.spaceJob(), e.checkpointJob())
	if e.Keys.Keys != nil {
		e.Jobs.Start(ctx, job.Job{
			Name:  "key-ring",
			Every: time.Second,
			Retry: retry.Policy{Delay: time.Second, MaxDelay: 10 * time.Second},
			Run:   e.Keys.Sync,
		})
	}

	e.wg.Go(func() { contain.Loop(ctx, "job repair", func() { e.checkDamaged(ctx) }) })
	if !e.reconciled {
		e.wg.Go(func() { contain.Loop(ctx, "job repair", func() { e.reconcile(ctx) }) })
	}
	e.scrubs.Range(func(_, s any) bool {
		e.wg.Go(func() { s.(*repair.Scrub).Run(ctx) })
		return true
	})
}

// StopMerging stops this node's background segment merges.
func (e *Engine) StopMerging() {
	if m := e.merger.Load(); m != nil {
		m.Close()
	}
}

// StopIngest stops accepting rows. Pending appends fail.
func (e *Engine) StopIngest() {
	if g := e.ingest.Load(); g != nil {
		g.Close()
	}
}

// Close waits for the background work, whose context must have ended, and closes the catalog.
func (e *Engine) Close() error {
	e.Jobs.Wait()
	e.wg.Wait()
	e.StopMerging()
	e.StopIngest()
	return e.Catalog.Close()
}
