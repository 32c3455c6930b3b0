// Package health describes the state of a cluster for operators: fault tolerance, repairs in progress, and problems,
// each with the next command. It is behind "tarn status", the metrics and the alerts. For example:
//
//	disk 7f3a… of node n2 is down (not mounted): …
//	next: mount it and restart its node; …
//
// The result is a pure function of Facts. The package measures and repairs nothing. Start with checks.go.
package health

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/daemon/storage/lifecycle"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/tiering"
)

// Facts is the state of a cluster, from the catalog and from reports of its nodes.
type Facts struct {
	Now       time.Time
	Ahead     time.Duration // how far the catalog's time is ahead of the node clocks
	LeapFrom  time.Time     // see catalog.State.LeapFrom
	Shards    repair.Health
	Nodes     []*topology.Node
	Disks     []*topology.Disk
	Votes     map[string]string // by node: leader, voter or learner
	Held      map[string]string // by node: why a node that seems to be down is not marked as down
	Reports   map[string]Report // by node; a node that is up and has none did not answer
	Recovered time.Time         // the last recovery of the cluster; zero: never
	Rotating  bool              // a certificate authority rotation is in progress
	Keys      catalog.Keys

	Schedules     []wire.ScheduleState // of backups and following
	DamagedVaults []string             // see catalog.Vaults.Damaged
	Vaults        []vaults.Vault
	Restores      []wire.RestoreProgress // unfinished
	Replications  []*syncstate.Replication

	RejectingTopics []RejectingTopic

	Catalog        *catalog.State // for quotas and definitions; may be nil
	DefinitionRoom int64          // of this node, in bytes

	Leases       []wire.Lease
	StoppedJobs  []StoppedJob
	Certificates []Certificate // those that belong to no node
	StandbyAge   time.Duration // of the backup that a second site has applied last

	// LacksWritableDisks means that no placement group has enough disks that accept rows; see AcceptsRows.
	LacksWritableDisks bool

	// StoresOnOneNode means that no tier has disks on two nodes, apart from evicted and draining disks.
	StoresOnOneNode bool

	// IsForAdmin lets problems name jobs, topics and clients. It changes only their texts.
	IsForAdmin bool

	// LargestHistory names the table whose old versions take the most space. It may be empty.
	LargestHistory string
}

// Report is a node's own health data, such as disk usage, rebuild rate and clock errors. Nodes exchange it as JSON.
type Report struct {
	Node string `json:"node"`
	// speed of rebuilds over the last minute, in bytes per second
	Rate int64 `json:"rate"`
	// bytes rebuilt or moved since the cluster last had nothing to repair
	Rebuilt   int64             `json:"rebuilt"`
	Backlog   int               `json:"backlog"`           // fresh segments that wait for a merge
	Log       time.Duration     `json:"log,omitempty"`     // Raft log write latency; 0: unknown
	Clock     string            `json:"clock,omitempty"`   // description of a clock error
	Unready   string            `json:"unready,omitempty"` // why the node accepts no calls
	Disks     []DiskReport      `json:"disks"`
	Evictions []PendingEviction `json:"evictions,omitempty"` // disks that are down, on any node; only from the leader

	Uptime       time.Duration `json:"uptime"`
	Dirs         []DirReport   `json:"dirs,omitempty"`
	Certificates []Certificate `json:"certificates,omitempty"`

	WriteError  string     `json:"write_error,omitempty"`  // of its last segment or commit, if that was recent
	WriteCode   fault.Code `json:"write_code,omitempty"`   // of WriteError
	LacksFiles  bool       `json:"lacks_files,omitempty"`  // it has no file descriptors left
	CallError   fault.Code `json:"call_error,omitempty"`   // of a recent call that met damage or a bug
	Elections   int        `json:"elections,omitempty"`    // within ElectionWindow
	FailingJobs []string   `json:"failing_jobs,omitempty"` // names of background jobs

	LostManifests int `json:"lost_manifests,omitempty"` // without an intact copy on the node

	BrokenLinks []BrokenLink `json:"broken_links,omitempty"`

	// The node is the only voter, and that place for the second copy of its commits does not work.
	LacksSecondNode   bool `json:"lacks_second_node,omitempty"`
	LacksSecondDevice bool `json:"lacks_second_device,omitempty"`

	KeepsNoJournal bool `json:"keeps_no_journal,omitempty"` // see recovery.Checkpointer.KeepsJournal

	Mismatches []replica.Mismatch `json:"mismatches,omitempty"` // voters with another catalog
	Uncompared time.Duration      `json:"uncompared,omitempty"` // see replica.Catalog.Uncompared

	Panics     []string `json:"panics,omitempty"` // see contain.Recent
	IsSafeMode bool     `json:"is_safe_mode,omitempty"`

	// Reads has the partitions that queries of the node read most; see lifecycle.Reads.
	Reads []lifecycle.PartitionReads `json:"reads,omitempty"`

	// Copies maps node ids to the addresses of duplicate processes that use their identity.
	Copies map[string]string `json:"copies,omitempty"`
}

// PendingEviction says when a disk that stays down will be evicted.
type PendingEviction struct {
	Disk    string `json:"disk"`
	Seconds int64  `json:"seconds"`        // until it is evicted
	Held    string `json:"held,omitempty"` // why it is not evicted although the time has passed
}

// DiskReport is the state of a disk as its node sees it.
type DiskReport struct {
	ID     string        `json:"id"`
	Path   string        `json:"path"`
	Tier   string        `json:"tier,omitempty"` // tier in the node's --disk flag; the catalog may have another tier
	Fill   tiering.Fill  `json:"fill"`
	Sync   time.Duration `json:"sync"`           // latency of an fsync; 0: unknown
	Slow   bool          `json:"slow,omitempty"` // slower than comparable disks
	Reason string        `json:"reason,omitempty"`
	Scrub  wire.Scrub    `json:"scrub"`

	tiering.Space // zero: unknown

	NoSpace   string        `json:"no_space,omitempty"`   // see tiering.Disk.RecentlyFull
	HasFailed bool          `json:"has_failed,omitempty"` // it is suspect or stalled, so each write fails
	ScrubAge  time.Duration `json:"scrub_age,omitempty"`  // since its last scrub ended, or since it was added

	Speed *tiering.Speed `json:"speed,omitempty"` // nil: never measured

	IsShort bool `json:"is_short,omitempty"` // see tiering.Disk.IsShortOfSpace

	Device string `json:"device,omitempty"` // unique within the node; empty: unknown
}

// Devices returns the device of each disk for which its node has reported one.
func (f Facts) Devices() map[string]repair.Device {
	all := map[string]repair.Device{}
	for node, r := range f.Reports {
		for _, d := range r.Disks {
			if d.Device != "" {
				all[d.ID] = repair.Device{Node: node, Name: d.Device}
			}
		}
	}
	return all
}

// Of computes the cluster's health from the catalog and the nodes' reports.
func Of(f Facts) wire.Health {
	h := wire.Health{
		Summary: f.Shards.String(), NextLoss: nextLoss(f.Shards),
		Writing:  f.writing(),
		Survives: wire.Survives{Disks: f.Shards.Spare.Disks, Nodes: f.Shards.Spare.Nodes, Zones: f.Shards.Spare.Zones},
		Work:     f.work(), Quarantined: f.Shards.Quarantined, Problems: f.problems(), Votes: f.votes(),
	}
	for _, c := range f.Shards.Classes {
		h.Risk = append(h.Risk, wire.Risk{Spare: c.Spare, Stripes: c.Stripes, Rows: c.Rows, Bytes: c.Bytes})
	}
	for _, a := range f.Shards.QuarantinedShards {
		h.QuarantinedShards = append(h.QuarantinedShards, wire.QuarantinedShard{
			Stripe: a.Stripe.String(),
			Slot:   a.Slot,
			Disk:   a.Disk,
			Node:   f.nodeOf(a.Disk),
			Reason: a.Reason,
			Since:  a.Since,
		})
	}
	if moves(h.Work) {
		h.Repair = f.repairProgress()
	}
	h.Level = level(h)
	h.Next = next(h.Problems)
	return h
}

// level returns the cluster's overall status: the worst problem's severity, busy while shards move, or else ok.
func level(h wire.Health) string {
	switch {
	case len(h.Problems) > 0:
		return h.Problems[0].Level // the worst comes first
	case h.Summary != "" && moves(h.Work):
		return wire.LevelBusy
	}
	return wire.LevelOK
}

func moves(work []wire.Work) bool {
	for _, w := range work {
		if w.Kind != wire.WorkScrub && w.Kind != wire.WorkMerge {
			return true
		}
	}
	return false
}

// votes counts the Raft voters, in total and up, and finds the leader.
func (f Facts) votes() (v wire.Votes) {
	for _, n := range f.Nodes {
		switch f.Votes[n.ID] {
		case "leader":
			v.Leader = n.Name
			fallthrough
		case "voter":
			v.Voters++
			if n.State == topology.NodeUp && !f.silent(n) {
				v.Up++
			}
		}
	}
	return v
}

// votersAway returns the names of Raft voters that are down or do not answer.
func (f Facts) votersAway() (names []string) {
	for _, n := range f.Nodes {
		if n.LockedOut() { // it cannot return; its vote goes to another node within seconds
			continue
		}
		if f.isVoter(n) && (n.State != topology.NodeUp || f.silent(n)) {
			names = append(names, n.Name)
		}
	}
	return names
}

// Silent returns the ids of nodes that did not answer and are still marked as up. It
// takes at least ten seconds to mark a node as down, and a minute for each further one;
// until then their disks should not be relied on.
func (f Facts) Silent() (all []string) {
	for _, n := range f.Nodes {
		if n.State == topology.NodeUp && f.silent(n) {
			all = append(all, n.ID)
		}
	}
	slices.Sort(all)
	return all
}

func (f Facts) silent(n *topology.Node) bool {
	_, reported := f.Reports[n.ID]
	return f.Held[n.ID] != "" || !reported
}

func (f Facts) node(id string) *topology.Node {
	for _, n := range f.Nodes {
		if n.ID == id {
			return n
		}
	}
	return nil
}

func (f Facts) disk(id string) *topology.Disk {
	for _, d := range f.Disks {
		if d.ID == id {
			return d
		}
	}
	return nil
}

// nodeOf returns the name of the node that has a disk.
func (f Facts) nodeOf(disk string) string {
	d := f.disk(disk)
	if d == nil {
		return ""
	}
	if n := f.node(d.Node); n != nil {
		return n.Name
	}
	return d.Node
}
