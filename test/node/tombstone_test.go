package node_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
)

func sequenced(rows string) arrow.RecordBatch {
	columns := arrow.NewSchema(
		[]arrow.Field{
			{Name: "id", Type: arrow.PrimitiveTypes.Int64},
			{Name: "value", Type: arrow.PrimitiveTypes.Int64, Nullable: true},
		},
		nil,
	)
	batch, _, err := array.RecordFromJSON(memory.DefaultAllocator, columns, strings.NewReader(rows))
	return kit.Must(batch, err)
}

// deleteAndMerge leaves table t with key 1. The tombstones of key 2, with the sequence value 30, and of key 3, with
// 10, are only in old versions. The deletion of key 4 was replicated, and then rolled back.
func (s sites) deleteAndMerge() {
	r := s.primary
	r.T.Helper()
	before := r.VersionOf("t")
	kit.Must(r.Client.Delete(r.T.Context(), "t", sequenced(`[{"id": 4, "value": 30}]`)))
	s.step()
	r.Commit(&catalog.RollbackTable{Name: "t", To: catalog.Version(before)})
	kit.Must(r.Client.Delete(r.T.Context(), "t", sequenced(`[{"id": 2, "value": 30}]`)))
	r.Query("DELETE FROM t WHERE id = 3")
	mergeAll(r)
}

// wantKeysAfterLateUpserts upserts keys 2, 3 and 4 with lower sequence values than they had, and compares the table's
// keys.
func wantKeysAfterLateUpserts(r *testnode.Node, table, want string) {
	r.T.Helper()
	kit.Must(r.Client.Upsert(
		r.T.Context(), table, sequenced(`[{"id": 2, "value": 20}, {"id": 3, "value": 5}, {"id": 4, "value": 5}]`),
	))
	if got := fmt.Sprint(r.Query("SELECT id FROM " + table + " ORDER BY id")); got != want {
		r.T.Errorf("table %s has the keys %s; want %s", table, got, want)
	}
}

func TestCopiesKeepTombstones(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	r := s.primary
	s.step("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT, x BIGINT) WITH (sequence_by = 'value')",
		"INSERT INTO t VALUES (1, 10, 1), (2, 10, 2), (3, 10, 3)")
	s.deleteAndMerge()
	r.Commit(&catalog.ExpireEarly{Table: "t", Before: time.Now()})
	r.Commit(&catalog.CloneTable{Name: "t", As: "cloned"})
	r.Commit(&catalog.CloneTable{Name: "cloned", As: "cloned_twice"})
	r.Commit(&catalog.CloneTable{Name: "t", As: "expired"})
	s.step()
	kit.Must(r.Restore(wire.RestoreBackup{Vault: s.vault, Table: "t", As: "restored"}))
	kit.Must(r.Restore(wire.RestoreBackup{Vault: s.vault, Table: "cloned", As: "restored_clone"}))

	r.Commit(&catalog.ExpireEarly{Table: "t", Before: time.Now()})
	r.Commit(&catalog.ExpireVersions{})
	r.Stop()
	r.Start()
	for _, table := range []string{"t", "cloned", "cloned_twice", "restored", "restored_clone"} {
		wantKeysAfterLateUpserts(r, table, "[1 4]")
	}
	s.second.Commit(&catalog.Promote{Backup: s.second.Engine.Catalog.View().Following().Backup})
	wantKeysAfterLateUpserts(s.second, "t", "[1 4]")

	r.Commit(&catalog.ExpireEarly{Table: "expired", Before: time.Now()})
	wantKeysAfterLateUpserts(r, "expired", "[1 4]")
}

// TestCloneOfVersionWithoutSequenceColumn: the clone is writable, and does not prevent a restore.
func TestCloneOfVersionWithoutSequenceColumn(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.RunAll("CREATE TABLE t (id BIGINT PRIMARY KEY); INSERT INTO t VALUES (1)")
	r.RunAll("ALTER TABLE t ADD COLUMN s BIGINT; ALTER TABLE t SET (sequence_by = 's')")
	testnode.Call(t, r.Client, wire.ActionClone, wire.CloneTable{Name: "t", As: "cloned", At: expr.At{Version: 2}})
	r.Query("INSERT INTO cloned VALUES (2)")

	vault := t.TempDir()
	r.BackUpTo(vault)
	kit.Must(r.Restore(wire.RestoreBackup{Vault: vault, Table: "cloned", As: "restored"}))
	r.Want("SELECT id FROM restored ORDER BY id", "1 2")
}

// TestNullSequenceValueIsLowest upserts NULL over the lowest BIGINT, in a row (key 1), a tombstone (2) and the same
// batch (3).
func TestUpsertRequiresSequenceValue(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')",
		"INSERT INTO t VALUES (1, 5), (2, NULL)")
	withNull := sequenced(`[{"id": 3, "value": 1}, {"id": 1}]`)
	onlyKeys := array.NewRecordBatch(arrow.NewSchema(withNull.Schema().Fields()[:1], nil), withNull.Columns()[:1], 2)
	for _, batch := range []arrow.RecordBatch{withNull, onlyKeys} {
		_, err := r.Client.Upsert(t.Context(), "t", batch)
		r.WantCode(err, fault.NotNullViolation)
		_, err = r.Client.LoadChanges(
			t.Context(),
			"t",
			rpc.Changes{Mode: wire.ModeUpsert},
			func(yield func(arrow.RecordBatch, error) bool) { yield(batch, nil) },
		)
		r.WantCode(err, fault.NotNullViolation)
	}

	kit.Must(r.Client.Upsert(t.Context(), "t", sequenced(`[{"id": 2, "value": "-9223372036854775808"}]`)))
	r.Want("SELECT id, value < 0 FROM t ORDER BY id", "1|false 2|true")
}

func TestPurgeKeepsOtherTombstones(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		r.Queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')",
			"INSERT INTO t VALUES (1, 10)")
		kit.Must(r.Client.Delete(t.Context(), "t", sequenced(`[{"id": 2, "value": 30}, {"id": 9, "value": 30}]`)))
		r.Queries("INSERT INTO t VALUES (3, 10)", "DELETE FROM t WHERE id = 3")
		mergeAll(r)
		r.Commit(&catalog.ExpireEarly{Table: "t", Before: time.Now()})
		runPurge(r, wire.PurgeDone, "t", "id", "9", "3")
		wantKeysAfterLateUpserts(r, "t", "[1 3 4]")
	})
}

func TestRecoveryLoadsNoRestoredTombstones(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	vault := t.TempDir()
	createSequenced(r)
	r.BackUpTo(vault)
	r.Checkpoint()
	kit.Must(r.Restore(wire.RestoreBackup{Vault: vault, Table: "t", As: "restored"}))
	r.Crash()
	r.RecoverFromDisks()
	testnode.LoadLaterRows(t, r.Client)
	r.Want("SELECT id FROM restored", "1")
}

// mergeAll rewrites table t, which drops its tombstones from the newest version.
func mergeAll(r *testnode.Node) {
	r.T.Helper()
	table := r.Table()
	done, err := r.Merger().Run(r.T.Context(), &merge.Job{
		Table: table,
		Parts: []merge.Part{{Inputs: table.Segments()}},
	})
	if err != nil || done.Version == 0 {
		r.T.Fatalf("the merge ended with %+v, %v", done, err)
	}
}

// TestRetentionKeepsTombstones checks a tombstone whose version is not among the last retain_versions.
func TestRetentionKeepsTombstones(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value', retain_versions = 1)",
		"INSERT INTO t VALUES (1, 10), (2, 10)")
	kit.Must(r.Client.Delete(r.T.Context(), "t", sequenced(`[{"id": 2, "value": 30}]`)))
	mergeAll(r)
	wantTombstonesRetained(r, "t")
}

// TestRetentionKeepsInheritedTombstones checks a clone whose first version is not among the last retain_versions.
func TestRetentionKeepsInheritedTombstones(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value', retain_versions = 1)",
		"INSERT INTO t VALUES (1, 10), (2, 10)")
	kit.Must(r.Client.Delete(r.T.Context(), "t", sequenced(`[{"id": 2, "value": 30}]`)))
	mergeAll(r)
	r.Commit(&catalog.CloneTable{Name: "t", As: "cloned"})
	r.Queries("UPDATE cloned SET value = 11", "UPDATE cloned SET value = 12")
	wantTombstonesRetained(r, "cloned")
}

// TestTombstonesOutlastTheirVersions expires all old versions of a changing table each day.
func TestTombstonesOutlastTheirVersions(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')",
		"INSERT INTO t VALUES (1, 10), (2, 10)", "DELETE FROM t WHERE id = 2")
	deletedFrom := r.Table().SegmentAt(0).ID
	mergeAll(r)

	state := r.Engine.Catalog.View()
	by := audit.CallersOf(auth.AsNode(t.Context()))
	for day := range 9 {
		now := time.Now().Add(time.Duration(day) * 25 * time.Hour)
		add := &catalog.AlterTable{
			Name: "t",
			Add:  &schema.Field{Name: fmt.Sprint("c", day), Type: arrow.PrimitiveTypes.Int64, Nullable: true},
		}
		for _, change := range []catalog.Change{add, &catalog.ExpireEarly{Before: now}} {
			var result catalog.Result
			state, result = state.Apply(catalog.Command{Change: change, Time: now, By: by}, state.Index()+1)
			if result.Err != nil {
				t.Fatal(result.Err)
			}
		}
		remains := len(state.TableStore.RemovedTombstones(kit.Must(state.Table("t")))) > 0
		if remains != (day < 7) || state.TableStore.IsReferenced(deletedFrom) {
			t.Errorf("day %d: the tombstones remain: %v; the deleted row remains: %v",
				day, remains, state.TableStore.IsReferenced(deletedFrom))
		}
	}
}

func TestStatementsLeaveTombstones(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')",
		"INSERT INTO t VALUES (1, 10), (2, 10), (3, NULL), (4, 10), (5, 10)")
	r.Want("DELETE FROM t WHERE id < 5", "4")
	if c := r.Table().Commit; c.Operation != "delete" || c.Rows != 0 || c.Deleted != 4 {
		t.Errorf("the commit is %+v; want 4 deleted rows", c)
	}
	r.Query("INSERT INTO t VALUES (4, 1)")
	upsert(t, r.Client, "t", sequenced(
		`[{"id": 1, "value": 9}, {"id": 2, "value": 10}, {"id": 3, "value": 0}, {"id": 4, "value": 2}]`))
	r.Want("SELECT id, value FROM t ORDER BY id", "2|10 3|0 4|2 5|10")

	// as a MERGE does it
	load, _, err := r.Engine.Ingester().NewStatement(auth.AsNode(t.Context()), "t", wire.Sent{}, access.Write)
	r.WantCode(err, "")
	key := sequenced(`[{"id": 5}, {"id": 4}]`).Columns()[:1]
	ids, err := r.Engine.Ingester().FindRows(t.Context(), load.Table(), key)
	r.WantCode(errors.Join(err, load.DeleteKeys(t.Context(), ids[:1]), load.Delete(ids[1:])), "")
	r.WantCode(load.Write(t.Context(), sequenced(`[{"id": 4, "value": 3}]`), 0), "")
	kit.Must(load.Commit())
	upsert(t, r.Client, "t", sequenced(`[{"id": 5, "value": 9}]`))
	r.Want("SELECT id, value FROM t ORDER BY id", "2|10 3|0 4|3")
}

func TestDeleteLeavesTombstonesOnAFullDisk(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')",
		"INSERT INTO t VALUES (1, 10), (2, 30), (3, 10)")
	disk := r.Engine.Shards.LocalDisks()[0]
	disk.SetWatermarks(tiering.Watermarks{1e-9, 1e-9, 1e-9, 1e-9})
	r.Query("DELETE FROM t WHERE id = 2")
	tx := kit.Must(r.Client.Begin(t.Context()))
	testnode.RunIn(tx.In(t.Context()), t, r.Client, "DELETE FROM t WHERE id = 3")
	r.WantCode(tx.Commit(t.Context()), "")
	kit.WantEqual(t, "operation", r.Table().Commit.Operation, "delete")

	disk.SetWatermarks(tiering.Watermarks{})
	wantKeysAfterLateUpserts(r, "t", "[1 4]")
}

// wantTombstonesRetained checks that a table's only removed tombstone segment expires after retain_for, and not after a
// day.
func wantTombstonesRetained(r *testnode.Node, table string) {
	r.T.Helper()
	state := r.Engine.Catalog.View()
	for after, want := range map[time.Duration]int{24 * time.Hour: 1, 8 * 24 * time.Hour: 0} {
		next, _ := state.Apply(
			catalog.Command{Change: &catalog.ExpireVersions{}, Time: time.Now().Add(after)}, state.Index()+1,
		)
		if got := len(next.TableStore.RemovedTombstones(kit.Must(next.Table(table)))); got != want {
			r.T.Errorf("after %v, %d segments have tombstones; want %d", after, got, want)
		}
	}
}

// TestTransactionThatAltersItsTable commits a version for each schema. The first has no duplicate keys, and its
// tombstones are not rows.
func TestTransactionThatAltersItsTable(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')",
		"INSERT INTO t VALUES (1, 10), (2, 10)")
	tx := kit.Must(r.Client.Begin(t.Context()))
	in := tx.In(t.Context())
	kit.Must(r.Client.Upsert(in, "t", sequenced(`[{"id": 1, "value": 11}]`)))
	kit.Must(r.Client.Delete(in, "t", sequenced(`[{"id": 2, "value": 30}]`)))
	kit.Must(testnode.TrySQL(in, r.Client, "ALTER TABLE t ADD COLUMN x BIGINT"))
	kit.Must(testnode.TrySQL(in, r.Client, "INSERT INTO t VALUES (5, 10, 1)"))
	r.WantCode(tx.Commit(t.Context()), "")

	partial := r.VersionOf("t") - 1
	if rows := kit.Must(r.Client.Table(t.Context(), "t", expr.At{Version: partial})).Rows; rows != 1 {
		t.Errorf("version %d has %d rows; want 1", partial, rows)
	}
	_, err := testnode.TrySQL(t.Context(), r.Client, fmt.Sprint("SELECT * FROM t AS OF VERSION ", partial))
	r.WantCode(err, fault.InvalidArgument)

	mergeAll(r)
	r.Commit(&catalog.CloneTable{Name: "t", As: "cloned"})
	wantKeysAfterLateUpserts(r, "cloned", "[1 3 4 5]")
}

func TestUndoneSequenceValuesStayUndoneAfterExpiry(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')")
	upsert(t, r.Client, "t", sequenced(`[{"id": 1, "value": 1}]`))
	upsert(t, r.Client, "t", sequenced(`[{"id": 1, "value": 100}]`))
	undone := r.Table()
	r.Commit(&catalog.RollbackTable{Name: "t", To: undone.Version - 1})
	upsert(t, r.Client, "t", sequenced(`[{"id": 1, "value": 2}]`))

	r.Commit(&catalog.ExpireEarly{
		Table:  "t",
		Before: time.Now(),
		InUse:  []catalog.TableVersion{{Table: undone.ID, Version: undone.Version}},
	})
	upsert(t, r.Client, "t", sequenced(`[{"id": 1, "value": 3}]`))
	if got := testnode.Execute(t, r.Client, "SELECT value FROM t"); got != "3" {
		t.Errorf("the sequence value is %s; want 3", got)
	}
}

func TestDeleteAfterLoweredSequenceValue(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')")
	upsert(t, r.Client, "t", sequenced(`[{"id": 1, "value": 100}]`))
	r.Query("UPDATE t SET value = 1")
	kit.Must(r.Client.Delete(t.Context(), "t", sequenced(`[{"id": 1, "value": 3}]`)))
	upsert(t, r.Client, "t", sequenced(`[{"id": 1, "value": 4}]`))
	kit.WantEqual(t, "sequence value", testnode.Execute(t, r.Client, "SELECT value FROM t"), "4")
}

// TestTombstoneInTransaction deletes a key beside an upsert that raises no sequence value of that key.
func TestTombstoneInTransaction(t *testing.T) {
	t.Parallel()
	c := testnode.StartWithDisks(t, 1).Client
	for table, test := range map[string]struct {
		deleted, upserted string
		conflicts         bool
	}{
		"redelivered": {`[{"id": 1, "value": 20}]`, `[{"id": 1, "value": 10}]`, true},
		"late_delete": {`[{"id": 2, "value": 5}]`, `[{"id": 3, "value": 20}]`, false},
		"other_key":   {`[{"id": 2, "value": 20}]`, `[{"id": 3, "value": 20}]`, false},
	} {
		testnode.Execute(t, c, "CREATE TABLE %s (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')",
			table)
		testnode.Execute(t, c, "INSERT INTO %s VALUES (1, 10), (2, 10), (3, 10)", table)
		testnode.Execute(t, c, "DELETE FROM %s WHERE id = 1", table)
		tx := kit.Must(c.Begin(t.Context()))
		kit.Must(c.Delete(tx.In(t.Context()), table, sequenced(test.deleted)))
		upsert(t, c, table, sequenced(test.upserted))
		err := tx.Commit(t.Context())
		if (err != nil) != test.conflicts || (err != nil && !fault.IsCode(err, fault.Conflict)) {
			t.Errorf("%s: %v; want a conflict: %v", table, err, test.conflicts)
		}
	}
}

// TestLateTombstoneBesideLowerRow: in either serial order, the tombstone would suppress or delete the concurrent
// upsert.
func TestLateTombstoneBesideLowerRow(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')",
		"INSERT INTO t VALUES (1, 10)")
	tx := kit.Must(r.Client.Begin(t.Context()))
	kit.Must(r.Client.Delete(tx.In(t.Context()), "t", sequenced(`[{"id": 1, "value": 5}]`)))
	r.Queries("UPDATE t SET value = 1", "DELETE FROM t")
	upsert(t, r.Client, "t", sequenced(`[{"id": 1, "value": 3}]`))
	r.WantCode(tx.Commit(t.Context()), fault.Conflict)
}

func TestDeleteOfAnEmptyBatch(t *testing.T) {
	t.Parallel()
	c := testnode.StartWithDisks(t, 1).Client
	testnode.CreateAccounts(t, c, "t", 1)
	empty := array.NewRecordBatch(arrow.NewSchema(nil, nil), nil, 0)
	_, err := c.Delete(t.Context(), "t", empty)
	err = errors.Join(err, c.Write(t.Context(), []rpc.TableWrite{{Table: "t", Mode: wire.ModeDelete, Rows: empty}}))
	if err != nil {
		t.Error(err)
	}
}

func TestTableSizeIncludesDeletionFiles(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	testnode.CreateAccounts(t, r.Client, "t", 1000)
	upsert(t, r.Client, "t", testnode.Accounts(1000, func(row int) int { return 1000 + row }))
	r.Query("DELETE FROM t WHERE id % 10 = 0")
	r.Query("DELETE FROM t WHERE id = 1")
	r.Stop()
	r.Start()

	files := map[catalog.SegmentID]bool{}
	want := int64(0)
	for seg := range r.Table().All() {
		for _, id := range seg.Files() {
			if at, _ := r.Engine.Catalog.View().Topology.Locate(id); !files[id] {
				want += at.Stripe.Data[0].Bytes
			}
			files[id] = true
		}
	}
	if got := r.Table().Bytes(); got != want || len(files) != 4 {
		t.Errorf("the table has %d bytes; want the %d bytes of its %d files", got, want, len(files))
	}
}
