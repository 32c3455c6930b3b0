package transaction

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/conflict"
)

// At READ COMMITTED, each statement sees all earlier commits. Before it, the transaction's changes so far are applied
// to the cluster's newest state as its commit would apply them, but privately:
//
//	A: BEGIN; INSERT INTO t VALUES (1)     t has version 7 in the cluster, and 8 in the transaction
//	B: INSERT INTO t VALUES (2)            version 8 in the cluster
//	A: SELECT * FROM t                     version 9 in the transaction, with both rows
//
// The read set is not checked then, because only the commit knows which tables the transaction changes.

// Rebase moves a transaction to the cluster's newest state. After fault.Conflict its changes could not be committed
// either. No write of the transaction may be running.
func (m *Committer) Rebase(ctx context.Context, t *replica.Transaction) error {
	ctx = replica.OutsideTransaction(ctx)
	now, err := m.commits.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	changes := t.Changes()
	if len(changes) == 0 {
		return t.Rebase(ctx, now, &catalog.Transaction{})
	}
	if now.Definitions() == t.Base().Definitions() && len(now.TablesChangedSince(t.Base())) == 0 {
		return nil
	}

	err = conflict.Commit.Retry(ctx, func(ctx context.Context) error {
		c := m.newTransactionCommit(t)
		defer c.write.End()
		all, err := c.difference(ctx, changes)
		if err != nil {
			return conflict.Final(err)
		}
		err = c.write.HandOver(catalog.Command{Change: all}, func() error { return t.Rebase(ctx, c.now, all) })
		if err == error(catalog.ErrLeased) { // a merge of its rows is about to commit
			return err
		}
		return conflict.Final(err)
	})
	return withoutHiddenChildren(ctx, t, err)
}

// Refresh rebases a transaction for the first call of a statement. Statements are numbered from 1, so that neither a
// retry nor a further call of a statement changes what it sees. The caller has entered the transaction.
func (o *Open) Refresh(ctx context.Context, user, id string, statement int64) error {
	o.mu.Lock()
	e, err := o.findActive(user, id)
	isNew := err == nil && statement > e.statement && !e.IsSerializable
	if isNew {
		e.statement = statement
	}
	o.mu.Unlock()
	if !isNew || !e.Writes.TryLock() { // a call during a write, such as for a default of COPY, belongs to that write
		return err
	}
	defer e.Writes.Unlock()

	if err := o.Rebase(ctx, e.Transaction); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.pinBase(e)
	return nil
}

// pin keeps the table versions of one of a transaction's bases.
type pin struct {
	base    *catalog.State
	release func()
}

// pinBase pins the transaction's base, and releases the earlier ones that neither a savepoint nor a running statement
// needs. The first one stays, so that the commit can compare the read set with all later versions. The caller holds
// o.mu.
func (o *Open) pinBase(e *entry) {
	base := e.Base()
	if o.Keep == nil || slices.ContainsFunc(e.pins, func(p pin) bool { return p.base == base }) {
		return
	}
	e.pins = slices.DeleteFunc(e.pins, func(p pin) bool {
		isSaved := slices.ContainsFunc(e.savepoints, func(s savepoint) bool { return s.at.Base() == p.base })
		isNeeded := p.base == e.pins[0].base || isSaved || e.running > 1
		if !isNeeded {
			p.release()
		}
		return !isNeeded
	})
	e.pins = append(e.pins, pin{base, o.Keep(base)})
}
