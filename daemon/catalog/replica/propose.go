package replica

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

// callTimeout is how long a Raft proposal or a linearizable read is retried. A cluster with a majority of its voters
// elects a leader much sooner.
const callTimeout = 30 * time.Second

// Propose sends a command through Raft, whichever node leads, and returns when it is durable and applied on this node.
// A rejection by the state is in Result.Err.
//
// An error means that there is no result:
//
//   - fault.InvalidArgument or fault.LimitExceeded: the command cannot be encoded. It was not
//     applied and never will be.
//   - fault.Unsupported: it needs a newer protocol; see protocols.FeatureGate. It was not applied and never will be.
//   - fault.Internal: the command panics; see IsRefused. It was not applied and never will be.
//   - fault.DiskFull: there is no space for its log entry. It was not applied and never will be.
//   - fault.Unavailable: no leader has received it, or a sole voter has no working place for a second copy. It was
//     not applied and never will be.
//   - fault.OutcomeUnknown: the command may have been applied, or may still be, but at most once.
//
// After fault.OutcomeUnknown, propose a CommitSegments again unchanged, with the same Txn, until there is a result. In
// a transaction the command changes only the transaction's state.
func (c *Catalog) Propose(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	if t := TransactionOf(ctx); t != nil {
		return t.propose(ctx, cmd)
	}
	return c.proposeWithSecondCopy(ctx, cmd)
}

// proposeCommand proposes a command in a shared entry, in its own entry, or in parts.
func (c *Catalog) proposeCommand(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	entryBytes := cmd.EntryBytes()
	if entryBytes > catalog.MaxCommandBytes {
		return c.proposeParts(ctx, cmd)
	}
	if commit := smallCommit(cmd); commit != nil && entryBytes < largeBytes {
		r, err := c.proposeBatched(ctx, commit)
		needsBallast := fault.IsCode(err, fault.DiskFull) && cmd.AllowedOnFullDisk()
		isGated := fault.IsCode(err, fault.Unsupported)
		maySucceedAlone := fault.IsCode(err, fault.LimitExceeded) || IsRefused(err) || needsBallast || isGated
		if !maySucceedAlone {
			return r, err
		}
	}

	r, err := c.proposeWhole(ctx, cmd)
	if fault.IsCode(err, fault.LimitExceeded) {
		return c.proposeParts(ctx, cmd)
	}
	return r, err
}

func (c *Catalog) proposeWhole(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	cmd.Time = c.cfg.Now()
	cmd.By = audit.CallersOf(ctx)
	if err := c.checkGates(ctx, cmd); err != nil {
		return catalog.Result{}, err
	}

	for {
		r, err := c.proposeOnce(ctx, cmd)
		if err != nil {
			return r, err
		}
		if r.Err == catalog.ErrLate { // its entries never have an effect
			continue
		}
		if r.Err == catalog.ErrAgain {
			return catalog.Result{}, unknownOutcome(errors.New("a snapshot replaced the log entry with the result"))
		}
		return r, nil
	}
}

// checkGates keeps a command that uses a feature of a newer protocol out of the log, where it would stop older builds.
func (c *Catalog) checkGates(ctx context.Context, cmd catalog.Command) error {
	if c.View().Protocol().CheckWritable(cmd) == nil {
		return nil
	}
	view, err := c.Read(ctx) // this replica may not have applied the finalization yet
	if err != nil {
		return notProposed(err)
	}
	return view.Protocol().CheckWritable(cmd)
}

// proposeOnce encodes a command as one Raft log entry, and sends it to the current leader until the local replica has
// applied it.
func (c *Catalog) proposeOnce(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	cmd.Proposal = c.newProposal()
	entry, err := encodeContained(cmd)
	if err != nil {
		return catalog.Result{}, err
	}
	if err := c.closedError(); err != nil {
		return catalog.Result{}, notProposed(err)
	}
	if err := c.checkSpace(cmd); err != nil {
		return catalog.Result{}, err
	}

	done, err := c.fsm.decoded.prepare(ctx, entry)
	if err != nil {
		return catalog.Result{}, notProposed(err)
	}
	defer done()

	w := c.fsm.waiters.add(cmd.Proposal)
	defer c.fsm.waiters.remove(w)
	began := time.Now()
	err = c.submit(ctx, entry, w)
	if err == nil || time.Since(began) >= stuckProposal {
		c.lastProposal.Record(err)
	}
	if err != nil {
		return catalog.Result{}, err
	}

	return w.result, nil
}

// stuckProposal is the time after which a failed proposal is the cluster's fault, and not that of an impatient caller.
const stuckProposal = 10 * time.Second

// ProposalFailure returns an error if this node's last proposal has recently timed out.
func (c *Catalog) ProposalFailure() error { return c.lastProposal.Err() }

// newProposal returns a unique id by which the catalog deduplicates a command's Raft log entries.
func (c *Catalog) newProposal() catalog.Proposal {
	return catalog.Proposal{
		ID:    c.runID + "-" + strconv.FormatUint(c.proposals.Add(1), 36),
		After: c.raft.AppliedIndex(),
	}
}

// submit sends a log entry to the Raft leader, and again to the next leader if it gets lost, until it is applied
// locally and w has the result. The entry may then be in the log more than once, but takes effect once.
func (c *Catalog) submit(ctx context.Context, entry []byte, w *proposalWaiter) error {
	ctx, cancel := c.whileOpen(ctx)
	defer cancel()

	maybeLogged := false
	err := c.callLeader(ctx, callTimeout, func(ctx context.Context, leader string) error {
		err := c.sendTo(ctx, leader, entry, w)
		if err != nil && maybeLogged && isFinalRejection(err) {
			return unknownOutcome(err) // an earlier leader may have logged it
		}
		var untouched *NotLeader
		maybeLogged = maybeLogged || !errors.As(err, &untouched)
		return err
	})

	if err == nil || isFinalRejection(err) || !maybeLogged {
		return err
	}

	return unknownOutcome(err)
}

// sendTo sends a log entry to the presumed Raft leader, and returns when it is applied locally and w has the result.
func (c *Catalog) sendTo(ctx context.Context, leader string, entry []byte, w *proposalWaiter) error {
	failed := make(chan error, 1)
	go func() {
		if err := c.appendOn(ctx, leader, entry); err != nil {
			failed <- err
		}
	}()

	select {
	case <-w.done:
		return nil
	case err := <-failed:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c *Catalog) appendOn(ctx context.Context, leader string, entry []byte) error {
	if leader == c.cfg.Node {
		return c.appendShared(ctx, entry)
	}
	_, err := c.cfg.Peers.Propose(ctx, leader, entry)
	return err
}

// ApplyEntry commits a Raft log entry that another node has forwarded, and returns its index once it is applied here.
// If this node does not lead, it does nothing and returns *NotLeader. An entry that does not decode is
// fault.InvalidArgument and never reaches the log. After fault.OutcomeUnknown the entry may be in the log.
func (c *Catalog) ApplyEntry(ctx context.Context, entry []byte) (index uint64, err error) {
	cmd, err := c.checkEntry(entry)
	if err != nil {
		return 0, err
	}

	ctx, cancel := c.whileOpen(ctx)
	defer cancel()
	now := c.lead.current()
	if !c.Leads() {
		return 0, c.notLeader()
	}
	if err := c.checkSpace(cmd); err != nil {
		return 0, err
	}

	entry, err = c.withLeaderTime(cmd, entry)
	if err != nil {
		return 0, err
	}

	w := c.fsm.waiters.add(cmd.Proposal)
	defer c.fsm.waiters.remove(w)
	if at, ok := c.View().Proposals.Get(cmd.Proposal.ID); ok {
		return at, nil
	}

	err = untilLeaderChanges(ctx, now, func(ctx context.Context) error { return c.sendTo(ctx, c.cfg.Node, entry, w) })
	if IsRefused(err) {
		return 0, err
	}
	if err != nil {
		return 0, unknownOutcome(err)
	}

	return w.result.Index, nil
}

// maxClockSkew is the accepted difference between a proposer's clock and the leader's.
const maxClockSkew = time.Second

// withLeaderTime replaces the time of a command with the leader's if the proposer's clock is far
// off, because otherwise one wrong clock would set the time of the cluster.
func (c *Catalog) withLeaderTime(cmd catalog.Command, entry []byte) ([]byte, error) {
	now := c.cfg.Now()
	if now.Sub(cmd.Time).Abs() <= maxClockSkew {
		return entry, nil
	}
	cmd.Time = now
	return cmd.Encode()
}

// checkEntry decodes and validates a Raft log entry from another node before it is appended, because an unreadable
// entry would stop every node.
func (c *Catalog) checkEntry(entry []byte) (catalog.Command, error) {
	cmd, err := c.fsm.decoded.decode(entry)
	if err != nil {
		return cmd, fault.Errorf(fault.InvalidArgument, "the Raft log entry was rejected: %w", err).
			WithHint("check that both nodes run the same version")
	}
	return cmd, catalog.CheckProposal(cmd.Proposal)
}

func unknownOutcome(err error) error {
	return fault.Errorf(fault.OutcomeUnknown, "the catalog did not answer, and the outcome is unknown: %w", err)
}

func notProposed(err error) error {
	return fault.Errorf(fault.Unavailable, "the catalog is not available: %w", err)
}

// closedError returns why the catalog has closed or failed, or nil while it is open.
func (c *Catalog) closedError() error { return context.Cause(c.open) }

// whileOpen returns a context that also ends when the catalog closes or fails.
func (c *Catalog) whileOpen(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(c.open, func() { cancel(c.closedError()) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}
