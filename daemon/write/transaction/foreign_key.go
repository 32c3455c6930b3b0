package transaction

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/foreignkey"
)

// checkForeignKeys checks the command that commits a transaction against the cluster's state, and adds the validations.
// A violation that the transaction could not see is a write conflict, because another run may succeed.
func (c *transactionCommit) checkForeignKeys(ctx context.Context, all *catalog.Transaction) error {
	own := c.t.State()
	newest := c.t.Newest()
	hasKeys := slices.ContainsFunc(own.TablesChangedSince(c.t.Base()), func(t *catalog.Snapshot) bool {
		return own.TableStore.HasEnforcedKeys(t.ID, true /* asParent */) ||
			newest.TableStore.HasEnforcedKeys(t.ID, true /* asParent */)
	})
	rollsBack := slices.ContainsFunc(c.t.Changes(), func(cmd catalog.Command) bool {
		_, is := cmd.Change.(*catalog.RollbackTable)
		return is
	})
	if !hasKeys && !rollsBack {
		return nil
	}
	trial := c.commits.Catalog.Try(ctx, newest, catalog.Command{Change: all})
	if trial == nil { // the catalog gives the reason
		return nil
	}

	checker := foreignkey.Checker{Commits: c.commits, Memory: c.keyMemory}
	validations, err := checker.Check(trial.In(ctx), trial.State().ReferencesSince(newest))
	if foreignkey.IsViolation(err) && !rollsBack { // a rollback is not in the transaction's difference
		wasChecked := func(r catalog.Reference) bool { return !c.t.Defers(r) } // by its statement, before any rebase
		deferred := slices.DeleteFunc(own.ReferencesSince(c.t.Base()), wasChecked)
		if _, err := checker.Check(c.t.In(ctx), deferred); err != nil {
			return err
		}
		return fault.Errorf(fault.Conflict, "write conflict: after a concurrent commit, %s; nothing was committed",
			fault.FromError(err).Message).
			WithHint("run the transaction again")
	}

	all.Validations = slices.Concat(all.Validations, validations)
	for _, v := range validations {
		c.contender.AddTable(v.Table)
	}
	return err
}

// withoutHiddenChildren replaces the text of a write conflict if the actions of foreign keys have changed a table that
// the transaction's user may not see. err may be nil.
func withoutHiddenChildren(ctx context.Context, t *replica.Transaction, err error) error {
	if !fault.IsCode(err, fault.Conflict) {
		return err
	}
	own := t.State()
	who := own.SubjectOf(audit.CallersOf(ctx))
	isHiddenChild := func(child *catalog.Snapshot) bool {
		return len(child.Options.ForeignKeys) > 0 && !own.AccessTo(who, child.Name).IsVisible()
	}
	if !slices.ContainsFunc(own.TablesChangedSince(t.Base()), isHiddenChild) {
		return err
	}
	return fault.Errorf(fault.Conflict, "write conflict in a table that the transaction or the action of a foreign "+
		"key has changed; nothing was committed").
		WithHint("run the transaction again")
}
