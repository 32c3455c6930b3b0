package ingest

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/write/constraint"
	"github.com/tarnlake/tarn/internal/transport"
)

// needOf returns what a write needs of its caller. The modes that remove rows refuse a caller with a row policy or
// mask, because they would change hidden rows.
func needOf(put transport.Put) access.Need {
	switch put.Mode {
	case wire.ModeUpsert:
		return access.Changing(wire.Select | wire.Insert | wire.Update)
	case wire.ModeDelete, wire.ModeDeleteRows:
		return access.Changing(wire.Select | wire.Delete)
	case wire.ModeReplace:
		return access.Changing(wire.Select | wire.Insert | wire.Delete)
	}
	return access.Changing(wire.Insert).WithPolicies()
}

// isUnchecked reports whether a caller's batch needs no check beyond the table's constraints, so that it can share a
// group commit.
func (g *Ingester) isUnchecked(ctx context.Context, t *catalog.Snapshot, put transport.Put) bool {
	view := g.Catalog.View()
	if modeOf(put) != "" && view.TableStore.MayTrigger(t, effectOfMode(t, put.Mode)) {
		return false // a load finds out whether any row is affected
	}
	a := access.Of(ctx, view, t)
	need := needOf(put)
	return t.Traits().Allows(need.Operation()) && a.Has(need.Privileges()) && !a.IsRestricted()
}

// guard subjects a load to its caller's row policies, and to a revocation before its commit.
func (l *Load) guard(ctx context.Context, view *catalog.State, need access.Need) {
	l.access = access.Of(ctx, view, l.table)
	l.caller = access.Caller(ctx, view)
	l.need = need
	l.recheck = func() error { return access.Recheck(ctx, l.g.Catalog.ViewIn(ctx), l.table, need, l.access) }
}

// Access returns the caller's access to the table when the load began.
func (l *Load) Access() rights.Access { return l.access }

// VerifyPolicy rejects new rows that the caller's policies for commands do not allow. cols has all columns of the
// table. Write calls it for all commands of the load, unless VerifiesPolicies is set.
func (l *Load) VerifyPolicy(ctx context.Context, commands wire.Privileges, cols []arrow.Array) error {
	if l.ReadsRows {
		commands |= wire.Select
	}
	condition := l.access.Check(l.table.Schema, commands)
	if condition == nil {
		return nil
	}
	return constraint.VerifyPolicy(ctx, l.table.Name, l.table.Schema, condition, l.began, cols)
}
