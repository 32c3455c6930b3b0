package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
)

const (
	// manyFreshSegments is half the number of unmerged segments at which a table rejects writes.
	manyFreshSegments = 1024
	// maxScrubAge is about twice the interval of scrubs.
	maxScrubAge = 30 * day

	day = 24 * time.Hour
)

// problems returns all health problems of the cluster, the worst first.
func (f Facts) problems() []wire.Problem {
	all := slices.Concat(
		f.rows(), f.links(), f.agreement(), f.directories(), f.writes(), f.nodes(), f.copied(), f.disks(),
		f.quarantined(), f.merges(), f.manifests(), f.calls(), f.elections(), f.nodeClocks(), f.clock(), f.clockLeap(),
		f.certificates(), f.authority(),
		f.keys(), f.damagedBackups(), f.damagedArchives(), f.schedules(), f.restores(), f.standby(), f.replications(),
		f.replicas(), f.uncompared(), f.rejectedRecords(), f.jobs(), f.maintenance(), f.zones(), f.leases(),
		f.quotas(), f.definitions(), f.secondNode(), f.secondCopy(),
	)
	slices.SortStableFunc(all, func(a, b wire.Problem) int { return cmp.Compare(rank(a.Level), rank(b.Level)) })
	return all
}

// manifests returns a problem for each node that will stop when it needs a page of a lost manifest.
func (f Facts) manifests() (all []wire.Problem) {
	for _, n := range f.Nodes {
		if lost := f.Reports[n.ID].LostManifests; lost > 0 {
			all = append(all, wire.Problem{Code: ManifestLost, Level: wire.LevelDanger, Node: n.Name,
				Text: fmt.Sprintf(
					"node %s has no intact copy of %s: it writes no checkpoints, and may stop at any time",
					n.Name, fault.Count(lost, "catalog manifest")),
				Next: "start the other nodes, which have copies; on a single node, make a backup before any restart"})
		}
	}
	return all
}

// authority returns a health warning while a certificate authority rotation is unfinished.
func (f Facts) authority() []wire.Problem {
	if !f.Rotating {
		return nil
	}
	return []wire.Problem{{Code: OldAuthority, Level: wire.LevelWarning,
		Text: "the cluster has a new certificate authority, and still trusts the old authority",
		Next: "give clients new certificates, then: tarn cluster rotate-authority --finish"}}
}

// keys returns the problems of encryption at rest.
func (f Facts) keys() (all []wire.Problem) {
	if err := f.Keys.CheckSaved(f.Keys.Ring); err != nil {
		all = append(all, wire.Problem{
			Code:  KeyNotSaved,
			Level: wire.LevelWarning,
			Text:  fault.FromError(err).Message,
			Next:  fault.FromError(err).Hint,
		})
	}
	for _, n := range f.Nodes {
		if note := f.Keys.Nodes[n.ID]; note.Problem != "" && n.State == topology.NodeUp {
			all = append(all, wire.Problem{Code: KeyRingError, Level: wire.LevelWarning, Node: n.Name,
				Text: fmt.Sprintf("node %s has a problem with the key ring: %s", n.Name, note.Problem),
				Next: "give the node access to that master key; then: tarn key status"})
		}
	}
	return all
}

func rank(level string) int {
	if level == wire.LevelDanger {
		return 0
	}
	return 1
}

// consequences are the codes of health problems that are symptoms of another problem, and end when that is fixed.
var consequences = []string{RowsOutOfReach, RowsAtRisk, CommitsAtRisk, VotesShort, ShardsQuarantined, WritesFailing}

// causes are the codes of health problems that are usually the root cause of others, the most urgent first.
var causes = []string{
	ReplicaDiverged, LinkDown, NodeDown, NodeSilent, NodeHeld, NodeLost, DiskDown, DiskSuspect, NodeUnready,
}

// next returns the command that the operator should run first. It addresses the cause of the worst health problem.
func next(problems []wire.Problem) string {
	if len(problems) == 0 {
		return ""
	}
	if slices.Contains(consequences, problems[0].Code) && !stopsWriting(problems[0]) {
		for _, cause := range causes {
			for _, p := range problems {
				if p.Code == cause {
					return p.Next
				}
			}
		}
	}
	return problems[0].Next
}

// stopsWriting reports whether a problem is a lost Raft quorum. That problem names all nodes to start.
func stopsWriting(p wire.Problem) bool { return p.Code == VotesShort && p.Level == wire.LevelDanger }

// orRestore ends the advice for rows that may be lost for good.
const orRestore = "; if none is away, find the tables with tarn segment verify TABLE, and restore each: " +
	"tarn backup restore VAULT --table TABLE --as NAME"

// rows returns health problems for rows that cannot be read, or that one more disk failure would destroy although the
// cluster has redundant disks. Unreadable old table versions are only a warning.
func (f Facts) rows() (all []wire.Problem) {
	for _, c := range f.Shards.Classes {
		switch {
		case c.Spare < 0 && c.Rows == 0:
			all = append(all, wire.Problem{Code: RowsOutOfReach, Level: wire.LevelWarning,
				Text: fmt.Sprintf("older versions of tables cannot be read (%s in %s); the newest ones are complete",
					bytesize.Format(c.Bytes),
					count(int64(c.Stripes), "stripe", "stripes")),
				Next: "bring back disks and nodes if you need these versions: tarn disk list"})
		case c.Spare < 0:
			all = append(all, wire.Problem{Code: RowsOutOfReach, Level: wire.LevelDanger,
				Text: amount(c) +
					" cannot be read: too many of their disks are unreachable or lost; evict and remove none",
				Next: "bring back disks and nodes, in any order: tarn disk list" + orRestore})
		case c.Spare == 0 && c.Rows > 0 && f.redundant():
			all = append(all, wire.Problem{Code: RowsAtRisk, Level: wire.LevelDanger,
				Text: amount(c) +
					" are lost if one more of their disks fails; change no other disk or node until they are rebuilt",
				Next: "wait until they are rebuilt: tarn status"})
		}
	}
	return all
}

// redundant reports whether any tier has two disks, so that rows could survive a disk failure. Otherwise there is
// nothing to repair.
func (f Facts) redundant() bool {
	disks := map[string]int{}
	for _, d := range f.Disks {
		if d.State != topology.DiskLost {
			disks[d.Tier]++
		}
		if disks[d.Tier] > 1 {
			return true
		}
	}
	return false
}

func amount(c repair.Class) string {
	return fmt.Sprintf(
		"%s (%s in %s)", count(c.Rows, "row", "rows"), bytesize.Format(c.Bytes),
		count(int64(c.Stripes), "stripe", "stripes"),
	)
}

// losesRows reports whether rows of current table versions cannot be read.
func (f Facts) losesRows() bool {
	return slices.ContainsFunc(f.Shards.Classes, func(c repair.Class) bool { return c.Spare < 0 && c.Rows > 0 })
}

// agreement returns a problem if the Raft quorum is lost, or would be lost with one more node failure.
func (f Facts) agreement() (all []wire.Problem) {
	v := f.votes()
	next := "check the network between the nodes: tarn node list"
	if slices.ContainsFunc(f.Nodes, func(n *topology.Node) bool { return n.LockedOut() && f.Votes[n.ID] != "" }) {
		next = "wait until the vote of the evicted node has gone to another one: tarn status"
	}
	if away := f.votersAway(); len(away) > 0 {
		next = "start node " + strings.Join(away, " or ") + " again, as it was; delete and initialize nothing"
	}
	if links := f.links(); len(links) > 0 {
		next = links[0].Next
	}
	if i := slices.IndexFunc(f.Nodes, f.hasDiverged); i >= 0 && v.Up > v.Voters/2 {
		next = rejoin(f.Nodes[i])
	}

	switch majority := v.Voters/2 + 1; {
	case v.Leader == "":
		all = append(all, wire.Problem{Code: NoLeader, Level: wire.LevelDanger, Next: next,
			Text: fmt.Sprintf("there is no known leader: nothing can be written until a majority of the voters (%d "+
				"of %d) is connected", majority, v.Voters)})
	case v.Up < majority:
		all = append(all, wire.Problem{Code: VotesShort, Level: wire.LevelDanger, Next: next,
			Text: fmt.Sprintf("%d of %d voters are up, which is no majority: nothing can be written until %d are",
				v.Up, v.Voters, majority)})
	case v.Voters > 1 && v.Up == majority:
		all = append(all, wire.Problem{Code: VotesShort, Level: wire.LevelWarning, Next: next,
			Text: fmt.Sprintf("%d of %d voters are up: if one more fails, nothing can be written", v.Up, v.Voters)})
	}

	return all
}

// nodes returns the health problems of nodes that are down, evicted, unresponsive or not ready. Only down and evicted
// nodes have a start time for their problem.
func (f Facts) nodes() (all []wire.Problem) {
	for _, n := range f.Nodes {
		p := wire.Problem{Level: wire.LevelWarning, Node: n.Name}
		report, reported := f.Reports[n.ID]
		switch {
		case f.hasDiverged(n):
			continue // starting it again would not help; see replicas
		case n.State == topology.NodeDown && n.InMaintenance(f.Now):
			p.Code = NodeDown
			p.Since = n.Since
			p.Text = fmt.Sprintf(
				"node %s is down for maintenance: its rows are read and written elsewhere, and are not rebuilt", n.Name,
			)
			p.Next = f.restart(n) + "; then: tarn node maintenance " + n.Name + " --end"
		case n.State == topology.NodeDown:
			p.Code = NodeDown
			p.Since = n.Since
			p.Text = fmt.Sprintf("node %s is down%s: its rows are read and written elsewhere",
				n.Name, because(n.Reason))
			p.Next = f.restart(n)
			if !f.losesRows() { // otherwise its disks may be needed
				p.Next += "; if it will not come back: tarn node evict " + n.Name
			}
		case n.State == topology.NodeLost:
			p.Code = NodeLost
			p.Since = n.Since
			p.Text = fmt.Sprintf("node %s was evicted%s: its shards are rebuilt on other nodes",
				n.Name, because(n.Reason))
			p.Next = f.restart(n) + "; if it is gone for good: tarn node evict " + n.ID
			if n.LockedOut() {
				f.lockedOut(n, &p)
			}
		case f.Held[n.ID] != "":
			p.Code = NodeHeld
			p.Text = fmt.Sprintf("node %s seems to be down, but is not marked as down: %s", n.Name, f.Held[n.ID])
			p.Next = "check the network first; then: tarn node list"
		case !reported && f.isRunning(n):
			continue // see links
		case !reported:
			p.Code = NodeSilent
			p.Text = fmt.Sprintf("node %s did not answer within two seconds and counts as unreachable", n.Name)
			p.Next = fmt.Sprintf("if node %s has stopped, start it again; otherwise check its network and its log",
				n.Name)
		case report.Unready != "":
			p.Code = NodeUnready
			p.Text = fmt.Sprintf("node %s is running but not ready%s", n.Name, because(report.Unready))
			p.Next = fmt.Sprintf("wait until it has caught up; if it does not, read the log of node %s", n.Name)
		default:
			continue
		}
		all = append(all, p)
	}

	return all
}

// lockedOut fills in the problem text for a node that an operator has evicted. The node can be removed only after its
// shards have moved, and a cluster of three may have no other node for them.
func (f Facts) lockedOut(n *topology.Node, p *wire.Problem) {
	held := 0
	unplaceable := 0
	for _, d := range f.Disks {
		if d.Node == n.ID {
			held += f.Shards.Held[d.ID].Slots
			unplaceable += f.Shards.Unplaceable[d.ID]
		}
	}

	remove := "tarn node remove " + n.ID
	switch {
	case unplaceable > 0:
		p.Text = fmt.Sprintf(
			"node %s was evicted%s: its shards wait for a new node, because the others cannot take them",
			n.Name, because(n.Reason))
		p.Next = "let a new node join: tarn cluster token create; then: tarn node replace " + n.ID + " NEW"
	case held > 0:
		p.Next = "wait until its shards are rebuilt; then: " + remove
	default:
		p.Text = fmt.Sprintf("node %s was evicted%s, and its shards are on other nodes now", n.Name, because(n.Reason))
		p.Next = remove
	}
}

// copied returns a health problem for each node whose identity a second process uses, as after copying its directory.
// That process takes over when the original stops.
func (f Facts) copied() (all []wire.Problem) {
	for _, n := range f.Nodes {
		at := ""
		for _, r := range f.Reports {
			at = max(at, r.Copies[n.ID])
		}
		if at != "" {
			all = append(all, wire.Problem{Code: NodeCopied, Level: wire.LevelDanger, Node: n.Name,
				Text: fmt.Sprintf("a copy of node %s runs at %s, with the same identity: "+
					"it takes the place of the node when that stops, and rows may be missing then", n.Name, at),
				Next: fmt.Sprintf(
					"stop the node at %s and delete its directory; "+
						"a new node needs an empty one: tarn cluster token create",
					at)})
		}
	}
	return all
}

// restart returns the advice for bringing a node back. A node that missed a catalog recovery has an outdated catalog,
// and must rejoin.
func (f Facts) restart(n *topology.Node) string {
	if !f.Recovered.IsZero() && !n.Since.After(f.Recovered) {
		return rejoin(n)
	}
	return fmt.Sprintf("start node %s again", n.Name)
}

func (f Facts) disks() (all []wire.Problem) {
	for _, d := range f.Disks {
		report, _ := f.report(d)
		for _, p := range []wire.Problem{
			f.stateOf(d, report), badOf(d, report), f.fillOf(d, report), tierOf(d, report), f.scrubOf(d, report),
		} {
			if p.Code == "" {
				continue
			}
			p.Node = f.nodeOf(d.ID)
			p.Disk = d.ID
			p.Level = cmp.Or(p.Level, wire.LevelWarning)
			p.Text = fmt.Sprintf("disk %s of node %s %s", d.ID, p.Node, p.Text)
			all = append(all, p)
		}
	}
	return all
}

func (f Facts) report(d *topology.Disk) (DiskReport, bool) {
	for _, r := range f.Reports[d.Node].Disks {
		if r.ID == d.ID {
			return r, true
		}
	}
	return DiskReport{}, false
}

// stateOf returns the health problem for a disk that is slow, failed, down, evicted or drained, if any.
func (f Facts) stateOf(d *topology.Disk, report DiskReport) wire.Problem {
	why := because(cmp.Or(report.Reason, d.Reason))
	switch {
	case f.Shards.Unplaceable[d.ID] > 0:
		return f.noPlace(d)
	case d.Leaves() && f.Shards.Held[d.ID].Slots == 0:
		return wire.Problem{Code: DiskDrained, Text: "is drained and empty", Next: "tarn disk remove " + d.ID}
	case d.State == topology.DiskLost && !d.LostWithNode:
		return f.evicted(d)
	case d.Leaves():
		return leaving(d, why)
	case d.State == topology.DiskUp && report.Slow:
		return wire.Problem{Code: DiskSuspect, Text: "is slower than other disks" + why + ": it is used last",
			Next: "check dmesg and other users of the disk; to remove it: tarn disk drain " + d.ID}
	case d.State == topology.DiskSuspect, d.State == topology.DiskUp && report.Reason != "":
		return wire.Problem{
			Code:  DiskSuspect,
			Since: sinceFailure(d),
			Text:  "failed or stalled" + why + ": it is read, but accepts no new data",
			Next:  "check dmesg; if the disk is fine, restart its node; otherwise: tarn disk replace " + d.ID + " PATH",
		}
	case d.State == topology.DiskDown:
		return wire.Problem{Code: DiskDown, Since: d.Since, Text: "is down" + because(d.Reason) + f.evictionOf(d.ID),
			Next: "mount it and restart its node; if it will not come back: tarn disk replace " + d.ID + " PATH"}
	}

	return wire.Problem{}
}

// noPlace returns the health problem for a disk that cannot be emptied, because its placement groups have no other disk
// to use.
func (f Facts) noPlace(d *topology.Disk) wire.Problem {
	ofTier := ""
	withTier := ""
	if slices.Index(disktier.Names, d.Tier) > 0 {
		ofTier = " of tier " + d.Tier
		withTier = ",tier=" + d.Tier
	}
	state := "cannot be emptied"
	if d.State == topology.DiskLost {
		state = "was evicted"
	}
	return wire.Problem{
		Code:  DiskNoPlace,
		Since: d.Since,
		Text:  state + ": its shards wait for a new disk" + ofTier + ", because the other disks cannot take them",
		Next:  "add a disk or a node: tarn disk add PATH" + withTier + f.takeBack(d),
	}
}

// sinceFailure returns when a disk failed, or zero if the catalog has not recorded the failure yet.
func sinceFailure(d *topology.Disk) time.Time {
	if d.State == topology.DiskUp {
		return time.Time{}
	}
	return d.Since
}

func (f Facts) evicted(d *topology.Disk) wire.Problem {
	p := wire.Problem{
		Code:  DiskLost,
		Since: d.Since,
		Text:  "was evicted" + because(d.Reason) + ": its shards are rebuilt on " + destination(d),
		Next:  "when it is empty: tarn disk remove " + d.ID,
	}
	if f.Shards.Held[d.ID].Slots == 0 {
		p.Text = "was evicted" + because(d.Reason) + ", and its shards are on other disks now"
		p.Next = "tarn disk remove " + d.ID
	}
	if d.Returns() {
		p.Next = "mount it and restart its node to use it again; or, if it is gone for good: tarn disk remove " + d.ID
	}
	return p
}

// leaving returns the health problem for a disk that fails while it is drained or replaced. The operator only needs to
// wait.
func leaving(d *topology.Disk, why string) wire.Problem {
	p := wire.Problem{Since: d.Since, Text: "is down" + why + ": its shards are rebuilt on " + destination(d),
		Next: "wait until it is empty; then: tarn disk remove " + d.ID}
	switch d.State {
	case topology.DiskDown:
		p.Code = DiskDown
		return p
	case topology.DiskSuspect:
		p.Code = DiskSuspect
		p.Text = "failed or stalled" + why + ": its shards move to " + destination(d)
		return p
	}
	return wire.Problem{}
}

// destination describes where a disk's shards move, for a problem text.
func destination(d *topology.Disk) string {
	if d.ReplacedBy != "" {
		return "disk " + d.ReplacedBy
	}
	return "other disks"
}

// evictionOf says when a disk that is down will be evicted, as reported by the leader.
func (f Facts) evictionOf(disk string) string {
	for _, r := range f.Reports {
		for _, eviction := range r.Evictions {
			switch {
			case eviction.Disk != disk:
			case eviction.Held != "":
				return ", and is not evicted automatically: " + eviction.Held
			default:
				return fmt.Sprintf(": it is evicted in %v unless it comes back",
					time.Duration(eviction.Seconds)*time.Second)
			}
		}
	}
	return ""
}

// takeBack returns the advice for reusing a drained or evicted disk whose shards have no other disk to go to.
func (f Facts) takeBack(d *topology.Disk) string {
	if slices.ContainsFunc(f.Nodes, func(n *topology.Node) bool { return n.ID == d.Node && n.LockedOut() }) {
		return "; the disk itself may go into another node"
	}
	if d.LostWithNode || d.Returns() {
		return "; or restart its node with this disk"
	}
	return "; or use it again: tarn disk use " + d.ID
}

// badOf returns a problem if a disk has damaged shards.
func badOf(d *topology.Disk, r DiskReport) wire.Problem {
	damaged := count(r.Scrub.Damaged, "shard that is", "shards that are")
	switch {
	case r.Scrub.Unrecoverable > 0:
		return wire.Problem{Code: DiskBad, Level: wire.LevelDanger,
			Text: fmt.Sprintf("has %s damaged or missing, and %d of them cannot be rebuilt now",
				damaged, r.Scrub.Unrecoverable),
			Next: "bring back disks and nodes that are down: tarn disk list" + orRestore}
	case r.Scrub.Damaged > 0 && d.Leaves():
		return wire.Problem{}
	case r.Scrub.Damaged > 0:
		return wire.Problem{Code: DiskBad, Text: fmt.Sprintf("has %s damaged or missing, and being rebuilt", damaged),
			Next: "wait; if that happens again: tarn disk replace " + r.ID + " PATH"}
	}
	return wire.Problem{}
}

// scrubOf gives a node that was switched off an hour to catch up.
func (f Facts) scrubOf(d *topology.Disk, r DiskReport) wire.Problem {
	if r.ScrubAge <= maxScrubAge || d.State != topology.DiskUp || f.Reports[d.Node].Uptime < time.Hour {
		return wire.Problem{}
	}
	return wire.Problem{
		Code: ScrubOverdue,
		Text: fmt.Sprintf("was not scrubbed for %d days", r.ScrubAge/day),
		Next: "tarn disk scrub " + d.ID,
	}
}

// tierOf returns a problem if a --disk flag names another tier than the catalog. The catalog's tier applies.
func tierOf(d *topology.Disk, r DiskReport) wire.Problem {
	if r.Tier == "" || r.Tier == d.Tier || d.Leaves() {
		return wire.Problem{}
	}
	return wire.Problem{
		Code: DiskTier,
		Text: fmt.Sprintf("is of tier %s, although its node was started with --disk %s,tier=%s",
			d.Tier, r.Path, r.Tier),
		Next: fmt.Sprintf("start the node without that tier; or change the disk's tier: tarn disk alter %s tier=%s",
			d.ID, r.Tier),
	}
}

func (f Facts) quarantined() []wire.Problem {
	if f.Shards.Quarantined == 0 {
		return nil
	}
	p := wire.Problem{Code: ShardsQuarantined, Level: wire.LevelWarning,
		Text: count(int64(f.Shards.Quarantined), "shard was", "shards were") +
			" quarantined, because rebuilding failed, and would fail again",
		Next: "fix the reason; then: tarn stripe retry"}
	if len(f.Shards.QuarantinedShards) > 0 {
		first := f.Shards.QuarantinedShards[0]
		p.Text += fmt.Sprintf(". The first one, of stripe %s: %s", first.Stripe, shorten(first.Reason))
		p.Next = fmt.Sprintf("fix the reason (tarn stripe show %s); then: tarn stripe retry", first.Stripe)
	}
	return []wire.Problem{p}
}

// shorten returns the first line of a reason, which may be a list of errors.
func shorten(reason string) string {
	const most = 160
	line, _, more := strings.Cut(reason, "\n")
	if runes := []rune(line); len(runes) > most {
		line = string(runes[:most])
		more = true
	}
	if more {
		line += "…"
	}
	return line
}

func (f Facts) merges() []wire.Problem {
	waiting := f.backlog()
	if waiting < manyFreshSegments {
		return nil
	}
	p := wire.Problem{Code: MergeBacklog, Level: wire.LevelWarning,
		Text: fmt.Sprintf("%d fresh segments wait to be merged: writers are slowed down, and rejected at %d",
			waiting, 2*manyFreshSegments),
		Next: "append larger batches, or raise the flush interval: tarn table alter TABLE set flush-interval=200ms"}
	if f.tooFullToMerge() {
		p.Next = "free disk space first, because some disks are too full for merges: add a disk or a node; " +
			f.expireHint()
	}
	return []wire.Problem{p}
}

func (f Facts) nodeClocks() (all []wire.Problem) {
	for _, n := range f.Nodes {
		if why := f.Reports[n.ID].Clock; why != "" {
			all = append(all, wire.Problem{
				Code:  ClockWrong,
				Level: wire.LevelWarning,
				Node:  n.Name,
				Text:  fmt.Sprintf("node %s has the wrong time: %s", n.Name, why),
				Next:  fmt.Sprintf("correct the clock of node %s; if it is right: tarn cluster clock --set", n.Name),
			})
		}
	}
	return all
}

// clock returns a problem if cluster time is far ahead, because of a command from a node with a wrong clock.
func (f Facts) clock() []wire.Problem {
	if f.Ahead <= catalog.ClockLag {
		return nil
	}
	return []wire.Problem{{Code: CatalogClock, Level: wire.LevelWarning,
		Text: fmt.Sprintf("the time of the catalog is %v ahead of the clocks: "+
			"until then new versions get the wrong time, and old ones do not expire", f.Ahead.Round(time.Second)),
		Next: "check the clocks (date, on each machine); then: tarn cluster clock --set"}}
}

func (f Facts) clockLeap() []wire.Problem {
	if f.LeapFrom.IsZero() {
		return nil
	}
	return []wire.Problem{{Code: ClockLeap, Level: wire.LevelWarning,
		Text: fmt.Sprintf("the time has leapt by over a month after %s: "+
			"nothing expires and no task runs until it is confirmed", f.LeapFrom.UTC().Format(time.DateOnly)),
		Next: "check the clocks (date, on each machine); then: tarn cluster clock --set"}}
}

func (f Facts) tooFullToMerge() bool {
	return slices.ContainsFunc(f.Disks, func(d *topology.Disk) bool {
		r, _ := f.report(d)
		return r.Fill >= tiering.FillNoMerges
	})
}

// because formats a reason in parentheses, if there is one.
func because(reason string) string {
	if reason == "" {
		return ""
	}
	return " (" + strings.TrimSuffix(reason, ".") + ")"
}
