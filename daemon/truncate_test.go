package daemon

import (
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/fault"
)

// createSequenced creates table t with key 1 at sequence value 10. Keys 2 and 3 have tombstones with the value 30: key 2 only in an old
// version, key 3 in the newest version.
func (r *testNode) createSequenced() {
	r.t.Helper()
	r.queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')", "INSERT INTO t VALUES (1, 10), (2, 10)")
	orPanic(r.c.Delete(r.t.Context(), "t", sequenced(`[{"id": 2, "value": 30}]`)))
	r.mergeAll()
	orPanic(r.c.Delete(r.t.Context(), "t", sequenced(`[{"id": 3, "value": 30}]`)))
}

// wantReload upserts keys 1 to 3 with the sequence value 5, and compares the number of rows with that value.
func (r *testNode) wantReload(table, want string) {
	r.t.Helper()
	upsert(r.t, r.c, table, sequenced(`[{"id": 1, "value": 5}, {"id": 2, "value": 5}, {"id": 3, "value": 5}]`))
	wantEqual(r.t, "reloaded rows of "+table, execute(r.t, r.c, "SELECT count(*) FROM %s WHERE value = 5", table), want)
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
		"redone by a rollback":     {[]string{"TRUNCATE t", "RESTORE TABLE t TO VERSION AS OF 5", "RESTORE TABLE t TO VERSION AS OF 6"}, false, "3"},
		"delete":                   {[]string{"DELETE FROM t"}, false, "1"},
		"lowered by a statement":   {[]string{"UPDATE t SET value = 1", "INSERT INTO t VALUES (2, 1)"}, false, "2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTestNode(t, 1)
			r.createSequenced()
			if test.inTransaction {
				tx := orPanic(r.c.Begin(t.Context()))
				for _, statement := range test.statements {
					orPanic(trySQL(tx.In(t.Context()), r.c, statement))
				}
				r.wantCode(tx.Commit(t.Context()), "")
			} else {
				r.queries(test.statements...)
			}
			r.stop()
			r.start()
			r.wantReload("t", test.reloaded)
		})
	}
}

func TestReplaceResetsSequenceValues(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.createSequenced()
	rows := func(yield func(arrow.RecordBatch, error) bool) { yield(sequenced(`[{"id": 9, "value": 9}]`), nil) }
	orPanic(r.c.LoadChanges(t.Context(), "t", client.Changes{Mode: wire.ModeReplace}, rows))
	r.wantReload("t", "3")
}

func TestTruncateWithCopiesAndRollbacks(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	r := s.primary
	r.createSequenced()
	r.query("ALTER TABLE t ADD COLUMN x BIGINT") // step compares it
	s.step()
	before := r.table()
	r.must(&catalog.CloneTable{Name: "t", As: "earlier"})
	r.must(&catalog.CloneTable{Name: "t", As: "truncated_clone"})
	r.queries("TRUNCATE t", "TRUNCATE truncated_clone", "INSERT INTO t VALUES (9, 9, 9)")
	r.must(&catalog.CloneTable{Name: "t", As: "later"})
	s.step()
	orPanic(r.restore(wire.RestoreBackup{Vault: s.vault, Table: "t", As: "restored"}))
	s.second.must(&catalog.Promote{Backup: s.second.node.engine.Catalog.View().Following().Backup})

	r.wantReload("earlier", "0")
	for _, table := range []string{"truncated_clone", "later", "restored"} {
		r.wantReload(table, "3")
	}
	s.second.wantReload("t", "3")

	truncated := r.table()
	r.must(&catalog.RollbackTable{Name: "t", To: before.Version})
	r.wantReload("t", "0")
	r.must(&catalog.RollbackTable{Name: "t", To: truncated.Version})
	r.must(&catalog.ExpireEarly{Table: "t", Before: time.Now(), InUse: []catalog.TableVersion{{Table: before.ID, Version: before.Version}}})
	r.wantReload("t", "3")
}

// TestTruncateBesideTombstone: the transaction must not reset the sequence value of a concurrent delete.
func TestTruncateBesideTombstone(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.createSequenced()
	tx := orPanic(r.c.Begin(t.Context()))
	orPanic(trySQL(tx.In(t.Context()), r.c, "TRUNCATE t"))
	orPanic(r.c.Delete(t.Context(), "t", sequenced(`[{"id": 7, "value": 30}]`)))
	r.wantCode(tx.Commit(t.Context()), fault.Conflict)
}

func TestTruncateOfArchivedRows(t *testing.T) {
	t.Parallel()
	r := newArchivingNode(t, &fakeClock{}, "hot for 1 year, then vault tape")
	_, err := trySQL(t.Context(), r.c, "TRUNCATE t")
	r.wantCode(err, fault.Archived)
	wantEqual(t, "truncated rows", r.answerWith(wire.ArchivedRestore, "TRUNCATE t"), "[3]")
}

func TestEmptyReplaceKeepsTombstones(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.createSequenced()
	r.query("DELETE FROM t")
	_, err := r.c.LoadChanges(t.Context(), "t", client.Changes{Mode: wire.ModeReplace}, func(func(arrow.RecordBatch, error) bool) {})
	r.wantCode(err, fault.InvalidArgument)
	r.wantReload("t", "1")
}
