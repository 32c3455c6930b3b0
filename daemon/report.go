package daemon

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/longlock"
	"github.com/tarnlake/tarn/internal/tuning"
	"github.com/tarnlake/tarn/tiering"
)

// report returns this node's health report. It opens no file on a disk, so idle disks stay idle.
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

		Uptime:       time.Since(mo.n.started),
		Dirs:         mo.dirReports(),
		Certificates: mo.certificates(),
		Elections:    mo.elections.observe(mo.n.engine.Catalog.Progress().Term),
		LacksFiles:   mo.n.disks.lacksFiles.Load(),
		FailingJobs:  mo.failingJobs(),
	}
	if err := cmp.Or(mo.n.engine.Shards.WriteFailure(), mo.n.engine.Catalog.ProposalFailure()); err != nil {
		r.WriteError, _, _ = strings.Cut(err.Error(), "\n") // further lines are about further disks
		r.WriteCode = fault.FromError(err).Code
		if errors.Is(err, tiering.ErrDiskFull) {
			r.WriteCode = fault.DiskFull
		}
	}
	if err := mo.n.api.CallFailure(); err != nil {
		r.CallError = fault.FromError(err).Code
	}
	if mo.n.network != nil {
		r.Copies = mo.n.network.gossip.Copies()
		r.BrokenLinks = mo.brokenLinks()
	}
	if pending := mo.n.leader.Evictions(); pending != nil {
		r.Evictions = *pending
	}

	r.LostManifests = mo.n.engine.Catalog.Manifests.Lost(mo.n.engine.Catalog.View().Manifests())
	r.Mismatches = mo.n.engine.Catalog.Mismatches()
	r.Uncompared = mo.n.engine.Catalog.Uncompared()
	r.LacksSecondNode = mo.n.engine.Catalog.LacksSecondNode()
	r.LacksSecondDevice = mo.n.engine.Checkpoints.JournalFailure() != nil
	r.KeepsNoJournal = !mo.n.engine.Checkpoints.KeepsJournal()
	r.Reads = mo.n.engine.Places.Reads.Own()
	r.Reads = r.Reads[:min(len(r.Reads), maxReportedReads)]
	for _, m := range mo.n.engine.Shards.LocalDisks() {
		r.Disks = append(r.Disks, mo.diskReport(m))
	}
	return r
}

func (mo *healthMonitor) diskReport(m *tiering.Disk) health.DiskReport {
	d := health.DiskReport{ID: m.ID(), Path: m.Dir(), Tier: givenTier(mo.n.cfg.Disks, m.Dir())}
	space, spaceErr := m.Space()
	if spaceErr == nil {
		d.Space = space
		d.Fill = m.Fill()
		d.IsShort = m.IsShortOfSpace()
		d.Device = mo.n.cfg.DeviceOf(m.Dir()) // it has no time limit, but the filesystem has just answered
	}
	d.HasFailed = spaceErr != nil || m.Suspect() != nil
	if err := m.RecentlyFull(); err != nil {
		d.NoSpace = err.Error()
	}
	if took, known := mo.n.disks.syncTimes.Load(m.ID()); known {
		d.Sync = took.(time.Duration)
	}
	if err := cmp.Or(m.Suspect(), m.RecentlyStalled(), spaceErr, m.Slow()); err != nil {
		d.Reason = err.Error()
	}
	d.Slow = m.Slow() != nil
	d.Speed = m.Speed()
	if s, here := mo.n.engine.ScrubOf(m.ID()); here {
		d.Scrub = scrubInfo(s)
		d.ScrubAge = mo.sinceScrub(d.ID, d.Scrub.Last)
	}
	return d
}

// sinceScrub returns the time since a disk's last complete scrub, or since the disk was added.
func (mo *healthMonitor) sinceScrub(disk string, ended time.Time) time.Duration {
	if d, known := mo.n.engine.Catalog.View().Topology.Disk(disk); known && ended.IsZero() {
		ended = d.Since
	}
	if ended.IsZero() {
		return 0
	}
	return max(time.Since(ended), 0)
}

// dirReports describes the filesystems that the node writes to, besides those of its disks.
func (mo *healthMonitor) dirReports() []health.DirReport {
	isFull := mo.n.logFill() != peer.LogHasRoom
	dirs := []health.DirReport{{Name: "--dir", Path: mo.n.cfg.Dir, RefusesWrites: isFull}}
	if mo.n.cfg.TempDir != "" {
		dirs = append(dirs, health.DirReport{Name: "--encrypted-temp-dir", Path: mo.n.cfg.TempDir})
	}
	for i := range dirs {
		dirs[i].Space, _ = tiering.Host.Space(dirs[i].Path) // zero means unknown
	}
	return append(dirs, mo.vaults.reports()...)
}

// certificates returns the certificates that this node presents.
func (mo *healthMonitor) certificates() (all []health.Certificate) {
	if mo.n.network != nil {
		own := mo.n.network.renewer.Certificate().Leaf
		all = append(all, health.Certificate{
			Kind:    health.NodeCertificate,
			Issued:  own.NotBefore,
			Expires: own.NotAfter,
		})
	}
	for _, pair := range mo.n.cfg.Certificates {
		served, err := pair.Current()
		first := firstToExpire(served)
		c := health.Certificate{
			Kind:    pair.Flag,
			Path:    pair.Path,
			Issued:  first.NotBefore,
			Expires: first.NotAfter,
		}
		if err != nil {
			c.Error = err.Error()
		}
		all = append(all, c)
	}
	return all
}

// firstToExpire returns the certificate of a chain that expires first, because clients verify all of them.
func firstToExpire(chain *tls.Certificate) *x509.Certificate {
	first := chain.Leaf
	for _, der := range chain.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil && c.NotAfter.Before(first.NotAfter) {
			first = c
		}
	}
	return first
}

// A background job is reported when its runs have failed for this long, because an election fails some runs too.
const jobFailureTime = time.Minute

func (mo *healthMonitor) failingJobs() (names []string) {
	for _, s := range mo.n.engine.Jobs.Status() {
		isOwned := s.Owner == job.EveryNode || mo.n.engine.Catalog.Leads()
		if isOwned && s.Failures > 0 && s.LastRun.Sub(s.FailingSince) >= jobFailureTime {
			names = append(names, s.Name)
		}
	}
	return names
}

// electionHistory records when a node has noticed a new Raft term. It is safe for concurrent use.
type electionHistory struct {
	mu    sync.Mutex
	term  uint64
	times []time.Time
}

// observe records the current term, and returns the number of new terms within health.ElectionWindow.
func (h *electionHistory) observe(term uint64) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.term != 0 && term > h.term {
		h.times = append(h.times, time.Now())
	}
	h.term = max(h.term, term)
	window := tuning.Period(health.ElectionWindow)
	h.times = slices.DeleteFunc(h.times, func(t time.Time) bool { return time.Since(t) > window })
	return len(h.times)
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

// brokenLinks returns the nodes that this node cannot call.
func (mo *healthMonitor) brokenLinks() (all []health.BrokenLink) {
	links := mo.n.network.links
	for _, other := range mo.n.engine.Catalog.View().Topology.Nodes() {
		if !links.Reaches(other.ID) {
			all = append(all, health.BrokenLink{Node: other.ID, IsOneWay: links.IsOneWay(other.ID)})
		}
	}
	return all
}

// encodeReport returns a node's health report in JSON, for a peer. The peer asks for that of a third node if it cannot
// call it.
func (mo *healthMonitor) encodeReport(ctx context.Context, node string) ([]byte, error) {
	switch {
	case node == mo.n.id.Node:
		return json.Marshal(mo.report())
	case !mo.n.network.links.Reaches(node):
		return nil, fault.Errorf(fault.Unavailable, "node %s cannot call node %s either", mo.n.id.Node, node)
	}
	return mo.n.network.peers.Report(ctx, node, node)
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
		if mo.n.network == nil || other.ID == mo.n.id.Node || other.State != topology.NodeUp {
			continue
		}
		asked.Go(func() {
			r, err := mo.reportOf(ctx, view, other.ID)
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

// reportCache has the reports for scrapes. Anybody may scrape, so not every scrape may cause calls to all nodes.
type reportCache struct {
	mu      longlock.Mutex
	reports map[string]health.Report
	expires time.Time
}

const reportCacheTime = time.Second

// cachedReports is like reports, but in a cluster they may be reportCacheTime old. Do not change the result.
func (mo *healthMonitor) cachedReports(view *catalog.State) map[string]health.Report {
	c := &mo.scraped
	c.mu.Lock()
	defer c.mu.Unlock()
	if mo.n.network == nil || !time.Now().Before(c.expires) {
		c.reports = mo.reports(mo.n.background, view)
		c.expires = time.Now().Add(reportCacheTime)
	}
	return c.reports
}

// reportOf returns the report of another node. Behind a broken link it asks through the others, so that every node has
// the same facts.
func (mo *healthMonitor) reportOf(ctx context.Context, view *catalog.State, node string) (health.Report, error) {
	links := mo.n.network.links
	if links.Reaches(node) {
		return mo.reportVia(ctx, node, node)
	}
	for _, via := range view.Topology.Nodes() {
		if via.ID == mo.n.id.Node || via.LockedOut() || !links.Reaches(via.ID) {
			continue
		}
		if r, err := mo.reportVia(ctx, via.ID, node); err == nil && r.Node == node {
			return r, nil
		}
	}
	return mo.reportVia(ctx, node, node) // it may just have returned
}

func (mo *healthMonitor) reportVia(ctx context.Context, via, node string) (r health.Report, err error) {
	b, err := mo.n.network.peers.Report(ctx, via, node)
	if err != nil {
		return r, err
	}
	err = json.Unmarshal(b, &r)
	return r, err
}
