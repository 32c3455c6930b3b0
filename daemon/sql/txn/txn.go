// Package txn connects sessions to the open transactions of a node. It begins and ends the transactions of clients, and
// gives a statement a transaction or a snapshot of its own.
package txn

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/transaction"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/internal/tuning"
)

// Manager has the open transactions of the node. A client begins a transaction with an action, and names it in the
// session of later calls, which then read and change the transaction's own catalog state; see replica.Transaction.
type Manager struct {
	// CheckCommit may reject a transaction before its commit. Set it before the first.
	CheckCommit func(context.Context, *replica.Transaction) error

	engine *engine.Engine
	open   transaction.Open
}

// New returns the Manager of an engine.
func New(e *engine.Engine) *Manager {
	s := &Manager{engine: e}
	s.open = transaction.Open{
		Catalog:       e.Catalog,
		Idle:          tuning.Period(transaction.DefaultIdle),
		CommitChanges: s.commitChanges,
		Keep:          e.InUse.Keep,
	}
	// the ingester starts later
	s.open.Discard = func(changes []catalog.Command) { e.Ingester().Transactions.Discard(changes) }
	s.open.Rebase = func(ctx context.Context, t *replica.Transaction) error {
		return e.Ingester().Transactions.Rebase(ctx, t)
	}
	return s
}

// Register adds the actions on transactions, and on the positions that move with them.
func (s *Manager) Register(h action.Handlers) {
	action.Handle(h, wire.ActionBegin, s.beginTransaction)
	action.Handle(h, wire.ActionTransaction, s.stepTransaction)
	action.HandleInSession(h, wire.ActionMovePosition, s.moveOrAbort)
	action.Handle(h, wire.ActionPositions, s.listPositions)
}

// beginTransaction opens a transaction.
func (s *Manager) beginTransaction(ctx context.Context, req wire.Begin) (t wire.Transaction, err error) {
	t.ID, err = s.open.Begin(ctx, session.User(ctx), req.Serializable)
	if err == nil && req.Writer != "" {
		s.open.SetWriter(ctx, session.User(ctx), t.ID, req.Writer)
	}
	return t, err
}

// stepTransaction commits or rolls back a transaction, or manages its savepoints.
func (s *Manager) stepTransaction(ctx context.Context, req wire.TransactionStep) (wire.None, error) {
	user := session.User(ctx)
	if replica.TransactionOf(ctx) != nil {
		return wire.None{}, fault.Errorf(fault.InvalidArgument,
			"a commit, rollback or savepoint call must not carry the transaction header").
			WithHint("leave out the header %s", transport.TransactionHeader)
	}
	switch {
	case req.Do == wire.StepCommit:
		return wire.None{}, s.open.Commit(ctx, user, req.ID)
	case req.Do == wire.StepRollBack && req.Savepoint == "":
		return wire.None{}, s.open.RollBack(ctx, user, req.ID)
	case req.Do == wire.StepRollBack:
		return wire.None{}, s.open.RollBackTo(user, req.ID, req.Savepoint)
	case req.Do == wire.StepSave:
		return wire.None{}, s.open.Save(user, req.ID, req.Savepoint)
	case req.Do == wire.StepRelease:
		return wire.None{}, s.open.Release(user, req.ID, req.Savepoint)
	}
	return wire.None{}, fault.Errorf(fault.InvalidArgument, "unknown transaction step %q; known: %s, %s, %s, %s",
		req.Do, wire.StepCommit, wire.StepRollBack, wire.StepSave, wire.StepRelease)
}

// commitChanges commits a transaction if its caller may still write.
func (s *Manager) commitChanges(ctx context.Context, t *replica.Transaction, id string) error {
	ingester := s.engine.Ingester()
	if len(t.Changes()) == 0 {
		if len(t.Log()) > 0 { // it has deleted its own rows, before a rebase
			ingester.Transactions.Discard(t.Log())
		}
		return nil
	}
	err := session.CheckWriter(ctx)
	if err == nil {
		err = s.CheckCommit(ctx, t)
	}
	if err != nil {
		ingester.Transactions.Discard(t.Log())
		return err
	}
	changes := t.Changes()
	if err := ingester.Transactions.Commit(ctx, t, id); err != nil {
		return err
	}
	if slices.ContainsFunc(changes, changesRights) {
		action.Checkpoint(ctx, s.engine, true /* wakesIdleDisks */)
	}
	return nil
}

func changesRights(cmd catalog.Command) bool {
	_, is := cmd.Change.(*catalog.ChangeRights)
	return is
}

// Enter binds the transaction with an id, which may be "", to a call's context. Call leave when the call ends.
func (s *Manager) Enter(ctx context.Context, id string) (_ context.Context, leave func(), err error) {
	if id == "" {
		return ctx, func() {}, nil
	}
	if err := s.awaitRevocations(ctx); err != nil {
		if ctx.Err() == nil { // the call may be a write
			s.open.Abort(session.User(ctx), id, err)
		}
		return nil, nil, err
	}
	return s.open.Enter(ctx, session.User(ctx), id)
}

// Refresh lets a statement of the call's transaction see all earlier commits; see transport.RefreshHeader.
func (s *Manager) Refresh(ctx context.Context, id string, statement int64) error {
	err := s.open.Refresh(ctx, session.User(ctx), id, statement)
	if err != nil && ctx.Err() == nil {
		s.open.Abort(session.User(ctx), id, err)
	}
	return err
}

// Keep pins a table version until release is called, so that a write can compare it with later versions.
func (s *Manager) Keep(t *catalog.Snapshot) (release func()) {
	end := s.engine.InUse.Begin(catalog.TableVersion{Table: t.ID, Version: t.Version})
	return func() { end(false /* again */) }
}

// awaitRevocations makes a linearizable read before a call in a transaction, whose privileges are checked against this
// node's newest state. Otherwise a node that is cut off would miss a revocation. The scans of tarn-sqld rely on the
// read of their statement.
func (s *Manager) awaitRevocations(ctx context.Context) error {
	if !session.IsRevocable(ctx) || auth.IsDelegated(ctx) {
		return nil
	}
	_, err := s.engine.Catalog.Read(ctx)
	return err
}

// Abort aborts the call's transaction, if it has one.
func (s *Manager) Abort(ctx context.Context, sess session.Session, failure error) {
	s.open.Abort(session.User(ctx), sess.TransactionID, failure)
}

// IsSentAgain reports whether the PostgreSQL port answers an error with another translation of its statement.
func IsSentAgain(err error) bool {
	state := fault.FromError(err).State
	return state == wire.StalePlan || state == wire.ImplicitRounding
}

// InSnapshot calls run in the caller's transaction, or else in a read-only transaction, which also applies to the scans
// of tarn-sqld.
func (s *Manager) InSnapshot(ctx context.Context, sess session.Session, run session.Func) error {
	sess = sess.WithArchived(wire.ArchivedFail)
	if replica.TransactionOf(ctx) != nil {
		return run(ctx, sess)
	}
	return s.InNewSnapshot(ctx, sess, session.User(ctx), run)
}

// InNewSnapshot implements relay.InSnapshot.
func (s *Manager) InNewSnapshot(ctx context.Context, sess session.Session, user string, run session.Func) error {
	open := &s.open
	id, err := open.Begin(ctx, user, false /* isSerializable */)
	if err != nil {
		return err
	}
	defer open.RollBack(context.WithoutCancel(ctx), user, id)
	ctx, leave, err := open.Enter(ctx, user, id)
	if err != nil {
		return err
	}
	defer leave()

	sess.TransactionID = id
	return run(ctx, sess)
}

// Atomically runs a statement whose changes take effect together or not at all: under a savepoint of the client's
// transaction, or else in a transaction of its own.
func (s *Manager) Atomically(ctx context.Context, sess session.Session, run session.Func) error {
	return s.AtomicallyWith(ctx, sess, conflict.NewContender(conflict.Transaction, nil), run)
}

// AtomicallyWith is Atomically with a contender; see transaction.Open.RunWith.
func (s *Manager) AtomicallyWith(
	ctx context.Context, sess session.Session, c *conflict.Contender, run session.Func,
) error {
	id, err := sess.ScopedStatementID(ctx)
	if err != nil {
		return err
	}
	sess = sess.WithoutStatementID().WithArchived(wire.ArchivedFail) // a rewrite must not skip rows
	return s.open.RunWith(ctx, cmp.Or(id, rand.Text()), c, func(ctx context.Context) error { return run(ctx, sess) })
}

// Close rolls back all open transactions.
func (s *Manager) Close() { s.open.Close() }

// EndStatement aborts the session's transaction if a statement has failed. A result that the client abandons is no
// failure, and neither is a refusal after which the PostgreSQL port sends the statement again.
func (s *Manager) EndStatement(ctx context.Context, sess session.Session, err error) {
	if err != nil && replica.TransactionOf(ctx) != nil && ctx.Err() == nil && !IsSentAgain(err) {
		s.Abort(ctx, sess, err)
	}
}
