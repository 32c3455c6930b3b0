package replica

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

// Try applies a command to a private copy of a state, so that a node can read its effect before it proposes it. It
// returns nil if the command is rejected or is a duplicate. The trial takes no locks or leases, and needs no End. Its
// Changes are those after cmd.
func (c *Catalog) Try(ctx context.Context, s *catalog.State, cmd catalog.Command) *Transaction {
	t := &Transaction{catalog: c, base: s, isTrial: true}
	next, r := t.apply(s, catalog.Command{Change: cmd.Change, Time: c.cfg.Now(), By: audit.CallersOf(ctx)})
	if r.Err != nil || r.Duplicate {
		return nil
	}
	t.state = next
	return t
}

// IsTrial reports whether a call belongs to a transaction from Catalog.Try.
func IsTrial(ctx context.Context) bool {
	t := TransactionOf(ctx)
	return t != nil && t.isTrial
}

// ConstraintMode is the effect of SET CONSTRAINTS on a deferrable foreign key, or on all if Name is "".
type ConstraintMode struct {
	Table      catalog.TableID
	Name       string
	IsDeferred bool
}

// SetConstraintMode changes when a key is checked, until the end of the transaction or a rollback to a savepoint.
func (t *Transaction) SetConstraintMode(m ConstraintMode) {
	isReplaced := func(old ConstraintMode) bool { return m.Name == "" || (old.Table == m.Table && old.Name == m.Name) }
	t.mu.Lock()
	defer t.mu.Unlock()
	t.modes = append(slices.DeleteFunc(slices.Clone(t.modes), isReplaced), m)
}

// Defers reports whether the check of a foreign key waits for the commit.
func (t *Transaction) Defers(r catalog.Reference) bool {
	if t.IsOneStatement || !r.Key.Deferral.IsDeferrable {
		return t.IsOneStatement
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range slices.Backward(t.modes) {
		if m.Name == "" || (m.Table == r.Child.After.ID && m.Name == r.Key.Name) {
			return m.IsDeferred
		}
	}
	return r.Key.Deferral.IsDeferred
}
