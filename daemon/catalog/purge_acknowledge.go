package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&AcknowledgePurge{}) }

// AcknowledgePurge closes open steps of a purge in its receipt. It does not stop the job, so a node or a vault that
// returns is still cleaned.
type AcknowledgePurge wire.AcknowledgePurge

// maxAcknowledgmentBytes limits the reason of an acknowledgment.
const maxAcknowledgmentBytes = 500

func (*AcknowledgePurge) kind() changeKind {
	return changeKind{"acknowledge_purge", onFollower | onFullDisk}
}

func (c *AcknowledgePurge) audit(*State, Result) audit.Entry {
	return audit.Entry{
		Change: "table acknowledge",
		Object: fmt.Sprint("purge ", c.ID),
		Detail: c.Reason + ": " + strings.Join(c.Places, "; "),
	}
}

func (c *AcknowledgePurge) apply(s *State) (Result, error) {
	p, err := editPurge(s, c.ID)
	if err != nil {
		return Result{}, c.refusal("it does not exist, or was refused")
	}
	if err := CheckText("reason", strings.TrimSpace(c.Reason), maxAcknowledgmentBytes); err != nil {
		return Result{}, err
	}
	if p.Stage != Cleaning {
		return Result{}, c.refusal("it has not finished rewriting the tables")
	}
	if len(c.Places) == 0 {
		return Result{}, c.refusal("the request names no open place")
	}

	steps := map[string]wire.PurgeStep{}
	for _, step := range ReceiptOf(s, p).Steps {
		if step.Problem != "" {
			steps[step.Place] = step
		}
	}
	before := len(p.Acknowledged)
	p.Acknowledged = slices.Clip(p.Acknowledged)
	for _, place := range c.Places {
		step, hasProblem := steps[place]
		if !hasProblem {
			return Result{}, c.refusal(fmt.Sprintf("%.300q is not among its open places", place))
		}
		if step.IsOpen() {
			step.Acknowledged = wire.Acknowledgment{
				By:     audit.Names(s.by),
				Time:   s.time,
				Reason: strings.TrimSpace(c.Reason),
			}
			steps[place] = step
			p.Acknowledged = append(p.Acknowledged, step)
		}
	}
	return Result{Duplicate: len(p.Acknowledged) == before}, nil
}

func (c *AcknowledgePurge) refusal(reason string) error {
	return fault.Errorf(fault.InvalidArgument, "purge %d cannot be acknowledged: %s", c.ID, reason).
		WithHint("tarn table receipts %d", c.ID)
}

// withAcknowledgments marks the acknowledged steps of a receipt. They stay in it, even if they were done later.
func (p *Purge) withAcknowledgments(steps []wire.PurgeStep) []wire.PurgeStep {
	for _, closed := range p.Acknowledged {
		isListed := false
		for i, step := range steps {
			if step.Place == closed.Place {
				steps[i].Acknowledged = closed.Acknowledged
				steps[i].Problem = closed.Problem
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
		"other spellings and encodings of the values",
	}
	if e.IsNumber {
		all = append(all, "the same numbers in other columns")
	}
	return all
}
