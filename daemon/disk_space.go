package daemon

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/storage/diskcheck"
	"github.com/tarnlake/tarn/daemon/storage/lifecycle"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/tiering"
)

// DefaultLogReserve is the free space that a voter needs on the catalog's disk to accept rows, because its Raft log
// must never fill the disk.
const DefaultLogReserve = 2 << 30

// ParseWatermarks parses the disk usage thresholds that restrict writes: four ascending percentages, such as
// "85,90,93,95", or "none". logReserve is the free space to keep for the Raft log; 0 for "none".
func ParseWatermarks(text string) (w tiering.Watermarks, logReserve int64, err error) {
	if text == "none" {
		return w, 0, nil
	}

	invalid := fault.Errorf(fault.InvalidArgument, "invalid watermarks %q", text).
		WithHint("give four ascending percentages, such as 85,90,93,95, or none")
	parts := strings.Split(text, ",")
	if len(parts) != len(w) {
		return tiering.Watermarks{}, 0, invalid
	}

	for i, part := range parts {
		v, err := strconv.ParseFloat(strings.TrimSpace(part), 64)
		isPercentage := v > 0 && v <= 100
		descends := i > 0 && v < w[i-1]
		if err != nil || !isPercentage || descends {
			return tiering.Watermarks{}, 0, invalid
		}
		w[i] = v
	}

	return w, DefaultLogReserve, nil
}

// checkLogSpace rejects rows if the catalog's disk is nearly full. Reads and deletes still work.
func (dm *diskManager) checkLogSpace() error {
	if dm.n.network == nil || dm.n.cfg.LogReserve <= 0 || !dm.isVoter() {
		return nil
	}
	space, err := tiering.Host.Space(dm.n.cfg.Dir)
	if err != nil || space.Free >= dm.n.cfg.LogReserve {
		return nil // if the space is unknown, a failed write of the log will show it
	}
	return fault.Errorf(fault.DiskFull, "no rows were accepted: the disk of the catalog on node %s has %d bytes "+
		"free; %d are kept for the catalog's log", dm.n.cfg.Name, space.Free, dm.n.cfg.LogReserve).
		WithHint("free space on the disk that holds %s; reads, deletes and other nodes still work\n%s",
			dm.n.cfg.Dir, wire.ExpireHint)
}

// logFill returns how full the filesystem of this node's Raft log is.
func (n *Node) logFill() peer.LogFill {
	switch {
	case n.engine.Catalog.CheckSpace() != nil:
		return peer.LogFull
	case n.disks.checkLogSpace() != nil:
		return peer.LogInReserve
	}
	return peer.LogHasRoom
}

func (dm *diskManager) isVoter() bool {
	for _, s := range dm.n.engine.Catalog.Servers() {
		if s.Node == dm.n.id.Node {
			return s.Voter
		}
	}
	return false
}

// The disk check interval grows with the number of nodes, because each check queries all nodes.
const (
	checkInterval        = 10 * time.Second
	checkIntervalPerNode = 100 * time.Millisecond
)

// checkJob returns the job that periodically checks the local disks' usage, latency and health, and polls other nodes
// for theirs.
func (dm *diskManager) checkJob() job.Job {
	pause := func() time.Duration {
		nodes := len(dm.n.engine.Catalog.View().Topology.Nodes())
		return checkInterval + checkIntervalPerNode*time.Duration(nodes)
	}
	return job.Job{Name: "disk-check", Pause: pause, Run: func(ctx context.Context) error {
		dm.checkDisks(ctx)
		return nil
	}}
}

// checkDisks updates the fill level, latency and state of the local disks, and polls the other nodes for their disks.
func (dm *diskManager) checkDisks(ctx context.Context) {
	for _, m := range dm.n.engine.Shards.LocalDisks() {
		if _, err := m.Space(); err != nil { // also updates the fill level
			dm.n.cfg.Logger.Warn("the free space of a disk is unknown", "disk", m.ID(), "error", err)
		}
		if err := dm.checkPresent(m); err != nil && !shards.NoFilesLeft(err) && !errors.Is(err, shards.ErrUnreachable) {
			m.SetSuspect(err)
		}
		m.SetHeadroom(dm.logHeadroom(m))
		dm.warnIfFilling(m)
		if !m.IsIdle() {
			dm.measureSync(m)
		}
		dm.releaseIfFailed(m)
		dm.reportState(ctx, m)
	}
	dm.pollOthers(ctx)
	dm.n.monitor.vaults.measure(dm.n.engine.Catalog.View())
}

// idleReadInterval is how often an idle disk is read, to find a failure that the kernel has not noticed. That is 1,460
// spin-ups a year, of the 50,000 for which drives are commonly rated.
const idleReadInterval = 6 * time.Hour

// checkPresent returns an error if a disk is not readable at its path. It writes nothing, but wakes an idle disk whose
// device seems to have failed, so that it is probed like the others.
func (dm *diskManager) checkPresent(m *tiering.Disk) error {
	if err := m.Check(); err != nil || !m.IsIdle() {
		dm.idleSince.Delete(m.ID())
		return err
	}
	if diskcheck.SeemsFailed("/sys", m.Dir()) {
		m.Wake()
		return m.CheckDevice()
	}

	since, _ := dm.idleSince.LoadOrStore(m.ID(), time.Now())
	if time.Since(since.(time.Time)) < idleReadInterval {
		return nil
	}
	dm.idleSince.Delete(m.ID())
	return m.CheckDevice()
}

// warnIfFilling logs a warning each time a disk reaches a higher watermark.
func (dm *diskManager) warnIfFilling(m *tiering.Disk) {
	fill := m.Fill()
	previous, _ := dm.warnedAt.Swap(m.ID(), fill)
	if had, _ := previous.(tiering.Fill); fill > had {
		dm.n.cfg.Logger.Warn("a disk is nearly full", "disk", m.ID(), "path", m.Dir(),
			"hint", "add a disk or a node; "+wire.ExpireHint)
	}
}

// pollOthers queries the other nodes about the fill level and latency of their disks.
func (dm *diskManager) pollOthers(ctx context.Context) {
	view := dm.n.engine.Catalog.View()
	reports := dm.n.monitor.reports(ctx, view)
	dm.evaluateLatencies(view, reports)

	fills := map[string]tiering.Fill{}
	slow := map[string]bool{}
	short := map[string]bool{}
	var reads [][]lifecycle.PartitionReads
	for node, r := range reports {
		if node != dm.n.id.Node {
			reads = append(reads, r.Reads)
		}
		for _, d := range r.Disks {
			fills[d.ID] = d.Fill
			slow[d.ID] = d.Slow
			short[d.ID] = d.IsShort
		}
	}

	dm.fills.Store(&fills)
	dm.slow.Store(&slow)
	dm.short.Store(&short)
	dm.n.engine.Places.Reads.SetOthers(reads)
}

// isShort reports whether a disk is short of space: now if it is local, and otherwise as of the last poll.
func (dm *diskManager) isShort(disk string) bool {
	if m, isLocal := dm.n.engine.Shards.LocalDisk(disk); isLocal {
		return m.IsShortOfSpace()
	}
	short := dm.short.Load()
	return short != nil && (*short)[disk]
}

// logHeadroom returns the free bytes that the Raft log needs on a data disk's filesystem, or 0 if the log is elsewhere.
// The log may refuse rows long before the disk reaches a watermark. Filesystems are compared by size, because a false
// match only frees deleted data a little earlier.
func (dm *diskManager) logHeadroom(m *tiering.Disk) int64 {
	disk, diskErr := m.Space()
	log, logErr := tiering.Host.Space(dm.n.cfg.Dir)
	if diskErr != nil || logErr != nil || disk.Total != log.Total {
		return 0
	}
	if dm.n.network != nil && dm.isVoter() {
		return dm.n.cfg.LogReserve + replica.LogHeadroom
	}
	return replica.LogHeadroom
}

// slowElsewhere reports whether a remote disk was slow in the last poll.
func (dm *diskManager) slowElsewhere(disk string) bool {
	slow := dm.slow.Load()
	return slow != nil && (*slow)[disk]
}

// fillElsewhere returns a remote disk's fill level as of the last poll.
func (dm *diskManager) fillElsewhere(disk string) tiering.Fill {
	if fills := dm.fills.Load(); fills != nil {
		return (*fills)[disk]
	}
	return tiering.FillOpen
}

// reportState updates the state of a disk in the catalog:
//   - after the first failure the disk is suspect and gets no new data;
//   - after another failure, or after a stall of a minute, it is down and read last;
//   - after a stall has ended for a while, it is up again.
//
// An operator's decision has priority: a draining disk continues to drain when it works, and its shards are rebuilt
// from other shards when it is down. A disk that was evicted automatically is used again when it works.
func (dm *diskManager) reportState(ctx context.Context, m *tiering.Disk) {
	d, ok := dm.n.engine.Catalog.View().Topology.Disk(m.ID())
	if !ok || d.Node != dm.n.id.Node { // it was moved to another node
		return
	}
	state, diskErr := observedState(m)
	if !mustReport(d, state) {
		return
	}

	if state == topology.DiskUp && d.Leaves() {
		state = topology.DiskDraining
	}

	reason := ""
	if diskErr != nil {
		reason = diskErr.Error()
		dm.n.cfg.Logger.Error("a disk of this node has failed", "disk", m.ID(), "path", m.Dir(), "state", state,
			"error", diskErr)
	} else {
		dm.n.cfg.Logger.Info("a disk of this node works again", "disk", m.ID(), "path", m.Dir())
	}

	cmd := catalog.Command{Change: &catalog.SetDiskState{Disk: m.ID(), State: state, Reason: reason}}
	if _, err := dm.n.engine.Catalog.Change(ctx, cmd); err != nil {
		dm.n.cfg.Logger.Warn("updating the state of a disk in the catalog", "disk", m.ID(), "error", err)
	}
}

// mustReport reports whether a disk's observed state requires a catalog update.
func mustReport(d *topology.Disk, state topology.DiskState) bool {
	switch d.State {
	case topology.DiskUp, topology.DiskSuspect:
		return state != d.State
	case topology.DiskDraining:
		return state == topology.DiskDown && (d.Drains || d.ReplacedBy != "")
	case topology.DiskDown:
		return state == topology.DiskUp
	}
	return state == topology.DiskUp && d.Returns()
}

// observedState returns the state that a disk should have in the catalog, and the reason.
func observedState(m *tiering.Disk) (topology.DiskState, error) {
	if err := m.Suspect(); err != nil {
		if m.Faults() > 1 {
			return topology.DiskDown, err
		}
		return topology.DiskSuspect, err
	}
	if err := m.Hung(); err != nil {
		return topology.DiskDown, err
	}
	if err := m.RecentlyStalled(); err != nil {
		return topology.DiskSuspect, err
	}
	return topology.DiskUp, nil
}
