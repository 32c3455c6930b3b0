package daemon

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

func sequenced(rows string) arrow.RecordBatch {
	columns := arrow.NewSchema([]arrow.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64}, {Name: "value", Type: arrow.PrimitiveTypes.Int64, Nullable: true}}, nil)
	batch, _, err := array.RecordFromJSON(memory.DefaultAllocator, columns, strings.NewReader(rows))
	return orPanic(batch, err)
}

// deleteAndMerge leaves table t with key 1. The tombstone of key 2, with the sequence value 30, and the deleted row of key 3 are only in
// old versions. The deletion of key 4 was replicated, and then rolled back.
func (s sites) deleteAndMerge() {
	r := s.primary
	r.t.Helper()
	before := r.versionOf("t")
	orPanic(r.c.Delete(r.t.Context(), "t", sequenced(`[{"id": 4, "value": 30}]`)))
	s.step()
	r.must(&catalog.RollbackTable{Name: "t", To: catalog.Version(before)})
	orPanic(r.c.Delete(r.t.Context(), "t", sequenced(`[{"id": 2, "value": 30}]`)))
	r.query("DELETE FROM t WHERE id = 3")
	r.mergeAll()
}

// wantKeysAfterLateUpserts upserts keys 2, 3 and 4 with lower sequence values than they had, and compares the table's keys.
func (r *testNode) wantKeysAfterLateUpserts(table, want string) {
	r.t.Helper()
	orPanic(r.c.Upsert(r.t.Context(), table, sequenced(`[{"id": 2, "value": 20}, {"id": 3, "value": 5}, {"id": 4, "value": 5}]`)))
	if got := fmt.Sprint(r.query("SELECT id FROM " + table + " ORDER BY id")); got != want {
		r.t.Errorf("table %s has the keys %s; want %s", table, got, want)
	}
}

func TestCopiesKeepTombstones(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	r := s.primary
	s.step("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT, x BIGINT) WITH (sequence_by = 'value')", "INSERT INTO t VALUES (1, 10, 1), (2, 10, 2), (3, 10, 3)")
	s.deleteAndMerge()
	r.must(&catalog.CloneTable{Name: "t", As: "cloned"})
	r.must(&catalog.CloneTable{Name: "cloned", As: "cloned_twice"})
	r.must(&catalog.CloneTable{Name: "t", As: "expired"})
	s.step()
	orPanic(r.restore(wire.RestoreBackup{Vault: s.vault, Table: "t", As: "restored"}))
	orPanic(r.restore(wire.RestoreBackup{Vault: s.vault, Table: "cloned", As: "restored_clone"}))

	r.must(&catalog.ExpireEarly{Table: "t", Before: time.Now()})
	r.must(&catalog.ExpireVersions{})
	r.stop()
	r.start()
	for _, table := range []string{"cloned", "cloned_twice", "restored", "restored_clone"} {
		r.wantKeysAfterLateUpserts(table, "[1 3 4]")
	}
	s.second.must(&catalog.Promote{Backup: s.second.node.engine.Catalog.View().Following().Backup})
	s.second.wantKeysAfterLateUpserts("t", "[1 3 4]")

	r.must(&catalog.ExpireEarly{Table: "expired", Before: time.Now()})
	r.wantKeysAfterLateUpserts("expired", "[1 2 3 4]")
}

// TestCloneOfVersionWithoutSequenceColumn: the clone is writable, and does not prevent a restore.
func TestCloneOfVersionWithoutSequenceColumn(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.runAll("CREATE TABLE t (id BIGINT PRIMARY KEY); INSERT INTO t VALUES (1)")
	r.runAll("ALTER TABLE t ADD COLUMN s BIGINT; ALTER TABLE t SET (sequence_by = 's')")
	mustCall(t, r.c, wire.ActionClone, wire.CloneTable{Name: "t", As: "cloned", At: expr.At{Version: 2}})
	r.query("INSERT INTO cloned VALUES (2)")

	vault := t.TempDir()
	r.backUpTo(vault)
	orPanic(r.restore(wire.RestoreBackup{Vault: vault, Table: "cloned", As: "restored"}))
	r.want("SELECT id FROM restored ORDER BY id", "1 2")
}

// TestNullSequenceValueIsLowest upserts NULL over the lowest BIGINT, in a row (key 1), a tombstone (2) and the same batch (3).
func TestUpsertRequiresSequenceValue(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')", "INSERT INTO t VALUES (1, 5), (2, NULL)")
	withNull := sequenced(`[{"id": 3, "value": 1}, {"id": 1}]`)
	onlyKeys := array.NewRecordBatch(arrow.NewSchema(withNull.Schema().Fields()[:1], nil), withNull.Columns()[:1], 2)
	for _, batch := range []arrow.RecordBatch{withNull, onlyKeys} {
		_, err := r.c.Upsert(t.Context(), "t", batch)
		r.wantCode(err, fault.NotNullViolation)
		_, err = r.c.LoadChanges(t.Context(), "t", client.Changes{Mode: wire.ModeUpsert}, func(yield func(arrow.RecordBatch, error) bool) { yield(batch, nil) })
		r.wantCode(err, fault.NotNullViolation)
	}

	orPanic(r.c.Upsert(t.Context(), "t", sequenced(`[{"id": 2, "value": "-9223372036854775808"}]`)))
	r.want("SELECT id, value < 0 FROM t ORDER BY id", "1|false 2|true")
}

func TestPurgeKeepsOtherTombstones(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')", "INSERT INTO t VALUES (1, 10)")
	orPanic(r.c.Delete(t.Context(), "t", sequenced(`[{"id": 2, "value": 30}, {"id": 9, "value": 30}]`)))
	r.purge(wire.PurgeDone, "t", "id", "9")
	r.wantKeysAfterLateUpserts("t", "[1 3 4]")
}

func TestRecoveryLoadsNoRestoredTombstones(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	vault := t.TempDir()
	r.createSequenced()
	r.backUpTo(vault)
	r.checkpoint()
	orPanic(r.restore(wire.RestoreBackup{Vault: vault, Table: "t", As: "restored"}))
	r.crash()
	r.recoverFromDisks()
	loadLaterRows(t, r.c)
	r.want("SELECT id FROM restored", "1")
}

// mergeAll rewrites table t, which drops its tombstones from the newest version.
func (r *testNode) mergeAll() {
	r.t.Helper()
	table := r.table()
	if done, err := r.merger().Run(r.t.Context(), &merge.Job{Table: table, Parts: []merge.Part{{Inputs: table.Segments()}}}); err != nil || done.Version == 0 {
		r.t.Fatalf("the merge ended with %+v, %v", done, err)
	}
}

// TestRetentionKeepsTombstones checks a tombstone whose version is not among the last retain_versions.
func TestRetentionKeepsTombstones(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value', retain_versions = 1)", "INSERT INTO t VALUES (1, 10), (2, 10)")
	orPanic(r.c.Delete(r.t.Context(), "t", sequenced(`[{"id": 2, "value": 30}]`)))
	r.mergeAll()
	r.wantTombstonesRetained("t")
}

// TestRetentionKeepsInheritedTombstones checks a clone whose first version is not among the last retain_versions.
func TestRetentionKeepsInheritedTombstones(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value', retain_versions = 1)", "INSERT INTO t VALUES (1, 10), (2, 10)")
	orPanic(r.c.Delete(r.t.Context(), "t", sequenced(`[{"id": 2, "value": 30}]`)))
	r.mergeAll()
	r.must(&catalog.CloneTable{Name: "t", As: "cloned"})
	r.queries("UPDATE cloned SET value = 11", "UPDATE cloned SET value = 12")
	r.wantTombstonesRetained("cloned")
}

// wantTombstonesRetained checks that a table's only removed tombstone segment expires after retain_for, and not after a day.
func (r *testNode) wantTombstonesRetained(table string) {
	r.t.Helper()
	state := r.node.engine.Catalog.View()
	for after, want := range map[time.Duration]int{24 * time.Hour: 1, 8 * 24 * time.Hour: 0} {
		next, _ := state.Apply(catalog.Command{Change: &catalog.ExpireVersions{}, Time: time.Now().Add(after)}, state.Index()+1)
		if got := len(next.TableStore.RemovedTombstones(orPanic(next.Table(table)))); got != want {
			r.t.Errorf("after %v, %d segments have tombstones; want %d", after, got, want)
		}
	}
}

// TestTransactionThatAltersItsTable commits a version for each schema. The first has no duplicate keys, and its tombstones are not rows.
func TestTransactionThatAltersItsTable(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')", "INSERT INTO t VALUES (1, 10), (2, 10)")
	tx := orPanic(r.c.Begin(t.Context()))
	in := tx.In(t.Context())
	orPanic(r.c.Upsert(in, "t", sequenced(`[{"id": 1, "value": 11}]`)))
	orPanic(r.c.Delete(in, "t", sequenced(`[{"id": 2, "value": 30}]`)))
	orPanic(trySQL(in, r.c, "ALTER TABLE t ADD COLUMN x BIGINT"))
	orPanic(trySQL(in, r.c, "INSERT INTO t VALUES (5, 10, 1)"))
	r.wantCode(tx.Commit(t.Context()), "")

	partial := r.versionOf("t") - 1
	if rows := orPanic(r.c.Table(t.Context(), "t", expr.At{Version: partial})).Rows; rows != 1 {
		t.Errorf("version %d has %d rows; want 1", partial, rows)
	}
	_, err := trySQL(t.Context(), r.c, fmt.Sprint("SELECT * FROM t AS OF VERSION ", partial))
	r.wantCode(err, fault.InvalidArgument)

	r.mergeAll()
	r.must(&catalog.CloneTable{Name: "t", As: "cloned"})
	r.wantKeysAfterLateUpserts("cloned", "[1 3 4 5]")
}

func TestUndoneSequenceValuesStayUndoneAfterExpiry(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.query("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')")
	upsert(t, r.c, "t", sequenced(`[{"id": 1, "value": 1}]`))
	upsert(t, r.c, "t", sequenced(`[{"id": 1, "value": 100}]`))
	undone := r.table()
	r.must(&catalog.RollbackTable{Name: "t", To: undone.Version - 1})
	upsert(t, r.c, "t", sequenced(`[{"id": 1, "value": 2}]`))

	r.must(&catalog.ExpireEarly{Table: "t", Before: time.Now(), InUse: []catalog.TableVersion{{Table: undone.ID, Version: undone.Version}}})
	upsert(t, r.c, "t", sequenced(`[{"id": 1, "value": 3}]`))
	if got := execute(t, r.c, "SELECT value FROM t"); got != "3" {
		t.Errorf("the sequence value is %s; want 3", got)
	}
}

func TestDeleteAfterLoweredSequenceValue(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.query("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')")
	upsert(t, r.c, "t", sequenced(`[{"id": 1, "value": 100}]`))
	r.query("UPDATE t SET value = 1")
	orPanic(r.c.Delete(t.Context(), "t", sequenced(`[{"id": 1, "value": 3}]`)))
	upsert(t, r.c, "t", sequenced(`[{"id": 1, "value": 4}]`))
	wantEqual(t, "sequence value", execute(t, r.c, "SELECT value FROM t"), "4")
}

// TestTombstoneInTransaction deletes a key beside an upsert that raises no sequence value of that key.
func TestTombstoneInTransaction(t *testing.T) {
	t.Parallel()
	c := newTestNode(t, 1).c
	for table, test := range map[string]struct {
		deleted, upserted string
		conflicts         bool
	}{
		"redelivered": {`[{"id": 1, "value": 20}]`, `[{"id": 1, "value": 10}]`, true},
		"late_delete": {`[{"id": 2, "value": 5}]`, `[{"id": 3, "value": 20}]`, false},
		"other_key":   {`[{"id": 2, "value": 20}]`, `[{"id": 3, "value": 20}]`, false},
	} {
		execute(t, c, "CREATE TABLE %s (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')", table)
		execute(t, c, "INSERT INTO %s VALUES (1, 10), (2, 10), (3, 10)", table)
		execute(t, c, "DELETE FROM %s WHERE id = 1", table)
		tx := orPanic(c.Begin(t.Context()))
		orPanic(c.Delete(tx.In(t.Context()), table, sequenced(test.deleted)))
		upsert(t, c, table, sequenced(test.upserted))
		if err := tx.Commit(t.Context()); (err != nil) != test.conflicts || err != nil && !fault.IsCode(err, fault.Conflict) {
			t.Errorf("%s: %v; want a conflict: %v", table, err, test.conflicts)
		}
	}
}

// TestLateTombstoneBesideLowerRow: in either serial order, the tombstone would suppress or delete the concurrent upsert.
func TestLateTombstoneBesideLowerRow(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')", "INSERT INTO t VALUES (1, 10)")
	tx := orPanic(r.c.Begin(t.Context()))
	orPanic(r.c.Delete(tx.In(t.Context()), "t", sequenced(`[{"id": 1, "value": 5}]`)))
	r.query("DELETE FROM t")
	upsert(t, r.c, "t", sequenced(`[{"id": 1, "value": 3}]`))
	r.wantCode(tx.Commit(t.Context()), fault.Conflict)
}

func TestDeleteOfAnEmptyBatch(t *testing.T) {
	t.Parallel()
	c := newTestNode(t, 1).c
	createAccounts(t, c, "t", 1)
	empty := array.NewRecordBatch(arrow.NewSchema(nil, nil), nil, 0)
	_, err := c.Delete(t.Context(), "t", empty)
	if err := errors.Join(err, c.Write(t.Context(), []client.TableWrite{{Table: "t", Mode: wire.ModeDelete, Rows: empty}})); err != nil {
		t.Error(err)
	}
}

func TestTableSizeIncludesDeletionFiles(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	createAccounts(t, r.c, "t", 1000)
	upsert(t, r.c, "t", accounts(1000, func(row int) int { return 1000 + row }))
	r.query("DELETE FROM t WHERE id % 10 = 0")
	r.query("DELETE FROM t WHERE id = 1")
	r.stop()
	r.start()

	files := map[catalog.SegmentID]bool{}
	want := int64(0)
	for seg := range r.table().All() {
		for _, id := range seg.Files() {
			if at, _ := r.node.engine.Catalog.View().Topology.Locate(id); !files[id] {
				want += at.Stripe.Data[0].Bytes
			}
			files[id] = true
		}
	}
	if got := r.table().Bytes(); got != want || len(files) != 4 {
		t.Errorf("the table has %d bytes; want the %d bytes of its %d files", got, want, len(files))
	}
}
