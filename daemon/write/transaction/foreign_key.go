package transaction

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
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
		if _, err := checker.Check(c.t.In(ctx), own.ReferencesSince(c.t.Base())); err != nil {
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
