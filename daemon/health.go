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
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/service/feed/webhook"
	"github.com/tarnlake/tarn/daemon/service/matview"
	"github.com/tarnlake/tarn/daemon/sql/ddl"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/daemon/storage/shards"
)

// healthMonitor reports the state of the node and its cluster to `tarn status`, to probes, to
// Prometheus and to other nodes. It is safe for concurrent use.
type healthMonitor struct {
	n           *Node
	healthCache healthCache // redundancy of all rows
	elections   electionHistory
	scraped     reportCache
	vaults      vaultMeter
}

// healthCache caches the result of repair.HealthOf, which is slow when many shards are missing, and is requested often.
type healthCache struct {
	mu         sync.Mutex
	view       weak.Pointer[catalog.State] // does not pin manifests
	unreadable map[string]bool             // disks that were unreadable then
	devices    map[string]repair.Device
	health     repair.Health
	expires    time.Time // until then the result is used if the same disks are unreadable
}

// healthCacheShare is the lifetime of the cached redundancy summary, as a multiple of its computation time.
const healthCacheShare = 20

// healthOf returns the cached redundancy summary for a catalog state; the disks of the unresponsive nodes in silent
// count as unreadable. The result may be slightly stale, but never from a state with more readable disks.
func (c *healthCache) healthOf(view *catalog.State, devices map[string]repair.Device, silent []string) repair.Health {
	c.mu.Lock()
	defer c.mu.Unlock()
	away := repair.UnreadableDisks(view, silent...)
	isRecent := c.view.Value() == view || time.Now().Before(c.expires)
	if isRecent && maps.Equal(c.unreadable, away) && maps.Equal(c.devices, devices) {
		return c.health
	}

	begun := time.Now()
	c.health = repair.HealthOnDevices(view, devices, silent...)
	c.view = weak.Make(view)
	c.unreadable = away
	c.devices = devices
	c.expires = begun.Add(healthCacheShare * time.Since(begun))
	return c.health
}

// health returns the health of the cluster, with reports from all nodes that answer.
func (mo *healthMonitor) health(ctx context.Context) wire.Health {
	view := mo.n.engine.Catalog.View()
	f := mo.facts(view, mo.reports(ctx, view))
	f.IsForAdmin = auth.HasRole(ctx, auth.Admin)
	if f.IsForAdmin && f.HasFillingDisk() {
		f.LargestHistory = largestHistory(ctx, view)
	}
	return health.Of(f)
}

// checkStop returns an error unless the cluster serves all rows without a node.
func (mo *healthMonitor) checkStop(ctx context.Context, view *catalog.State, n *topology.Node) error {
	return health.CheckStop(n, mo.facts(view, health.ReportsWithout(n.ID, mo.reports(ctx, view))))
}

// largestHistory returns the name of the table whose old versions and deleted rows take the most space, or "".
func largestHistory(ctx context.Context, view *catalog.State) (table string) {
	var most int64
	for _, t := range access.Tables(ctx, view, access.Read) {
		old := view.OldVersions(t.ID)
		if bytes := old.Bytes + old.DeletedBytes; bytes > most {
			most = bytes
			table = t.Name
		}
	}
	return table
}

// facts returns the input of all health checks. Both the status and the metrics are computed from it.
func (mo *healthMonitor) facts(view *catalog.State, reports map[string]health.Report) health.Facts {
	now := mo.n.clock.Now()
	f := health.Facts{
		Now:           now,
		Ahead:         view.Time().Sub(mo.n.clock.Wall()),
		LeapFrom:      view.LeapFrom(now),
		Nodes:         view.Topology.Nodes(),
		Disks:         view.Topology.Disks(),
		Votes:         mo.votes(),
		Held:          mo.heldNodes(),
		Reports:       reports,
		Recovered:     view.Recovery().Time,
		Rotating:      view.Trust().Rotation != auth.RotateNot,
		Schedules:     view.Vaults.Schedules(),
		DamagedVaults: view.Vaults.Damaged(),
		Vaults:        view.Vaults.All(),
		Restores:      view.TableStore.Restores(),
		Keys:          view.Keys,
		Leases:        catalog.DescribeLeases(view),
		Replications:  syncstate.Monitored(view, now),
		Certificates:  health.CertificatesOf(view.Trust(), now),

		Catalog:        view,
		DefinitionRoom: ddl.DefinitionRoom(mo.n.cfg.MemoryLimit),
	}
	if at := view.Following(); at != nil { // a second site runs no jobs of users, and cannot replay records
		f.StandbyAge = now.Sub(at.Time)
	} else {
		f.StoppedJobs = mo.stoppedJobs(view, now)
		f.RejectingTopics = health.RejectingTopics(view)
	}
	f.Shards = mo.healthCache.healthOf(view, f.Devices(), f.Silent())
	f.LacksWritableDisks = !shards.CanIngest(view, f.AcceptsRows)
	f.StoresOnOneNode = !shards.SpansNodes(view)
	return f
}

func (mo *healthMonitor) stoppedJobs(view *catalog.State, now time.Time) []health.StoppedJob {
	all := health.StoppedJobs(view)
	for _, v := range matview.List(mo.n.background, view, now) {
		if v.Error != "" {
			all = append(all, health.FailingJob(attempts.JobRefresh, v.Name, health.ListFailedJobs))
		}
	}
	for _, w := range webhook.Describe(view) {
		if w.State == wire.WebhookRetrying || w.State == wire.WebhookStopped {
			all = append(all, health.FailingJob(attempts.JobWebhook, w.Name, "tarn webhook list"))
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
