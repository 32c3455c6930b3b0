package leader

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/cluster/gossip"
	"github.com/tarnlake/tarn/daemon/cluster/liveness"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/tuning"
)

// roundInterval is the interval between two runs of the membership job.
var roundInterval = time.Second

func init() { tuning.InTests(&roundInterval, 250*time.Millisecond) }

// roundTimeout limits one run.
const roundTimeout = 4 * time.Second

// MembershipJob returns the job that detects which nodes are up, down or lost, and chooses the Raft members and voters.
func (le *Leader) MembershipJob() job.Job {
	var current *leaderTerm
	return job.Job{
		Name:  "membership",
		Owner: job.Leader,
		Delay: roundInterval,
		Every: roundInterval,
		Run: func(ctx context.Context) error {
			if current == nil {
				current = &leaderTerm{Leader: le, detector: liveness.New(liveness.Config{}), since: time.Now()}
			}
			return current.round(ctx)
		},
		Release: func() {
			current = nil
			le.held.Store(nil)
			le.versions.Store(nil)
		},
	}
}

// leaderTerm holds the membership job's state for one Raft term as leader.
type leaderTerm struct {
	*Leader
	detector *liveness.Detector
	since    time.Time
	hasRead  bool // all entries of earlier terms are applied

	pongs        map[string]peer.Pong        // the answers in the last round, and the state of this node
	answerStreak map[string]int              // successive rounds in which a node has answered
	readiness    map[string]readinessStreak  // by node
	inUse        map[string]reportedVersions // versions that queries of each node read

	ahead       map[string]time.Duration // clock differences in the last round; see clock.Compare
	unfitRounds int                      // successive rounds in which this node was unfit to lead
	notBefore   time.Duration            // earliest time of the next handover, from since
}

func (l *leaderTerm) round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if err := l.readCatalog(ctx); err != nil {
		return err
	}

	view := l.Engine.Catalog.View()
	l.evaluateNodes(ctx, view, l.ping(ctx, view))
	if l.handOverIfUnfit(ctx, view) {
		return nil
	}

	l.updateReadiness(ctx, view)
	l.updateVoters(ctx, view)
	return nil
}

// readCatalog waits until this node has applied all entries of earlier terms. While it replays its log after a restart,
// the state has fewer nodes, and a leader acting on that state would demote the other voters.
func (l *leaderTerm) readCatalog(ctx context.Context) error {
	if l.hasRead {
		return nil
	}
	_, err := l.Engine.Catalog.Read(ctx)
	l.hasRead = err == nil
	return err
}

// ping pings all other nodes in parallel, records their log indexes, clock offsets and table versions in use, and
// returns the responders.
func (l *leaderTerm) ping(ctx context.Context, view *catalog.State) map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, peer.PingTimeout)
	defer cancel()

	var mu sync.Mutex
	var asked contain.WaitGroup
	answered := map[string]bool{}
	pongs := map[string]peer.Pong{l.Node: {Epoch: l.Engine.Epoch(), Index: view.Index(), LogFill: l.LogFill()}}
	clocks := map[string]clock.Offset{}
	reading := map[string]reportedVersions{}
	maps.Copy(reading, l.inUse)
	for _, node := range view.Topology.Nodes() {
		if node.ID == l.Node || node.Address == "" || l.mustLeave(node) {
			continue
		}
		asked.Go(func() {
			ahead, known := l.ahead[node.ID]
			sent := l.Wall()
			began := time.Now()
			pong, err := l.Peers.Ping(ctx, node.ID, ahead, known)
			offset, isMeasured := clock.Measure(sent, l.Wall(), time.Since(began), time.Unix(0, pong.Clock))
			if err != nil {
				return
			}
			if pong.Protocols.Check(node.Name, view.Protocol()) != nil {
				return // an incompatible node counts as unreachable
			}

			mu.Lock()
			defer mu.Unlock()
			if isMeasured {
				clocks[node.ID] = offset
			}
			answered[node.ID] = true
			pongs[node.ID] = pong
			reading[node.ID] = reportedVersions{pong.InUse, time.Now()}
		})
	}

	asked.Wait()
	streak := map[string]int{}
	for node := range answered {
		streak[node] = l.answerStreak[node] + 1
	}

	l.pongs = pongs
	l.answerStreak = streak
	l.keepInUse(reading)
	l.compareClocks(clocks)
	return answered
}

// reportedVersions lists the table versions that a node's running queries read, and when the node reported them.
type reportedVersions struct {
	versions   []catalog.TableVersion
	reportedAt time.Time
}

// silentFor is how long the table versions that an unreachable node's queries were reading stay protected from expiry.
const silentFor = time.Minute

// keepInUse publishes the table versions that other nodes' queries are reading, so that they do not expire.
func (l *leaderTerm) keepInUse(reading map[string]reportedVersions) {
	maps.DeleteFunc(reading, func(_ string, u reportedVersions) bool { return time.Since(u.reportedAt) > silentFor })
	all := []catalog.TableVersion{}
	for _, u := range reading {
		all = append(all, u.versions...)
	}
	l.inUse = reading
	l.versions.Store(&all)
}

// compareClocks finds nodes whose clock differs from the others. They receive the
// difference with the next ping.
func (l *leaderTerm) compareClocks(clocks map[string]clock.Offset) {
	l.ahead = clock.Compare(clocks)
	if len(clocks) > 0 {
		l.Clock.Observe(l.ahead[""])
	}
}

// evaluateNodes detects which nodes are up, down or lost, and commits changes to the
// catalog.
func (l *leaderTerm) evaluateNodes(ctx context.Context, view *catalog.State, answered map[string]bool) {
	heard := map[string]bool{}
	for _, m := range l.Gossip.Members() {
		heard[m.Node] = m.State == gossip.Alive
	}

	round := liveness.Round{Now: time.Since(l.since), Self: l.Node}
	for _, node := range view.Topology.Nodes() {
		round.Nodes = append(round.Nodes, liveness.Sign{
			Node:        node.ID,
			State:       node.State,
			Epoch:       view.Epochs.Of(node.ID),
			Gossip:      heard[node.ID],
			Ping:        answered[node.ID],
			Maintenance: node.InMaintenance(l.Engine.Catalog.Now()),
		})
	}

	verdict := l.detector.Round(round)
	for _, cmd := range verdict.Commands {
		l.Logger.Warn("node state changes", "node", cmd.Node, "state", cmd.State, "reason", cmd.Reason)
		if err := l.Engine.Must(ctx, catalog.Command{Change: &cmd}); err != nil {
			l.Logger.Warn("changing the state of a node", "node", cmd.Node, "error", err)
		}
	}

	l.held.Store(&verdict.Held)
}

// updateVoters adds, promotes, demotes and removes Raft members, one at a time, until they match the plan of
// replica.Voters.
func (l *leaderTerm) updateVoters(ctx context.Context, view *catalog.State) {
	nodes := l.candidates(view)
	for range maxChanges {
		changes := replica.Voters(l.Engine.Catalog.Servers(), nodes)
		if len(changes) == 0 {
			return
		}
		next := changes[0]
		if err := l.changeMembership(ctx, next); err != nil {
			l.Logger.Warn("changing replicas and voters", "change", next.Kind, "node", next.Node, "error", err)
			return
		}
		l.Logger.Info("replicas and voters have changed", "change", next.Kind, "node", next.Node)
	}
}

const (
	maxChanges = 8  // membership changes in one round
	minStreak  = 2  // rounds that a node must have answered before it gets a vote
	maxLag     = 64 // log entries that a node may lag behind the leader and still count as caught up
)

// lockoutNotice is how long an evicted node keeps its catalog replica, so that it learns of its eviction and stops.
const lockoutNotice = 5 * time.Second

// mustLeave reports whether an evicted node must be cut off from the catalog even if it answers, because it may be
// compromised.
func (l *leaderTerm) mustLeave(n *topology.Node) bool {
	return n.LockedOut() && l.Engine.Catalog.Now().Sub(n.Since) > lockoutNotice
}

// candidates describes each node as input for choosing the Raft members and voters. A lost node has no catalog replica
// unless it responds again: it then needs a replica to learn of its eviction, or to resume writing.
func (l *leaderTerm) candidates(view *catalog.State) (all []replica.Candidate) {
	servers := l.Engine.Catalog.Servers()
	for _, n := range view.Topology.Nodes() {
		// A node without a replica may need one before it can answer.
		waits := !slices.ContainsFunc(servers, func(s replica.Server) bool { return s.Node == n.ID })
		lost := n.State == topology.NodeLost
		answers := l.answerStreak[n.ID] >= minStreak
		all = append(all, replica.Candidate{
			Node:     n.ID,
			Zone:     n.Zone,
			Gone:     lost && !answers,
			Left:     lost && !answers && n.Reason == topology.OperatorSaid,
			Up:       n.ID == l.Node || (answers && !lost) || waits,
			CaughtUp: n.ID == l.Node || l.caughtUp(n.ID, view),
		})
	}
	return all
}

// caughtUp reports whether a node has answered successive pings and its catalog replica is nearly up to date, so that
// it may become a Raft voter. An unresponsive voter would endanger the quorum.
func (l *leaderTerm) caughtUp(node string, view *catalog.State) bool {
	return l.answerStreak[node] >= minStreak && l.pongs[node].Index+maxLag >= view.Index()
}

func (l *leaderTerm) changeMembership(ctx context.Context, c replica.Change) error {
	switch c.Kind {
	case replica.AddServer:
		return l.Engine.Catalog.AddNode(ctx, c.Node)
	case replica.PromoteServer:
		return l.Engine.Catalog.Promote(ctx, c.Node)
	case replica.DemoteServer:
		return l.Engine.Catalog.Demote(ctx, c.Node)
	case replica.RemoveServer:
		return l.Engine.Catalog.Remove(ctx, c.Node)
	}
	panic("BUG: no change " + string(c.Kind))
}
