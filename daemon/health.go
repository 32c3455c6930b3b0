package daemon

import (
	"context"
	"maps"
	"sync"
	"time"
	"weak"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/daemon/cluster/gossip"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/storage/repair"
)

// healthMonitor reports the state of the node and its cluster to `tarn status`, to probes, to
// Prometheus and to other nodes. It is safe for concurrent use.
type healthMonitor struct {
	n           *Node
	healthCache healthCache // redundancy of all rows
}

// healthCache caches the result of repair.HealthOf, which is slow when many shards are missing, and is requested often.
type healthCache struct {
	mu         sync.Mutex
	view       weak.Pointer[catalog.State] // does not pin manifests
	unreadable map[string]bool             // disks that were unreadable then
	health     repair.Health
	expires    time.Time // until then the result is used if the same disks are unreadable
}

// healthCacheShare is the lifetime of the cached redundancy summary, as a multiple of its computation time.
const healthCacheShare = 20

// healthOf returns the cached redundancy summary for a catalog state; the disks of the unresponsive nodes in silent
// count as unreadable. The result may be slightly stale, but never from a state with more readable disks.
func (c *healthCache) healthOf(view *catalog.State, silent []string) repair.Health {
	c.mu.Lock()
	defer c.mu.Unlock()
	away := repair.UnreadableDisks(view, silent...)
	isRecent := c.view.Value() == view || time.Now().Before(c.expires)
	if isRecent && maps.Equal(c.unreadable, away) {
		return c.health
	}

	begun := time.Now()
	c.health = repair.HealthOf(view, silent...)
	c.view = weak.Make(view)
	c.unreadable = away
	c.expires = begun.Add(healthCacheShare * time.Since(begun))
	return c.health
}

// health returns the health of the cluster, with reports from all nodes that answer.
func (mo *healthMonitor) health(ctx context.Context) wire.Health {
	view := mo.n.engine.Catalog.View()
	f := health.Facts{
		Now:          time.Now(),
		Ahead:        view.Time().Sub(mo.n.clock.Wall()),
		Nodes:        view.Topology.Nodes(),
		Disks:        view.Topology.Disks(),
		Votes:        mo.votes(),
		Held:         mo.heldNodes(),
		Reports:      mo.reports(ctx, view),
		Recovered:    view.Recovery().Time,
		Rotating:     view.Trust().Rotation != auth.RotateNot,
		Schedules:    view.Vaults.Schedules(),
		Keys:         view.Keys,
		Replications: syncstate.Monitored(view, mo.n.engine.Catalog.Now()),
	}
	f.SuspendedJobs = health.SuspendedJobs(view)
	f.Shards = mo.healthCache.healthOf(view, f.Silent())
	return health.Of(f)
}

// silentNodes returns the nodes that are up in the catalog but seem to be unreachable,
// from gossip and from the failure detector if this node leads. It sends no messages, so
// it is for frequent calls.
func (mo *healthMonitor) silentNodes(view *catalog.State) (all []string) {
	if mo.n.network == nil {
		return nil
	}

	heard := mo.gossipStates()
	held := mo.heldNodes()
	for _, other := range view.Topology.Nodes() {
		if other.ID == mo.n.id.Node || other.State != catalog.NodeUp {
			continue
		}
		if held[other.ID] != "" || heard[other.ID] != string(gossip.Alive) {
			all = append(all, other.ID)
		}
	}
	return all
}

// nodeStates returns each node's Raft role and gossip state, and why the leader postpones marking it as down or lost.
func (mo *healthMonitor) nodeStates() (votes, gossip, held map[string]string) {
	return mo.votes(), mo.gossipStates(), mo.heldNodes()
}

// votes returns the Raft role ("leader", "voter" or "learner") of each node with a catalog replica.
func (mo *healthMonitor) votes() map[string]string {
	all := map[string]string{}
	for _, s := range mo.n.engine.Catalog.Servers() {
		all[s.Node] = "learner"
		if s.Voter {
			all[s.Node] = "voter"
		}
	}
	if leader := mo.n.engine.Catalog.Leader(); leader != "" {
		all[leader] = "leader"
	}
	return all
}

// gossipStates returns the state of each node in gossip.
func (mo *healthMonitor) gossipStates() map[string]string {
	all := map[string]string{}
	if mo.n.network == nil {
		return all
	}
	for _, m := range mo.n.network.gossip.Members() {
		all[m.Node] = string(m.State)
	}
	return all
}

// heldNodes returns the nodes that seem down or lost but that the leader does not mark so, with the reason. It is empty
// on followers.
func (mo *healthMonitor) heldNodes() map[string]string {
	all := map[string]string{}
	if held := mo.n.leader.Held(); held != nil {
		for _, h := range *held {
			all[h.Node] = h.Reason
		}
	}
	return all
}
