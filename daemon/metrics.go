package daemon

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/contain"
)

// healthMetrics exports the facts of `tarn status` to Prometheus. Each scrape reads them
// from the node.
type healthMetrics struct {
	n *Node

	survives, stripes, stripeRows, stripeBytes         *prometheus.Desc
	missing, missingBytes, quarantined, repaired       *prometheus.Desc
	nodes, disks, voters                               *prometheus.Desc
	leads, term, committed, applied, lag, catalog      *prometheus.Desc
	size, free, suspect, synced                        *prometheus.Desc
	scrubbing, scrubRead, scrubLeft                    *prometheus.Desc
	scrubBad, scrubUnrecoverable, scrubEnded, scrubAge *prometheus.Desc
	refused, panics                                    *prometheus.Desc
}

func newHealthMetrics(n *Node) *healthMetrics {
	d := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, labels, nil)
	}
	return &healthMetrics{
		n: n,
		survives: d("tarn_survives",
			"Number of disks, nodes or zones (kind) that may fail now without losing a row, whichever they are.",
			"kind"),
		stripes: d("tarn_stripes",
			"Stripes by the number of shards that they can lose now; negative: unreadable.", "spare"),
		stripeRows: d("tarn_stripe_rows",
			"Rows of the newest versions by the number of shards that their stripe can lose now.", "spare"),
		stripeBytes: d("tarn_stripe_bytes",
			"Bytes of segments of all versions by the number of shards that their stripe can lose now.", "spare"),
		missing: d("tarn_shards_missing",
			"Shards that are not on their disk, by reason and by the number of shards that their stripe can lose now.",
			"kind", "spare"),
		missingBytes: d("tarn_shards_missing_bytes", "Bytes of missing shards that are waiting for repair.",
			"kind", "spare"),
		quarantined: d("tarn_shards_quarantined", "Shards that could not be rebuilt."),
		repaired: d("tarn_repaired_bytes_total",
			"Bytes of shards that were rebuilt, copied or moved to disks of this node."),
		nodes:     d("tarn_nodes", "Nodes of the cluster, by state.", "state"),
		disks:     d("tarn_disks", "Disks of the cluster, by state.", "state"),
		voters:    d("tarn_raft_voters", "Voters of the catalog."),
		leads:     d("tarn_raft_leader", "1 on the leader of the catalog, 0 on other nodes."),
		term:      d("tarn_raft_term", "Newest Raft term known here; a rising term means elections."),
		committed: d("tarn_raft_committed_index", "Index of the last log entry known here to be committed."),
		applied:   d("tarn_raft_applied_index", "Index of the last log entry applied here."),
		lag:       d("tarn_raft_lag_entries", "Committed log entries that are not applied here yet."),
		catalog:   d("tarn_catalog_bytes", "Bytes of the catalog's log and snapshots on this node."),
		size:      d("tarn_disk_size_bytes", "Size of the file system of a disk of this node.", "disk"),
		free:      d("tarn_disk_free_bytes", "Free bytes of a disk of this node; -1 if unknown.", "disk"),
		suspect: d("tarn_disk_suspect", "1 for a disk of this node that has failed and gets no new data.",
			"disk"),
		synced: d("tarn_disk_fsync_seconds", "Duration of an fsync on a disk of this node; 0 if unknown.",
			"disk"),
		scrubbing: d("tarn_scrub_running", "1 while a scrub of a disk of this node runs.", "disk"),
		scrubRead: d("tarn_scrub_read_bytes", "Bytes read by the running scrub.", "disk"),
		scrubLeft: d("tarn_scrub_left_bytes", "Bytes that the running scrub has still to read.", "disk"),
		scrubBad: d("tarn_scrub_bad_shards",
			"Damaged or missing shards found by the running scrub, or else by the last one.", "disk"),
		scrubUnrecoverable: d("tarn_scrub_unrecoverable_shards",
			"Damaged or missing shards that cannot be rebuilt now.", "disk"),
		scrubEnded: d("tarn_scrub_ended_timestamp_seconds", "When the last scrub of a disk ended; 0: never.",
			"disk"),
		scrubAge: d("tarn_scrub_age_seconds",
			"Time since the last scrub of a disk ended; for a new disk, since it was added.", "disk"),
		panics: d("tarn_panics_total", "Panics that have failed a request or a job on this node. Each is a bug."),
		refused: d("tarn_refused_total", "Connections and calls refused because of a missing or wrong "+
			"certificate or token, or an insufficient role."),
	}
}

// Describe sends the descriptions of all metrics. It implements prometheus.Collector.
func (m *healthMetrics) Describe(out chan<- *prometheus.Desc) {
	all := []*prometheus.Desc{
		m.survives, m.stripes, m.stripeRows, m.stripeBytes, m.missing, m.missingBytes, m.quarantined, m.repaired,
		m.nodes, m.disks, m.voters, m.leads, m.term, m.committed, m.applied, m.lag, m.catalog,
		m.size, m.free, m.suspect, m.synced, m.scrubbing, m.scrubRead, m.scrubLeft, m.scrubBad, m.scrubUnrecoverable,
		m.scrubEnded, m.scrubAge, m.refused, m.panics,
		problemCount, diskInodes, diskFreeInodes, dirSize, dirFree, dirInodes, dirFreeInodes, certificateLeft,
		backupAge, verifiedAge, standbyAge, scheduleAge, scheduleInterval, scheduleFailing,
		syncLag, syncHeld, syncStale, syncFailing,
	}
	for _, d := range all {
		out <- d
	}
}

// metricSink is the channel that receives the metrics of one Prometheus scrape.
type metricSink chan<- prometheus.Metric

func (to metricSink) gauge(d *prometheus.Desc, v float64, labels ...string) {
	to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (to metricSink) counter(d *prometheus.Desc, v float64) {
	to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v)
}

// Collect sends the current values. It implements prometheus.Collector.
func (m *healthMetrics) Collect(out chan<- prometheus.Metric) {
	to := metricSink(out)
	view := m.n.engine.Catalog.View()
	facts := m.n.monitor.facts(view, m.n.monitor.cachedReports(view))
	own := facts.Reports[m.n.id.Node]
	collectProblems(to, health.Of(facts).Problems, m.n.serving.Load())
	collectDirs(to, own.Dirs)
	collectCertificates(to, facts.Now, slices.Concat(own.Certificates, facts.Certificates))
	m.collectRedundancy(to, facts.Shards)
	m.collectTopology(to, view)
	m.collectRaft(to)
	collectBackups(to, view, facts)
	collectReplications(to, facts.Replications)
	for _, disk := range own.Disks {
		m.collectDisk(to, disk)
	}
	to.counter(m.panics, float64(contain.Count()))
	to.counter(m.repaired, float64(m.n.engine.Rebuilt.Total()))

	refused := uint64(0)
	if w := m.n.network; w != nil {
		refused = w.refusals.Total()
	}
	to.counter(m.refused, float64(refused))
}

func (m *healthMetrics) collectRedundancy(to metricSink, h repair.Health) {
	to.gauge(m.survives, float64(h.Spare.Disks), "disk")
	to.gauge(m.survives, float64(h.Spare.Nodes), "node")
	to.gauge(m.survives, float64(h.Spare.Zones), "zone")
	for _, c := range h.Classes {
		spare := strconv.Itoa(c.Spare)
		to.gauge(m.stripes, float64(c.Stripes), spare)
		to.gauge(m.stripeRows, float64(c.Rows), spare)
		to.gauge(m.stripeBytes, float64(c.Bytes), spare)
	}

	type missingClass struct {
		kind  repair.Kind
		spare int
	}
	shards := map[missingClass]int{}
	bytes := map[missingClass]int64{}
	for _, pending := range h.Pending {
		class := missingClass{pending.Kind, pending.Spare}
		shards[class] += pending.Shards
		bytes[class] += pending.Bytes
	}

	for class, n := range shards {
		spare := strconv.Itoa(class.spare)
		to.gauge(m.missing, float64(n), string(class.kind), spare)
		to.gauge(m.missingBytes, float64(bytes[class]), string(class.kind), spare)
	}

	to.gauge(m.quarantined, float64(h.Quarantined))
}

// collectTopology exports the node and disk counts by state. It includes zero counts, so that alerts on them work.
func (m *healthMetrics) collectTopology(to metricSink, view *catalog.State) {
	nodes := map[topology.NodeState]int{topology.NodeUp: 0, topology.NodeDown: 0, topology.NodeLost: 0}
	for _, n := range view.Topology.Nodes() {
		nodes[n.State]++
	}
	for state, n := range nodes {
		to.gauge(m.nodes, float64(n), string(state))
	}

	disks := map[topology.DiskState]int{
		topology.DiskUp:       0,
		topology.DiskSuspect:  0,
		topology.DiskDown:     0,
		topology.DiskDraining: 0,
		topology.DiskLost:     0,
	}
	for _, d := range view.Topology.Disks() {
		disks[d.State]++
	}
	for state, n := range disks {
		to.gauge(m.disks, float64(n), string(state))
	}
}

func (m *healthMetrics) collectRaft(to metricSink) {
	voters := 0
	for _, s := range m.n.engine.Catalog.Servers() {
		voters += boolToInt(s.Voter)
	}
	p := m.n.engine.Catalog.Progress()
	to.gauge(m.voters, float64(voters))
	to.gauge(m.leads, float64(boolToInt(m.n.engine.Catalog.Leads())))
	to.gauge(m.term, float64(p.Term))
	to.gauge(m.committed, float64(p.Committed))
	to.gauge(m.applied, float64(p.Applied))
	to.gauge(m.lag, float64(max(p.Committed, p.Applied)-p.Applied))
	to.gauge(m.catalog, float64(directorySize(nodedir.RaftDir(m.n.cfg.Dir))))
}

func (m *healthMetrics) collectDisk(to metricSink, disk health.DiskReport) {
	id := disk.ID
	free := float64(disk.Free)
	if disk.Total == 0 {
		free = -1
	}

	to.gauge(m.free, free, id)
	to.gauge(m.size, float64(disk.Total), id)
	to.gauge(diskInodes, float64(disk.Inodes), id)
	to.gauge(diskFreeInodes, float64(disk.FreeInodes), id)
	to.gauge(m.suspect, float64(boolToInt(disk.HasFailed)), id)
	to.gauge(m.synced, disk.Sync.Seconds(), id)

	s := disk.Scrub
	bad := s.LastBad
	if s.Running {
		bad = s.Bad
	}

	endedUnix := int64(0)
	if !s.Last.IsZero() {
		endedUnix = s.Last.Unix()
	}

	to.gauge(m.scrubbing, float64(boolToInt(s.Running)), id)
	to.gauge(m.scrubRead, float64(s.Bytes), id)
	to.gauge(m.scrubLeft, float64(s.Left), id)
	to.gauge(m.scrubBad, float64(bad), id)
	to.gauge(m.scrubUnrecoverable, float64(s.Unrecoverable), id)
	to.gauge(m.scrubEnded, float64(endedUnix), id)
	to.gauge(m.scrubAge, disk.ScrubAge.Seconds(), id)
}

func boolToInt(is bool) int {
	if is {
		return 1
	}
	return 0
}

// directorySize returns the size of all files in a directory. Files that disappear meanwhile do
// not count.
func directorySize(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
