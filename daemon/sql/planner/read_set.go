package planner

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/query/scan"
)

// Reads are recorded where their scans are planned, whether the engine or tarn-sqld has asked for them. So a read has
// each condition that was pushed down, such as the keys of a MERGE's source.

// InStatement returns the context of a call with a delegation id, which may be ""; see relay.Relay.InStatement.
func (s *Planner) InStatement(ctx context.Context, delegate string) context.Context {
	if delegate == "" || s.relay == nil {
		return ctx
	}
	return s.relay.InStatement(ctx, delegate)
}

// isSerializable reports whether a call belongs to a transaction whose commit checks all its reads.
func isSerializable(ctx context.Context) bool {
	tx := replica.TransactionOf(ctx)
	return tx != nil && tx.IsSerializable
}

// recordsReads reports whether a commit may depend on the scans of a call.
func recordsReads(ctx context.Context) bool {
	return readset.OfStatement(ctx) != nil || isSerializable(ctx)
}

// record adds a read to the call's writing statement and to its serializable transaction, if it has them.
func record(ctx context.Context, r readset.Read) {
	if statement := readset.OfStatement(ctx); statement != nil {
		statement.Add(r)
	}
	if isSerializable(ctx) {
		r.Against = mvcc.AnyChange
		replica.TransactionOf(ctx).AddReads(r)
	}
}

// recordScan records the rows that a query reads from table t.
func (s *Planner) recordScan(
	ctx context.Context, view *catalog.State, t *catalog.Snapshot, q *expr.Query, p *scan.Plan,
) {
	readsNothing := q.Limit != nil && *q.Limit == 0
	isFetch := q.OnlyRows != nil && readset.OfStatement(ctx) != nil // of rows that the statement has found before
	if readsNothing || isFetch || !recordsReads(ctx) {
		return
	}

	r := readset.Of(t, q, readset.WriteConflicts)
	r.IsKeyLookup = p.IsKeyLookup()
	caller, _ := auth.PrincipalOf(ctx)
	r.IsHidden = caller.Via == auth.ViaView
	record(ctx, r)
	s.recordSources(ctx, view, t)
}

// recordSources records the tables whose newest commits a query of an additive view includes.
func (s *Planner) recordSources(ctx context.Context, view *catalog.State, t *catalog.Snapshot) {
	if !s.services.Views.NeedsPending(t) {
		return
	}
	for _, source := range t.Options.View.Sources {
		if table, err := anyTable(ctx, view, source.Current); err == nil {
			s.recordWhole(ctx, view, table)
		}
	}
}

// anyTable finds a table that a view may read, even if the caller may not.
func anyTable(ctx context.Context, view *catalog.State, name string) (*catalog.Snapshot, error) {
	return access.Resolve(auth.AsNode(ctx), view, name, expr.At{}, access.Pin)
}

func (s *Planner) recordWhole(ctx context.Context, view *catalog.State, t *catalog.Snapshot) {
	r := readset.Whole(t, readset.WriteConflicts)
	r.IsHidden = !access.Of(ctx, view, t).IsVisible()
	record(ctx, r)
	s.recordSources(ctx, view, t)
}

// recordRemoteScans records all tables that a statement may read on another node's tarn-sqld, whose scans this node
// does not see.
func (p *duckDBPlan) recordRemoteScans(ctx context.Context) {
	tx := replica.TransactionOf(ctx)
	if tx == nil && !recordsReads(ctx) {
		return
	}
	names := tableNames(p.parsed())
	if p.request.Target != nil {
		names = append(names, p.request.Target.Table)
	}

	view := p.planner.engine.Catalog.ViewIn(ctx)
	for _, name := range p.planner.withDependencies(auth.AsNode(ctx), view, names) {
		t, err := anyTable(ctx, view, name)
		if err != nil { // a view, or a WITH query
			continue
		}
		p.planner.recordWhole(ctx, view, t)
		if tx != nil {
			tx.NoteRead(t.ID)
		}
	}
}
