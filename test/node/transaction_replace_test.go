package node_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

const partitionedTable = "CREATE OR REPLACE TABLE t (id BIGINT, part BIGINT, value BIGINT) WITH (partition_by = 'part')"

// wantReloaded commits a transaction, and compares its error code and the ids in table t.
func wantReloaded(t *testing.T, c *rpc.Client, tx *rpc.Transaction, code fault.Code, ids string) {
	t.Helper()
	err := tx.Commit(t.Context())
	got := answer(t.Context(), t, c, "SELECT id FROM t ORDER BY id")
	if got != ids || (err == nil) != (code == "") || (err != nil && !fault.IsCode(err, code)) {
		t.Errorf("got the ids %q and the error %v; want %q and %q", got, err, ids, code)
	}
}

// TestTransactionReloadsTable changes a table while a transaction replaces its rows. The table is empty, so no rows
// conflict.
func TestTransactionReloadsTable(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	for _, test := range []struct {
		own, concurrent string
		code            fault.Code
		ids             string
	}{
		{"INSERT OVERWRITE t VALUES (1, 1, 1)", "INSERT OVERWRITE t VALUES (2, 2, 2)", fault.Conflict, "2"},
		{"TRUNCATE t; INSERT INTO t VALUES (1, 1, 1)", "INSERT INTO t VALUES (2, 2, 2)", fault.Conflict, "2"},
		{"INSERT OVERWRITE t VALUES (1, 1, 1)", "INSERT INTO t VALUES (2, 2, 2); DELETE FROM t", fault.Conflict, ""},
		{
			"INSERT OVERWRITE t VALUES (1, 1, 1); ALTER TABLE t ADD x INT; INSERT INTO t VALUES (3, 3, 3, 3)",
			"TRUNCATE t", "", "1 3",
		},
		{"TRUNCATE t", "INSERT INTO t VALUES (2, 2, 2)", "", "2"},
	} {
		testnode.RunIn(t.Context(), t, c, partitionedTable)
		tx, in := begin(t, c)
		testnode.RunIn(in, t, c, strings.Split(test.own, "; ")...)
		testnode.RunIn(t.Context(), t, c, strings.Split(test.concurrent, "; ")...)
		wantReloaded(t, c, tx, test.code, test.ids)
	}
}

// TestTransactionReloadsPartition replaces the empty range id = 1, or its empty partition, beside a concurrent
// statement.
func TestTransactionReloadsPartition(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		part              int64
		where, concurrent string
		code              fault.Code
		ids               string
	}{
		{1, "", "INSERT INTO t VALUES (4, 1, 0)", fault.Conflict, "2 3 4"},
		{1, "", "INSERT INTO t VALUES (4, 2, 0)", "", "1 2 3 4"},
		{2, "id = 1", "INSERT INTO t VALUES (1, 2, 0)", fault.Conflict, "1 2 3"},
		{2, "id = 1", "RESTORE TABLE t TO VERSION 2", fault.Conflict, "1 2 3"},
		{2, "id = 1", "UPDATE t SET part = 3 WHERE id = 2", "", "1 2 3"},
		{2, "id = 1", "INSERT INTO t VALUES (4, 3, 0), (1, 3, 0)", fault.Conflict, "1 2 3 4"},
		{2, "id = 1", "INSERT INTO t VALUES (4, 2, 0)", "", "1 2 3 4"},
		{2, "id = 1", "UPDATE t SET value = 9 WHERE id = 2", "", "1 2 3"},
		{2, "id = 1", "UPDATE t SET id = 1 WHERE id = 2", fault.Conflict, "1 3"},
		{2, "id = 1", "INSERT INTO t VALUES (1, 2, 0), (4, 2, 0); DELETE FROM t WHERE id = 1", fault.Conflict, "2 3 4"},
		{2, "CAST(value AS TINYINT) = 1", "INSERT INTO t VALUES (4, 2, 1000)", fault.Conflict, "2 3 4"},
		{2, "t.value = 1", "INSERT INTO t VALUES (4, 2, NULL)", "", "1 2 3 4"},
		{2, "id = 1", "ALTER TABLE t ADD x INT; INSERT INTO t VALUES (1, 3, 0, 0)", fault.Conflict, "1 2 3"},
	} {
		_, c := start(t, t.TempDir())
		testnode.RunIn(t.Context(), t, c, partitionedTable, "INSERT INTO t VALUES (1, 2, 0), (2, 2, 0), (3, 2, 0)",
			"DELETE FROM t WHERE id = 1")
		tx, in := begin(t, c)
		_, err := c.LoadChanges(
			in,
			"t",
			rpc.Changes{Mode: wire.ModeReplace, Where: test.where},
			inBatches([]keyedRow{{1, test.part, 1}}),
		)
		if err != nil {
			t.Fatal(err)
		}
		testnode.RunIn(t.Context(), t, c, strings.Split(test.concurrent, "; ")...)
		wantReloaded(t, c, tx, test.code, test.ids)
	}
}

// TestConcurrentReloads commits several reloads at once, so that the catalog has to reject all but the first.
func TestConcurrentReloads(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	testnode.RunIn(t.Context(), t, c, partitionedTable)
	var reloads []*rpc.Transaction
	for range 8 {
		tx, in := begin(t, c)
		testnode.RunIn(in, t, c, "INSERT OVERWRITE t VALUES (1, 1, 1)")
		reloads = append(reloads, tx)
	}

	var commits sync.WaitGroup
	for _, tx := range reloads {
		commits.Go(func() {
			if err := tx.Commit(t.Context()); err != nil && !fault.IsCode(err, fault.Conflict) {
				t.Error(err)
			}
		})
	}
	commits.Wait()
	if got := answer(t.Context(), t, c, "SELECT count(*) FROM t"); got != "1" {
		t.Errorf("the table has %s rows; want 1", got)
	}
}

// TestTransactionReloadsTableAndClone restores a shared segment in both tables. Only the clone's range contains its
// row.
func TestTransactionReloadsTableAndClone(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	testnode.RunIn(t.Context(), t, c, partitionedTable, "INSERT INTO t VALUES (1, 1, 0)", "CREATE TABLE u CLONE t",
		"DELETE FROM t", "DELETE FROM u")
	tx, in := begin(t, c)
	for table, where := range map[string]string{"t": "id = 2", "u": "id <= 2"} {
		_, err := c.LoadChanges(
			in, table, rpc.Changes{Mode: wire.ModeReplace, Where: where}, inBatches([]keyedRow{{2, 1, 1}}),
		)
		if err != nil {
			t.Fatal(err)
		}
	}
	testnode.RunIn(t.Context(), t, c, "RESTORE TABLE t TO VERSION 2", "RESTORE TABLE u TO VERSION 3")
	wantReloaded(t, c, tx, fault.Conflict, "1")
}
