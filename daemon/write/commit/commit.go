package commit

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/retry"
)

// Config has the dependencies of a Committer.
type Config struct {
	Catalog   *replica.Catalog
	Segments  *segment.Writer
	Node      string
	Forwarder *owner.Forwarder // knows which nodes respond
	Logger    *slog.Logger

	Open func(context.Context, *catalog.Segment) (*format.Reader, error) // opens a segment to read its deleted rows

	// Moved returns the new positions of a segment's rows after a merge on a node, or nil if they are unknown. If Moved
	// is nil, statements and transactions conflict with such merges.
	Moved func(
		ctx context.Context, node string, table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
	) (map[catalog.SegmentID]index.RowNumbers, error)
}

// Committer commits the files of one node. It is safe for concurrent use.
type Committer struct {
	Config
	Leases *conflict.Leases // for the writes, merges and purges of this node

	ctx     context.Context // ends when the node stops
	lastTxn atomic.Uint64
	locks   tableLocks // see LockTable
}

// New returns the Committer of a node, which stops when ctx ends.
func New(ctx context.Context, cfg Config) *Committer {
	c := &Committer{Config: cfg, ctx: ctx}
	c.Leases = conflict.NewLeases(ctx, cfg.Catalog, c.NewTxn, cfg.Logger)
	return c
}

var memAllocator = memory.DefaultAllocator

// NewTxn returns a new commit id, which stays the same across retries.
func (g *Committer) NewTxn() string {
	return fmt.Sprintf("%d-%d", g.Segments.Epoch, g.lastTxn.Add(1))
}

// prepareCommit builds a commit command without the new segments; its only stripes are deletion files. It also returns
// the table version that the commit depends on, or 0.
type prepareCommit func(context.Context) (cmd catalog.CommitSegments, at catalog.Version, err error)

// CommitRows adds segments to a table on behalf of the given clients; see Commit. After a write conflict on the table
// version, it prepares the commit again.
func (g *Committer) CommitRows(
	ctx context.Context, table catalog.TableID, prepare prepareCommit, segments []segment.Durable, by []audit.Caller,
) (catalog.Result, error) {
	c := &segmentCommit{g: g, prepare: prepare, segments: segments}
	err := conflict.NewContender(conflict.Commit, g.Leases, table).Retry(audit.WithCallers(ctx, by), c.attempt)
	if !c.mayBeCommitted {
		g.DiscardSegments(segments, max(c.result.Index, g.Catalog.View().Index()))
	}
	if c.result.Err != nil && err == error(c.result.Err) { // callers find a rejection in the result
		return c.result, nil
	}
	return c.result, err
}

// segmentCommit has the state of the attempts of Committer.CommitRows.
type segmentCommit struct {
	g        *Committer
	prepare  prepareCommit
	segments []segment.Durable

	checked        catalog.Version // on which the last rejected command depended
	result         catalog.Result  // of the last attempt
	mayBeCommitted bool            // so the segments must stay
}

// attempt prepares and proposes the commit once. After a rejection it discards the deletion files, but not the
// segments.
func (c *segmentCommit) attempt(ctx context.Context) error {
	g := c.g
	c.result = catalog.Result{}
	cmd, at, err := c.prepare(ctx)
	if err != nil {
		return conflict.Final(err)
	}

	deletionFiles := cmd.Stripes
	cmd.Stripes = slices.Clone(deletionFiles)
	for _, s := range c.segments {
		cmd.Segments = append(cmd.Segments, s.Segment)
		cmd.Stripes = append(cmd.Stripes, s.Stripe)
	}
	if view := g.Catalog.ViewIn(ctx); view.Protocol() < 2 { // its catalog does not check the names
		if err := cmd.CheckNames(view); err != nil {
			g.Discard(deletionFiles)
			return conflict.Final(err)
		}
		cmd.Name = ""
	}
	cmd.Txn = g.NewTxn()
	cmd.Epoch = g.Segments.Epoch
	r, rejected, err := g.OfferCommand(ctx, cmd.Txn, catalog.Command{Change: &cmd}, g.Catalog.Propose)
	c.result = r
	if !rejected {
		c.mayBeCommitted = true
		return conflict.Final(err)
	}

	g.Segments.Discard(deletionFiles, max(r.Index, g.Catalog.View().Index()))
	if err != nil || r.Err == nil {
		return conflict.Final(err)
	}
	mayDiffer := at > c.checked || r.Err == catalog.ErrLeased
	if !mayDiffer || r.Err == catalog.ErrFenced || len(r.Duplicates) > 0 {
		return conflict.Final(r.Err)
	}
	c.checked = at
	return r.Err
}

// Commit proposes a segment commit to the catalog, setting its Txn and Epoch. While the outcome is unknown, it proposes
// the same transaction again until ctx ends. The commit's files are trashed only if the catalog rejects it or reports a
// duplicate. After an unanswered proposal they stay until the next start, when the outcome is known.
func (g *Committer) Commit(ctx context.Context, cmd catalog.CommitSegments) (catalog.Result, error) {
	cmd.Txn = g.NewTxn()
	cmd.Epoch = g.Segments.Epoch
	cmd.Stripes = slices.Clone(cmd.Stripes)
	r, err := g.proposeUntilAnswered(ctx, cmd, g.Catalog.Propose)
	if err == nil && r.Err != nil {
		err = r.Err
	}
	return r, err
}

// Offer proposes a segment commit like Commit, for a caller that may amend and retry it after a rejection. A rejected
// commit's files stay until the caller passes them to Discard. The stripes stay on the disks on which the caller has
// verified them, so a change of their placement groups can reject the commit.
func (g *Committer) Offer(
	ctx context.Context, cmd catalog.CommitSegments,
) (r catalog.Result, rejected bool, err error) {
	cmd.Txn = g.NewTxn()
	cmd.Epoch = g.Segments.Epoch
	return g.offerUnchanged(ctx, cmd.Txn, catalog.Command{Change: &cmd}, g.Catalog.Propose)
}

// Discard trashes the files of stripes that will never be committed.
func (g *Committer) Discard(stripes []catalog.NewStripe) {
	g.Segments.Discard(stripes, g.Catalog.View().Index())
}

type proposer func(context.Context, catalog.Command) (catalog.Result, error)

// proposeUntilAnswered proposes a commit to the catalog until its outcome is known. After a rejection its files go to
// the trash.
func (g *Committer) proposeUntilAnswered(
	ctx context.Context, cmd catalog.CommitSegments, propose proposer,
) (catalog.Result, error) {
	r, rejected, err := g.OfferCommand(ctx, cmd.Txn, catalog.Command{Change: &cmd}, propose)
	if rejected {
		g.Segments.Discard(cmd.Stripes, max(r.Index, g.Catalog.View().Index()))
	}
	return r, err
}

// offerUnchanged proposes a commit to the catalog until its outcome is known. Only a rejection of the first proposal is
// final, because an earlier unanswered proposal may still be applied. id identifies the commit in log messages.
func (g *Committer) offerUnchanged(
	ctx context.Context, id string, cmd catalog.Command, propose proposer,
) (r catalog.Result, rejected bool, err error) {
	for inDoubt := false; ; inDoubt = true {
		r, err := propose(ctx, cmd)
		switch {
		case err == nil && inDoubt && r.Err != nil && r.Err != catalog.ErrFenced && len(r.Duplicates) == 0:
			return r, false, ErrOutcomeUnknown
		case err == nil:
			return r, !inDoubt && (r.Err != nil || r.Duplicate), nil
		case (!inDoubt && isFinal(err)) || failpoint.On(failpoint.DiscardUnknown): // it was never proposed
			return r, true, err
		}
		if replica.IsRefused(err) { // each further proposal would be refused, too
			return r, false, pipeline.InDoubt(err)
		}
		g.Logger.Warn("commit outcome unknown; retrying", "txn", id, "error", err)
		if retry.Sleep(ctx, retryCommit) != nil {
			return r, false, ErrOutcomeUnknown
		}
	}
}

// isFinal reports whether a proposal's error means that it can never reach the Raft log.
func isFinal(err error) bool {
	e := fault.FromError(err)
	return !e.Retryable() && e.Code != fault.OutcomeUnknown
}

// DiscardSegments trashes segments that no commit refers to or will refer to.
func (g *Committer) DiscardSegments(segments []segment.Durable, index uint64) {
	for _, s := range segments {
		g.Segments.Discard([]catalog.NewStripe{s.Stripe}, index)
	}
}

// maxPlacementChanges limits how often a rejected commit follows its placement groups.
const maxPlacementChanges = 3

// OfferCommand is offerUnchanged, except that it adapts the stripes in cmd to the placement groups, and proposes cmd
// again if they have changed during its proposal.
func (g *Committer) OfferCommand(
	ctx context.Context, id string, cmd catalog.Command, propose proposer,
) (r catalog.Result, rejected bool, err error) {
	stripes := cmd.NewStripes()
	g.Segments.Adapt(stripes)
	for changes := 0; ; changes++ {
		r, rejected, err = g.offerUnchanged(ctx, id, cmd, propose)
		mayRetry := rejected && r.Err != nil && changes < maxPlacementChanges
		if !mayRetry || !g.Segments.Adapt(stripes) {
			break
		}
	}

	if !rejected && replica.TransactionOf(ctx) == nil {
		g.Segments.Forget(stripes)
	}
	return r, rejected, err
}

// OfferRewrite proposes c until its outcome is known. After a rejection, its files stay until the caller passes them to
// Discard.
func (g *Committer) OfferRewrite(ctx context.Context, c catalog.RewriteSegments) (rejected bool, err error) {
	c.Epoch = g.Segments.Epoch
	id := "rewrite " + g.NewTxn()
	r, rejected, err := g.OfferCommand(ctx, id, catalog.Command{Statement: id, Change: &c}, g.Catalog.Propose)
	if err == nil && r.Err != nil {
		err = r.Err
	}
	return rejected && err != nil, err
}

// CommitRestored proposes to add files to staged tables. It treats retries and files as Commit does.
func (g *Committer) CommitRestored(ctx context.Context, c catalog.StageSegments) error {
	c.Epoch = g.Segments.Epoch
	r, rejected, err := g.OfferCommand(ctx, g.NewTxn(), catalog.Command{Change: &c}, g.Catalog.Propose)
	if rejected {
		g.Segments.Discard(c.Stripes, max(r.Index, g.Catalog.View().Index()))
	}
	if err == nil && r.Err != nil {
		return r.Err
	}
	return err
}

// Publish proposes to publish staged tables, until the outcome is known or ctx ends.
func (g *Committer) Publish(ctx context.Context, c catalog.ApplyBackup) error {
	id := "backup " + g.NewTxn()
	r, _, err := g.OfferCommand(ctx, id, catalog.Command{Statement: id, Change: &c}, g.Catalog.Propose)
	if err == nil && r.Err != nil {
		return r.Err
	}
	return err
}

// ErrOutcomeUnknown is returned if the rows may have been committed, or may still be.
var ErrOutcomeUnknown = fault.Errorf(fault.OutcomeUnknown,
	"the catalog did not confirm the commit, and the outcome is unknown")

// retryCommit is the pause before a commit of unknown outcome is proposed again.
const retryCommit = 50 * time.Millisecond

// Detach returns a context that carries the transaction from ctx, if any, but is canceled only when the node
// stops.
func (g *Committer) Detach(ctx context.Context) context.Context {
	if t := replica.TransactionOf(ctx); t != nil {
		return t.In(g.ctx)
	}
	return g.ctx
}
