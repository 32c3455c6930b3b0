package node_test

import (
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// createSequenced creates table t with key 1 at sequence value 10. Keys 2 and 3 have tombstones with the value 30: key
// 2 only in an old version, key 3 in the newest version.
func createSequenced(r *testnode.Node) {
	r.T.Helper()
	r.Queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')",
		"INSERT INTO t VALUES (1, 10), (2, 10)")
	kit.Must(r.Client.Delete(r.T.Context(), "t", sequenced(`[{"id": 2, "value": 30}]`)))
	mergeAll(r)
	kit.Must(r.Client.Delete(r.T.Context(), "t", sequenced(`[{"id": 3, "value": 30}]`)))
}

// wantReload upserts keys 1 to 3 with the sequence value 5, and compares the number of rows with that value.
func wantReload(r *testnode.Node, table, want string) {
	r.T.Helper()
	upsert(r.T, r.Client, table, sequenced(`[{"id": 1, "value": 5}, {"id": 2, "value": 5}, {"id": 3, "value": 5}]`))
	kit.WantEqual(
		r.T,
		"reloaded rows of "+table,
		testnode.Execute(r.T, r.Client, "SELECT count(*) FROM %s WHERE value = 5", table),
		want,
	)
}

func TestTruncateResetsSequenceValues(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		statements    []string
		inTransaction bool
		reloaded      string
	}{
		"truncate":                 {[]string{"TRUNCATE t"}, false, "3"},
		"empty table":              {[]string{"DELETE FROM t", "TRUNCATE t"}, false, "3"},
		"overwrite":                {[]string{"INSERT OVERWRITE t VALUES (9, 9)"}, false, "3"},
		"transaction":              {[]string{"INSERT INTO t VALUES (2, 40)", "TRUNCATE t"}, true, "3"},
		"transaction with new row": {[]string{"TRUNCATE t", "INSERT INTO t VALUES (9, 9)"}, true, "3"},
		"redone by a rollback": {
			[]string{"TRUNCATE t", "RESTORE TABLE t TO VERSION AS OF 5", "RESTORE TABLE t TO VERSION AS OF 6"},
			false,
			"3",
		},
		"delete":                 {[]string{"DELETE FROM t"}, false, "0"},
		"lowered by a statement": {[]string{"UPDATE t SET value = 1", "INSERT INTO t VALUES (2, 1)"}, false, "2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testnode.StartWithDisks(t, 1)
			createSequenced(r)
			if test.inTransaction {
				tx := kit.Must(r.Client.Begin(t.Context()))
				for _, statement := range test.statements {
					kit.Must(testnode.TrySQL(tx.In(t.Context()), r.Client, statement))
				}
				r.WantCode(tx.Commit(t.Context()), "")
			} else {
				r.Queries(test.statements...)
			}
			r.Stop()
			r.Start()
			wantReload(r, "t", test.reloaded)
		})
	}
}

func TestReplaceResetsSequenceValues(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	createSequenced(r)
	rows := func(yield func(arrow.RecordBatch, error) bool) { yield(sequenced(`[{"id": 9, "value": 9}]`), nil) }
	kit.Must(r.Client.LoadChanges(t.Context(), "t", rpc.Changes{Mode: wire.ModeReplace}, rows))
	wantReload(r, "t", "3")
}

func TestTruncateWithCopiesAndRollbacks(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	r := s.primary
	createSequenced(r)
	r.Query("ALTER TABLE t ADD COLUMN x BIGINT") // step compares it
	s.step()
	before := r.Table()
	r.Commit(&catalog.CloneTable{Name: "t", As: "earlier"})
	r.Commit(&catalog.CloneTable{Name: "t", As: "truncated_clone"})
	r.Queries("TRUNCATE t", "TRUNCATE truncated_clone", "INSERT INTO t VALUES (9, 9, 9)")
	r.Commit(&catalog.CloneTable{Name: "t", As: "later"})
	s.step()
	kit.Must(r.Restore(wire.RestoreBackup{Vault: s.vault, Table: "t", As: "restored"}))
	s.second.Commit(&catalog.Promote{Backup: s.second.Engine.Catalog.View().Following().Backup})

	wantReload(r, "earlier", "0")
	for _, table := range []string{"truncated_clone", "later", "restored"} {
		wantReload(r, table, "3")
	}
	wantReload(s.second, "t", "3")

	truncated := r.Table()
	r.Commit(&catalog.RollbackTable{Name: "t", To: before.Version})
	wantReload(r, "t", "0")
	r.Commit(&catalog.RollbackTable{Name: "t", To: truncated.Version})
	r.Commit(&catalog.ExpireEarly{
		Table:  "t",
		Before: time.Now(),
		InUse:  []catalog.TableVersion{{Table: before.ID, Version: before.Version}},
	})
	wantReload(r, "t", "3")
}

// TestTruncateBesideTombstone: the transaction must not reset the sequence value of a concurrent delete.
func TestTruncateBesideTombstone(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	createSequenced(r)
	tx := kit.Must(r.Client.Begin(t.Context()))
	kit.Must(testnode.TrySQL(tx.In(t.Context()), r.Client, "TRUNCATE t"))
	kit.Must(r.Client.Delete(t.Context(), "t", sequenced(`[{"id": 7, "value": 30}]`)))
	r.WantCode(tx.Commit(t.Context()), fault.Conflict)
}

func TestTruncateOfArchivedRows(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := newArchivingNode(t, &testnode.FakeClock{}, "hot for 1 year, then vault tape")
		_, err := testnode.TrySQL(t.Context(), r.Client, "TRUNCATE t")
		r.WantCode(err, fault.Archived)
		kit.WantEqual(t, "truncated rows", answerWith(r, wire.ArchivedRestore, "TRUNCATE t"), "[3]")
	})
}

func TestEmptyReplaceKeepsTombstones(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	createSequenced(r)
	r.Query("DELETE FROM t")
	_, err := r.Client.LoadChanges(
		t.Context(), "t", rpc.Changes{Mode: wire.ModeReplace}, func(func(arrow.RecordBatch, error) bool) {},
	)
	r.WantCode(err, fault.InvalidArgument)
	wantReload(r, "t", "0")
}
