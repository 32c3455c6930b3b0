package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
)

func init() { register(&NotePurge{}) }

// StepKind is the kind of place that a step of a purge concerns.
type StepKind string

// The kinds of steps. Step.ID is the id of a table, node, disk or vault.
const (
	TableStep StepKind = "table"

	// NodeStep means, while Draining, that the node's readers have ended. While Cleaning, it covers the node's Raft
	// log, snapshots and caches.
	NodeStep    StepKind = "node"
	DiskStep    StepKind = "disk"    // trash, uncommitted files, checkpoints and manifests
	BackupsStep StepKind = "backups" // the vault has the Erasure, and its backups were rewritten
	VolumesStep StepKind = "volumes" // the files that these backups no longer need were removed
	ManualStep  StepKind = "manual"  // Tarn cannot do it
)

// Step is a line of a purge's receipt.
type Step struct {
	wire.PurgeStep
	Kind StepKind `json:"kind"`
	ID   string   `json:"id"`

	IsHeld bool `json:"is_held,omitempty"` // the last problem was a legal hold or an object lock
}

// findStep returns a step of the purge, or nil.
func (p *Purge) findStep(kind StepKind, id string) *Step {
	if i := slices.IndexFunc(p.Steps, func(s Step) bool { return s.Kind == kind && s.ID == id }); i >= 0 {
		return &p.Steps[i]
	}
	return nil
}

// IsOpen reports whether the purge has this step, and has not done it.
func (p *Purge) IsOpen(kind StepKind, id string) bool {
	s := p.findStep(kind, id)
	return s != nil && s.Done.IsZero()
}

// Problem returns the reason why a step is open, or "".
func (p *Purge) Problem(kind StepKind, id string) string {
	return cmp.Or(p.findStep(kind, id), &Step{}).Problem
}

// HasOpen reports whether any step of these kinds is open.
func (p *Purge) HasOpen(kinds ...StepKind) bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Done.IsZero() && slices.Contains(kinds, s.Kind) })
}

// addStep reports whether the step is new.
func (p *Purge) addStep(kind StepKind, id, place string) bool {
	isNew := p.findStep(kind, id) == nil
	if isNew {
		p.Steps = append(p.Steps, Step{PurgeStep: wire.PurgeStep{Place: place}, Kind: kind, ID: id})
	}
	return isNew
}

// addPurgeSteps adds the nodes, disks and vaults that the cluster has gained since the last command of a purge.
func addPurgeSteps(s *State, p *Purge) {
	for _, n := range s.Topology.Nodes() {
		p.addStep(NodeStep, n.ID, "Raft log and caches of node "+n.Name)
	}
	for _, d := range s.Topology.Disks() {
		p.addStep(DiskStep, d.ID, fmt.Sprintf("disk %s of node %s", d.ID, s.Topology.NodeName(d.Node)))
	}
	for _, v := range PurgedVaults(s) {
		p.addStep(BackupsStep, v.ID, "backups in vault "+cmp.Or(v.Name, v.Place))
		p.addStep(VolumesStep, v.ID, "volumes in vault "+cmp.Or(v.Name, v.Place))
	}
}

// PurgedVaults returns the registered vaults, and the other locations to which the cluster has written backups. A
// second site has none, because its vaults belong to the primary cluster.
func PurgedVaults(s *State) (all []vaults.Vault) {
	if s.follow != nil {
		return nil
	}
	all = s.Vaults.All()
	for _, last := range s.Vaults.LastBackups() {
		if !slices.ContainsFunc(all, func(v vaults.Vault) bool { return v.ID == last.Vault }) {
			all = append(all, vaults.Vault{Place: last.Place, ID: last.Vault})
		}
	}
	return all
}

// addManualStep adds one step for each problem of a place.
func (p *Purge) addManualStep(place, problem string) {
	if p.addStep(ManualStep, place+": "+problem, place) {
		p.Steps[len(p.Steps)-1].Problem = problem
	}
}

// addManualSteps lists the known copies outside the cluster.
func addManualSteps(s *State, p *Purge) {
	for _, target := range p.Targets {
		if t := s.TableStore.EvenDropped(target.Table); t != nil && IsReplica(s, t.Name) {
			p.addManualStep("source of replica "+t.Name,
				"delete the rows in the source database, or the next copy of the table brings them back")
		}
	}
	for _, o := range p.Originals {
		if o.Cluster != p.Cluster {
			p.addManualStep("vault "+o.Vault+" of cluster "+o.Cluster, "the table was restored from it; "+
				"this cluster repeats the purge after a restore, but cannot rewrite that vault")
		}
	}
}

// PlaceOf returns the text for a table in a receipt.
func (ts *TableStore) PlaceOf(id TableID) string {
	t := ts.tableEvenDropped(id)
	if ts.dropped.Contains(t.id) {
		return fmt.Sprintf("dropped table %s (id %d)", t.name, t.id)
	}
	return "table " + t.name
}

// finishTables ends the steps of all tables, except for the views that were not rebuilt.
func (p *Purge) finishTables(now time.Time) {
	for _, target := range p.Targets {
		step := p.findStep(TableStep, fmt.Sprint(target.Table))
		if step == nil || !step.Done.IsZero() {
			continue
		}
		isFailedView := target.Match == MatchView && p.Rebuilt[target.Table] == 0 && step.Problem != ""
		if !isFailedView {
			step.Done = now
			step.Problem = ""
		}
	}
}

// NotePurge records the outcome of a purge's step. It fails with fault.Conflict if the purge has changed since the
// proposer read it.
type NotePurge struct {
	ID       int64       `json:"id"`
	Index    uint64      `json:"index"` // the expected Purge.Index
	Kind     StepKind    `json:"kind,omitempty"`
	Step     string      `json:"step,omitempty"`
	Problem  string      `json:"problem,omitempty"`  // "": the step is done
	IsHeld   bool        `json:"is_held,omitempty"`  // the problem is a legal hold or an object lock
	Archived []SegmentID `json:"archived,omitempty"` // sorted: archived segments that lack the rows
	Abandon  []SegmentID `json:"abandon,omitempty"`  // see Purge.Abandoned; committed files are skipped

	Manual []wire.PurgeStep `json:"manual,omitempty"` // places that have the values, or that cannot be searched
}

func (*NotePurge) kind() changeKind { return changeKind{"note_purge", onFollower | onFullDisk} }

func (*NotePurge) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *NotePurge) apply(s *State) (Result, error) {
	p, err := editPurge(s, c.ID)
	if err != nil {
		return Result{}, err
	}
	if p.Index != c.Index && c.Kind != "" {
		return Result{}, fault.Errorf(fault.Conflict, "purge %d was changed concurrently", c.ID)
	}

	addPurgeTargets(s, p)
	addPurgeSteps(s, p)
	for _, step := range c.Manual {
		p.addManualStep(step.Place, step.Problem)
	}
	p.noteSearched(c.Archived)
	isGone := func(id SegmentID) bool { return !s.TableStore.IsReferenced(id) }
	if slices.ContainsFunc(c.Archived, isGone) { // manifests still have the zone maps of such a segment
		p.enter(Rewriting, s.index)
	}
	p.Abandoned = base.Omit(slices.Concat(p.Abandoned, c.Abandon), func(id SegmentID) bool {
		// after a recovery, such a file may have acknowledged rows
		return s.Topology.HasFile(id) || !s.Epochs.IsOpen(id.Epoch())
	})

	hasBegun := p.Stripes != 0 || p.Rebuilt != nil || p.Searched
	step := p.findStep(c.Kind, c.Step)
	switch {
	case step == nil:
	case c.IsHeld && !hasBegun && p.Repeats == "":
		step.Problem = c.Problem
		*p = Purge{
			Erasure:   p.Erasure,
			ID:        p.ID,
			By:        p.By,
			Requested: p.Requested,
			Steps:     []Step{*step},
			Stage:     Refused,
		}
		p.Hashes = make([]byte, len(p.Hashes))
		p.Lengths = nil
		p.Keys = nil
	case c.Problem != "":
		if step.Kind == TableStep { // a second pass through the stages has failed
			step.Done = time.Time{}
		}
		step.Problem = c.Problem
		step.IsHeld = c.IsHeld
	default:
		step.Done = s.time
		step.Problem = ""
	}
	return Result{}, nil
}

func (p *Purge) noteSearched(archived []SegmentID) {
	p.Archived = base.Omit(p.Archived, func(id SegmentID) bool {
		_, isSearched := slices.BinarySearch(archived, id)
		return isSearched
	})
}

// ReceiptOf describes a purge.
func ReceiptOf(s *State, p *Purge) wire.PurgeReceipt {
	r := wire.PurgeReceipt{
		ID:        p.ID,
		Table:     p.Table,
		Column:    p.Column,
		Values:    len(p.Hashes) / HashBytes,
		By:        p.By,
		Requested: p.Requested,
		State:     wire.PurgeDone,
		Repeats:   p.Repeats,
		Stripes:   p.Stripes,
		Exempt:    p.Exemptions(),
	}
	for _, step := range p.Steps {
		if step.Kind == NodeStep && p.Stage != Cleaning {
			step.Done = time.Time{}
		}
		if step.Done.IsZero() {
			step.Problem = cmp.Or(purgeObstacle(s, p, step), step.Problem)
		}
		r.Steps = append(r.Steps, step.PurgeStep)
	}
	if len(p.Archived) > 0 {
		r.Steps = append(r.Steps, archiveStep(s, p))
	}
	r.Steps = p.withAcknowledgments(r.Steps)

	isRunning := func(step wire.PurgeStep) bool { return step.IsOpen() && step.Problem == "" }
	switch {
	case p.Stage == Refused:
		r.State = wire.PurgeRefused
	case p.Stage == Cleaning && slices.ContainsFunc(r.Steps, isRunning), p.Stage != Cleaning && !p.IsStuck():
		r.State = wire.PurgeRunning
	case slices.ContainsFunc(r.Steps, wire.PurgeStep.IsOpen):
		r.State = wire.PurgeOpen
	case len(p.Acknowledged) > 0:
		r.State = wire.PurgeAcknowledged
	}
	return r
}

// IsStuck reports whether the search of a table has failed.
func (p *Purge) IsStuck() bool { return p.stuckStep() != nil }

// stuckStep returns the step of a table that keeps the purge in its stage, or nil.
func (p *Purge) stuckStep() *Step {
	for _, t := range p.Targets {
		step := p.findStep(TableStep, fmt.Sprint(t.Table))
		if step == nil || step.Problem == "" {
			continue
		}
		if t.Match != MatchView || step.IsHeld { // a purge goes on without a view that cannot be computed
			return step
		}
	}
	return nil
}

// purgeObstacle returns why an open step cannot run, if the catalog shows the reason.
func purgeObstacle(s *State, p *Purge, step Step) string {
	node := step.ID
	switch step.Kind {
	case DiskStep:
		d, ok := s.Topology.Disk(step.ID)
		if !ok || d.State == topology.DiskLost {
			return "the disk has left the cluster: wipe or destroy it"
		}
		node = d.Node
	case BackupsStep, VolumesStep:
		if !slices.ContainsFunc(PurgedVaults(s), func(v vaults.Vault) bool { return v.ID == step.ID }) {
			return "the vault was removed: wipe or destroy it"
		}
		return p.Problem(BackupsStep, step.ID)
	case TableStep, ManualStep:
		return ""
	}

	switch n, ok := s.Topology.Node(node); {
	case !ok || n.LockedOut():
		return "the node has left the cluster: wipe or destroy its disks"
	case n.State != topology.NodeUp:
		return "the node is " + string(n.State)
	}
	return ""
}

// archiveStep describes the archived segments that have yet to be searched.
func archiveStep(s *State, p *Purge) wire.PurgeStep {
	var names []string
	for _, id := range p.Archived {
		if seg, _, ok := s.TableStore.SegmentOf(id); ok {
			names = append(names, seg.Archived.Vaults...)
		}
	}
	slices.Sort(names)
	step := wire.PurgeStep{Place: fault.Count(len(p.Archived), "archived segment")}
	isUsable := func(v vaults.Vault) bool {
		return slices.Contains(names, v.Name) && p.Problem(BackupsStep, v.ID) == ""
	}
	switch {
	case s.follow != nil:
		step.Problem = "a second site cannot rewrite archived rows; " +
			"the purge waits until their old versions or dropped tables expire"
	case !slices.ContainsFunc(PurgedVaults(s), isUsable):
		step.Problem = "waits for vault " + strings.Join(slices.Compact(names), " or ")
	}
	return step
}
