package ingest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/retry"
)

var memAllocator = memory.DefaultAllocator

// newTxn returns the id of a commit, which all its proposals share.
func (g *Ingester) newTxn() string {
	return fmt.Sprintf("%d-%d", g.Epoch, g.lastTxn.Add(1))
}

// newSegment is a durable segment that no version refers to yet.
type newSegment struct {
	catalog.Segment
	stripe catalog.NewStripe
}

// prepareCommit returns a commit without its new segments. Its stripes are those of files with deleted rows. If the commit
// depends on the version of the table, it also returns that version, otherwise 0.
type prepareCommit func(context.Context) (cmd catalog.CommitSegments, at catalog.Version, err error)

// commit adds segments of some clients to a table; see Commit. If another commit was faster, and the new one depends on the
// version of the table, it prepares the commit again.
func (g *Ingester) commit(ctx context.Context, prepare prepareCommit, segments []newSegment, by []audit.Caller) (catalog.Result, error) {
	ctx = audit.WithCallers(ctx, by)
	last := catalog.Version(0)
	for try := 1; ; try++ {
		cmd, at, err := prepare(ctx)
		if err != nil {
			g.discard(segments, g.Catalog.View().Index())
			return catalog.Result{}, err
		}

		files := cmd.Stripes
		cmd.Stripes = nil
		for _, st := range files {
			cmd.Stripes = append(cmd.Stripes, g.complete(st))
		}
		for _, s := range segments {
			cmd.Segments = append(cmd.Segments, s.Segment)
			cmd.Stripes = append(cmd.Stripes, g.complete(s.stripe))
		}

		r, rejected, err := g.Offer(ctx, cmd)
		again := rejected && err == nil && at > last && try < maxKeyConflicts && r.Err != nil && r.Err.Code == fault.Conflict && len(r.Duplicates) == 0
		if !again {
			if rejected {
				g.discardStripes(cmd.Stripes, max(r.Index, g.Catalog.View().Index()))
			}
			return r, err
		}
		g.discardStripes(files, r.Index)
		last = at
		retry.Sleep(ctx, conflictPause(try))
	}
}

// maxKeyConflicts is how often a commit is prepared again because another one was faster.
const maxKeyConflicts = 100

// conflictPause returns a random pause that grows with the number of conflicts, so that several nodes take turns.
func conflictPause(conflicts int) time.Duration {
	return rand.N(time.Duration(min(conflicts, 50)) * 2 * time.Millisecond)
}

// complete adds copies that are missing because the placement group has changed, which
// happens during long loads. After an error the catalog rejects the commit and says what
// is missing.
func (g *Ingester) complete(st catalog.NewStripe) catalog.NewStripe {
	whole, err := g.Shards.Complete(g.ctx, g.Catalog.View(), st)
	if err != nil {
		g.Logger.Warn("a segment is missing on disks that its commit needs", "segment", st.ID, "error", err)
	}
	return whole
}

// Commit commits cmd in this epoch; it sets Txn and Epoch. While the outcome is unknown
// it proposes the same transaction again, until ctx ends. The files of the commit go to
// the trash, on all disks, only if the catalog has rejected it or calls it a duplicate.
// If a proposal had no answer they stay until the next start, when the catalog knows what
// became of them. The error of a rejected commit is that of the result.
func (g *Ingester) Commit(ctx context.Context, cmd catalog.CommitSegments) (catalog.Result, error) {
	cmd.Txn = g.newTxn()
	cmd.Epoch = g.Epoch
	cmd.Stripes = slices.Clone(cmd.Stripes)
	for i, st := range cmd.Stripes {
		cmd.Stripes[i] = g.complete(st)
	}
	r, err := g.proposeUntilAnswered(ctx, cmd, g.Catalog.Propose)
	if err == nil && r.Err != nil {
		err = r.Err
	}
	return r, err
}

// Offer is Commit for a caller that may change a rejected commit and offer it again. If it was rejected, the files stay
// until the caller passes them to Discard.
func (g *Ingester) Offer(ctx context.Context, cmd catalog.CommitSegments) (r catalog.Result, rejected bool, err error) {
	cmd.Txn = g.newTxn()
	cmd.Epoch = g.Epoch
	return g.offer(ctx, cmd.Txn, catalog.Command{Change: &cmd}, g.Catalog.Propose)
}

// Discard moves the files of stripes to the trash, which no commit refers to or will refer to.
func (g *Ingester) Discard(stripes []catalog.NewStripe) {
	g.discardStripes(stripes, g.Catalog.View().Index())
}

type proposer func(context.Context, catalog.Command) (catalog.Result, error)

// proposeUntilAnswered proposes a commit until there is an answer. After a rejection its files go to the trash.
func (g *Ingester) proposeUntilAnswered(ctx context.Context, cmd catalog.CommitSegments, propose proposer) (catalog.Result, error) {
	r, rejected, err := g.offer(ctx, cmd.Txn, catalog.Command{Change: &cmd}, propose)
	if rejected {
		g.discardStripes(cmd.Stripes, max(r.Index, g.Catalog.View().Index()))
	}
	return r, err
}

// offer proposes a commit until there is an answer. Only a rejection of the first proposal is final, so that no version
// will refer to the files: an earlier proposal without an answer may still be applied later. id names the commit in the log.
func (g *Ingester) offer(ctx context.Context, id string, cmd catalog.Command, propose proposer) (r catalog.Result, rejected bool, err error) {
	for first := true; ; first = false {
		r, err := propose(ctx, cmd)
		switch {
		case err == nil:
			return r, first && (r.Err != nil || r.Duplicate), nil
		case first && !fault.FromError(err).Retryable() || failpoint.On(failpoint.DiscardUnknown): // it was never proposed
			return r, true, err
		}
		g.Logger.Warn("commit without an answer; trying again", "txn", id, "error", err)
		if retry.Sleep(ctx, retryCommit) != nil {
			return r, false, errOutcomeUnknown
		}
	}
}

// discard trashes segments that no commit refers to or will refer to.
func (g *Ingester) discard(segments []newSegment, index uint64) {
	for _, s := range segments {
		g.discardStripes([]catalog.NewStripe{s.stripe}, index)
	}
}

func (g *Ingester) discardStripes(stripes []catalog.NewStripe, index uint64) {
	for _, st := range stripes {
		if err := g.Shards.Discard(st, index); err != nil {
			g.Logger.Warn("a stripe of a rejected commit stays until the next start", "stripe", st.ID, "error", err)
		}
	}
}
