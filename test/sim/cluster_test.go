package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/crypt"
)

// config is what a seed chooses once.
type config struct {
	nodes, disks int // disks of each node
	producers    int
	faults       time.Duration // how long there are some
	lostAfter    time.Duration // until a node is evicted
	silence      time.Duration // a node is down
	reconcile    bool          // nodes compare their disks with the catalog all the time, not only when they start
	scrub        time.Duration // in which a disk is read back
	target       int64         // bytes of a merged segment
	retain       time.Duration // of the versions of a table; 0: long
	scheme       string        // of the stripes of a table; "": as the disks call for
	kinds        []kind        // of faults
	tiers        bool          // each node has a cold disk, to which old rows move
	vaults       bool          // old rows move to vaults
	encrypted    bool
	bank         bankConfig
	manifests    manifestConfig
}

func (c config) String() string {
	return fmt.Sprintf("%d nodes of %d disks, %d producers, faults of kinds %v for %v, nodes are lost after %v, "+
		"reconcile %v, scrub in %v, merge to %d, retain %v, scheme %q, tiers %v, vaults %v, encrypted %v, bank %+v, "+
		"manifests %+v",
		c.nodes, c.disks, c.producers, c.kinds, c.faults, c.lostAfter, c.reconcile, c.scrub, c.target, c.retain,
		c.scheme, c.tiers, c.vaults, c.encrypted, c.bank, c.manifests)
}

// newConfig chooses a cluster and its kinds of faults. Each seed has only some kinds, so
// that some runs get far and others get into trouble.
func newConfig(rng *rand.Rand) config {
	c := config{
		nodes:     1 + rng.IntN(5),
		producers: 1 + rng.IntN(4),
		faults:    time.Duration(20+rng.IntN(60)) * time.Second,
	}
	c.disks = 1 + rng.IntN(3)
	c.silence = 10 * time.Second
	c.lostAfter = 15 * time.Minute
	if rng.IntN(3) == 0 {
		c.silence = 4 * time.Second
		c.lostAfter = 8 * time.Second
	}
	c.reconcile = rng.IntN(2) == 0
	c.scrub = time.Duration(20+rng.IntN(100)) * time.Second
	c.target = 8 << 10 << rng.IntN(7)
	if rng.IntN(2) == 0 {
		c.retain = time.Duration(1+rng.IntN(30)) * time.Second
	}
	for k := range kinds {
		if rng.IntN(3) > 0 {
			c.kinds = append(c.kinds, k)
		}
	}
	if rng.IntN(3) == 0 {
		c.scheme = []string{"2+2", "3+2", "5+3"}[rng.IntN(3)]
	}
	c.tiers = c.disks > 1 && rng.IntN(2) == 0
	return c
}

// choose returns all choices of a seed.
func choose(seed uint64) (config, []disturbance) {
	rng := rand.New(rand.NewPCG(seed, 0))
	cfg := newConfig(rng)
	plan := newPlan(rng, cfg)
	cfg.bank = newBankConfig(rng)
	cfg.manifests = newManifestConfig(rng, cfg.nodes)
	cfg.vaults = hasVaults(seed)
	cfg.encrypted = isEncrypted(seed)
	return cfg, plan
}

// cluster is one run of the simulation.
type cluster struct {
	id     string
	seed   uint64
	cfg    config
	dice   *dice
	net    *network
	nodes  []*node
	check  *checker
	logger *slog.Logger
	ctx    context.Context // of the whole run

	vaults    map[string]*vaultStore // by place
	manifests manifestArchive
	keys      keystore.Config
	firstRing crypt.Ring

	started atomic.Pointer[time.Time] // the last start of a node
}

func newCluster(id string, seed uint64, cfg config, logger *slog.Logger) *cluster {
	c := &cluster{
		id:     id,
		seed:   seed,
		cfg:    cfg,
		dice:   newDice(seed, 1),
		net:    newNetwork(newDice(seed, 2)),
		vaults: newVaultStores(id),
		logger: logger,
	}
	c.check = newChecker(c)
	if cfg.encrypted {
		c.encrypt()
	}
	return c
}

func (c *cluster) node(id string) *node {
	return c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.id == id })]
}

// outcome is the result of a run.
type outcome struct {
	violations []string
	stats      string
}

// simulate runs a seed to its end, in this process.
func simulate(t *testing.T, seed uint64, logger *slog.Logger, run workload) outcome {
	var out outcome
	t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			cfg, plan := choose(seed)
			logger.Info("SEED", "seed", seed, "config", cfg)
			for _, f := range plan {
				logger.Info("PLAN", "fault", f)
			}
			c := newCluster("c", seed, cfg, logger)
			run(c, plan)
			c.off()
			out.violations = c.check.found()
			out.stats = c.check.String()
		})
	})
	for range 2 { // which empties each sync.Pool: the coders of zstd have channels of this bubble
		runtime.GC()
	}
	return out
}

// run starts the cluster, executes the plan of faults, and checks the result.
func (c *cluster) run(plan []disturbance) {
	ctx, cancel := context.WithCancel(auth.AsNode(context.Background()))
	defer cancel()
	c.ctx = ctx
	if !c.start() || !c.check.must("tables", c.createTables()) {
		return
	}
	w := newWork(c)
	bank, err := w.openBank()
	if !c.check.must("opening the bank", err) {
		return
	}
	defer func() { c.logger.Debug("the bank's history", "events", bank.history) }()

	var watching sync.WaitGroup
	watching.Go(func() { c.supervise(ctx) })
	watching.Go(func() { c.check.watch(ctx) })
	defer watching.Wait()
	defer cancel()
	w.begin()
	bank.begin()
	rights := newRightsWork(w)
	w.wg.Go(rights.run)
	topics := &topicWork{work: w}
	w.wg.Go(topics.begin)
	objects := &bucketWork{work: w}
	w.wg.Go(objects.begin)
	changes := newChangeWork(w)
	w.wg.Go(changes.run)
	disturbing, calm := context.WithCancel(ctx)
	watching.Go(func() { c.damageManifests(disturbing) })
	watching.Go(func() { c.rotateKeys(disturbing) })
	if c.cfg.vaults {
		watching.Go(func() { c.disturbVaults(disturbing) })
	}
	c.runPlan(plan)
	calm()
	c.heal()
	w.finish()
	if c.cfg.vaults && !c.check.failed() {
		w.unarchive()
		c.check.archivesKept()
	}
	if c.check.failed() {
		return
	}
	topics.close()
	objects.close()
	c.lastDamage(plan)
	c.quiesce()
	c.check.everything()
	changes.close()
	rights.checkAudit()
	bank.close()
	c.check.manifests()
	c.check.hashes()
	c.check.encryption()
}

// start starts the nodes and forms the cluster.
func (c *cluster) start() bool {
	for i := range c.cfg.nodes {
		n := &node{
			c:        c,
			id:       fmt.Sprint("n", i+1),
			volume:   newVolume(),
			turn:     make(chan struct{}, 1),
			scrubbed: map[string]repair.ScrubState{},
		}
		n.raftDrive = newDrive(n, 0)
		for d := range c.cfg.disks {
			n.drives = append(n.drives, newDrive(n, d+1))
		}
		c.nodes = append(c.nodes, n)
	}
	for _, n := range c.nodes {
		n.start()
	}
	if !c.until(time.Minute, func() bool { return c.leader() != nil }) {
		c.check.fail("I12", "no leader in a new cluster")
		return false
	}
	c.check.must("adding nodes", c.grow())
	return c.check.must("starting", c.awaitAll(2*time.Minute)) &&
		c.check.must("confirming the master key", c.confirmKey())
}

// grow gives all nodes replicas, and votes to as many as docs/internals/cluster.md#voters says.
func (c *cluster) grow() error {
	first := c.leader()
	for i, n := range c.nodes[1:] {
		if err := first.catalog().AddNode(c.ctx, n.id); err != nil {
			return err
		}
		if voters := (len(c.nodes)-1)/2*2 + 1; i+1 < voters {
			if err := first.catalog().Promote(c.ctx, n.id); err != nil {
				return err
			}
		}
	}
	return nil
}

// until waits for a condition, and reports whether it came true in time.
func (c *cluster) until(most time.Duration, ok func() bool) bool {
	for end := time.Now().Add(most); !ok(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// leader returns a process that considers itself the leader, or nil.
func (c *cluster) leader() *process {
	for _, n := range c.nodes {
		if l := n.running(); l != nil && l.catalog() != nil && l.catalog().Leads() {
			return l
		}
	}
	return nil
}

// serving returns the processes that have started completely.
func (c *cluster) serving() []*process {
	var all []*process
	for _, n := range c.nodes {
		if l := n.running(); l.serves() {
			all = append(all, l)
		}
	}
	return all
}

// awaitAll waits until all nodes serve and are up in the catalog.
func (c *cluster) awaitAll(most time.Duration) error {
	ok := c.until(most, func() bool {
		l := c.leader()
		if l == nil || len(c.serving()) < len(c.nodes) {
			return false
		}
		for _, n := range l.catalog().View().Topology.Nodes() {
			if n.State != topology.NodeUp {
				return false
			}
		}
		return len(l.catalog().View().Topology.Groups()) > 0
	})
	if !ok {
		return fmt.Errorf("after %v %d of %d nodes serve, and not all are up or there are no groups",
			most, len(c.serving()), len(c.nodes))
	}
	return nil
}

// supervise restarts nodes that have lost their power or were evicted while they were
// off.
func (c *cluster) supervise(ctx context.Context) {
	for ctx.Err() == nil {
		time.Sleep(500 * time.Millisecond)
		for _, n := range c.nodes {
			switch l := n.there(); {
			case l == nil:
			case !l.power.on():
				n.crash()
				time.Sleep(time.Duration(c.dice.below(8000)) * time.Millisecond)
				n.start()
			case l.serves() && isClosed(l.catalog().View(), l.ownEpoch()) && c.dice.oneIn(4):
				// it takes a while to notice
				c.check.note("restarts of evicted nodes")
				n.stop()
				n.start()
			}
		}
	}
}

// off ends all processes and waits for the time limits of their calls.
func (c *cluster) off() {
	for _, n := range c.nodes {
		n.stop()
	}
	time.Sleep(time.Minute)
}

// heal ends all faults.
func (c *cluster) heal() {
	c.net.mend()
	c.net.setRough(false)
	for _, n := range c.nodes {
		if l := n.running(); l != nil {
			l.power.cutAfter(-1) // a crash that was to come soon does not
		}
		for _, d := range n.drives {
			d.heal()
		}
	}
	for _, n := range c.nodes {
		if l := n.running(); l != nil && l.eng.Load() != nil {
			for _, m := range l.eng.Load().Shards.LocalDisks() {
				if m.Suspect() != nil {
					l.power.cutAfter(0) // an operator starts it again
				}
			}
		}
	}
}

// quiesce waits until nothing is left to repair.
func (c *cluster) quiesce() {
	if !c.check.must("quiesce", c.awaitAll(time.Minute)) {
		return
	}
	c.check.counted()
	for range 2 { // what the first pass finds where nothing is to spare waits for the second
		if !c.scrubAll() {
			c.check.fail("I14", "disks were not read back: %s", c.state())
			return
		}
		c.check.scrubbed()
		if l := c.leader(); l != nil {
			_ = l.must(c.ctx, catalog.Command{Change: &catalog.ReadmitShards{}})
		}
		whole := c.until(10*time.Minute, func() bool {
			l := c.leader()
			return l != nil && !c.check.evicting() && isQuiescent(l.catalog().View())
		})
		if !whole {
			c.check.notRepaired()
			return
		}
	}
	for range 2 { // what the first leaves for the verdict of a newer state goes with the second
		for _, l := range c.serving() {
			l.eng.Load().Sweeper.Sweep(c.ctx, l.catalog().View())
			_, _ = l.eng.Load().Sweeper.Reconcile(c.ctx, l.eng.Load().Shards.LocalDisks()...)
		}
	}
}

// isQuiescent reports whether nothing is missing, moving or garbage, except slots without a
// possible disk.
func isQuiescent(view *catalog.State) bool {
	moves, err := repair.PlanPlacement(view, 1, nil)
	ok := len(view.Topology.Garbage()) == 0 && len(moves) == 0 && err == nil
	view.Topology.Incomplete(func(at topology.Location) bool {
		for slot := range at.Group.Slots {
			ok = ok && (!at.Missing.Has(slot) || isUnplaceable(view, at.Group, slot))
		}
		return ok
	})
	for _, g := range view.Topology.Groups() {
		for _, s := range g.Slots {
			ok = ok && s.From == ""
		}
	}
	return ok
}

// isUnplaceable reports whether the disk of a slot accepts nothing more and every other disk of the tier
// has a slot of the group already.
func isUnplaceable(view *catalog.State, g topology.Group, slot int) bool {
	if d, ok := view.Topology.Disk(g.Slots[slot].Disk); ok && d.State == topology.DiskUp {
		return false
	}
	return !slices.ContainsFunc(view.Topology.Disks(), func(d *topology.Disk) bool {
		return d.State == topology.DiskUp && d.Tier == g.Tier &&
			!slices.ContainsFunc(g.Slots, func(s topology.Slot) bool { return s.Disk == d.ID })
	})
}
