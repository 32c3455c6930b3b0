package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
)

func init() { register(&NotePurge{}) }

// addPurgeSteps adds the nodes, disks and vaults that the cluster has gained since the last command of a purge.
func addPurgeSteps(s *State, p *purges.Purge) {
	for _, n := range s.Topology.Nodes() {
		p.AddStep(purges.NodeStep, n.ID, "Raft log and caches of node "+n.Name)
	}
	for _, d := range s.Topology.Disks() {
		p.AddStep(purges.DiskStep, d.ID, fmt.Sprintf("disk %s of node %s", d.ID, s.Topology.NodeName(d.Node)))
	}
	for _, v := range PurgedVaults(s) {
		p.AddStep(purges.BackupsStep, v.ID, "backups in vault "+cmp.Or(v.Name, v.Place))
		p.AddStep(purges.VolumesStep, v.ID, "volumes in vault "+cmp.Or(v.Name, v.Place))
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

// addManualSteps lists the known copies outside the cluster.
func addManualSteps(s *State, p *purges.Purge) {
	for _, target := range p.Targets {
		if t := s.TableStore.EvenDropped(target.Table); t != nil && IsReplica(s, t.Name) {
			p.AddManualStep("source of replica "+t.Name,
				"delete the rows in the source database, or the next copy of the table brings them back")
		}
	}
	for _, o := range p.Originals {
		if o.Cluster != p.Cluster {
			p.AddManualStep("vault "+o.Vault+" of cluster "+o.Cluster, "the table was restored from it; "+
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

// NotePurge records the outcome of a purge's step. It fails with fault.Conflict if the purge has changed since the
// proposer read it.
type NotePurge struct {
	ID       int64           `json:"id"`
	Index    uint64          `json:"index"` // the expected Purge.Index
	Kind     purges.StepKind `json:"kind,omitempty"`
	Step     string          `json:"step,omitempty"`
	Problem  string          `json:"problem,omitempty"`  // "": the step is done
	IsHeld   bool            `json:"is_held,omitempty"`  // the problem is a legal hold or an object lock
	Archived []SegmentID     `json:"archived,omitempty"` // sorted: archived segments that lack the rows
	Abandon  []SegmentID     `json:"abandon,omitempty"`  // see Purge.Abandoned; committed files are skipped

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
		p.AddManualStep(step.Place, step.Problem)
	}
	p.NoteSearched(c.Archived)
	isGone := func(id SegmentID) bool { return !s.TableStore.IsReferenced(id) }
	if slices.ContainsFunc(c.Archived, isGone) { // manifests still have the zone maps of such a segment
		p.Enter(purges.Rewriting, s.index)
	}
	p.Abandoned = base.Omit(slices.Concat(p.Abandoned, c.Abandon), func(id SegmentID) bool {
		// after a recovery, such a file may have acknowledged rows
		return s.Topology.HasFile(id) || !s.Epochs.IsOpen(id.Epoch())
	})

	p.NoteStep(c.Kind, c.Step, c.Problem, c.IsHeld, s.time)
	return Result{}, nil
}

// ReceiptOf describes a purge.
func ReceiptOf(s *State, p *purges.Purge) wire.PurgeReceipt {
	obstacle := func(step purges.Step) string { return purgeObstacle(s, p, step) }
	return p.Receipt(obstacle, func() wire.PurgeStep { return archiveStep(s, p) })
}

// purgeObstacle returns why an open step cannot run, if the catalog shows the reason.
func purgeObstacle(s *State, p *purges.Purge, step purges.Step) string {
	node := step.ID
	switch step.Kind {
	case purges.DiskStep:
		d, ok := s.Topology.Disk(step.ID)
		if !ok || d.State == topology.DiskLost {
			return "the disk has left the cluster: wipe or destroy it"
		}
		node = d.Node
	case purges.BackupsStep, purges.VolumesStep:
		if !slices.ContainsFunc(PurgedVaults(s), func(v vaults.Vault) bool { return v.ID == step.ID }) {
			return "the vault was removed: wipe or destroy it"
		}
		return p.Problem(purges.BackupsStep, step.ID)
	case purges.TableStep, purges.ManualStep:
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
func archiveStep(s *State, p *purges.Purge) wire.PurgeStep {
	var names []string
	for _, id := range p.Archived {
		if seg, _, ok := s.TableStore.SegmentOf(id); ok {
			names = append(names, seg.Archived.Vaults...)
		}
	}
	slices.Sort(names)
	step := wire.PurgeStep{Place: fault.Count(len(p.Archived), "archived segment")}
	isUsable := func(v vaults.Vault) bool {
		return slices.Contains(names, v.Name) && p.Problem(purges.BackupsStep, v.ID) == ""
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
