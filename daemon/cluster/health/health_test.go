package health

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/tiering"
)

var now = time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)

// healthy returns a cluster of three nodes with one disk each and no problems.
func healthy() Facts {
	f := Facts{
		Now: now,
		Shards: repair.Health{
			Stripes: 10, Spare: tiering.Loss{Disks: 2, Nodes: 2},
			Classes: []repair.Class{{Spare: 2, Stripes: 10, Rows: 1000, Bytes: 10 << 20}},
			Held:    map[string]repair.Held{},
		},
		Votes:   map[string]string{"N1": "leader", "N2": "voter", "N3": "voter"},
		Held:    map[string]string{},
		Reports: map[string]Report{},
	}
	for i := range 3 {
		node := fmt.Sprint("N", i+1)
		disk := fmt.Sprint("D", i+1)
		f.Nodes = append(f.Nodes, &topology.Node{ID: node, Name: strings.ToLower(node), State: topology.NodeUp})
		f.Disks = append(f.Disks, &topology.Disk{ID: disk, Node: node, State: topology.DiskUp})
		f.Shards.Held[disk] = repair.Held{Slots: 8, Bytes: 10 << 20}
		f.Reports[node] = Report{Node: node, Disks: []DiskReport{{ID: disk, Path: "/mnt/a", Space: withFreeGiB(60)}}}
	}
	return f
}

func withFreeGiB(free int64) tiering.Space { return tiering.Space{Total: 100 << 30, Free: free << 30} }

// spoil takes down the last node of a cluster.
func spoil(f *Facts) {
	*f.Nodes[2] = topology.Node{
		ID:     "N3",
		Name:   "n3",
		State:  topology.NodeDown,
		Since:  now.Add(-time.Minute),
		Reason: "it does not answer",
	}
	delete(f.Reports, "N3")
	f.Shards.Spare = tiering.Loss{Disks: 1, Nodes: 1}
	f.Shards.Classes[0].Spare = 1
}

// evictNode evicts the last node of a cluster, as an operator does. It still has a vote.
func evictNode(f *Facts) {
	*f.Nodes[2] = topology.Node{
		ID:     "N3",
		Name:   "n3",
		State:  topology.NodeLost,
		Since:  now,
		Reason: topology.OperatorSaid,
	}
	*f.Disks[2] = topology.Disk{ID: "D3", Node: "N3", State: topology.DiskLost, LostWithNode: true}
	delete(f.Reports, "N3")
}

// report changes the report of a node about its only disk.
func report(f *Facts, node string, change func(*DiskReport)) {
	r := f.Reports[node]
	r.Disks = append([]DiskReport(nil), r.Disks...)
	change(&r.Disks[0])
	f.Reports[node] = r
}

type healthCase struct {
	name   string
	change func(*Facts)
	want   string
}

var cases = []healthCase{
	{"all is well", func(*Facts) {}, `
ok: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
`},
	{"there are no rows", func(f *Facts) { f.Shards = repair.Health{} }, `
ok: there are no rows yet
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
`},
	{"a node is down", spoil, `
warning: any 1 disk or 1 node may be lost
if one more disk fails, nothing is lost
writing stops if one more voter fails
votes 2/3 n1
votes_short warning: 2 of 3 voters are up: if one more fails, nothing can be written
  start node n3 again, as it was; delete and initialize nothing
node_down warning: node n3 is down (it does not answer): its rows are read and written elsewhere
  start node n3 again; if it will not come back: tarn node evict n3
next start node n3 again; if it will not come back: tarn node evict n3
`},
	{"rebuilding", func(f *Facts) {
		f.Disks[2].State = topology.DiskLost
		f.Disks[2].Reason = "requested by an operator"
		f.Shards.Missing = 3
		f.Shards.Lost = 3
		f.Shards.Pending = []repair.PendingShards{
			{Disk: "D1", Kind: repair.Rebuild, Spare: 1, Shards: 2, Bytes: 100 << 20},
			{Disk: "D2", Kind: repair.Rebuild, Spare: 1, Shards: 1, Bytes: 30 << 20},
		}
		f.Reports["N1"] = Report{Rate: 10 << 20}
		f.Reports["N2"] = Report{Rate: 10 << 20}
	}, `
warning: any 2 disks or 2 nodes may be lost; 3 shards are being moved or rebuilt, 3 of them from other shards
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
rebuild: 3, 0 waiting, 130.0 MiB at 20.0 MiB/s, 10 s
disk_lost warning: disk D3 of node n3 was evicted (requested by an operator): its shards are rebuilt on other disks
  when it is empty: tarn disk remove D3
next when it is empty: tarn disk remove D3
`},
	{"nowhere to go", func(f *Facts) {
		f.Disks[2].State = topology.DiskLost
		f.Disks[2].Reason = "requested by an operator"
		f.Shards.Unplaceable = map[string]int{"D3": 2}
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
disk_no_place warning: disk D3 of node n3 was evicted: its shards wait for a new disk, ` +
		`because the other disks cannot take them
  add a disk or a node: tarn disk add PATH; or use it again: tarn disk use D3
next add a disk or a node: tarn disk add PATH; or use it again: tarn disk use D3
`},
	{"draining", func(f *Facts) {
		f.Disks[2].State = topology.DiskDraining
		f.Shards.Missing = 2
		f.Shards.Pending = []repair.PendingShards{
			{Disk: "D1", Kind: repair.Drain, Spare: 2, Shards: 1, Bytes: 100 << 20},
			{Disk: "D2", Kind: repair.Drain, Spare: 2, Shards: 1, Bytes: 30 << 20},
		}
		f.Reports["N1"] = Report{Rate: 10 << 20}
	}, `
busy: any 2 disks or 2 nodes may be lost; 2 shards are being moved or rebuilt
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
drain: 2, 0 waiting, 130.0 MiB at 10.0 MiB/s, 0 s
`},
	{"drained", func(f *Facts) {
		f.Disks[2].State = topology.DiskDraining
		delete(f.Shards.Held, "D3")
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
disk_drained warning: disk D3 of node n3 is drained and empty
  tarn disk remove D3
next tarn disk remove D3
`},
	{"rows are at risk", func(f *Facts) {
		spoil(f)
		f.Shards.Spare = tiering.Loss{}
		f.Shards.Classes = []repair.Class{
			{Spare: -1, Stripes: 1, Rows: 7, Bytes: 100},
			{Spare: 0, Stripes: 2, Rows: 20, Bytes: 2048},
			{Spare: 2, Stripes: 8, Rows: 100, Bytes: 1 << 20},
		}
		f.Shards.Unreadable = 1
	}, `
danger: ROWS CANNOT BE READ for now: 1 stripe has too many shards on unreachable disks; bring these disks back
if one more disk fails, up to 20 rows (2.0 KiB in 2 stripes) are lost
writing stops if one more voter fails
votes 2/3 n1
rows_out_of_reach danger: 7 rows (100 B in 1 stripe) cannot be read: ` +
		`too many of their disks are unreachable or lost; evict and remove none
  bring back disks and nodes, in any order: tarn disk list` + orRestore + `
rows_at_risk danger: 20 rows (2.0 KiB in 2 stripes) are lost if one more of their disks fails; ` +
		`change no other disk or node until they are rebuilt
  wait until they are rebuilt: tarn status
votes_short warning: 2 of 3 voters are up: if one more fails, nothing can be written
  start node n3 again, as it was; delete and initialize nothing
node_down warning: node n3 is down (it does not answer): its rows are read and written elsewhere
  start node n3 again
next start node n3 again
`},
	{"a node was left behind", func(f *Facts) { spoil(f); f.Recovered = f.Nodes[2].Since }, `
warning: any 1 disk or 1 node may be lost
if one more disk fails, nothing is lost
writing stops if one more voter fails
votes 2/3 n1
votes_short warning: 2 of 3 voters are up: if one more fails, nothing can be written
  start node n3 again, as it was; delete and initialize nothing
node_down warning: node n3 is down (it does not answer): its rows are read and written elsewhere
  run on the machine of node n3: tarn recover --rejoin --dir DIR, and start it again; ` +
		`if it will not come back: tarn node evict n3
next run on the machine of node n3: tarn recover --rejoin --dir DIR, and start it again; ` +
		`if it will not come back: tarn node evict n3
`},
	{"a node went down after a recovery", func(f *Facts) { spoil(f); f.Recovered = f.Nodes[2].Since.Add(-1) }, `
warning: any 1 disk or 1 node may be lost
if one more disk fails, nothing is lost
writing stops if one more voter fails
votes 2/3 n1
votes_short warning: 2 of 3 voters are up: if one more fails, nothing can be written
  start node n3 again, as it was; delete and initialize nothing
node_down warning: node n3 is down (it does not answer): its rows are read and written elsewhere
  start node n3 again; if it will not come back: tarn node evict n3
next start node n3 again; if it will not come back: tarn node evict n3
`},
	{"a node that was left behind was evicted", func(f *Facts) {
		f.Recovered = now.Add(-time.Hour)
		f.Nodes[2].State = topology.NodeLost
		f.Nodes[2].Since = now
		f.Votes = map[string]string{"N1": "leader"}
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing stops if node n1 fails, which has the only vote, or the node with the second copies
votes 1/1 n1
node_lost warning: node n3 was evicted: its shards are rebuilt on other nodes
  start node n3 again; if it is gone for good: tarn node evict N3
next start node n3 again; if it is gone for good: tarn node evict N3
`},
	{"a node was evicted and no other can take its shards", func(f *Facts) {
		evictNode(f)
		f.Shards.Unplaceable = map[string]int{"D3": 8}
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing stops if one more voter fails
votes 2/3 n1
votes_short warning: 2 of 3 voters are up: if one more fails, nothing can be written
  wait until the vote of the evicted node has gone to another one: tarn status
node_lost warning: node n3 was evicted (requested by an operator): its shards wait for a new node, ` +
		`because the others cannot take them
  let a new node join: tarn cluster token create; then: tarn node replace N3 NEW
disk_no_place warning: disk D3 of node n3 was evicted: its shards wait for a new disk, ` +
		`because the other disks cannot take them
  add a disk or a node: tarn disk add PATH; the disk itself may go into another node
next let a new node join: tarn cluster token create; then: tarn node replace N3 NEW
`},
	{"the shards of an evicted node are rebuilt", func(f *Facts) {
		evictNode(f)
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing stops if one more voter fails
votes 2/3 n1
votes_short warning: 2 of 3 voters are up: if one more fails, nothing can be written
  wait until the vote of the evicted node has gone to another one: tarn status
node_lost warning: node n3 was evicted (requested by an operator): its shards are rebuilt on other nodes
  wait until its shards are rebuilt; then: tarn node remove N3
next wait until its shards are rebuilt; then: tarn node remove N3
`},
	{"an evicted node holds nothing any more", func(f *Facts) {
		evictNode(f)
		delete(f.Shards.Held, "D3")
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing stops if one more voter fails
votes 2/3 n1
votes_short warning: 2 of 3 voters are up: if one more fails, nothing can be written
  wait until the vote of the evicted node has gone to another one: tarn status
node_lost warning: node n3 was evicted (requested by an operator), and its shards are on other nodes now
  tarn node remove N3
next tarn node remove N3
`},
	{"the authority is being replaced", func(f *Facts) { f.Rotating = true }, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
old_authority warning: the cluster has a new certificate authority, and still trusts the old authority
  give clients new certificates, then: tarn cluster rotate-authority --finish
next give clients new certificates, then: tarn cluster rotate-authority --finish
`},
	{
		"the master key is not saved",
		func(f *Facts) { f.Keys.Ring = crypt.Ring{Revision: 1, Wrapped: crypt.Wrapped{Master: "3bf9"}} }, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
key_not_saved warning: master key 3bf9 is not confirmed as saved; without it, neither disks nor backups can be read
  save a copy of the key outside the cluster, then run: tarn key confirm COPY
next save a copy of the key outside the cluster, then run: tarn key confirm COPY
`,
	},
	{"a node lacks the master key", func(f *Facts) {
		f.Keys.Nodes = map[string]catalog.NodeKeys{f.Nodes[0].ID: {Refused: 2, Problem: "no key"}}
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
key_ring_error warning: node n1 has a problem with the key ring: no key
  give the node access to that master key; then: tarn key status
next give the node access to that master key; then: tarn key status
`},
	{"schedules fail or are overdue", func(f *Facts) {
		f.Schedules = []wire.ScheduleState{
			{Schedule: wire.Schedule{Vault: "a", Every: time.Hour}, Since: now.Add(-time.Hour), Error: "not mounted"},
			{Schedule: wire.Schedule{Vault: "b", Every: time.Hour, Follow: true}, LastSuccess: now.Add(-3 * time.Hour)},
			{Schedule: wire.Schedule{Vault: "c", Every: time.Minute}, Since: now.Add(-5 * time.Minute)},
		}
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
backup_failed warning: the scheduled backup to vault a has failed; no run has succeeded for 1h0m0s
  tarn backup schedule list
backup_overdue warning: following vault b is overdue; no run has finished for 3h0m0s
  tarn backup schedule list
next tarn backup schedule list
`},
	{"replications fail or are behind", func(f *Facts) {
		f.Replications = []*syncstate.Replication{
			{
				Schema:     "a",
				SyncStatus: objdef.SyncStatus{Error: "no slot"},
				Tables:     []objdef.SyncTable{{State: objdef.SyncStopped}, {StaleSince: now}, {}},
			},
			{
				Schema:     "b",
				SyncStatus: objdef.SyncStatus{Lag: time.Hour, HeldBytes: 11 << 30},
				Heartbeat:  now,
				IsDown:     true,
			},
			{Schema: "c", SyncStatus: objdef.SyncStatus{Lag: time.Hour}, Heartbeat: now},
			{Schema: "d", SyncStatus: objdef.SyncStatus{Lag: time.Minute}, Heartbeat: now, IsDown: true},
		}
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
sync_failed warning: the replication into schema a has failed
  tarn sync status a
sync_stale warning: schema a has 2 stopped or stale tables
  tarn sync status a
sync_down warning: tarn sync is not running for schema b, which is 1h0m0s behind its source
  start tarn sync again; to end the replication: tarn sync drop
sync_held_log warning: the source of schema b retained 11.0 GiB of log when tarn sync stopped, and may retain more now
  tarn sync status b; to release the log and end the replication: tarn sync drop
sync_behind warning: schema c is 1h0m0s behind its source
  tarn sync status c
next tarn sync status a
`},
	{"jobs do not run", func(f *Facts) {
		f.IsForAdmin = true
		f.StoppedJobs = []StoppedJob{suspendedJob("webhook", "t", "is suspended", "tarn table resume t")}
		r := f.Reports["N2"]
		r.Panics = []string{"job change feed"}
		r.IsSafeMode = true
		f.Reports["N2"] = r
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
job_suspended warning: a webhook (t) is suspended
  tarn table resume t
node_panicked warning: work on node n2 has failed with a panic in the last hour: job change feed
  tarn query "SELECT name, node, error FROM system.jobs WHERE failures > 0"
safe_mode warning: node n2 is in safe mode, so its share of the users' jobs does not run
  restart the node without --safe-mode
next tarn table resume t
`},
	{"a node is not ready", func(f *Facts) {
		r := f.Reports["N2"]
		r.Unready = "it catches up"
		f.Reports["N2"] = r
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
node_unready warning: node n2 is running but not ready (it catches up)
  wait until it has caught up; if it does not, read the log of node n2
next wait until it has caught up; if it does not, read the log of node n2
`},
	{"what was found is rebuilt, and something else is being rebuilt", func(f *Facts) {
		report(f, "N2", func(d *DiskReport) { d.Scrub = wire.Scrub{LastBad: 1, LastUnrecoverable: 1} })
		// another one
		f.Shards.Pending = []repair.PendingShards{{
			Disk:   "D2",
			Kind:   repair.Rebuild,
			Spare:  2,
			Shards: 1,
			Bytes:  10 << 20,
		}}
	}, `
busy: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
rebuild: 1, 0 waiting, 10.0 MiB at 0 B/s, 0 s
`},
	{"disks in doubt", func(f *Facts) {
		report(f, "N1", func(d *DiskReport) { d.Reason = "fsync failed" })
		report(f, "N2", func(d *DiskReport) { d.Free = 10 << 30; d.Scrub = wire.Scrub{LastBad: 3, Damaged: 1} })
		f.Shards.Held["D2"] = repair.Held{Slots: 8, Bytes: 80 << 30}
		report(f, "N3", func(d *DiskReport) {
			d.Scrub = wire.Scrub{
				Running:          true,
				Started:          now.Add(-time.Minute),
				Bytes:            60 << 20,
				Left:             5 << 20,
				Bad:              2,
				BadUnrecoverable: 1,
				Damaged:          2,
				Unrecoverable:    1,
			}
		})
		f.Shards.Quarantined = 1
		f.Shards.Pending = []repair.PendingShards{{
			Disk:   "D2",
			Kind:   repair.Rebuild,
			Spare:  1,
			Shards: 1,
			Bytes:  10 << 20,
		}}
	}, `
danger: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
rebuild: 1, 0 waiting, 10.0 MiB at 0 B/s, 0 s
scrub: 1, 0 waiting, 5.0 MiB at 1.0 MiB/s, 5 s
disk_bad danger: disk D3 of node n3 has 2 shards that are damaged or missing, and 1 of them cannot be rebuilt now
  bring back disks and nodes that are down: tarn disk list` + orRestore + `
disk_suspect warning: disk D1 of node n1 failed or stalled (fsync failed): it is read, but accepts no new data
  check dmesg; if the disk is fine, restart its node; otherwise: tarn disk replace D1 PATH
disk_bad warning: disk D2 of node n2 has 1 shard that is damaged or missing, and being rebuilt
  wait; if that happens again: tarn disk replace D2 PATH
disk_filling warning: disk D2 of node n2 is 90% full: 10.0 GiB of 100.0 GiB are free
  add a disk: tarn disk add PATH --node n2; or drop tables; ` +
		wire.ExpireHint + `
shards_quarantined warning: 1 shard was quarantined, because rebuilding failed, and would fail again
  fix the reason; then: tarn stripe retry
next bring back disks and nodes that are down: tarn disk list` + orRestore + `
`},
	{"nobody leads, and the rest", func(f *Facts) {
		f.Votes["N1"] = "voter"
		f.Held["N2"] = "too many would be evicted at once"
		f.Nodes[2].State = topology.NodeLost
		f.Disks[2].State = topology.DiskLost
		f.Disks[2].LostWithNode = true
		f.Disks[1].State = topology.DiskDown
		f.Disks[1].Reason = "it was not there when its node started"
		f.Reports["N1"] = Report{Backlog: 1500, Evictions: []PendingEviction{{Disk: "D2", Seconds: 724}}}
		f.Shards.Missing = 1
		f.Shards.Pending = []repair.PendingShards{{
			Disk:   "D2",
			Kind:   repair.Rebuild,
			Spare:  1,
			Shards: 1,
			Bytes:  10 << 20,
		}}
	}, `
danger: any 2 disks or 2 nodes may be lost; 1 shard is being moved or rebuilt
if one more disk fails, nothing is lost
writing stopped: 2 of 3 voters are needed
votes 1/3 
rebuild: 1, 1 waiting, 10.0 MiB at 0 B/s, 0 s
merge: 1500, 0 waiting, 0 B at 0 B/s, 0 s
no_leader danger: there is no known leader: nothing can be written until a majority of the voters (2 of 3) is connected
  start node n2 or n3 again, as it was; delete and initialize nothing
node_held warning: node n2 seems to be down, but is not marked as down: too many would be evicted at once
  check the network first; then: tarn node list
node_lost warning: node n3 was evicted: its shards are rebuilt on other nodes
  start node n3 again; if it is gone for good: tarn node evict N3
disk_down warning: disk D2 of node n2 is down (it was not there when its node started): ` +
		`it is evicted in 12m4s unless it comes back
  mount it and restart its node; if it will not come back: tarn disk replace D2 PATH
merge_backlog warning: 1500 fresh segments wait to be merged: writers are slowed down, and rejected at 2048
  append larger batches, or raise the flush interval: tarn table alter TABLE set flush-interval=200ms
next start node n2 or n3 again, as it was; delete and initialize nothing
`},
	{"merges wait for room", func(f *Facts) {
		r := f.Reports["N2"]
		r.Backlog = 2048
		r.Disks = []DiskReport{{ID: "D2", Space: withFreeGiB(9), Fill: tiering.FillNoMerges}}
		f.Shards.Held["D2"] = repair.Held{Slots: 8, Bytes: 80 << 30}
		f.Reports["N2"] = r
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
merge: 2048, 0 waiting, 0 B at 0 B/s, 0 s
disk_filling warning: disk D2 of node n2 is 91% full: 9.0 GiB of 100.0 GiB are free
  add a disk: tarn disk add PATH --node n2; or drop tables; ` +
		wire.ExpireHint + `
merge_backlog warning: 2048 fresh segments wait to be merged: writers are slowed down, and rejected at 2048
  free disk space first, because some disks are too full for merges: add a disk or a node; ` +
		wire.ExpireHint + `
next add a disk: tarn disk add PATH --node n2; or drop tables; ` +
		wire.ExpireHint + `
`},
	{"two of three nodes are silent", func(f *Facts) { delete(f.Reports, "N1"); delete(f.Reports, "N2") }, `
danger: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing stopped: 2 of 3 voters are needed
votes 1/3 n1
votes_short danger: 1 of 3 voters are up, which is no majority: nothing can be written until 2 are
  start node n1 or n2 again, as it was; delete and initialize nothing
node_silent warning: node n1 did not answer within two seconds and counts as unreachable
  if node n1 has stopped, start it again; otherwise check its network and its log
node_silent warning: node n2 did not answer within two seconds and counts as unreachable
  if node n2 has stopped, start it again; otherwise check its network and its log
next start node n1 or n2 again, as it was; delete and initialize nothing
`},
	{"a node is silent", func(f *Facts) { delete(f.Reports, "N2") }, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing stops if one more voter fails
votes 2/3 n1
votes_short warning: 2 of 3 voters are up: if one more fails, nothing can be written
  start node n2 again, as it was; delete and initialize nothing
node_silent warning: node n2 did not answer within two seconds and counts as unreachable
  if node n2 has stopped, start it again; otherwise check its network and its log
next if node n2 has stopped, start it again; otherwise check its network and its log
`},
	{"a link is down", func(f *Facts) {
		r := f.Reports["N2"]
		r.BrokenLinks = []BrokenLink{{Node: "N1"}}
		f.Reports["N2"] = r
		f.node("N1").Address = "10.0.0.1:7460"
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing may stop if one voter fails, because a link between voters is down
votes 3/3 n1
link_down warning: node n2 cannot call n1
  check the routes and firewalls from n2 to 10.0.0.1:7460; correct a wrong address with --advertise
next check the routes and firewalls from n2 to 10.0.0.1:7460; correct a wrong address with --advertise
`},
	{"only old versions are affected", func(f *Facts) {
		f.Shards.Spare = tiering.Loss{}
		f.Shards.Classes = []repair.Class{
			{Spare: -1, Stripes: 1, Bytes: 100},
			{Spare: 0, Stripes: 2, Bytes: 2048},
			{Spare: 2, Stripes: 8, Rows: 100, Bytes: 1 << 20},
		}
		f.Shards.Unreadable = 1
	}, `
warning: older versions of tables cannot be read: 1 stripe has too many shards on lost or unreachable disks
if one more disk fails, only older versions of tables lose rows
writing goes on if any 1 node fails
votes 3/3 n1
rows_out_of_reach warning: older versions of tables cannot be read (100 B in 1 stripe); the newest ones are complete
  bring back disks and nodes if you need these versions: tarn disk list
next bring back disks and nodes if you need these versions: tarn disk list
`},
	{"a disk that is replaced has failed", func(f *Facts) {
		f.Disks[1].State = topology.DiskDown
		f.Disks[1].Reason = "input/output error"
		f.Disks[1].ReplacedBy = "D3"
		report(f, "N2", func(d *DiskReport) { d.Reason = "input/output error"; d.Scrub = wire.Scrub{Damaged: 4} })
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
disk_down warning: disk D2 of node n2 is down (input/output error): its shards are rebuilt on disk D3
  wait until it is empty; then: tarn disk remove D2
next wait until it is empty; then: tarn disk remove D2
`},
	{"a node was started with another tier", func(f *Facts) {
		f.Disks[0].Tier = "cold"
		f.Disks[1].Tier = "hot"
		report(f, "N1", func(d *DiskReport) { d.Tier = "cold" })
		report(f, "N2", func(d *DiskReport) { d.Path = "/mnt/b"; d.Tier = "cold" })
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
disk_tier warning: disk D2 of node n2 is of tier hot, although its node was started with --disk /mnt/b,tier=cold
  start the node without that tier; or change the disk's tier: tarn disk alter D2 tier=cold
next start the node without that tier; or change the disk's tier: tarn disk alter D2 tier=cold
`},
	{"a node was copied", func(f *Facts) {
		f.Reports["N1"] = Report{Copies: map[string]string{"N3": "10.0.0.9:7460"}}
	}, `
danger: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
node_copied danger: a copy of node n3 runs at 10.0.0.9:7460, with the same identity: ` +
		`it takes the place of the node when that stops, and rows may be missing then
  stop the node at 10.0.0.9:7460 and delete its directory; a new node needs an empty one: tarn cluster token create
next stop the node at 10.0.0.9:7460 and delete its directory; a new node needs an empty one: tarn cluster token create
`},
	{"a manifest is lost", func(f *Facts) { f.Reports["N1"] = Report{LostManifests: 2} }, `
danger: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
manifest_lost danger: node n1 has no intact copy of 2 catalog manifests: it writes no checkpoints, ` +
		`and may stop at any time
  start the other nodes, which have copies; on a single node, make a backup before any restart
next start the other nodes, which have copies; on a single node, make a backup before any restart
`},
	{"a majority has outvoted a catalog", func(f *Facts) {
		f.Reports["N1"] = Report{Mismatches: []replica.Mismatch{{Node: "N3", Index: 9, IsOutvoted: true}}}
		f.Reports["N3"] = Report{Mismatches: []replica.Mismatch{{Node: "N2", Index: 9}}}
	}, `
danger: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
replica_diverged danger: the catalog of node n3 differs from that of a majority of the voters, ` +
		`so the node stops until it is rebuilt; the rows on its disks are kept
  stop node n3 if it still runs; then ` + rejoinN3 + `
next stop node n3 if it still runs; then ` + rejoinN3 + `
`},
	{"two catalogs differ", func(f *Facts) {
		f.Reports["N1"] = Report{Mismatches: []replica.Mismatch{{Node: "N3", Index: 9}}}
		f.Reports["N3"] = Report{Mismatches: []replica.Mismatch{{Node: "N1", Index: 9}}}
	}, `
danger: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
replicas_differ danger: the catalogs of nodes n1 and n3 differ at log entry 9; ` +
		`both go on, because no majority of three or more voters shows which is right
  if this lasts, make a backup, and check that the leader has the right tables; then stop node n3, ` + rejoinN3 + `
next if this lasts, make a backup, and check that the leader has the right tables; then stop node n3, ` + rejoinN3 + `
`},
	{"a node has stopped comparing", func(f *Facts) {
		f.Reports["N1"] = Report{Uncompared: maxUncompared}
		f.Reports["N3"] = Report{Uncompared: maxUncompared + time.Second}
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
replica_uncompared warning: node n3 has not compared its catalog with a voter for more than 5 minutes, ` +
		`so a divergence would go unnoticed
  check that node n3 reaches the voters, and keeps up with them: tarn node list; ` +
		`otherwise restart it, and then the voters one by one
next check that node n3 reaches the voters, and keeps up with them: tarn node list; ` +
		`otherwise restart it, and then the voters one by one
`},
	{"the only vote", func(f *Facts) {
		f.Nodes = f.Nodes[:2]
		f.Disks = f.Disks[:2]
		f.Votes = map[string]string{"N1": "leader"}
	}, `
ok: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing stops if node n1 fails, which has the only vote, or the node with the second copies
votes 1/1 n1
`},
	{"shards are quarantined", func(f *Facts) {
		f.Shards.Quarantined = 100
		reason := "no sources: disk D1: input/output error\ndisk D2: input/output error"
		f.Shards.QuarantinedShards = []repair.QuarantinedShard{{
			Quarantined: topology.Quarantined{Reason: reason},
			Stripe:      base.NewSegmentID(3, 7),
			Disk:        "D2",
		}}
	}, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
shards_quarantined warning: 100 shards were quarantined, because rebuilding failed, and would fail again. ` +
		`The first one, of stripe 00000003-00000007: no sources: disk D1: input/output error…
  fix the reason (tarn stripe show 00000003-00000007); then: tarn stripe retry
next fix the reason (tarn stripe show 00000003-00000007); then: tarn stripe retry
`},
	{"the time of the catalog is ahead", func(f *Facts) { f.Ahead = 365 * 24 * time.Hour }, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
catalog_clock warning: the time of the catalog is 8760h0m0s ahead of the clocks: ` +
		`until then new versions get the wrong time, and old ones do not expire
  check the clocks (date, on each machine); then: tarn cluster clock --set
next check the clocks (date, on each machine); then: tarn cluster clock --set
`},
	{"the time has leapt", func(f *Facts) { f.LeapFrom = time.Date(2016, 3, 1, 0, 0, 0, 0, time.UTC) }, `
warning: any 2 disks or 2 nodes may be lost
if one more disk fails, nothing is lost
writing goes on if any 1 node fails
votes 3/3 n1
clock_leap warning: the time has leapt by over a month after 2016-03-01: ` +
		`nothing expires and no task runs until it is confirmed
  check the clocks (date, on each machine); then: tarn cluster clock --set
next check the clocks (date, on each machine); then: tarn cluster clock --set
`},
	{"a node alone", func(f *Facts) {
		f.Nodes = f.Nodes[:1]
		f.Votes = map[string]string{"N1": "leader"}
		f.Shards.Spare.Nodes = 0
		for _, d := range f.Disks {
			d.Node = "N1"
		}
	}, `
ok: any 2 disks may be lost, but not a node
if one more disk fails, nothing is lost
writing stops if the disk of --dir fails; then rebuild the catalog from the others: tarn recover --from-disks
votes 1/1 n1
`},
}

// TestWords compares the texts for many states of a cluster.
// A voter that is far behind would copy the catalog of a wrong leader, and outvote the right one with it.
func TestMismatchWithAnAbsentVoter(t *testing.T) {
	f := healthy()
	f.Nodes[1].State = topology.NodeDown
	next := f.undecidedMismatch(f.Nodes[0], f.Nodes[2], 9).Next
	if !strings.HasPrefix(next, "check the leader's tables") || !strings.Contains(next, "then start node n2") {
		t.Errorf("the advice is %q; want to check the leader before n2 starts", next)
	}
}

func TestWords(t *testing.T) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			f := healthy()
			c.change(&f)
			if got := render(Of(f)); got != strings.TrimLeft(c.want, "\n") {
				t.Errorf("got\n%s\nwant%s", got, c.want)
			}
		})
	}
}

func render(h wire.Health) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s\n%s\nwriting %s\nvotes %d/%d %s\n",
		h.Level, h.Summary, h.NextLoss, h.Writing, h.Votes.Up, h.Votes.Voters, h.Votes.Leader)
	for _, w := range h.Work {
		fmt.Fprintf(&b, "%s: %d, %d waiting, %s at %s/s, %d s\n",
			w.Kind, w.Count, w.Waiting, bytesize.Format(w.Bytes), bytesize.Format(w.Rate), w.Seconds)
	}
	for _, p := range h.Problems {
		fmt.Fprintf(&b, "%s %s: %s\n  %s\n", p.Code, p.Level, p.Text, p.Next)
	}
	if h.Next != "" {
		fmt.Fprintf(&b, "next %s\n", h.Next)
	}
	return b.String()
}

// TestQuarantinedItems expects stripe, slot, disk, node and reason of quarantined shards.
func TestQuarantinedItems(t *testing.T) {
	f := healthy()
	f.Shards.Quarantined = 1
	f.Shards.QuarantinedShards = []repair.QuarantinedShard{{
		Quarantined: topology.Quarantined{Slot: 2, Reason: "no sources", Since: now},
		Stripe:      base.NewSegmentID(3, 7),
		Disk:        "D2",
	}}
	want := wire.QuarantinedShard{
		Stripe: "00000003-00000007",
		Slot:   2,
		Disk:   "D2",
		Node:   "n2",
		Reason: "no sources",
		Since:  now,
	}
	if h := Of(f); len(h.QuarantinedShards) != 1 || h.QuarantinedShards[0] != want {
		t.Errorf("got %+v; want %+v", h.QuarantinedShards, want)
	}
}

// TestSince expects no time for what the catalog has not noticed: the time since when a node is up is
// not that since when it is silent.
func TestSince(t *testing.T) {
	f := healthy()
	f.Nodes[1].Since = now.Add(-12 * time.Minute)
	f.Disks[0].Since = now.Add(-12 * time.Minute)
	delete(f.Reports, "N2")
	report(&f, "N1", func(d *DiskReport) { d.Reason = "it does not return" })
	for _, p := range Of(f).Problems {
		if !p.Since.IsZero() {
			t.Errorf("%s since %v; want no time", p.Text, p.Since)
		}
	}
	spoil(&f)
	p := Of(f).Problems
	if !slices.ContainsFunc(p, func(p wire.Problem) bool { return p.Since.Equal(now.Add(-time.Minute)) }) {
		t.Errorf("got %+v; want a node that is down for a minute", p)
	}
}

// TestCodes expects that each code occurs in a test case and in docs/reference/health.md.
func TestCodes(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/health.md")
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, c := range slices.Concat(cases, problemCases) {
		f := healthy()
		c.change(&f)
		for _, p := range Of(f).Problems {
			seen[p.Code] = true
		}
	}
	for _, check := range Checks {
		code := check.Code
		if !seen[code] {
			t.Errorf("no case has the problem %s", code)
		}
		if !strings.Contains(string(page), "| `"+code+"` |") {
			t.Errorf("docs/reference/health.md says nothing of %s", code)
		}
	}
	if len(seen) != len(Checks) {
		t.Errorf("got problems %v; the list of codes has %v", seen, Checks)
	}
}

// TestRemainingText checks the text for shards that still have to leave a disk or node.
func TestRemainingText(t *testing.T) {
	for _, c := range []struct {
		held   repair.Held
		leaves bool
		rate   int64
		want   string
	}{
		{
			repair.Held{Slots: 3, Bytes: 3 << 30},
			false,
			0,
			"disk D1 is not empty yet, with 3.0 GiB that are not being moved",
		},
		{
			repair.Held{Slots: 1, Bytes: 3 << 30},
			true,
			100 << 20,
			"disk D1 is not empty yet, with 3.0 GiB left to move: about 31s at 100.0 MiB/s",
		},
		{
			repair.Held{Slots: 1, Bytes: 5},
			true,
			0,
			"disk D1 is not empty yet, with 5 B left to move: nothing has moved for a minute",
		},
		{
			repair.Held{Slots: 1}, true, 0,
			"disk D1 is not empty yet, with 0 B left to move: the last shards are being moved",
		},
	} {
		if got := RemainingText("disk D1", c.held, c.leaves, c.rate); got != c.want {
			t.Errorf("got %q; want %q", got, c.want)
		}
	}
}

func TestRepairProgress(t *testing.T) {
	f := healthy()
	f.Reports["N1"] = Report{Node: "N1", Rebuilt: 30}
	f.Reports["N2"] = Report{Node: "N2", Rebuilt: 10}
	if got := Of(f).Repair; got != nil {
		t.Errorf("without a repair: %+v", got)
	}
	f.Shards.Pending = []repair.PendingShards{
		{Disk: "D2", Kind: repair.Rebuild, Shards: 1, Bytes: 50},
		{Disk: "D3", Kind: repair.Drain, Shards: 1, Bytes: 10},
	}
	if got := Of(f).Repair; got == nil || *got != (wire.RepairProgress{Done: 40, Total: 100}) {
		t.Errorf("got %+v, want 40 of 100 bytes", got)
	}
}

const rejoinN3 = "run on the machine of node n3: tarn recover --rejoin --dir DIR, and start it again"
