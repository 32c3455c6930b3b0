package purges

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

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

// IsStuck reports whether the search of a table has failed.
func (p *Purge) IsStuck() bool { return p.StuckStep() != nil }

// StuckStep returns the step of a table that keeps the purge in its stage, or nil.
func (p *Purge) StuckStep() *Step {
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

// AddStep reports whether the step is new.
func (p *Purge) AddStep(kind StepKind, id, place string) bool {
	isNew := p.findStep(kind, id) == nil
	if isNew {
		p.Steps = append(p.Steps, Step{PurgeStep: wire.PurgeStep{Place: place}, Kind: kind, ID: id})
	}
	return isNew
}

// AddManualStep adds one step for each problem of a place.
func (p *Purge) AddManualStep(place, problem string) {
	if p.AddStep(ManualStep, place+": "+problem, place) {
		p.Steps[len(p.Steps)-1].Problem = problem
	}
}

// FinishTables ends the steps of all tables, except for the views that were not rebuilt.
func (p *Purge) FinishTables(now time.Time) {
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

// NoteSearched removes sorted segments from Purge.Archived.
func (p *Purge) NoteSearched(archived []base.SegmentID) {
	p.Archived = base.Omit(p.Archived, func(id base.SegmentID) bool {
		_, isSearched := slices.BinarySearch(archived, id)
		return isSearched
	})
}

// NoteErased adds rows to the step of a table, if the purge has one.
func (p *Purge) NoteErased(table base.TableID, rows int64) {
	if step := p.findStep(TableStep, fmt.Sprint(table)); step != nil {
		step.Rows += rows
		step.Problem = ""
	}
}

// NoteStep records that a step is done, or its problem. isHeld means that the problem is a legal hold or an object
// lock, which refuses a purge that has not begun. It ignores an unknown step.
func (p *Purge) NoteStep(kind StepKind, id, problem string, isHeld bool, now time.Time) {
	hasBegun := p.Stripes != 0 || p.Rebuilt != nil || p.Searched
	step := p.findStep(kind, id)
	switch {
	case step == nil:
	case isHeld && !hasBegun && p.Repeats == "":
		step.Problem = problem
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
	case problem != "":
		if step.Kind == TableStep { // a second pass through the stages has failed
			step.Done = time.Time{}
		}
		step.Problem = problem
		step.IsHeld = isHeld
	default:
		step.Done = now
		step.Problem = ""
	}
}
