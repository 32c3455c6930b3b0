package purges

import (
	"cmp"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

// Receipt describes the purge. obstacle returns why an open step cannot run, or "". archived returns the step for
// Purge.Archived.
func (p *Purge) Receipt(obstacle func(Step) string, archived func() wire.PurgeStep) wire.PurgeReceipt {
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
		Orphans:   p.Orphans,
	}
	for _, step := range p.Steps {
		if step.Kind == NodeStep && p.Stage != Cleaning {
			step.Done = time.Time{}
		}
		if step.Done.IsZero() {
			step.Problem = cmp.Or(obstacle(step), step.Problem)
		}
		r.Steps = append(r.Steps, step.PurgeStep)
	}
	if len(p.Archived) > 0 {
		r.Steps = append(r.Steps, archived())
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

// withAcknowledgments marks the acknowledged steps of a receipt. They stay in it, even if they were done later. Another
// problem of the same place stays open.
func (p *Purge) withAcknowledgments(steps []wire.PurgeStep) []wire.PurgeStep {
	for _, closed := range p.Acknowledged {
		isListed := false
		for i, step := range steps {
			if step.Place == closed.Place && step.Problem == closed.Problem {
				steps[i].Acknowledged = closed.Acknowledged
				isListed = true
			}
		}
		if !isListed {
			steps = append(steps, closed)
		}
	}
	return steps
}

// Exemptions returns wire.PurgeReceipt.Exempt.
func (e *Erasure) Exemptions() []string {
	all := []string{
		"independent copies that users made, as with CREATE TABLE AS, INSERT … SELECT or COPY TO",
		"the content of other objects in buckets, including the files that COPY has loaded",
		"copies outside the cluster, and disks and vaults that left it before the purge",
		"earlier versions that lack the values: a row before an update, and a deleted object before its rename",
		"other spellings and encodings of the values",
	}
	if e.IsNumber {
		all = append(all,
			"the same numbers in other columns, and in metadata other than SQL, comments, reasons and user attributes")
	}
	return all
}
