package commit

import (
	"context"
	"errors"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/retry"
)

// outcome is what a proposer knows about its command in the end.
type outcome struct {
	result catalog.Result // zero unless the catalog has decided
	err    error          // result.Err, or the reason why there is no result

	// isRejected means that no version refers to the command's files, or ever will.
	isRejected bool
}

// proposeAdapting is proposeUntilKnown, except that it adapts the stripes in cmd to the placement groups, and proposes
// cmd again if they have changed during its proposal.
func (c *Committer) proposeAdapting(ctx context.Context, cmd catalog.Command) outcome {
	stripes := cmd.NewStripes()
	c.Segments.Adapt(stripes)
	for changes := 0; ; changes++ {
		o := c.proposeUntilKnown(ctx, cmd)
		if !o.isRejected && replica.TransactionOf(ctx) == nil { // a transaction proposes its stripes once more
			c.Segments.Forget(stripes)
		}
		mayRetry := o.isRejected && o.result.Err != nil && changes < maxPlacementChanges
		if !mayRetry || !c.Segments.Adapt(stripes) {
			return o
		}
	}
}

// proposeUntilKnown proposes the same command until its outcome is known, or ctx ends. Only the answer to the first
// proposal can be a rejection, because an earlier unanswered proposal may still be applied.
func (c *Committer) proposeUntilKnown(ctx context.Context, cmd catalog.Command) outcome {
	for inDoubt := false; ; inDoubt = true {
		r, err := c.propose(ctx, cmd)
		switch {
		case err == nil && inDoubt:
			return laterOutcome(cmd, r)
		case err == nil:
			return firstOutcome(cmd, r)
		case (!inDoubt && isFinal(err)) || failpoint.On(failpoint.DiscardUnknown): // it was never proposed
			return outcome{err: err, isRejected: true}
		case replica.IsRefused(err): // each further proposal would be refused, too
			return outcome{err: pipeline.InDoubt(err)}
		}

		c.Logger.Warn("commit outcome unknown; retrying", "txn", idOf(cmd), "error", err)
		if retry.Sleep(ctx, retryCommit) != nil {
			return outcome{err: ErrOutcomeUnknown}
		}
	}
}

// firstOutcome interprets the answer to the first proposal of a command.
func firstOutcome(cmd catalog.Command, r catalog.Result) outcome {
	if r.Err != nil {
		return outcome{result: r, err: r.Err, isRejected: true}
	}
	// The duplicate of an idempotency key adds nothing. That of a statement id may be this very command.
	_, isOneTable := cmd.Change.(*catalog.CommitSegments)
	return outcome{result: r, isRejected: isOneTable && r.Duplicate}
}

// laterOutcome interprets an answer that follows an unanswered proposal.
func laterOutcome(cmd catalog.Command, r catalog.Result) outcome {
	if r.Err == nil {
		return outcome{result: r}
	}
	// A fence and a committed batch last, so they reject the earlier proposal, too. The files stay in any case.
	_, isOneTable := cmd.Change.(*catalog.CommitSegments)
	if isOneTable && (r.Err == catalog.ErrFenced || len(r.Duplicates) > 0) {
		return outcome{result: r, err: r.Err}
	}
	return outcome{err: ErrOutcomeUnknown}
}

// idOf identifies a command in log messages.
func idOf(cmd catalog.Command) string {
	if rows, ok := cmd.Change.(*catalog.CommitSegments); ok {
		return rows.Txn
	}
	return cmd.Statement
}

// isFinal reports whether a proposal's error means that it can never reach the Raft log.
func isFinal(err error) bool {
	e := fault.FromError(err)
	if e.Code == fault.Unavailable { // unlike an election, that failure lasts, and deletes must not wait for it
		return errors.Is(err, replica.ErrNoSecondCopy)
	}
	return !e.Retryable() && e.Code != fault.OutcomeUnknown
}

// ErrOutcomeUnknown is returned if the rows may have been committed, or may still be.
var ErrOutcomeUnknown = fault.Errorf(fault.OutcomeUnknown,
	"the catalog did not confirm the commit, and the outcome is unknown")

// retryCommit is the pause before a commit of unknown outcome is proposed again.
const retryCommit = 50 * time.Millisecond

// maxPlacementChanges limits how often a rejected commit follows its placement groups.
const maxPlacementChanges = 3
