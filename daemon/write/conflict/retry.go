// Package conflict repeats writes after write conflicts, and keeps other writers from starving them.
//
// Tarn's writes are optimistic: an attempt reads a table version, and the catalog rejects its commit with
// fault.Conflict if another commit has invalidated it. There is one loop for that, and a [Policy] for each kind of work
// that it repeats:
//
//	err := conflict.Statement.Retry(ctx, func(ctx context.Context) error { return deleteRows(ctx) })
//
// A write that would lose for ever takes a [Lease] in the catalog, which blocks whatever it loses to:
//
//	who                             blocks                      taken by
//	a statement or transaction      merges of its version       Leases.BlockMerges
//	a merge or purge                changes of its segments     Leases.BlockChanges
//	a write that is overtaken       the table's other writers   its Contender
//
// The design is described in docs/internals/writes.md#conflicts.
//
// # Invariants
//
//   - Only fault.Conflict is retried, which means that the attempt has changed nothing.
//   - Leases affect only progress. The catalog detects every conflict without them.
//   - Every lease expires, and a write that holds a commit lease waits only for older commit leases.
package conflict

import (
	"context"
	"errors"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/internal/retry"
)

// Policy limits and spaces the attempts of one kind of work.
type Policy struct {
	backoff retry.Policy

	// restarts means that an attempt reads its rows again. That is useless in a transaction, whose snapshot stays, and
	// the winner of the conflict may still be running, so each retry follows a pause. Otherwise an attempt only
	// rebuilds a commit, and pauses only for a lease.
	restarts bool

	leaseAfter int           // lost attempts after which a Contender takes commit leases
	maxLease   time.Duration // for which it may block other writers
}

// The policies. Except for Rewrite, Replace and Once, their pauses add up to about four seconds, which outlasts an
// orphaned lease of a merge.
var (
	// Commit rebuilds the commit of rows that are already written.
	Commit = Policy{backoff: shortBackoff, leaseAfter: attemptsPerLease, maxLease: catalog.MaxTableLease}

	// Rewrite rebuilds the commit of a merge or purge. One retry under a lease is enough unless a disk is very slow,
	// and its job starts again after a failure.
	Rewrite = Policy{backoff: retry.Policy{Attempts: 6}}

	// Statement restarts a statement or a small request.
	Statement = Policy{backoff: shortBackoff, restarts: true, leaseAfter: 8, maxLease: time.Second}

	// Replace restarts a statement that rewrites a whole table. It gives up early, because only a lease helps it.
	Replace = Policy{backoff: retry.Policy{Attempts: 4}, restarts: true, leaseAfter: 1, maxLease: time.Second}

	// CatchUp copies the changes that a rewrite has missed, until its commit finds none.
	CatchUp = Policy{backoff: shortBackoff, leaseAfter: 1, maxLease: 8 * time.Second}

	// Once is for work that has a better way than a retry.
	Once = Policy{backoff: retry.Policy{Attempts: 1}}

	// Transaction restarts an implicit transaction, which may be much work.
	Transaction = Policy{backoff: longBackoff, restarts: true, leaseAfter: 2, maxLease: time.Second}
)

var (
	shortBackoff = retry.Policy{Attempts: 50, Delay: time.Millisecond, MaxDelay: 100 * time.Millisecond, Jitter: true}
	longBackoff  = retry.Policy{Attempts: 10, Delay: 10 * time.Millisecond, MaxDelay: time.Second, Jitter: true}
)

// Retry is [Contender.Retry] for work that takes no commit leases.
func (p Policy) Retry(ctx context.Context, attempt func(context.Context) error) error {
	return NewContender(p, nil).Retry(ctx, attempt)
}

// RetryRebuilding is Retry for a commit that is ready for its first attempt. It calls rebuild before each further
// attempt. An error of rebuild is final.
func (p Policy) RetryRebuilding(ctx context.Context, attempt, rebuild func(context.Context) error) error {
	isRetry := false
	return p.Retry(ctx, func(ctx context.Context) error {
		if isRetry {
			if err := rebuild(ctx); err != nil {
				return Final(err)
			}
		}
		isRetry = true
		return attempt(ctx)
	})
}

// Retry calls attempt until it returns anything but a write conflict, or the policy has no attempts left, and returns
// its last error. If ctx ends during a pause, it returns the error of ctx. An attempt must pass its context on to its
// writes, or they would wait for its own lease.
func (c *Contender) Retry(ctx context.Context, attempt func(context.Context) error) error {
	defer c.release()
	mayRetry := !c.policy.restarts || replica.TransactionOf(ctx) == nil
	for attempts := 1; ; attempts++ {
		err := attempt(c.beginAttempt(ctx))
		if final, isFinal := errors.AsType[finalError](err); isFinal {
			return final.error
		}
		if !fault.IsCode(err, fault.Conflict) || !mayRetry || attempts == c.policy.backoff.Attempts {
			return err
		}

		if c.isHopeless() {
			return err
		}
		c.noteConflict(ctx)
		needsPause := c.policy.restarts || err == error(catalog.ErrLeased)
		if needsPause && !c.hasLease() && retry.Sleep(ctx, c.policy.backoff.Backoff(attempts)) != nil {
			return ctx.Err()
		}
	}
}

// Final marks an error that the innermost Retry returns at once, even if it is a write conflict. Final(nil) is nil.
func Final(err error) error {
	if err == nil {
		return nil
	}
	return finalError{err}
}

type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }
