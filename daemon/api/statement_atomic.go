package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/retry"
	"google.golang.org/grpc/metadata"
)

// atomicRetries applies to write conflicts of a statement with several changes. The backoff lets the other transaction end.
var atomicRetries = retry.Policy{Attempts: 10, Delay: 10 * time.Millisecond, MaxDelay: time.Second, Jitter: true}

// atomically runs a statement whose changes take effect together or not at all: under a savepoint of the client's transaction,
// or else in a transaction of its own.
func (s *statements) atomically(ctx context.Context, run func(context.Context) error) error {
	id := cmp.Or(headerOf(ctx, wire.StatementHeader), rand.Text())
	headers, _ := metadata.FromIncomingContext(ctx)
	headers = headers.Copy()
	headers.Delete(wire.StatementHeader)                // the second change would count as a retry of the first
	headers.Set(wire.ArchivedHeader, wire.ArchivedFail) // a rewrite must not skip rows
	ctx = metadata.NewIncomingContext(ctx, headers)

	if t := replica.TransactionOf(ctx); t != nil {
		return s.underSavepoint(ctx, t, run)
	}
	return atomicRetries.Do(ctx, func() (bool, error) {
		err := s.inTransaction(ctx, id, run)
		return fault.IsCode(err, fault.Conflict), err
	})
}

func (s *statements) underSavepoint(ctx context.Context, t *replica.Transaction, run func(context.Context) error) error {
	start := t.Save()
	err := run(t.In(ctx))
	if err != nil {
		s.engine.Ingester().DiscardChanges(t.RollBack(start))
	}
	return err
}

// inTransaction runs and commits a statement, unless a transaction with its id was committed before.
func (s *statements) inTransaction(ctx context.Context, id string, run func(context.Context) error) error {
	t, err := s.engine.Catalog.Begin(ctx)
	if err != nil || t.Base().HasCommitted(id) {
		return err
	}
	defer t.End()
	defer s.engine.InUse.Keep(t.Base())()

	err = s.underSavepoint(ctx, t, func(ctx context.Context) error {
		if err := run(ctx); err != nil {
			return err
		}
		return checkWriter(ctx)
	})
	if err != nil {
		return err
	}
	return s.engine.Ingester().CommitTransaction(ctx, t, id)
}
