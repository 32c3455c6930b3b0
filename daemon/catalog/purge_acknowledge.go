package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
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
	if err := base.CheckText("reason", strings.TrimSpace(c.Reason), maxAcknowledgmentBytes); err != nil {
		return Result{}, err
	}
	if p.Stage != purges.Cleaning {
		return Result{}, c.refuseUnfinished(p)
	}
	if len(c.Places) == 0 {
		return Result{}, c.refusal("the request names no open place")
	}

	steps := ReceiptOf(s, p).Steps
	for _, place := range c.Places {
		hasProblem := func(step wire.PurgeStep) bool { return step.Place == place && step.Problem != "" }
		if !slices.ContainsFunc(steps, hasProblem) {
			return Result{}, c.refusal(fmt.Sprintf("%.300q is not among its open places", place))
		}
	}

	before := len(p.Acknowledged)
	p.Acknowledged = slices.Clip(p.Acknowledged)
	for _, step := range steps {
		if step.IsOpen() && step.Problem != "" && slices.Contains(c.Places, step.Place) {
			step.Acknowledged = wire.Acknowledgment{
				By:     audit.Names(s.by),
				Time:   s.time,
				Reason: strings.TrimSpace(c.Reason),
			}
			p.Acknowledged = append(p.Acknowledged, step)
		}
	}
	return Result{Duplicate: len(p.Acknowledged) == before}, nil
}

// refuseUnfinished explains what a purge waits for. Its receipt does not yet list all places that have the values.
func (c *AcknowledgePurge) refuseUnfinished(p *purges.Purge) error {
	step := p.StuckStep()
	if step == nil {
		return c.refusal("it has not finished rewriting the tables")
	}
	return c.refusal(fmt.Sprintf("it searches the other places only after it has rewritten %s, "+
		"and continues by itself when this is resolved: %s", step.Place, step.Problem))
}

func (c *AcknowledgePurge) refusal(reason string) error {
	return fault.Errorf(fault.InvalidArgument, "purge %d cannot be acknowledged: %s", c.ID, reason).
		WithHint("tarn table receipts %d", c.ID)
}
