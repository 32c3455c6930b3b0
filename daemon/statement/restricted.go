package statement

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/schema"
)

// A caller who may not read all of a table changes its rows in two steps. The statement's query runs with the caller's rights, so it
// sees only visible rows and masked values. It returns the row ids and the values of SET. Then the node reads the stored rows with these
// ids, keeps the rows that the policies for UPDATE or DELETE allow, and takes all unassigned columns from them.

// needOf returns what a DELETE, UPDATE or TRUNCATE needs, besides the privileges of its query.
func needOf(m *sql.Modify) access.Need {
	switch {
	case m.Truncate:
		return access.Changing(wire.Truncate)
	case m.Set != nil:
		return access.Changing(wire.Update).WithPolicies().WithColumns()
	}
	return access.Changing(wire.Delete).WithPolicies()
}

// modifyRestricted is modifyRows for such a caller.
func (n *Node) modifyRestricted(ctx context.Context, load *ingest.Load, m *sql.Modify, columns []schema.Field) (count int64, err error) {
	t := load.Table()
	plan, err := n.planRows(t, columns, m.Set, storedValues)
	if err == nil {
		err = n.checkAssignments(t, m.Set)
	}
	if err == nil {
		err = n.beginAnswer(ctx, columns)
	}
	if err != nil {
		return 0, err
	}

	load.ReadsRows = load.ReadsRows || !m.Where.IsEmpty() || !m.From.IsEmpty() || !m.With.IsEmpty() || len(plan.computed) > 0
	asCaller := access.Trusted(ctx) // a query without expressions of the caller needs neither the privilege SELECT nor its policies
	commands := needOf(m).Privileges()
	if load.ReadsRows {
		asCaller = ctx
		commands |= wire.Select // again, so that the policies do not depend on the row ids from the caller's query
	}
	allowed := &expr.Restriction{Where: n.access.Using(t.Schema, commands), Now: n.now}

	_, err = n.each(asCaller, n.generated(m.Query(plan.computed)), func(batch arrow.RecordBatch) error {
		ids := batch.Column(0).(*array.Int64).Int64Values()
		found, err := n.fetchSome(access.Trusted(ctx), t, columns, ids, allowed)
		if err != nil || len(found.positions) == 0 {
			return err
		}
		count += int64(len(found.positions))
		kept := slices.Sorted(slices.Values(found.positions))
		if err := load.Delete(pick(ids, kept)); err != nil || columns == nil {
			return err
		}

		rows, err := changedRows(plan, batch, found, kept)
		if err == nil {
			err = n.answer.add(ctx, rows)
		}
		if err != nil || m.Set == nil {
			return err
		}
		return withoutValues(t.Name, load.Write(ctx, rows, 0), fault.CheckViolation, fault.InvalidArgument, fault.BadInput)
	})
	return count, err
}

// changedRows combines the kept rows of a query's batch with their stored values.
func changedRows(plan *rowPlan, batch arrow.RecordBatch, found *scattered, kept []int32) (arrow.RecordBatch, error) {
	stored, err := found.gather(int(batch.NumRows()))
	if err != nil {
		return nil, err
	}
	computed, err := take(batch.Columns()[1:], kept)
	if err != nil {
		return nil, err
	}
	return plan.rows(slices.Concat(computed, stored), len(kept))
}

// storedValues plans a column that keeps its value. The stored row's columns follow the computed values.
func storedValues(p *rowPlan, f schema.Field) columnSource {
	at := position(p.fields, f)
	return func(values []arrow.Array, _ int) (arrow.Array, error) { return values[len(p.computed)+at], nil }
}

// checkAssignments rejects a SET clause that lacks a column privilege, or that could store a masked value.
func (n *Node) checkAssignments(t *catalog.Snapshot, set []sql.Assignment) error {
	for _, a := range set {
		target := t.Schema.Fields[t.Schema.Index(a.Column)]
		if !n.access.HasOn(target.ID, wire.Update) {
			return n.access.Lacks(t.Name, wire.Update, target.Name)
		}
		for _, f := range t.Schema.Fields {
			if n.access.IsMasked(f.ID) && (f.ID == target.ID || a.Value.Mentions(f.Name)) {
				return rights.Denied("permission denied for table %q: column %q is masked for %s, so SET can neither assign nor read it", t.Name, f.Name, n.access.Who.User).
					WithHint("leave the column out: it keeps its stored value")
			}
		}
	}
	return nil
}

// checkInserted rejects target columns on which the caller lacks the privilege INSERT.
func (n *Node) checkInserted(t *catalog.Snapshot, columns []string) error {
	for _, name := range columns {
		if !n.access.HasOn(t.Schema.Fields[t.Schema.Index(name)].ID, wire.Insert) {
			return n.access.Lacks(t.Name, wire.Insert, name)
		}
	}
	return nil
}

// checkReturned rejects a RETURNING list that may read a hidden column, because it is evaluated over stored values. places is nil for a
// list with expressions.
func (n *Node) checkReturned(columns []schema.Field, places []int) error {
	for i, f := range columns {
		switch {
		case f.ID == 0 || places != nil && !slices.Contains(places, i):
		case !n.access.HasOn(f.ID, wire.Select):
			return n.access.Lacks(n.returning.Table, wire.Select, f.Name)
		case n.access.IsMasked(f.ID):
			return rights.Denied("permission denied for table %q: column %q is masked for %s", n.returning.Table, f.Name, n.access.Who.User).
				WithHint("list only plain, unmasked columns in RETURNING")
		}
	}
	return nil
}

// withoutValues replaces the message of an error with one of the codes, because it may quote stored values. err may be nil.
func withoutValues(table string, err error, codes ...fault.Code) error {
	if err == nil || !slices.Contains(codes, fault.FromError(err).Code) {
		return err
	}
	code := fault.FromError(err).Code
	if code == fault.Conflict {
		return fault.Errorf(code, "write conflict in table %q", table).WithHint("try again")
	}
	return fault.Errorf(code, "a changed row violates a constraint of table %q; its values are hidden", table).WithHint("SHOW CREATE TABLE %s", table)
}
