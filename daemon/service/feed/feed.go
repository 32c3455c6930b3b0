// Package feed writes and reads the change feeds of tables.
//
// A write never waits for a feed. One node follows the table's commits, compares each version with the previous
// version, and appends the difference to the companion table t$changes. The same commit moves the position that retains
// the next versions. Readers get the feed by SQL, in pages (Service.Next), or in Debezium's envelope (Service.Events).
// See docs/internals/streams.md#change-feeds.
package feed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/share"
)

// Service writes the feeds that this node owns, and reads any feed. It is safe for concurrent use.
type Service struct {
	*stream.Lake

	// Committed, if not nil, is called after this node has added changes to a feed's table. Set it before the job
	// starts.
	Committed func(catalog.TableID)

	scans  *scan.Pool
	memory *share.Pool
}

// New returns a Service. Its scans share a pool with queries. memory limits the hashes and cached rows of comparisons,
// in bytes.
func New(lake *stream.Lake, scans *scan.Pool, memory int64) *Service {
	return &Service{Lake: lake, scans: scans, memory: share.NewPool(share.WithReserve(memory))}
}

// Limits for one commit to a feed, unless a single version exceeds them.
const (
	maxVersions = 1000
	maxChanges  = 1 << 20
)

// writeInterval is the minimum time between two commits to a feed.
const writeInterval = 50 * time.Millisecond

// Job returns the job that writes the feeds.
func (s *Service) Job() job.Job {
	follower := &stream.Follower{
		Lake:    s.Lake,
		Follows: func(t *catalog.Snapshot) bool { return t.Options.Changes != "" },
		Due:     s.due,
	}
	return follower.Job("change-feeds")
}

func (s *Service) due(view *catalog.State, t *catalog.Snapshot) []stream.Task {
	f, err := catalog.FeedOf(view, t.Name)
	if err != nil || !f.IsBehind() || !s.Owns(view, f.Table.ID) {
		return nil
	}
	step := func(ctx context.Context) error {
		began := time.Now()
		if err := s.Advance(ctx, t.Name); err != nil {
			return err
		}
		if s.Committed != nil {
			s.Committed(f.Table.ID)
		}
		_ = retry.Sleep(ctx, writeInterval-time.Since(began)) // after an error the job ends
		return nil
	}
	return []stream.Task{{
		Name:     fmt.Sprintf("table %q", t.Name),
		Run:      step,
		Job:      attempts.JobID{Kind: attempts.JobFeed, Table: t.ID},
		Progress: int64(f.Reached),
	}}
}

// Advance appends the changes of a table's next versions to its feed. If these changes are unknown, it restarts the
// feed.
func (s *Service) Advance(ctx context.Context, table string) error {
	if err := s.CheckSpace(); err != nil {
		return err
	}
	return s.Atomically(access.Trusted(ctx), func(ctx context.Context, view *catalog.State) error {
		replica.TransactionOf(ctx).MayWait = true
		f, err := catalog.FeedOf(view, table)
		if err != nil || !f.IsBehind() {
			return err
		}
		if !f.IsBroken {
			err = s.appendChanges(ctx, view, f)
		}
		if _, isArchived := errors.AsType[*scan.ArchivedError](err); f.IsBroken || isArchived {
			s.Engine.Jobs.Logger.Warn("a change feed restarts, so its readers need a new snapshot", "table", table,
				"reached", f.Reached, "error", err)
			return s.Move(ctx, f.Restart(s.Engine.Catalog.Now())...)
		}
		return err
	})
}

func (s *Service) appendChanges(ctx context.Context, view *catalog.State, f *catalog.Feed) error {
	history, err := view.History(f.Source.Name)
	if err != nil {
		return err
	}
	w := &writer{Service: s, ctx: ctx, feed: f, view: view, next: f.End}
	defer w.abort()
	reached := f.Reached
	for commit := range mvcc.CommitsAfter(history, f.Reached) {
		if err := w.appendCommit(commit); err != nil {
			return err
		}
		reached = commit[len(commit)-1].Version
		if reached-f.Reached >= maxVersions || w.next-f.End >= maxChanges {
			break
		}
	}

	if err := w.commit(); err != nil {
		return err
	}
	return s.Move(ctx, f.Advance(reached, w.next)...)
}
