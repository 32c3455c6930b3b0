package repair

import (
	"context"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// maxMoves is how many placement group slots (shard positions) may be moving to another disk at a time.
const maxMoves = 16

// UpdatePlacement adapts the placement groups to the current disks: it commits PlanPlacement's commands, until one
// fails. Only the leader should call it.
func UpdatePlacement(
	ctx context.Context,
	view *catalog.State,
	fill func(disk string) tiering.Fill,
	propose func(context.Context, catalog.Command) error,
) error {
	plan, err := PlanPlacement(view, maxMoves, fill)
	if err != nil {
		return err
	}
	for _, cmd := range plan {
		if err := propose(ctx, cmd); err != nil {
			return err
		}
	}
	return nil
}

// PlanPlacement returns the commands that adapt the placement groups to the disks:
//   - another tier for the groups of a tier without disks;
//   - new groups for tiers that have too few: replicated groups for L0 segments, groups with parity
//     for merged ones;
//   - more copies after the cluster has grown;
//   - other disks for slots (shard positions) whose disk is lost, draining, now of another tier, or fuller than others;
//   - an end of moves to disks that have failed, so that the next plan chooses others;
//   - removal of empty groups with an outdated scheme.
//
// Slots of lost disks get another disk at once; the argument most limits how many other slots move at a time. If
// nothing is to be done there are no commands.
//
// fill returns the fill level of a disk; nil: all are empty. From FillNoGroups on a disk gets no slots, except
// additional copies and slots of lost or draining disks that fit nowhere else; from FillNoRepair on it gets none at
// all.
func PlanPlacement(view *catalog.State, most int, fill func(disk string) tiering.Fill) ([]catalog.Command, error) {
	all := retierGroups(view)
	if len(all) > 0 { // the other plans follow once the groups are on their new tier
		return all, nil
	}

	last := topology.GroupID(0)
	for _, tier := range tiers(view) {
		p, err := newPlacementPlanner(view, tier, fill)
		if err != nil {
			return nil, fmt.Errorf("tier %s: %w", tier, err)
		}
		p.last = max(p.last, last) // ids that another tier has taken
		p.removeEmptyGroups()
		p.replaceLostDisks()
		p.cancelMoves()
		p.addGroups(p.want.L0, tiering.Scheme.Copies)
		for _, merged := range p.merged {
			p.addGroups(merged, func(s tiering.Scheme) bool { return s == merged })
		}
		p.addCopies()
		left := p.moveToReplacements(most - p.countMoving())
		left -= p.rebalance(p.disks, left, func(tiering.Move) bool { return true })
		p.drainToFullerDisks(left)
		all = append(all, p.commands()...)
		last = p.last
	}

	return all, nil
}

// CountUnplaceable returns how many placement groups use a lost disk, and how many of them would find no other disk to
// replace it.
func CountUnplaceable(
	view *catalog.State, disk string, fill func(disk string) tiering.Fill,
) (slots, kept int, err error) {
	d, ok := view.Topology.Disk(disk)
	if !ok {
		return 0, 0, nil
	}

	p, err := newPlacementPlanner(view, d.Tier, fill)
	if err != nil {
		return 0, 0, err
	}

	count := func() (n int) {
		for _, g := range p.groups {
			if slices.Contains(p.disksOf(g), disk) {
				n++
			}
		}
		return n
	}
	p.removeEmptyGroups()
	slots = count()
	p.replaceLostDisks()
	return slots, count(), nil
}

// tiers returns the storage tiers that have disks or placement groups.
func tiers(view *catalog.State) []string {
	var all []string
	for _, d := range view.Topology.Disks() {
		all = append(all, d.Tier)
	}
	for _, g := range view.Topology.Groups() {
		all = append(all, g.Tier)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// placementPlanner plans the placement groups of one tier.
type placementPlanner struct {
	view       *catalog.State
	tier       string
	disks      *tiering.Topology
	overflow   *tiering.Topology // disks, plus fuller disks that accept only slots with no other destination
	writable   map[string]bool   // disks that accept rebuilt shards
	want       tiering.Schemes   // defaults for the disks
	merged     []tiering.Scheme  // schemes with parity for new stripes
	groups     []topology.Group
	last       topology.GroupID // highest group id across all tiers
	changed    []catalog.SetGroup
	reassigned map[topology.GroupID]int // index in changed of groups with reassigned slots
	removed    []catalog.RemoveGroup
}

func newPlacementPlanner(view *catalog.State, tier string, fill func(string) tiering.Fill) (*placementPlanner, error) {
	p := &placementPlanner{view: view, tier: tier, writable: map[string]bool{}, reassigned: map[topology.GroupID]int{}}
	disks := disksOf(view, tier)
	p.want = tiering.DefaultSchemes(tiering.ShapeOf(disks))
	p.merged = mergedSchemes(view, tier, disks)
	disks = append(disks, formerDisks(view, tier)...)
	for _, g := range view.Topology.Groups() {
		p.last = max(p.last, g.ID)
		if g.Tier == tier {
			p.groups = append(p.groups, g)
		}
	}

	var err error
	taking := markFull(disks, fill, tiering.FillNoRepair)
	for _, d := range taking {
		p.writable[d.ID] = d.State == tiering.DiskOpen
	}

	p.overflow, err = tiering.NewTopology(taking, tier)
	if err != nil {
		return nil, err
	}

	if len(p.groups) > 0 { // the first groups need a disk in any case
		disks = markFull(disks, fill, tiering.FillNoGroups)
	}
	p.disks, err = tiering.NewTopology(disks, tier)
	return p, err
}

// markFull returns the placement candidates, with the disks at or above the given usage watermark marked as full.
func markFull(disks []tiering.Candidate, fill func(string) tiering.Fill, level tiering.Fill) []tiering.Candidate {
	disks = slices.Clone(disks)
	for i, d := range disks {
		if fill != nil && d.State == tiering.DiskOpen && fill(d.ID) >= level {
			disks[i].State = tiering.DiskFull
		}
	}
	return disks
}

// StorageClassOf returns where merged segments of a table with these options are stored. It uses the table's scheme if
// the tier has enough disks, and otherwise the default scheme.
func StorageClassOf(view *catalog.State, o wire.TableOptions) shards.StorageClass {
	tier := shards.TierOf(view, o)
	return shards.StorageClass{Tier: tier, Scheme: mergedScheme(tier, disksOf(view, tier), o)}
}

func mergedScheme(tier string, disks []tiering.Candidate, o wire.TableOptions) tiering.Scheme {
	if o.Scheme != "" {
		own, err := tiering.ParseScheme(o.Scheme)
		if err != nil {
			panic("BUG: repair: the catalog accepted an invalid scheme: " + err.Error())
		}
		if own.Fits(disks) == nil {
			return own
		}
	}
	return tiering.MergedScheme(tier, disks)
}

// LessSafe reports whether stripes with an old scheme survive fewer node failures than both newly merged stripes and L0
// segments. Such stripes are written while the cluster is smaller: 4+2 on four nodes keeps two shards on one node, also
// after the fifth node returns.
func LessSafe(view *catalog.State, tier string, old, merged tiering.Scheme) bool {
	disks := disksOf(view, tier)
	t, err := tiering.NewTopology(disks, tier)
	if err != nil {
		return false
	}
	fresh := tiering.DefaultSchemes(tiering.ShapeOf(disks)).L0
	return t.NodesToLose(old) < min(t.NodesToLose(merged), t.NodesToLose(fresh))
}

// mergedSchemes returns the schemes with parity that new stripes on a tier can have.
func mergedSchemes(view *catalog.State, tier string, disks []tiering.Candidate) (all []tiering.Scheme) {
	add := func(o wire.TableOptions) {
		if s := mergedScheme(tier, disks, o); !s.Copies() && !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	add(wire.TableOptions{})
	for _, t := range view.Tables() {
		if t.Options.Scheme != "" && shards.TierOf(view, t.Options) == tier {
			add(t.Options)
		}
	}
	for t := range view.TableStore.AllStaged { // a restore may write to any tier that the rows were on
		if t.Options.Scheme != "" {
			add(t.Options)
		}
	}
	return all
}

// CheckStorageClass rejects table options whose tier has no disks, has too few disks for the scheme, or would store
// merged rows less safely than newly ingested rows.
func CheckStorageClass(view *catalog.State, o wire.TableOptions) error {
	if slices.Contains(disktier.Names, o.Tier) && len(disksOf(view, o.Tier)) == 0 {
		return fault.Errorf(fault.InvalidArgument, "there are no disks of tier %s", o.Tier).
			WithHint("add disks first: tarn disk add PATH,tier=%s", o.Tier)
	}

	if slices.Contains(disktier.Names, o.Tier) && !shards.SafeTier(view, o.Tier) {
		return fault.Errorf(fault.InvalidArgument, "merged rows would be less safe on tier %s than newly appended "+
			"rows: the tier has too few disks, or disks on too few nodes", o.Tier).
			WithHint("add disks first: tarn disk add PATH,tier=%s --node NODE", o.Tier)
	}

	own, err := tiering.ParseScheme(o.Scheme)
	if o.Scheme == "" || err != nil { // the catalog rejects invalid schemes
		return nil
	}
	tier := o.Tier
	if !slices.Contains(disktier.Names, tier) {
		tier = shards.TierOf(view, o)
	}

	if err := own.Fits(disksOf(view, tier)); err != nil {
		return fault.Errorf(fault.InvalidArgument, "%v", err).
			WithHint("use a scheme with fewer data shards or more parity, or add disks first: tarn disk list")
	}

	return nil
}

// disksOf returns a tier's disks that are not lost, as placement candidates. Suspect and unreachable disks keep their
// shards, but get no more.
func disksOf(view *catalog.State, tier string) []tiering.Candidate {
	var all []tiering.Candidate
	for _, d := range view.Topology.Disks() {
		if d.Tier != tier || d.State == topology.DiskLost {
			continue
		}
		n, _ := view.Topology.Node(d.Node)
		state := tiering.DiskFull
		switch {
		case d.Leaves():
			state = tiering.DiskLeaving
		case d.State == topology.DiskUp && n.State == topology.NodeUp:
			state = tiering.DiskOpen
		}
		all = append(all, tiering.Candidate{
			ID:     d.ID,
			Node:   d.Node,
			Zone:   n.Zone,
			Tier:   d.Tier,
			Weight: max(d.Bytes, 1),
			State:  state,
		})
	}

	return all
}

// addGroups plans new placement groups with a scheme, until the tier has enough for its disks. Existing groups count if
// like accepts their scheme. Groups with an outdated scheme keep their stripes and get no more.
func (p *placementPlanner) addGroups(scheme tiering.Scheme, like func(tiering.Scheme) bool) {
	there := 0
	for _, g := range p.groups {
		if like(g.Scheme) {
			there++
		}
	}
	for ; there < p.disks.Groups(scheme); there++ {
		g := tiering.Group{ID: uint64(p.last) + 1, Scheme: scheme}
		slots, err := p.disks.AssignDisks(g)
		if err != nil {
			return // too few disks
		}
		p.last++
		p.changed = append(p.changed, catalog.SetGroup{ID: p.last, Tier: p.tier, Scheme: scheme, Disks: slots})
	}
}

// removeEmptyGroups plans the removal of empty erasure-coded placement groups whose scheme is no longer used for new
// stripes.
func (p *placementPlanner) removeEmptyGroups() {
	p.groups = slices.DeleteFunc(p.groups, func(g topology.Group) bool {
		stripes, _, _ := p.view.Topology.GroupLoad(g.ID)
		takesNewStripes := g.Scheme.Copies() || slices.Contains(p.merged, g.Scheme)
		if takesNewStripes || stripes > 0 || p.view.Topology.HasGarbage(g.ID) {
			return false
		}
		p.removed = append(p.removed, catalog.RemoveGroup{ID: g.ID, IfIndex: g.Index})
		return true
	})
}

func (p *placementPlanner) commands() (all []catalog.Command) {
	for _, c := range p.removed {
		all = append(all, catalog.Command{Change: &c})
	}
	for _, c := range p.changed {
		all = append(all, catalog.Command{Change: &c})
	}
	return all
}

// addCopies raises the copy count of replicated placement groups as far as the cluster now allows.
func (p *placementPlanner) addCopies() {
	for i, g := range p.groups {
		if !g.Scheme.Copies() || g.Scheme.Parity >= p.want.L0.Parity || p.isMoving(g) {
			continue
		}
		slots, err := p.overflow.AssignDisks(tiering.Group{ID: uint64(g.ID), Scheme: p.want.L0, Slots: slotsOf(g)})
		if err != nil || !slices.Equal(slots[:len(g.Slots)], slotsOf(g)) {
			continue // a slot has to move first
		}
		p.changed = append(p.changed, catalog.SetGroup{
			ID:      g.ID,
			IfIndex: g.Index,
			Tier:    g.Tier,
			Scheme:  p.want.L0,
			Disks:   slots,
		})
		p.groups[i].Slots = nil // excludes the group from the rest of this plan
	}
}

// countMoving counts the placement group slots (shard positions) that are moving to another disk. A move to an
// unwritable disk does not count, because it may wait for long and must not block other moves.
func (p *placementPlanner) countMoving() int {
	n := 0
	for _, g := range p.groups {
		for _, s := range g.Slots {
			if s.From != "" && p.writable[s.Disk] {
				n++
			}
		}
	}
	return n
}

func movingSlots(g topology.Group) int {
	n := 0
	for _, s := range g.Slots {
		if s.From != "" {
			n++
		}
	}
	return n
}

// isMoving reports whether a placement group has a shard move in progress or planned, for which its further moves must
// wait.
func (p *placementPlanner) isMoving(g topology.Group) bool {
	_, given := p.reassigned[g.ID]
	return given || movingSlots(g) > 0
}

func slotsOf(g topology.Group) []string {
	disks := make([]string, len(g.Slots))
	for i, s := range g.Slots {
		disks[i] = s.Disk
	}
	return disks
}

// replaceLostDisks plans a new disk for each lost disk in a placement group: the replacement that an operator has
// named, else any disk, else a nearly full disk. These changes do not wait for other moves, because redundancy is
// reduced until the shards are rebuilt.
func (p *placementPlanner) replaceLostDisks() {
	for _, g := range p.groups {
		for slot, s := range g.Slots {
			if !p.isLost(s.Disk) {
				continue
			}
			occupied := slices.Concat(p.disksOf(g), sourcesOf(g))
			if by := p.replacement(g, slot, occupied); by != "" {
				p.assign(g, slot, by)
			}
		}
	}

	hasLostDisk := func(g topology.Group) bool { return slices.ContainsFunc(p.disksOf(g), p.isLost) }
	for _, disks := range []*tiering.Topology{p.disks, p.overflow} {
		if !slices.ContainsFunc(p.groups, hasLostDisk) {
			return
		}
		groups, at := p.currentGroups()
		for _, m := range disks.ReplaceLost(groups) {
			if p.isLost(m.From) {
				p.assign(at[m.Group], m.Slot, m.To)
			}
		}
	}
}

func (p *placementPlanner) isLost(disk string) bool {
	d, ok := p.view.Topology.Disk(disk)
	return !ok || d.State == topology.DiskLost
}

// assign plans to give a placement group's slot (shard position) another disk.
func (p *placementPlanner) assign(g topology.Group, slot int, disk string) {
	i, ok := p.reassigned[g.ID]
	if !ok {
		i = len(p.changed)
		p.changed = append(p.changed, catalog.SetGroup{
			ID:      g.ID,
			IfIndex: g.Index,
			Tier:    g.Tier,
			Scheme:  g.Scheme,
			Disks:   slotsOf(g),
		})
		p.reassigned[g.ID] = i
	}
	p.changed[i].Disks[slot] = disk
}

// disksOf returns a placement group's disks in shard order, including planned changes.
func (p *placementPlanner) disksOf(g topology.Group) []string {
	if i, ok := p.reassigned[g.ID]; ok {
		return p.changed[i].Disks
	}
	return slotsOf(g)
}

// currentGroups returns the placement groups, including planned changes, as input for tiering.Topology.
func (p *placementPlanner) currentGroups() (groups []tiering.Group, at map[uint64]topology.Group) {
	at = map[uint64]topology.Group{}
	for _, g := range p.groups {
		if g.Slots == nil {
			continue
		}
		_, bytes, _ := p.view.Topology.GroupLoad(g.ID)
		groups = append(groups, tiering.Group{
			ID:     uint64(g.ID),
			Scheme: g.Scheme,
			Slots:  p.disksOf(g),
			Bytes:  bytes,
			Moving: p.isMoving(g),
			From:   sourcesOf(g),
		})
		at[uint64(g.ID)] = g
	}
	return groups, at
}

// sourcesOf returns the disks from which a placement group's shards are moving away.
func sourcesOf(g topology.Group) (disks []string) {
	for _, s := range g.Slots {
		if s.From != "" {
			disks = append(disks, s.From)
		}
	}
	return disks
}

// rebalance plans up to most shard moves that even out disk usage, keeping only those that wanted accepts. It returns
// their count.
func (p *placementPlanner) rebalance(disks *tiering.Topology, most int, wanted func(tiering.Move) bool) (moved int) {
	groups, at := p.currentGroups()
	for _, m := range disks.Rebalance(groups, max(most, 0)) {
		if wanted(m) {
			p.assign(at[m.Group], m.Slot, m.To)
			moved++
		}
	}
	return moved
}

// drainToFullerDisks plans shard moves from lost and draining disks to nearly full disks, for placement groups that
// found no emptier disk.
func (p *placementPlanner) drainToFullerDisks(most int) {
	planned := map[topology.GroupID]bool{}
	for _, cmd := range p.changed {
		planned[cmd.ID] = true
	}
	mustMove := func(s topology.Slot) bool { return p.mustEmpty(s.Disk) }
	p.groups = slices.DeleteFunc(p.groups, func(g topology.Group) bool {
		return planned[g.ID] || !slices.ContainsFunc(g.Slots, mustMove)
	})
	p.rebalance(p.overflow, most, func(m tiering.Move) bool { return p.mustEmpty(m.From) })
}

// mustEmpty reports whether the shards on a disk have to move to other disks.
func (p *placementPlanner) mustEmpty(disk string) bool {
	d, ok := p.view.Topology.Disk(disk)
	if !ok || d.State == topology.DiskLost {
		return true
	}
	isDraining := d.State == topology.DiskDraining || d.Drains
	return isDraining || d.Tier != p.tier
}
