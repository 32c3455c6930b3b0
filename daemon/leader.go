package daemon

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/cluster/gossip"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/cluster/liveness"
	"github.com/tarnlake/tarn/fault"
)

// leader has the tasks of the node that leads the catalog. It is safe for concurrent use.
type leader struct {
	n         *Node
	held      atomic.Pointer[[]liveness.Held]          // nodes that are not declared lost, and why; nil on other nodes
	evictions atomic.Pointer[[]health.PendingEviction] // of disks that are down; nil on other nodes
	inUse     atomic.Pointer[[]catalog.TableVersion]   // versions that queries of other nodes read; nil on other nodes
}

// versionsInUse returns the versions that queries of other nodes read, if this node leads and has
// asked them.
func (le *leader) versionsInUse() ([]catalog.TableVersion, bool) {
	all := le.inUse.Load()
	if all == nil {
		return nil, false
	}
	return *all, true
}

// leadEvery is the time between two rounds of the leader.
const leadEvery = time.Second

// lead performs the tasks of the leader while this node leads, until ctx ends: it detects
// which nodes are up, down or lost, and assigns replicas and votes.
func (le *leader) lead(ctx context.Context) {
	l := &leading{n: le.n}
	tick := time.NewTicker(leadEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !le.checkEpoch() {
			return
		}
		switch {
		case !le.n.engine.Catalog.Leads():
			l.detector = nil
			le.held.Store(nil)
			le.inUse.Store(nil)
		case l.detector == nil:
			*l = leading{n: le.n, detector: liveness.New(liveness.Config{}), since: time.Now()}
			fallthrough
		default:
			l.round(ctx)
		}
	}
}

// checkEpoch stops the node if the cluster has closed its epoch, and returns false. That
// happens if the node was evicted, or if a copy of it has started. Nothing of a closed
// epoch can be committed.
func (le *leader) checkEpoch() bool {
	own := le.n.ownEpoch()
	view := le.n.engine.Catalog.View()
	if own == 0 || view.EpochOf(le.n.id.Node) == own {
		return true
	}
	reason := "another process has started with the same identity: was the directory copied?"
	hint := "start it again: the shards on its disks will be used"
	switch node, ok := view.Node(le.n.id.Node); {
	case !ok:
		reason = "it was removed"
		hint = rejoinHint
	case node.LockedOut():
		reason = node.Reason
		hint = rejoinHint
	case node.State == catalog.NodeLost:
		reason = node.Reason
	}

	le.n.fail(fault.Errorf(fault.Conflict, "the cluster has evicted this node: %s", reason).WithHint("%s", hint))
	return false
}

// leading is the state of one term as leader.
type leading struct {
	n        *Node
	detector *liveness.Detector
	since    time.Time
	hasRead  bool // the catalog has all that was committed before this term

	indexes      map[string]uint64 // applied log index of each node, from its last answer
	answerStreak map[string]int    // successive rounds in which a node has answered
	inUse        map[string]inUse  // versions that queries of each node read

	ahead       map[string]time.Duration // clock differences in the last round; see clock.Compare
	unfitRounds int                      // successive rounds in which this node was unfit to lead
	notBefore   time.Duration            // earliest time of the next handover, from since
}

func (l *leading) round(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 4*leadEvery)
	defer cancel()
	if !l.readCatalog(ctx) {
		return
	}
	view := l.n.engine.Catalog.View()
	l.evaluateNodes(ctx, view, l.ping(ctx, view))
	if l.yield(ctx, view) {
		return
	}
	if err := l.n.leader.upgradeProtocol(ctx); err != nil {
		l.n.cfg.Logger.Warn("upgrading the protocol of the cluster", "error", err)
	}
	l.updateVoters(ctx, view)
}

// readCatalog waits until this node has applied all that was committed before its term. After a restart, its log
// begins with a time when the cluster had fewer nodes: a leader who believes that takes away the votes of the others.
func (l *leading) readCatalog(ctx context.Context) bool {
	if l.hasRead {
		return true
	}
	_, err := l.n.engine.Catalog.Read(ctx)
	l.hasRead = err == nil
	return l.hasRead
}

// pingTime is the time limit of a ping.
const pingTime = 900 * time.Millisecond

// ping queries all nodes in parallel, and returns those that have answered.
func (l *leading) ping(ctx context.Context, view *catalog.State) map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, pingTime)
	defer cancel()
	var mu sync.Mutex
	var asked sync.WaitGroup
	answered := map[string]bool{}
	indexes := map[string]uint64{l.n.id.Node: view.Index()}
	clocks := map[string]clock.Offset{}
	reading := map[string]inUse{}
	maps.Copy(reading, l.inUse)
	for _, node := range view.Nodes() {
		if node.ID == l.n.id.Node || node.Address == "" || l.mustLeave(node) {
			continue
		}
		asked.Go(func() {
			ahead, known := l.ahead[node.ID]
			sent := l.n.cfg.Clock.Wall()
			began := time.Now()
			pong, err := l.n.network.peers.Ping(ctx, node.ID, ahead, known)
			trip := time.Since(began)
			if err != nil || pong.Protocols.Check(node.Name, view.Protocol()) != nil { // an incompatible node counts as unreachable
				return
			}
			mu.Lock()
			defer mu.Unlock()
			clocks[node.ID] = clock.Measure(sent, trip, time.Unix(0, pong.Clock))
			answered[node.ID] = true
			indexes[node.ID] = pong.Index
			reading[node.ID] = inUse{pong.InUse, time.Now()}
		})
	}

	asked.Wait()
	streak := map[string]int{}
	for node := range answered {
		streak[node] = l.answerStreak[node] + 1
	}

	l.indexes = indexes
	l.answerStreak = streak
	l.keepInUse(reading)
	l.compareClocks(clocks)
	return answered
}

// inUse is the versions that queries of a node read, and when it said so.
type inUse struct {
	versions []catalog.TableVersion
	at       time.Time
}

// silentFor is how long the queries of a node that does not answer keep their versions.
const silentFor = time.Minute

// keepInUse publishes the versions in use on all nodes.
func (l *leading) keepInUse(reading map[string]inUse) {
	maps.DeleteFunc(reading, func(_ string, u inUse) bool { return time.Since(u.at) > silentFor })
	all := []catalog.TableVersion{}
	for _, u := range reading {
		all = append(all, u.versions...)
	}
	l.inUse = reading
	l.n.leader.inUse.Store(&all)
}

// compareClocks finds nodes whose clock differs from the others. They receive the
// difference with the next ping.
func (l *leading) compareClocks(clocks map[string]clock.Offset) {
	l.ahead = clock.Compare(clocks)
	if len(clocks) > 0 {
		l.n.clock.Observe(l.ahead[""])
	}
}

// evaluateNodes detects which nodes are up, down or lost, and commits changes to the
// catalog.
func (l *leading) evaluateNodes(ctx context.Context, view *catalog.State, answered map[string]bool) {
	heard := map[string]bool{}
	for _, m := range l.n.network.gossip.Members() {
		heard[m.Node] = m.State == gossip.Alive
	}

	round := liveness.Round{Now: time.Since(l.since), Self: l.n.id.Node}
	for _, node := range view.Nodes() {
		round.Nodes = append(round.Nodes, liveness.Sign{
			Node: node.ID, State: node.State, Epoch: view.EpochOf(node.ID), Gossip: heard[node.ID], Ping: answered[node.ID],
		})
	}

	verdict := l.detector.Round(round)
	for _, cmd := range verdict.Commands {
		l.n.cfg.Logger.Warn("the state of a node changes", "node", cmd.Node, "state", cmd.State, "reason", cmd.Reason)
		if err := l.n.engine.Must(ctx, catalog.Command{SetNodeState: &cmd}); err != nil {
			l.n.cfg.Logger.Warn("changing the state of a node", "node", cmd.Node, "error", err)
		}
	}

	l.n.leader.held.Store(&verdict.Held)
}

// updateVoters gives each node a replica of the catalog, and votes to those that
// replica.Voters chooses. The choice is repeated after each change.
func (l *leading) updateVoters(ctx context.Context, view *catalog.State) {
	nodes := l.candidates(view)
	for range maxChanges {
		changes := replica.Voters(l.n.engine.Catalog.Servers(), nodes)
		if len(changes) == 0 {
			return
		}
		if err := l.change(ctx, changes[0]); err != nil {
			l.n.cfg.Logger.Warn("changing replicas and voters", "change", changes[0].Kind, "node", changes[0].Node, "error", err)
			return
		}
		l.n.cfg.Logger.Info("replicas and voters have changed", "change", changes[0].Kind, "node", changes[0].Node)
	}
}

const (
	maxChanges = 8  // in one round
	minStreak  = 2  // rounds that a node must have answered before it gets a vote
	maxLag     = 64 // log entries that a node may lag behind the leader and still count as caught up
)

// lockoutNotice is how long a node that an operator has evicted keeps its replica, so that it
// learns of it and stops.
const lockoutNotice = 5 * time.Second

// mustLeave reports whether a node gets nothing from the catalog any more, whatever it answers,
// because it may be in other hands.
func (l *leading) mustLeave(n *catalog.Node) bool {
	return n.LockedOut() && l.n.engine.Catalog.Now().Sub(n.Since) > lockoutNotice
}

// candidates returns the nodes for replica.Voters. A lost node has no replica, unless it
// answers again: then it needs one to learn that it was evicted, or to open a new epoch.
func (l *leading) candidates(view *catalog.State) (all []replica.Candidate) {
	servers := l.n.engine.Catalog.Servers()
	for _, n := range view.Nodes() {
		// A node without a replica may need one before it can answer.
		waits := !slices.ContainsFunc(servers, func(s replica.Server) bool { return s.Node == n.ID })
		lost := n.State == catalog.NodeLost
		answers := l.answerStreak[n.ID] >= minStreak
		all = append(all, replica.Candidate{
			Node: n.ID, Zone: n.Zone, Gone: lost && !answers, Left: lost && !answers && n.Reason == catalog.OperatorSaid,
			Up:       n.ID == l.n.id.Node || answers && !lost || waits,
			CaughtUp: n.ID == l.n.id.Node || l.caughtUp(n.ID, view),
		})
	}
	return all
}

// caughtUp reports whether a node has answered for some rounds and its replica is nearly
// up to date. A voter that does not answer would cost the majority.
func (l *leading) caughtUp(node string, view *catalog.State) bool {
	return l.answerStreak[node] >= minStreak && l.indexes[node]+maxLag >= view.Index()
}

func (l *leading) change(ctx context.Context, c replica.Change) error {
	switch c.Kind {
	case replica.AddServer:
		return l.n.engine.Catalog.AddNode(ctx, c.Node)
	case replica.PromoteServer:
		return l.n.engine.Catalog.Promote(ctx, c.Node)
	case replica.DemoteServer:
		return l.n.engine.Catalog.Demote(ctx, c.Node)
	case replica.RemoveServer:
		return l.n.engine.Catalog.Remove(ctx, c.Node)
	}
	panic("BUG: no change " + string(c.Kind))
}

// upgradeProtocol switches the cluster to the newest protocol that all its nodes support,
// if this node leads.
func (le *leader) upgradeProtocol(ctx context.Context) error {
	view := le.n.engine.Catalog.View()
	to := view.NewestCommonProtocol()
	if to <= view.Protocol() || !le.n.engine.Catalog.Leads() {
		return nil
	}
	if err := le.n.engine.Must(ctx, catalog.Command{UpgradeProtocol: &catalog.UpgradeProtocol{To: to}}); err != nil {
		return err
	}
	le.n.cfg.Logger.Info("the cluster uses a newer protocol", "from", view.Protocol(), "to", to)
	return nil
}
