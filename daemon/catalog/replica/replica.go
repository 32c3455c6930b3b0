package replica

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/longlock"
	"github.com/tarnlake/tarn/internal/recent"
	"github.com/tarnlake/tarn/internal/tuning"
	"github.com/tarnlake/tarn/tiering"
)

// Config describes a node's catalog replica. Zero values of optional fields mean the defaults.
type Config struct {
	Dir       string // the catalog's own directory; made where needed
	Node      string // UUID of the node
	Cluster   string // UUID of the cluster
	Bootstrap bool   // create a new single-voter cluster if Dir is empty
	Join      bool   // if Dir is empty, create an empty replica, which catches up after AddNode

	Keys   *crypt.Keyring   // encrypts log, snapshots and manifests; nil: no encryption
	Logger *slog.Logger     // default: slog.Default()
	Now    func() time.Time // the clock of proposals; default: time.Now

	// Transport carries Raft's messages, Peers carries proposals and reads. Without a Transport the
	// node is a cluster of its own.
	Transport Transport
	Peers     Peers

	// Reaches reports whether this node can call another; default: always.
	Reaches func(node string) bool

	Protocols     protocols.ProtocolRange // supported by this node; default: protocols.BuildProtocols
	Volume        *Volume                 // log, votes and snapshots; default: files in Dir
	SnapshotEvery uint64                  // log entries between snapshots; default 4096

	// Disks returns the node's data disks, which keep copies of the manifests; default: none.
	Disks      func() []*tiering.Disk
	CacheBytes int64 // the cache size for decoded pages of manifests; see manifest.Config

	// Borrow, if not nil, takes memory from a cache for uncommitted entries. A negative number returns it.
	Borrow func(bytes int64)

	SpillAfter int // see catalog.State.Spill; the same on all nodes

	// Fatal is called once, when the Raft volume fails or hangs, or when the log cannot be applied. The process must
	// end, because the state of the disk is unknown. If Fatal returns, the catalog answers no further calls. Default:
	// panic.
	Fatal func(error)

	// DamageAdvice, if not nil, returns the hint for errors about a damaged log or snapshot.
	DamageAdvice func() string

	wrap  func(logBackend) logBackend             // tests inject a failing store
	space func(dir string) (tiering.Space, error) // tests simulate a full disk
	solo  bool                                    // there is no Transport

	deadDisk    time.Duration // shorter in tests
	skipsDryRun bool          // tests get a bad entry into the log, and measure the cost of dry runs
}

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Fatal == nil {
		c.Fatal = func(err error) { panic(err) }
	}
	if c.Transport == nil {
		_, c.Transport = raft.NewInmemTransport(raft.ServerAddress(c.Node))
		c.solo = true
	}
	if c.Peers == nil {
		c.Peers = noPeers{}
	}
	if c.Reaches == nil {
		c.Reaches = func(string) bool { return true }
	}
	if c.Protocols == (protocols.ProtocolRange{}) {
		c.Protocols = protocols.BuildProtocols()
	}
	if c.deadDisk == 0 {
		c.deadDisk = deadDisk
	}
	if c.space == nil {
		c.space = tiering.Host.Space
	}

	c.SnapshotEvery = cmp.Or(c.SnapshotEvery, snapshotEvery)
	c.SpillAfter = cmp.Or(c.SpillAfter, catalog.SpillAfter)
	if c.Disks == nil {
		c.Disks = func() []*tiering.Disk { return nil }
	}
	if c.wrap == nil {
		c.wrap = func(b logBackend) logBackend { return b }
	}

	return c
}

// Catalog is a node's replica of the catalog. A command is applied only when its log entry is on
// the disks of a majority of the voters. All methods are safe for concurrent use.
type Catalog struct {
	cfg      Config
	raft     *raft.Raft
	link     *guardedTransport
	store    *failStopLog
	fsm      *catalogFSM
	failStop *failStop
	lead     *leaderTracker

	Manifests *Manifests

	uncommittedBytes atomic.Int64 // see HoldEntries

	catchUp catchUp
	hashes  hashCheck

	saveOnDevice atomic.Pointer[func(index uint64) error] // see UseSecondDevice

	claims  rowClaims // rows deleted by open transactions
	commits commitQueue

	deferrals    deferralQueue // used while this node leads
	isExpediting atomic.Bool   // see Expedite

	appending longlock.Mutex // gives entries to Raft in the order of their dry runs

	runID     string // names this process in its proposals
	proposals atomic.Uint64

	fresh    readIndexBatcher // shared calls to the leader, see Read
	verified readIndexBatcher // shared calls to the voters, see ReadIndex

	closing sync.Once

	open context.Context // canceled, with the cause, when the catalog closes or fails
	end  context.CancelCauseFunc

	lastProposal recent.Failure // see ProposalFailure
}

// Open opens the catalog in cfg.Dir. An empty directory is an error without cfg.Bootstrap or
// cfg.Join. A directory of another node or cluster is always an error.
//
// Without a Transport, Open returns when all acknowledged commands are applied. With a Transport it
// returns at once, so that the node can start to serve others; call Ready to wait.
func Open(cfg Config) (_ *Catalog, err error) {
	defer func() { err = cfg.withAdvice(err) }()
	cfg = cfg.withDefaults()
	if cfg.Node == "" || cfg.Cluster == "" {
		return nil, fault.Errorf(fault.InvalidArgument,
			"the catalog in %s needs the ids of its node and of its cluster", cfg.Dir)
	}
	if cfg.Join && (cfg.Bootstrap || cfg.solo) {
		return nil, fault.Errorf(fault.InvalidArgument,
			"the catalog in %s cannot join a cluster without a network, or while it bootstraps a new cluster", cfg.Dir)
	}
	if err := prepareDir(cfg); err != nil {
		return nil, err
	}

	c, err := open(cfg)
	if err != nil {
		return nil, err
	}
	c.electSole()
	if !cfg.solo {
		return c, nil
	}

	if err := c.checkVoter(); err != nil {
		_ = c.Close() // the first error matters more
		return nil, err
	}
	if err := c.Ready(context.Background()); err != nil {
		_ = c.Close() // the first error matters more
		return nil, err
	}

	return c, nil
}

// open opens the catalog's log and snapshots, and starts Raft on them.
func open(cfg Config) (*Catalog, error) {
	disk, err := openStorage(cfg, storeDir(cfg.Dir))
	if err != nil {
		return nil, err
	}
	if err := disk.checkIdentity(cfg); err != nil {
		return nil, errors.Join(err, disk.Close())
	}
	if err := catchDamage(storeDir(cfg.Dir), func() error { return disk.checkSnapshots(cfg) }); err != nil {
		return nil, errors.Join(err, disk.Close())
	}

	c := &Catalog{cfg: cfg, lead: newLeaderTracker(), runID: rand.Text()}
	c.open, c.end = context.WithCancelCause(context.Background())
	c.fresh.ask = c.askIndex
	c.verified.ask = c.verifyIndex
	c.failStop = newFailStop(func(err error) {
		c.end(err)
		cfg.Fatal(cfg.withAdvice(err))
	})

	c.Manifests = newManifests(c, disk)
	c.fsm = newFSM(c.failStop, cfg, c.Manifests)
	c.fsm.holdBack = c.holdBack
	c.store = &failStopLog{
		checksummedLog: checksummedLog{cfg.wrap(disk.bolt.logBackend)},
		failStop:       c.failStop,
		decode:         c.fsm.decoded.decode,
		close:          disk.Close,
	}
	if err := catchDamage(storeDir(cfg.Dir), c.store.verify); err != nil {
		return nil, errors.Join(err, disk.Close())
	}
	if err := checkNotDiverged(c.store.checksummedLog); err != nil {
		return nil, errors.Join(err, disk.Close())
	}
	if err := c.catchUp.read(c.store); err != nil {
		return nil, errors.Join(err, disk.Close())
	}

	c.link = &guardedTransport{
		Transport: cfg.Transport,
		node:      cfg.Node,
		stalled:   func() bool { return false },
		catchUp:   &c.catchUp,
		inbox:     newRaftInbox(cfg.Transport.Consumer(), &c.catchUp, c.open.Done()),
		fsm:       c.fsm,
		open:      c.open,
	}
	if !cfg.solo {
		c.store.watch = &diskWatchdog{slow: slowDisk, dead: cfg.deadDisk, failStop: c.failStop}
		c.link.stalled = c.store.watch.stalled
	}

	snapshots := receivedSnapshots{replacingSnapshots{disk.snapshots, c.Manifests}, c.fsm.check}
	c.raft, err = raft.NewRaft(raftConfig(cfg), c.fsm, heldLog{c.store, &c.link.holds}, c.store, snapshots, c.link)
	if err != nil {
		c.end(err)
		return nil, errors.Join(fmt.Errorf("catalog in %s: %w", cfg.Dir, err), disk.Close())
	}

	go c.link.inbox.run(c.raft.AppliedIndex)
	c.Manifests.start()
	c.raft.RegisterObserver(c.lead.observer())
	c.lead.setLeader(c.Leader() != "")
	c.lead.signalChange() // a leader may have been elected before the observer was registered
	if !cfg.solo {
		go c.logLeaders()
	}
	return c, nil
}

// Raft timeouts.
const (
	// These are Raft's defaults. They are longer than usual pauses of networks, disks and garbage collectors; a new
	// leader is elected within three seconds.
	heartbeatTimeout = time.Second
	leaseTimeout     = heartbeatTimeout / 2

	// commitTimeout is the interval at which an idle leader repeats its commit index, in case a commitNotice was lost.
	// Raft adds up to 100 % of jitter.
	commitTimeout = 150 * time.Millisecond
)

// Compaction of the Raft log.
var (
	snapshotEvery    uint64 = 4096             // default of Config.SnapshotEvery
	snapshotInterval        = 15 * time.Second // between two checks whether a snapshot is due
	soloTrailingLogs uint64 = 128              // few, because no follower needs to catch up
)

func init() {
	tuning.InTests(&snapshotEvery, 16)
	tuning.InTests(&snapshotInterval, 250*time.Millisecond)
	tuning.InTests(&soloTrailingLogs, 16)
}

func raftConfig(cfg Config) *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(cfg.Node)
	rc.Logger = newRaftLogger(cfg.Logger)
	rc.SnapshotInterval = snapshotInterval
	rc.SnapshotThreshold = cfg.SnapshotEvery
	rc.BatchApplyCh = true // waiting commits share one fsync
	rc.NoLegacyTelemetry = true
	rc.ShutdownOnRemove = false // Raft would also shut down when the node only loses its vote
	rc.HeartbeatTimeout = heartbeatTimeout
	rc.ElectionTimeout = heartbeatTimeout
	rc.LeaderLeaseTimeout = leaseTimeout
	if cfg.solo {
		rc.MaxAppendEntries = 256
		rc.TrailingLogs = soloTrailingLogs
		return rc
	}

	rc.CommitTimeout = commitTimeout
	rc.MaxAppendEntries = maxEntries
	rc.TrailingLogs = 5 * cfg.SnapshotEvery / 2
	return rc
}

// electSole makes a cluster's only voter lead at once, because nobody else can be elected.
func (c *Catalog) electSole() {
	if !c.soleVoter() {
		return
	}
	rc := c.raft.ReloadableConfig()
	rc.HeartbeatTimeout = leaseTimeout // a shorter timeout makes Raft check its timer now
	_ = c.raft.ReloadConfig(rc)        // cannot fail, because both timeouts are valid
	rc.HeartbeatTimeout = heartbeatTimeout
	_ = c.raft.ReloadConfig(rc)
}

// Ready returns when all catalog commands that were acknowledged before the call are applied here. A single voter must
// lead for that. A node of a larger cluster must know a leader and have caught up with it, and a joining node must have
// been added. If ctx ends first, Ready returns the reason.
func (c *Catalog) Ready(ctx context.Context) error {
	for {
		_, err := c.Read(ctx)
		if err == nil {
			return c.catchUp.end()
		}
		if ctx.Err() != nil || c.closedError() != nil {
			return err
		}
		waitFor(ctx, c.open, maxPause)
	}
}

// UntilAnswered repeats step, as soon as the replica is Ready, after each fault.Unavailable or fault.OutcomeUnknown.
// It is for a node's start, which must outlast elections and the installation of snapshots. step must be safe to
// repeat after an unknown outcome. If ctx ends or the catalog closes first, it returns the last error of step.
func (c *Catalog) UntilAnswered(ctx context.Context, step func(context.Context) error) error {
	for {
		err := step(ctx)
		isUnanswered := fault.IsCode(err, fault.Unavailable) || fault.IsCode(err, fault.OutcomeUnknown)
		if !isUnanswered {
			return err
		}
		if !waitFor(ctx, c.open, maxPause) || c.Ready(ctx) != nil {
			return err
		}
		c.cfg.Logger.Info("a step of the start is repeated", "error", err)
	}
}

// HasOtherVoters reports whether another node votes in the newest Raft configuration that this node knows.
func (c *Catalog) HasOtherVoters() bool {
	return slices.ContainsFunc(c.Servers(), func(s Server) bool { return s.Voter && s.Node != c.cfg.Node })
}

func (c *Catalog) soleVoter() bool {
	s := c.Servers()
	return len(s) == 1 && s[0].Node == c.cfg.Node && s[0].Voter
}

// checkVoter rejects, for a node without a network, a Raft configuration in which it is not the only voter: it could
// never be elected.
func (c *Catalog) checkVoter() error {
	if c.soleVoter() {
		return nil
	}
	err := fmt.Errorf("the Raft configuration has the servers %v; want only the voter %s", c.Servers(), c.cfg.Node)
	return damagedLog(c.cfg.Dir, err)
}

// View returns the newest catalog state that this node has applied. It takes no lock and may be behind the leader.
func (c *Catalog) View() *catalog.State { return c.fsm.published.Load().state }

// ViewIn returns the private catalog state of the transaction in ctx or, outside a transaction, this node's newest
// state.
func (c *Catalog) ViewIn(ctx context.Context) *catalog.State {
	if t := TransactionOf(ctx); t != nil {
		return t.StateIn(ctx)
	}
	return c.View()
}

// Now returns this node's clock, which timestamps its proposals.
func (c *Catalog) Now() time.Time { return c.cfg.Now() }

// DryRun returns this node's newest catalog state, and the state and result that cmd would give. Nothing is proposed.
// No command is applied while it runs.
func (c *Catalog) DryRun(cmd catalog.Command) (now, then *catalog.State, r catalog.Result) {
	return c.fsm.dryRun(cmd)
}

// Changed returns a channel that is closed when the catalog state changes. To miss no change, get it before reading the
// state (View).
func (c *Catalog) Changed() <-chan struct{} { return c.fsm.published.Load().changed }

// Close stops the replica and closes its files. Waiting proposals get fault.OutcomeUnknown. A second
// call does nothing.
func (c *Catalog) Close() error {
	if err := c.failStop.err(); err != nil {
		return err // raft is stopped inside the store, for good
	}
	var err error
	c.closing.Do(func() {
		c.end(errClosed)
		c.Manifests.stop()
		err = c.raft.Shutdown().Error() // closes the transport, too
		c.link.heartbeats.close()
		c.link.notices.Wait()
		err = errors.Join(err, c.store.Close())
	})
	return err
}

var errClosed = errors.New("the catalog is closed")
