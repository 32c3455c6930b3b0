package statement

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// upserter runs INSERT … ON CONFLICT, INSERT OR REPLACE and INSERT OR IGNORE. The proposed rows are assigned to the
// table's columns as in any INSERT, and then their keys are looked up.
type upserter struct {
	node     *Node
	load     *ingest.Load
	insert   *sql.Insert
	arbiters []*keys.Columns // the keys that find conflicts
	update   *conflictUpdate // nil: DO NOTHING, or OR REPLACE before the first row

	pending      [][]arrow.Array // batches of proposed rows, with all columns
	pendingBytes int64
	flushed      int32 // proposed rows; in a group, each is an execution
}

// lookupBytes is how many bytes of proposed rows share one lookup, which may read all keys of the table.
const lookupBytes = 16 << 20

// upsert adds the changes of an upsert to a load, and returns the affected row count.
func (n *Node) upsert(
	ctx context.Context, sess session.Session, load *ingest.Load, i *sql.Insert,
) (_ int64, err error) {
	t := load.Table()
	if n.Source.IsPostgreSQL() && i.Conflict.NeverOccursIn(t.Options) {
		err := n.insertInto(ctx, sess, load, i)
		return load.Rows(), err
	}
	names, err := i.Arbiters(wire.TableInfo{Name: t.Name, Options: t.Options})
	if err != nil {
		return 0, err
	}
	arbiters := slices.DeleteFunc(keys.AllOf(t), func(key *keys.Columns) bool {
		return !slices.Contains(names, key.Constraint())
	})
	if err := n.beginAnswer(ctx, sess, t.Schema.Fields); err != nil {
		return 0, err
	}

	changing := slices.DeleteFunc(slices.Clone(i.Conflict.Set), func(a sql.Assignment) bool {
		isAssigned := func(column string) bool { return ident.Equal(column, a.Column) }
		return a.IsProposed() && slices.ContainsFunc(arbiters[0].Names(), isAssigned) // the row has that value
	})
	movesKeys := assignsKey(t, changing) || (i.Conflict.Replace && len(keys.AllOf(t)) > 1)
	if n.isGroup() && movesKeys { // a unique value may pass from one row to another
		return 0, errNotIndependent
	}
	clear(n.Counts)
	load.Effect = &catalog.RowEffect{Updates: assignedColumns(t, changing)}
	if i.Conflict.Replace {
		load.Effect = new(ingest.UpsertEffect(t))
	}
	load.VerifiesPolicies = true
	load.ReadsRows = load.ReadsRows || !i.Conflict.Ignores() || i.Conflict.Key != nil
	for _, name := range i.Conflict.Key { // as in PostgreSQL
		if !n.access.HasOn(t.Schema.Fields[t.Schema.Index(name)].ID, wire.Select) {
			return 0, n.access.Lacks(t.Name, wire.Select, name)
		}
	}
	u := &upserter{node: n, load: load, insert: i, arbiters: arbiters}
	if i.Conflict.Set != nil {
		u.update, err = n.planUpdate(ctx, sess, t, i, arbiters[0].Names(), i.Conflict.Set)
	}
	if err == nil {
		err = n.eachProposed(ctx, sess, t, i, func(rows arrow.RecordBatch) error { return u.add(ctx, sess, rows) })
	}
	if err == nil {
		err = u.flush(ctx, sess)
	}
	if err == nil && u.update != nil {
		err = u.update.validate(ctx, sess)
	}
	return load.Rows(), err
}

// add buffers proposed rows, which have the INSERT's target columns.
func (u *upserter) add(ctx context.Context, sess session.Session, rows arrow.RecordBatch) (err error) {
	t := u.load.Table()
	if u.insert.Conflict.Replace && u.update == nil {
		var set []sql.Assignment
		for _, name := range resultset.ColumnNames(rows.Schema()) {
			set = append(set, sql.Assignment{Column: name, Value: sql.ExcludedValue(name)})
		}
		u.update, err = u.node.planUpdate(ctx, sess, t, u.insert, u.arbiters[0].Names(), set)
	}
	if err == nil {
		rows, err = u.node.withDefaults(ctx, t, rows, true)
	}
	if err != nil || rows.NumRows() == 0 {
		return err
	}

	u.pending = append(u.pending, rows.Columns())
	u.pendingBytes += schema.BatchBytes(rows)
	if u.update != nil {
		u.pendingBytes += rows.NumRows() * u.update.plan.constantBytes
	}
	if u.pendingBytes < lookupBytes {
		return nil
	}
	return u.flush(ctx, sess)
}

// flush inserts the buffered rows, or updates the rows with their keys. The new rows keep the order of the proposed
// rows, because ORMs match RETURNING to VALUES by position.
func (u *upserter) flush(ctx context.Context, sess session.Session) error {
	if u.pending == nil {
		return nil
	}
	proposed, err := schema.ConcatenateColumns(u.pending)
	if err == nil {
		err = u.load.VerifyPolicy(ctx, wire.Insert, proposed) // as in PostgreSQL, also the rows that have a conflict
	}
	if err != nil {
		return err
	}
	u.pending = nil
	u.pendingBytes = 0

	fields := u.load.Table().Schema.Fields
	count := proposed[0].Len()
	ids, again, err := u.load.FindKeys(ctx, u.arbiters, batchOf(fields, proposed, count))
	if err != nil {
		return err
	}
	first := u.flushed
	u.flushed += int32(count)
	if row := slices.Index(again, true); row >= 0 && u.update != nil && u.node.isGroup() {
		return repeatedKeyError{int(first) + row}
	}

	var fresh, conflicting []int32
	for row, id := range ids {
		switch {
		case u.update == nil && (id >= 0 || again[row]):
		case id < 0: // the commit rejects a key that is proposed twice
			fresh = append(fresh, int32(row))
		case u.isFromEarlierPart(id):
			key := u.arbiters[0]
			return key.TwiceError(key.From(proposed), row)
		default:
			conflicting = append(conflicting, int32(row))
		}
	}

	if len(fresh) < count { // as in PostgreSQL, a conflict excuses no row from the constraints
		if err := u.load.Verify(ctx, batchOf(fields, proposed, count)); err != nil {
			return err
		}
	}

	var written scattered
	inserted, err := schema.TakeColumns(proposed, fresh)
	if err != nil {
		return err
	}
	written.add(inserted, fresh)
	if conflicting != nil {
		err = u.updateRows(ctx, sess, proposed, first, ids, conflicting, &written)
	}
	if len(written.positions) < count {
		u.load.NoteKeysRead(mvcc.Deletions)
	}
	if err != nil || len(written.positions) == 0 {
		return err
	}

	if u.node.isGroup() {
		for _, row := range written.positions {
			u.node.Counts[first+row] = 1
		}
	}
	columns, err := written.gather(count)
	if err != nil {
		return err
	}
	rows := batchOf(fields, columns, len(written.positions))
	if err := u.node.answer.add(ctx, sess, rows); err != nil {
		return err
	}
	return u.node.writeChanged(ctx, u.load, rows, pick(ids, slices.Sorted(slices.Values(written.positions))))
}

// isFromEarlierPart reports whether the statement itself has written a row; see wire.Statement.IsLaterPart.
func (u *upserter) isFromEarlierPart(id int64) bool {
	if !u.node.Source.IsLaterPart || u.node.start.State == nil {
		return false
	}
	t := u.load.Table()
	segment, _ := deletion.PlaceOf(id)
	before, err := u.node.start.State.TableByID(t.ID)
	return err != nil || before.Segment(t.SegmentAt(segment).ID) == nil
}

// updateRows applies DO UPDATE to the conflicting proposed rows: it deletes the existing rows, and adds their new
// values to written. ids has the existing row's id for each proposed row, and first is the number of the first.
func (u *upserter) updateRows(
	ctx context.Context, sess session.Session, proposed []arrow.Array, first int32, ids []int64, conflicting []int32,
	written *scattered,
) error {
	excluded, err := schema.TakeColumns(proposed, conflicting)
	if err != nil {
		return err
	}
	visible, stored, err := u.existingRows(ctx, sess, pick(ids, conflicting), excluded)
	if err != nil {
		return err
	}

	executions := make([]int32, len(conflicting))
	for i, row := range conflicting {
		executions[i] = first + row
	}
	return u.update.apply(ctx, sess, slices.Concat(visible, excluded), stored, executions,
		func(updated arrow.RecordBatch, rows []int32) error {
			if err := u.load.VerifyPolicy(ctx, wire.Update, updated.Columns()); err != nil {
				return err
			}
			positions := pick(conflicting, rows)
			written.add(updated.Columns(), positions)
			return u.load.Delete(pick(ids, positions))
		})
}

// existingRows returns the rows with these ids as the caller sees them, and as they are stored. excluded has the same
// keys, so it stands for both if the update needs no other column.
func (u *upserter) existingRows(
	ctx context.Context, sess session.Session, ids []int64, excluded []arrow.Array,
) (visible, stored []arrow.Array, err error) {
	n := u.node
	t := u.load.Table()
	switch {
	case !n.access.ReadsAll():
		stored, err = n.fetchMatched(ctx, sess, t, t.Schema.Fields, ids, wire.Update)
		if err != nil {
			return nil, nil, err
		}
		visible, err = fetch(access.Trusted(ctx), n.rowsIn(sess), t, ids, n.access.Restriction(t.Schema, n.now))
		return visible, stored, err
	case u.update.readsExisting:
		stored, err = fetch(ctx, n.rowsIn(sess), t, ids, nil)
		return stored, stored, err
	}
	return excluded, excluded, nil
}
