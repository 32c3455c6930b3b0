package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/liveness"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/archive"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/daemon/service/purge"
	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/transaction"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
)

// node is a machine. Its disks and its Raft volume survive its processes.
type node struct {
	c      *cluster
	id     string
	drives []*drive
	volume *volume

	raftDrive *drive // has the manifests beside the volume

	turn chan struct{} // of capacity 1: held by who ends or begins a process

	mu       sync.Mutex
	process  *process                     // nil: it is off
	scrubbed map[string]repair.ScrubState // by disk

	unanswered atomic.Int32 // tries to begin an epoch whose outcome nobody knows
}

// running returns the current process if it has power, or nil.
func (n *node) running() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil || !n.process.power.on() {
		return nil
	}
	return n.process
}

// process is a node between its start and its end: what package daemon wires, on
// the disks and the network of the simulation.
type process struct {
	c         *cluster
	node      *node
	power     *power
	transport *raftTransport
	keys      *crypt.Keyring // nil: no encryption

	ctx    context.Context // ends with the power
	cancel context.CancelFunc
	wg     sync.WaitGroup

	eng      atomic.Pointer[engine.Engine]    // nil until it is open
	archiver atomic.Pointer[archive.Archiver] // nil without vaults
	slowLink atomic.Pointer[slowLink]         // nil: proposals are not held up
	serving  atomic.Bool                      // its start is through
	tries    int32                            // epochs asked for by the Register under way
	step     atomic.Value                     // a string: how far the start is, for people

	transactions *transaction.Open // nil until it serves
	topics       *topic.Service    // likewise
	buckets      *bucket.Service   // likewise
	purges       *purge.Service    // likewise

	last, stale *catalog.State // for a failpoint: that of the last read, and the one before
}

// catalog returns the replica of the catalog, or nil before it is open.
func (l *process) catalog() *replica.Catalog {
	if e := l.eng.Load(); e != nil {
		return e.Catalog
	}
	return nil
}

// ownEpoch returns the epoch of the process, or 0 before it has one.
func (l *process) ownEpoch() catalog.Epoch {
	if e := l.eng.Load(); e != nil {
		return e.Epoch()
	}
	return 0
}

// serves reports whether its start is through.
func (l *process) serves() bool { return l != nil && l.power.on() && l.serving.Load() }

// withLock runs do while no other goroutine can start or end a process of the node.
func (n *node) withLock(do func()) {
	n.turn <- struct{}{}
	do()
	<-n.turn
}

func (n *node) start() { n.withLock(n.startNow) }
func (n *node) crash() { n.withLock(n.crashNow) }
func (n *node) stop()  { n.withLock(n.stopNow) }

// startNow starts a process, unless there is one. It does not wait until the process
// serves.
func (n *node) startNow() {
	if n.there() != nil {
		return
	}
	now := time.Now()
	n.c.started.Store(&now)
	l := &process{c: n.c, node: n, power: newPower()}
	l.ctx, l.cancel = context.WithCancel(auth.AsNode(context.Background()))
	_, inner := raft.NewInmemTransport(raft.ServerAddress(n.id))
	l.transport = &raftTransport{inner, l}
	n.set(l)
	join := n.id != n.c.nodes[0].id
	l.wg.Go(func() {
		err := l.open(join)
		if err == nil {
			err = l.begin()
		}
		if err == nil {
			l.run()
		} else if l.power.on() && l.ctx.Err() == nil {
			n.c.check.fail("I13", "node %s does not start: %v", n.id, err)
		}
	})
}

// crashNow cuts the power and waits for the goroutines of the process. The disks keep
// what a crash leaves.
func (n *node) crashNow() {
	l := n.there()
	if l == nil {
		return
	}
	l.power.cutAfter(0)
	l.end()
	n.set(nil)
	n.reboot()
}

// stopNow ends the process in an orderly way.
func (n *node) stopNow() {
	l := n.there()
	if l == nil {
		return
	}
	l.end()
	l.power.cutAfter(0)
	n.set(nil)
	n.reboot()
}

func (n *node) reboot() {
	for _, d := range append([]*drive{n.raftDrive}, n.drives...) {
		d.fs.Store(d.fs.Load().Reboot(rand.New(rand.NewPCG(n.c.seed, uint64(n.c.dice.below(1<<30))))))
	}
	if v := n.volume.last; v != nil && failpoint.On(failpoint.SkipLogSync) {
		n.volume = v
	}
}

// maxShutdown is how long the end of a node may take.
const maxShutdown = 10 * time.Minute

// there returns the current process, with or without power, or nil.
func (n *node) there() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process
}

func (n *node) set(l *process) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.process = l
}

// end stops everything that the process has started. It panics if that takes too long.
func (l *process) end() {
	hangs := time.AfterFunc(maxShutdown, func() {
		panic(fmt.Sprintf("seed %d: node %s does not end", l.c.seed, l.node.id))
	})
	defer hangs.Stop()
	l.cancel()
	l.wg.Wait()
	if e := l.eng.Load(); e != nil {
		_ = e.Close()
	}
	if l.topics != nil {
		l.topics.Close()
		l.buckets.Close()
	}
	l.c.check.worked(l)
}

const maintainEvery = 15 * time.Second

// open mounts the disks and opens the engine as a node does.
func (l *process) open(join bool) error {
	var disks []*tiering.Disk
	for _, d := range l.node.drives {
		files := d.mount(l)
		m, err := tiering.Mount(files, mountAt, l.c.id)
		if err == nil {
			err = m.RemoveLeftovers()
		}
		if err != nil {
			return err
		}
		files.watchTrash(m)
		d.disk.Store(m)
		disks = append(disks, m)
	}
	keys, err := l.openKeys()
	if err != nil {
		return err
	}
	l.keys = keys.Keys
	e, err := engine.Open(engine.Config{
		Keys:        keys,
		Disks:       disks,
		Logger:      l.c.logger,
		Memory:      512 << 20,
		Parts:       format.NewCache(64 << 20),
		MergeTarget: l.c.cfg.target,
		Replica: replica.Config{
			Node: l.node.id, Cluster: l.c.id, Bootstrap: !join, Join: join,
			Volume: l.node.volume.mount(l), SnapshotEvery: 64, Logger: l.c.logger,
			SpillAfter: l.c.cfg.manifests.spillAfter, CacheBytes: l.c.cfg.manifests.cacheBytes,
			Fatal: func(err error) { l.c.check.fail("I13", "node %s: %v", l.node.id, err) },
		},
		Connect: func(*engine.Engine) (engine.Network, error) {
			return engine.Network{
				Transport: l.transport,
				Peers:     peers{l},
				Disk:      func(disk string) shards.Disk { return remote{l, disk} },
				Moved:     peers{l}.Moved,
				Forward:   peers{l}.Forward,
			}, nil
		},
		Registration: l.registration,
		Damaged:      func(at topology.ShardAt, _ error) { l.c.check.reported(at) },
		Diverged:     func(err error) { l.c.check.fail("I42", "node %s: %v", l.node.id, err) },
		LoadScrub:    l.node.scrubState,
		KeepScrub:    func(disk string, st repair.ScrubState) error { l.node.keepScrub(l, disk, st); return nil },
		Scrub:        repair.ScrubConfig{Every: l.c.cfg.scrub, Wait: l.c.cfg.scrub / 4},

		MaintainEvery:   maintainEvery,
		DoubtEvery:      2 * time.Second,
		IncrementalFrom: l.c.cfg.manifests.incrementalFrom,
		// longer than some versions are kept, so that garbage collection has to write checkpoints
		CheckpointEvery: time.Minute,
	})
	if err != nil {
		return err
	}
	e.Sweeper.Read = l.read
	e.Sweeper.View = l.view
	backup.ServeRestores(e, l.place)
	l.eng.Store(e)
	return nil
}

// read is that of the catalog.
func (l *process) read(ctx context.Context) (*catalog.State, error) {
	if failpoint.On(failpoint.StaleReconcile) {
		l.stale = l.last
		l.last = l.catalog().View()
		if l.stale != nil {
			return l.stale, nil
		}
	}
	return l.catalog().Read(ctx)
}

// view is that of the catalog.
func (l *process) view() *catalog.State {
	if failpoint.On(failpoint.StaleReconcile) && l.stale != nil {
		return l.stale
	}
	return l.catalog().View()
}

func (l *process) propose(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	r, err := l.catalog().Propose(ctx, cmd)
	if err == nil && r.Err != nil {
		err = r.Err
	}
	return r, err
}

func (l *process) must(ctx context.Context, cmd catalog.Command) error {
	_, err := l.propose(ctx, cmd)
	return err
}

// begin registers the node and begins to serve. A process that ends with UNAVAILABLE is
// started again.
func (l *process) begin() error {
	e := l.eng.Load()
	l.step.Store("registering")
	if err := l.retry(func() error { return l.register(e) }); err != nil {
		return fmt.Errorf("register: %w", err)
	}
	l.step.Store("beginning")
	if err := l.retry(func() error { return e.Begin(l.ctx) }); err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	in := e.Ingester()
	l.transactions = &transaction.Open{
		Catalog:       e.Catalog,
		Idle:          transaction.DefaultIdle,
		CommitChanges: in.Transactions.Commit,
		Discard:       in.Transactions.Discard,
		Keep:          e.InUse.Keep,
	}
	l.topics = l.newTopics()
	l.buckets = l.newBuckets()
	l.purges = l.newPurges()
	e.Jobs.Start(l.ctx, append(l.purges.Jobs(), l.scheduler().Job())...)
	l.serving.Store(true)
	return e.DeclareReady(l.ctx)
}

// registration is what the node says of itself. An epoch is asked for after each.
func (l *process) registration() (*catalog.RegisterNode, error) {
	l.tries++
	l.node.unanswered.Add(1)
	reg := &catalog.RegisterNode{
		Node:      l.node.id,
		Name:      l.node.id,
		Address:   l.node.id + ":1",
		Kafka:     l.node.id + ":2",
		Protocols: protocols.BuildProtocols(),
	}
	for i, d := range l.node.drives {
		tier := "hot"
		if l.c.cfg.tiers && i == 1 {
			tier = "cold"
		}
		reg.Disks = append(reg.Disks, topology.DiskFacts{ID: d.disk.Load().ID(), Tier: tier, Bytes: fullSize})
	}
	return reg, nil
}

// register registers the node. A proposal of an epoch without an answer may begin one at any time after.
func (l *process) register(e *engine.Engine) error {
	l.tries = 0
	err := e.Register(l.ctx)
	if err != nil && strings.Contains(err.Error(), "opening an epoch") && !fault.IsCode(err, fault.Conflict) {
		l.tries-- // nobody knows
	}
	l.node.unanswered.Add(-l.tries)
	return err
}

// retry is the supervisor of a process that ends with a transient error. After an unknown outcome, a start can be
// repeated too.
func (l *process) retry(f func() error) error {
	for {
		err := f()
		if err == nil || l.ctx.Err() != nil ||
			(!fault.FromError(err).Retryable() && !fault.IsCode(err, fault.OutcomeUnknown)) {
			return err
		}
		l.step.Store("trying again after: " + err.Error())
		l.sleep(time.Second)
	}
}

func (l *process) sleep(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-l.ctx.Done():
		return false
	case <-l.power.off:
		return false
	case <-t.C:
		return true
	}
}

// run does what a node does in the background.
func (l *process) run() {
	l.eng.Load().Run(l.ctx)
	l.eng.Load().CompareReplicas(l.ctx)
	l.wg.Go(func() { l.every(2*time.Second, l.checkPlacement) })
	if l.c.cfg.reconcile {
		l.wg.Go(func() { l.every(15*time.Second, l.reconcile) })
	}
	if l.c.cfg.vaults {
		l.wg.Go(l.archive)
	}
	l.wg.Go(l.lead)
	l.wg.Go(l.glance)
}

func (l *process) every(pause time.Duration, do func()) {
	for l.sleep(pause + time.Duration(l.c.dice.below(1000))*time.Millisecond) {
		do()
	}
}

// reconcile compares disks and catalog. A real node does so only when it starts; to do so at any
// time must do no harm.
func (l *process) reconcile() {
	e := l.eng.Load()
	_, _ = e.Sweeper.Reconcile(l.ctx, e.Shards.LocalDisks()...)
}

var errDryRun = errors.New("nothing is proposed")

// checkPlacement fails if the leader cannot plan where placement groups should be (I12).
func (l *process) checkPlacement() {
	if !l.catalog().Leads() {
		return
	}
	err := repair.UpdatePlacement(
		l.ctx, l.catalog().View(), nil, func(context.Context, catalog.Command) error { return errDryRun },
	)
	if err != nil && !errors.Is(err, errDryRun) {
		l.c.check.fail("I12", "placement: %v", err)
	}
}

// glance reads the catalog after each change of the leader, and now and then.
func (l *process) glance() {
	for l.ctx.Err() == nil {
		changed := l.catalog().LeaderChanged()
		l.c.check.glance(l)
		select {
		case <-changed:
		case <-time.After(time.Second):
		case <-l.ctx.Done():
		}
	}
}

// lead performs the tasks of the leader.
func (l *process) lead() {
	var detector *liveness.Detector
	start := time.Now()
	for l.sleep(time.Second) {
		if !l.catalog().Leads() {
			detector = nil
			continue
		}
		if detector == nil {
			detector = liveness.New(liveness.Config{Silence: l.c.cfg.silence, LostAfter: l.c.cfg.lostAfter, Share: 34})
		}
		l.detect(detector, time.Since(start))
	}
}

func (l *process) detect(detector *liveness.Detector, now time.Duration) {
	view := l.catalog().View()
	round := liveness.Round{Now: now, Self: l.node.id}
	for _, n := range view.Topology.Nodes() {
		heard := n.ID == l.node.id || l.c.net.call(l, l.c.node(n.ID), func(there *process) error {
			if there.ownEpoch() == 0 {
				return errCut
			}
			return nil
		}) == nil
		round.Nodes = append(round.Nodes, liveness.Sign{
			Node:   n.ID,
			State:  n.State,
			Epoch:  view.Epochs.Of(n.ID),
			Gossip: heard,
			Ping:   heard,
		})
	}
	for _, cmd := range detector.Round(round).Commands {
		_ = l.must(l.ctx, catalog.Command{Change: &cmd})
	}
}
