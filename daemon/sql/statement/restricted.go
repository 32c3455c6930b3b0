package statement

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// A caller who may not read all of a table changes its rows in two steps. The statement's query runs with the caller's
// rights, so it sees only visible rows and masked values. It returns the row ids and the values of SET. Then the node
// reads the stored rows with these ids, keeps the rows that the policies for UPDATE or DELETE allow, and takes all
// unassigned columns from them.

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

// modifyRestricted is modifyRows for a restricted caller.
func (n *Node) modifyRestricted(
	ctx context.Context, sess session.Session, load *ingest.Load, m *sql.Modify, columns []schema.Field,
) (count int64, err error) {
	t := load.Table()
	plan, err := n.planRows(ctx, t, columns, m.Set, storedValues)
	if err == nil {
		err = n.checkAssignments(t, m.Set)
	}
	if err == nil {
		err = n.beginAnswer(ctx, sess, columns)
	}
	if err != nil {
		return 0, err
	}

	load.ReadsRows = load.ReadsRows || m.MayRead() || len(plan.computed) > 0
	// a query without expressions of the caller needs neither the privilege SELECT nor its policies
	asCaller := access.Trusted(ctx)
	commands := needOf(m).Privileges()
	if load.ReadsRows {
		asCaller = ctx
		commands |= wire.Select // again, so that the policies do not depend on the row ids from the caller's query
	}

	_, err = n.each(asCaller, sess, n.generated(m.Query(plan.computed)), func(batch arrow.RecordBatch) error {
		ids, err := n.plainIDs(asCaller, t, batch.Column(0))
		if err != nil {
			return err
		}
		stored, kept, err := n.fetchAllowed(ctx, sess, t, columns, ids, commands)
		if err != nil || len(kept) == 0 {
			return err
		}
		count += int64(len(kept))
		if err := deleteRows(ctx, load, pick(ids, kept), m.Set == nil); err != nil || columns == nil {
			return err
		}

		computed, err := schema.TakeColumns(batch.Columns()[1:], kept)
		if err != nil {
			return err
		}
		rows, err := plan.rows(slices.Concat(computed, stored), len(kept))
		if err == nil {
			err = n.answer.add(ctx, sess, rows)
		}
		if err != nil || m.Set == nil {
			return err
		}
		return n.writeChanged(ctx, load, rows, pick(ids, kept))
	})
	return count, err
}

// plainIDs returns the row ids from a query that ran with ctx, and decrypts them if the query was restricted.
func (n *Node) plainIDs(ctx context.Context, t *catalog.Snapshot, column arrow.Array) ([]int64, error) {
	ids := column.(*array.Int64).Int64Values()
	if n.access.ReadsAll() || access.IsTrusted(ctx) {
		return ids, nil
	}
	cipher := deletion.NewIDCipher(*access.RowIDKey(n.Ingester.Catalog.ViewIn(ctx), t))
	plain := make([]int64, len(ids))
	for i, id := range ids {
		plain[i] = cipher.Decrypt(id)
		segment, row := deletion.PlaceOf(plain[i])
		if segment < 0 || segment >= t.SegmentCount() || int64(row) >= t.SegmentAt(segment).Rows {
			return nil, fault.Errorf(fault.Conflict, "the caller's privileges or the key of the row ids have changed")
		}
	}
	return plain, nil
}

// fetchAllowed returns the stored columns of those rows with the given distinct ids that the caller's policies for
// commands allow, and the ascending positions of these rows in ids.
func (n *Node) fetchAllowed(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, columns []schema.Field, ids []int64,
	commands wire.Privileges,
) (stored []arrow.Array, kept []int32, err error) {
	allowed := &expr.Restriction{Where: n.access.Using(t.Schema, commands), Now: n.now}
	found, err := fetchSome(access.Trusted(ctx), n.rowsIn(sess), t, columns, ids, allowed)
	if err != nil || len(found.positions) == 0 {
		return nil, nil, err
	}
	stored, err = found.gather(len(ids))
	return stored, slices.Sorted(slices.Values(found.positions)), err
}

// fetchMatched returns the stored columns of the rows that a MERGE or upsert changes. As in PostgreSQL, it fails if a
// policy does not allow the command for a row.
func (n *Node) fetchMatched(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, columns []schema.Field, ids []int64,
	command wire.Privileges,
) ([]arrow.Array, error) {
	stored, kept, err := n.fetchAllowed(ctx, sess, t, columns, ids, wire.Select|command)
	if err == nil && len(kept) < len(ids) {
		err = rights.Denied("existing row violates row-level security policy (USING expression) for table %q", t.Name).
			WithHint("SHOW POLICIES ON %s", naming.SQLName(t.Name))
	}
	return stored, err
}

// writeChanged writes rows that have stored values, which an error must not quote to a restricted caller. ids is as for
// ingest.Load.WriteUpdated.
func (n *Node) writeChanged(ctx context.Context, load *ingest.Load, rows arrow.RecordBatch, ids []int64) error {
	err := load.WriteUpdated(ctx, rows, load.Table(), ids)
	return n.withoutValues(load.Table().Name, err, fault.CheckViolation, fault.InvalidArgument, fault.BadInput)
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
			if n.access.IsMasked(f.ID) && (f.ID == target.ID || sql.Mentions(a.Value, f.Name)) {
				return rights.Denied(
					"permission denied for table %q: column %q is masked for %s, so SET can neither assign nor read it",
					t.Name, f.Name, n.access.Who.User).
					WithHint("leave the column out: it keeps its stored value")
			}
		}
	}
	return nil
}

// checkUpsert rejects an ON CONFLICT DO UPDATE that would link a masked key to its row.
func (n *Node) checkUpsert(t *catalog.Snapshot, key []string, set []sql.Assignment) error {
	for _, name := range key {
		if n.access.IsMasked(t.Schema.Fields[t.Schema.Index(name)].ID) {
			return rights.Denied(
				"permission denied for table %q: key column %q is masked for %s, so ON CONFLICT cannot update",
				t.Name, name, n.access.Who.User).
				WithHint("use UPDATE, and INSERT … ON CONFLICT DO NOTHING")
		}
	}
	return n.checkAssignments(t, set)
}

// checkInserted rejects target columns on which the caller lacks the privilege INSERT, or could test guesses.
func (n *Node) checkInserted(t *catalog.Snapshot, columns []string) error {
	for _, name := range columns {
		f := t.Schema.Fields[t.Schema.Index(name)]
		if !n.access.HasOn(f.ID, wire.Insert) {
			return n.access.Lacks(t.Name, wire.Insert, name)
		}
		if err := n.access.CheckInsert(t.Name, f); err != nil {
			return err
		}
	}
	return nil
}

// checkInsertedValues is checkInserted for the INSERT of a MERGE.
func (n *Node) checkInsertedValues(t *catalog.Snapshot, set []sql.Assignment) error {
	return n.checkInserted(t, columnsOf(set))
}

// checkReturned rejects a RETURNING list that may read a hidden column, because it is evaluated over stored values.
// places is nil for a list with expressions.
func (n *Node) checkReturned(columns []schema.Field, places []int) error {
	for i, f := range columns {
		switch {
		case f.ID == 0 || (places != nil && !slices.Contains(places, i)):
		case !n.access.HasOn(f.ID, wire.Select):
			return n.access.Lacks(n.returning.Table, wire.Select, f.Name)
		case n.access.IsMasked(f.ID):
			return rights.Denied("permission denied for table %q: column %q is masked for %s",
				n.returning.Table, f.Name, n.access.Who.User).
				WithHint("list only plain, unmasked columns in RETURNING")
		}
	}
	return nil
}

// withoutValues replaces the message of an error with one of the codes for a restricted caller, because it may quote
// stored values. err may be nil.
func (n *Node) withoutValues(table string, err error, codes ...fault.Code) error {
	if err == nil || !n.access.IsVisible() || n.access.ReadsAll() ||
		!slices.Contains(codes, fault.FromError(err).Code) {
		return err
	}
	code := fault.FromError(err).Code
	if code == fault.Conflict {
		return fault.Errorf(code, "write conflict in table %q", table).WithHint("try again")
	}
	return fault.Errorf(code, "a changed row violates a constraint of table %q; its values are hidden", table).
		WithConstraint(fault.FromError(err).Constraint).
		WithHint("SHOW CREATE TABLE %s", naming.SQLName(table))
}
