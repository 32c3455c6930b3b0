package statement

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// setConstraints runs SET CONSTRAINTS. IMMEDIATE also checks the transaction's earlier changes.
func (n *Node) setConstraints(ctx context.Context, c *sql.SetConstraints) error {
	tx := replica.TransactionOf(ctx)
	if tx == nil {
		n.Notice = transport.WarningPrefix + "SET CONSTRAINTS can only be used in transaction blocks"
		return nil
	}
	if c.Names == nil {
		tx.SetConstraintMode(replica.ConstraintMode{IsDeferred: c.IsDeferred})
	}
	for _, name := range c.Names {
		if err := setConstraint(ctx, tx, name, c.IsDeferred); err != nil {
			return err
		}
	}
	if c.IsDeferred {
		return nil
	}

	isExempt := func(r catalog.Reference) bool { return !r.Key.Deferral.IsDeferrable || tx.Defers(r) }
	references := slices.DeleteFunc(tx.State().ReferencesSince(tx.Base()), isExempt)
	_, err := n.Ingester.ForeignKeys.Check(ctx, references)
	return err
}

// setConstraint sets the mode of all constraints with a name, among the tables that the caller sees.
func setConstraint(ctx context.Context, tx *replica.Transaction, name sql.ConstraintName, isDeferred bool) error {
	exists := false
	for _, t := range access.Tables(ctx, tx.State(), access.Describe) {
		if in, _ := wire.SplitName(t.Name); name.IsQualified && ident.Fold(in) != ident.Fold(name.Schema) {
			continue
		}
		for _, stored := range tablerules.ConstraintNames(t.Name, t.Options) {
			if ident.Fold(stored) != ident.Fold(name.Name) {
				continue
			}
			if isDeferred && !isDeferrable(t.Options, stored) {
				return fault.Errorf(fault.InvalidArgument, "constraint %q is not deferrable", stored).
					WithState(fault.WrongObjectType).
					WithHint("drop it, and add it again as DEFERRABLE")
			}
			exists = true
			tx.SetConstraintMode(replica.ConstraintMode{Table: t.ID, Name: stored, IsDeferred: isDeferred})
		}
	}
	if !exists {
		return fault.Errorf(fault.InvalidArgument, "constraint %q does not exist", name.Name).
			WithState(fault.UndefinedObject).
			WithHint("SHOW CREATE TABLE lists the constraints of a table")
	}
	return nil
}

func isDeferrable(o wire.TableOptions, name string) bool {
	isKey := func(k wire.ForeignKey) bool { return k.Name == name && k.Deferral.IsDeferrable }
	isIndex := func(i wire.Index) bool { return i.Name == name && i.Deferral.IsDeferrable }
	return slices.ContainsFunc(o.ForeignKeys, isKey) || slices.ContainsFunc(o.Indexes, isIndex)
}
