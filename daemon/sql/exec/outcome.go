package exec

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/transport"
)

// resolveWrite reports that a write was committed, or fences it.
func (s *Executor) resolveWrite(ctx context.Context, req wire.Sent) (wire.Outcome, error) {
	if err := session.CheckStatementID(req.Producer); err != nil {
		return wire.Outcome{}, err
	}
	req.Producer = session.Scoped(ctx, req.Producer)
	return s.fence(ctx, req)
}

// fence is resolveWrite for an id that is already scoped.
func (s *Executor) fence(ctx context.Context, req wire.Sent) (wire.Outcome, error) {
	r, err := s.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.Fence{
		BatchID: req.BatchID,
		Waited:  req.Waited,
	}})
	return wire.Outcome{Committed: r.Duplicate, Version: int64(r.Version), Deleted: r.Deleted}, err
}

// fenceTimeout limits the wait for the fence of a killed write.
const fenceTimeout = 3 * time.Second

// FenceKilled returns the error for a write that has failed with err. If a kill or a statement timeout has left the
// outcome unknown, it fences the write first. Otherwise the client would retry it.
func (s *Executor) FenceKilled(call context.Context, id wire.BatchID, err error) error {
	reason := session.EndReason(call)
	if reason == nil ||
		(fault.FromError(reason).State != wire.Killed && !fault.IsCode(reason, fault.DeadlineExceeded)) {
		return err
	}
	if !fault.IsCode(err, fault.OutcomeUnknown) || id.Producer == "" || replica.TransactionOf(call) != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(context.Background(), fenceTimeout)
	defer cancel()
	switch outcome, unknown := s.fence(ctx, wire.Sent{BatchID: id}); {
	case unknown != nil:
		return err
	case outcome.Committed:
		activity.Of(call).SetCommitted(false)
		return fault.ResultLost(reason)
	}
	return reason
}

// ScopedKey is session.Scoped for the idempotency key of a load. A writer to whom a policy or mask applies has keys of
// its own, like a user, because it could otherwise suppress the loads of the table's owner. It still finds the keys
// that are committed, so that a change of the rules loads no file twice.
func (s *Executor) ScopedKey(ctx context.Context, put *transport.Put) (string, error) {
	shared := session.Scoped(ctx, put.Key)
	if p, _ := auth.PrincipalOf(ctx); put.Key == "" || p.Issued() != auth.Writer {
		return shared, nil
	}
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return "", err
	}
	t, err := access.Resolve(ctx, view, put.Table, expr.At{}, access.Changing(0).WithPolicies())
	if err != nil {
		return "", err
	}

	a := access.Of(ctx, view, t)
	own := session.ScopedTo(a.Who.Owner, put.Key)
	_, hasOwn := view.TableStore.CommittedKey(t.ID, own)
	_, hasShared := view.TableStore.CommittedKey(t.ID, shared)
	if hasOwn || (a.IsRestricted() && !hasShared) {
		return own, nil
	}
	return shared, nil
}

// WithoutForeignHash removes the content hash from the receipt of a shared key for a restricted writer, who could test
// guesses of the file.
func (s *Executor) WithoutForeignHash(ctx context.Context, put *transport.Put, r wire.Receipt) wire.Receipt {
	if p, _ := auth.PrincipalOf(
		ctx,
	); p.Issued() == auth.Writer &&
		session.Scoped(ctx, session.Unscoped(put.Key)) == put.Key {
		if _, err := access.Resolve(ctx, s.engine.Catalog.ViewIn(ctx), put.Table, expr.At{}, access.Read); err != nil {
			r.Content = ""
		}
	}
	return r
}
