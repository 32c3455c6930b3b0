package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/tiering"
)

// report returns this node's health report.
func (mo *healthMonitor) report() health.Report {
	r := health.Report{
		Node:    mo.n.id.Node,
		Rate:    mo.n.engine.Rebuilt.Rate(),
		Rebuilt: mo.n.engine.Rebuilt.Current(),
		Backlog: mo.n.engine.BacklogOfAll(),
		Log:     mo.n.engine.Catalog.LogLatency(),
		Clock:   mo.n.clockReport(),
		Unready: strings.Join(mo.localProblems(), "; "),

		Panics:     contain.Recent(),
		IsSafeMode: mo.n.cfg.SafeMode,
	}
	if mo.n.network != nil {
		r.Copies = mo.n.network.gossip.Copies()
	}
	if pending := mo.n.leader.Evictions(); pending != nil {
		r.Evictions = *pending
	}

	r.LostManifests = mo.n.engine.Catalog.Manifests.Lost(mo.n.engine.Catalog.View().Manifests())
	r.Reads = mo.n.engine.Places.Reads.Own()
	r.Reads = r.Reads[:min(len(r.Reads), maxReportedReads)]
	for _, m := range mo.n.engine.Shards.LocalDisks() {
		r.Disks = append(r.Disks, mo.diskReport(m))
	}
	return r
}

func (mo *healthMonitor) diskReport(m *tiering.Disk) health.DiskReport {
	d := health.DiskReport{ID: m.ID(), Path: m.Dir(), Tier: givenTier(mo.n.cfg.Disks, m.Dir())}
	if space, err := m.Space(); err == nil {
		d.Total = space.Total
		d.Free = space.Free
		d.Fill = m.Fill()
	}
	if took, known := mo.n.disks.syncTimes.Load(m.ID()); known {
		d.Sync = took.(time.Duration)
	}
	if err := cmp.Or(m.Suspect(), m.RecentlyStalled(), m.Slow()); err != nil {
		d.Reason = err.Error()
	}
	d.Slow = m.Slow() != nil
	d.Speed = m.Speed()
	if s, here := mo.n.engine.ScrubOf(m.ID()); here {
		d.Scrub = scrubInfo(s)
	}
	return d
}

// maxReportedReads limits the partition read counts in a health report.
const maxReportedReads = 1000

// givenTier returns the tier that the node was started with for the disk at a path, or "".
func givenTier(disks []nodedir.DiskConfig, path string) string {
	for _, d := range disks {
		if at, err := filepath.Abs(d.Path); err == nil && at == path {
			return d.Tier
		}
	}
	return ""
}

func scrubInfo(s *repair.Scrub) wire.Scrub {
	st := s.State()
	damaged, unrecoverable := s.CountDamage()
	return wire.Scrub{
		Running:           !st.Pass.Started.IsZero(),
		Started:           st.Pass.Started,
		Shards:            st.Pass.Shards,
		Bytes:             st.Pass.Bytes,
		Left:              s.Left(),
		Bad:               st.Pass.Bad,
		BadUnrecoverable:  st.Pass.Unrecoverable,
		Last:              st.Last.Ended,
		LastBytes:         st.Last.Bytes,
		LastBad:           st.Last.Bad,
		LastUnrecoverable: st.Last.Unrecoverable,
		Damaged:           int64(damaged),
		Unrecoverable:     int64(unrecoverable),
	}
}

// encodeReport returns this node's health report in JSON, for a peer.
func (mo *healthMonitor) encodeReport(context.Context) ([]byte, error) {
	return json.Marshal(mo.report())
}

// reportTime is the time limit for collecting other nodes' health reports.
const reportTime = 2 * time.Second

// reports collects, in parallel, the health reports of all nodes that are up and respond in time.
func (mo *healthMonitor) reports(ctx context.Context, view *catalog.State) map[string]health.Report {
	ctx, cancel := context.WithTimeout(ctx, reportTime)
	defer cancel()

	var mu sync.Mutex
	var asked contain.WaitGroup
	all := map[string]health.Report{mo.n.id.Node: mo.report()}
	for _, other := range view.Topology.Nodes() {
		if mo.n.network == nil || other.ID == mo.n.id.Node || other.State != catalog.NodeUp {
			continue
		}
		asked.Go(func() {
			r, err := mo.reportOf(ctx, other.ID)
			if err != nil {
				mo.n.cfg.Logger.Debug("cannot get the health report of a node", "node", other.ID, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all[other.ID] = r
		})
	}

	asked.Wait()
	return all
}

func (mo *healthMonitor) reportOf(ctx context.Context, node string) (r health.Report, err error) {
	b, err := mo.n.network.peers.Report(ctx, node)
	if err != nil {
		return r, err
	}
	err = json.Unmarshal(b, &r)
	return r, err
}
