package node_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// try runs a statement and returns its error.
func try(ctx context.Context, c *rpc.Client, text string) error {
	_, err := testnode.TryValue(ctx, c, text)
	return err
}

// tryAndUndo runs a statement under a savepoint, so that the transaction survives its error.
func tryAndUndo(ctx context.Context, t *testing.T, c *rpc.Client, tx *rpc.Transaction, text string) error {
	t.Helper()
	if err := tx.Save(ctx, "try"); err != nil {
		t.Fatal(err)
	}
	failure := try(ctx, c, text)
	if err := tx.RollbackTo(ctx, "try"); err != nil {
		t.Fatal(err)
	}
	return failure
}

func begin(t *testing.T, c *rpc.Client) (*rpc.Transaction, context.Context) {
	t.Helper()
	tx, err := c.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return tx, tx.In(t.Context())
}

// TestTransaction changes rows and tables in a transaction. Others see nothing of it before its commit, and then all.
func TestTransaction(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	testnode.RunIn(t.Context(), t, c, "CREATE TABLE a (id BIGINT, v VARCHAR)", "CREATE TABLE b (id BIGINT)",
		"CREATE TABLE old (id BIGINT)",
		"INSERT INTO a VALUES (1, 'one'), (2, 'two'), (3, 'three')")

	tx, in := begin(t, c)
	testnode.RunIn(t.Context(), t, c, "INSERT INTO b VALUES (100)") // the transaction does not see it
	testnode.RunIn(in, t, c,
		"DELETE FROM a WHERE id = 1", "INSERT INTO a VALUES (4, 'four')", "UPDATE a SET v = 'zwei' WHERE id = 2",
		"INSERT INTO b SELECT id FROM a",
		"CREATE TABLE c (id BIGINT)", "INSERT INTO c VALUES (7)", "ALTER TABLE c RENAME TO d",
		"ALTER TABLE d ADD COLUMN w BIGINT", "INSERT INTO d VALUES (8, 9)",
		"CREATE TABLE e AS SELECT id FROM a", "DROP TABLE old",
		"CREATE TABLE f (id BIGINT)", "INSERT INTO f VALUES (1), (2), (3)", "DELETE FROM f WHERE id = 1",
		"UPDATE f SET id = 4 WHERE id = 2")

	inside := map[string]string{
		"SELECT id, v FROM a ORDER BY id": "2|zwei 3|three 4|four",
		"SELECT id FROM b ORDER BY id":    "2 3 4",
		"SELECT id, w FROM d ORDER BY id": "7|(null) 8|9",
		"SELECT count(*) FROM e":          "3",
		"SELECT id FROM f ORDER BY id":    "3 4",
	}
	for query, want := range inside {
		if got := answer(in, t, c, query); got != want {
			t.Errorf("in the transaction, %s: got %s; want %s", query, got, want)
		}
	}
	for query, want := range map[string]string{
		"SELECT id FROM a ORDER BY id": "1 2 3",
		"SELECT id FROM b":             "100",
		"SELECT count(*) FROM old":     "0",
	} {
		if got := answer(t.Context(), t, c, query); got != want {
			t.Errorf("before the commit, %s: got %s; want %s", query, got, want)
		}
	}
	if err := try(t.Context(), c, "SELECT * FROM d"); !fault.IsCode(err, fault.TableNotFound) {
		t.Errorf("before the commit, others see the new table: %v", err)
	}

	if err := tx.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	inside["SELECT id FROM b ORDER BY id"] = "2 3 4 100"
	for query, want := range inside {
		if got := answer(t.Context(), t, c, query); got != want {
			t.Errorf("after the commit, %s: got %s; want %s", query, got, want)
		}
	}
	if err := try(t.Context(), c, "SELECT * FROM old"); !fault.IsCode(err, fault.TableNotFound) {
		t.Errorf("after the commit, the dropped table: %v", err)
	}
	if err := tx.Commit(t.Context()); err != nil {
		t.Errorf("a client that asks again: %v", err)
	}
}

// answer returns the rows of a query as text.
func answer(ctx context.Context, t *testing.T, c *rpc.Client, query string) (text string) {
	t.Helper()
	result, err := c.SQL(ctx, query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	for batch, err := range result.Batches() {
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		for row := range int(batch.NumRows()) {
			if text != "" {
				text += " "
			}
			for i, column := range batch.Columns() {
				if i > 0 {
					text += "|"
				}
				text += column.ValueStr(row)
			}
		}
	}
	return text
}

// TestTransactionConflicts: transactions that change different rows both succeed, also of one segment. The second that
// changes the same row fails at once, whether the first is still open or committed.
func TestTransactionConflicts(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	testnode.RunIn(t.Context(), t, c, "CREATE TABLE t (id BIGINT, v BIGINT)",
		"INSERT INTO t VALUES (1, 0), (2, 0), (3, 0), (4, 0)")

	first, one := begin(t, c)
	second, two := begin(t, c)
	third, three := begin(t, c)
	testnode.RunIn(one, t, c, "UPDATE t SET v = 1 WHERE id = 1")
	testnode.RunIn(two, t, c, "UPDATE t SET v = 2 WHERE id = 2")
	if err := tryAndUndo(two, t, c, second, "DELETE FROM t WHERE id = 1"); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a row that an open transaction has changed: %v", err)
	}
	testnode.RunIn(three, t, c, "INSERT INTO t VALUES (5, 3)")
	if err := first.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := tryAndUndo(three, t, c, third, "DELETE FROM t WHERE id = 1"); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a row that a transaction has changed and committed: %v", err)
	}
	if err := second.Commit(t.Context()); err != nil {
		t.Errorf("a transaction with other rows: %v", err)
	}

	testnode.RunIn(three, t, c, "DELETE FROM t WHERE id = 3")
	testnode.RunIn(t.Context(), t, c, "DELETE FROM t WHERE id = 3") // a single statement does not wait
	if err := third.Commit(t.Context()); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a row that somebody else has deleted before the commit: %v", err)
	}
	if got := answer(t.Context(), t, c, "SELECT id, v FROM t ORDER BY id"); got != "1|1 2|2 4|0" {
		t.Errorf("got %s", got)
	}
	if err := try(three, c, "SELECT 1 FROM t"); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a statement of a transaction that has ended: %v", err)
	}
}

// TestSavepoints undoes a part of a transaction, and then all of it.
func TestSavepoints(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	testnode.RunIn(t.Context(), t, c, "CREATE TABLE t (id BIGINT)")
	tx, in := begin(t, c)
	for i, step := range []struct {
		do   func() error
		want string
	}{
		{func() error { return try(in, c, "INSERT INTO t VALUES (1)") }, "1"},
		{func() error { return tx.Save(t.Context(), "a") }, "1"},
		{func() error { return try(in, c, "INSERT INTO t VALUES (2)") }, "1 2"},
		{func() error { return tx.Save(t.Context(), "b") }, "1 2"},
		{func() error { return try(in, c, "DELETE FROM t WHERE id = 1") }, "2"},
		{func() error { return tx.RollbackTo(t.Context(), "b") }, "1 2"},
		{func() error { return tx.RollbackTo(t.Context(), "a") }, "1"},
		{func() error { return tx.Release(t.Context(), "a") }, "1"},
	} {
		if err := step.do(); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
		if got := answer(in, t, c, "SELECT id FROM t ORDER BY id"); got != step.want {
			t.Errorf("step %d: got %q; want %q", i, got, step.want)
		}
	}
	if err := tx.RollbackTo(t.Context(), "b"); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("a savepoint that is gone: %v", err)
	}
	if err := tx.Rollback(t.Context()); err != nil {
		t.Error(err)
	}
	if got := answer(t.Context(), t, c, "SELECT count(*) FROM t"); got != "0" {
		t.Errorf("after the rollback there are %s rows", got)
	}
}

// TestManyRowsInTransaction changes the same table in many statements, of which the commit makes one version.
func TestManyRowsInTransaction(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	testnode.RunIn(t.Context(), t, c, "CREATE TABLE t (id BIGINT)")
	tx, in := begin(t, c)
	for i := range 20 {
		testnode.RunIn(in, t, c, fmt.Sprintf("INSERT INTO t VALUES (%d), (%d)", i, i+100),
			fmt.Sprintf("DELETE FROM t WHERE id = %d", i))
	}
	if err := tx.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := answer(t.Context(), t, c, "SELECT count(*), min(id), max(id) FROM t"); got != "20|100|119" {
		t.Errorf("got %s", got)
	}
	commits, err := c.History(t.Context(), "t")
	if err != nil || len(commits) < 2 || commits[1].Operation != "append" ||
		slices.ContainsFunc(commits[2:], func(c wire.Commit) bool { return c.Operation != "merge" }) {
		t.Errorf("the history is %+v, %v; want one version with all rows", commits, err)
	}
}

// TestReplaceInTransaction replaces all rows of a table, of which some were deleted before the transaction and in it.
func TestReplaceInTransaction(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	testnode.RunIn(t.Context(), t, c, "CREATE TABLE t (id BIGINT, part BIGINT, value BIGINT)",
		"INSERT INTO t VALUES (1, 1, 1), (2, 1, 1), (3, 1, 1)", "DELETE FROM t WHERE id = 1")
	tx, in := begin(t, c)
	testnode.RunIn(in, t, c, "DELETE FROM t WHERE id = 2")
	_, err := c.LoadChanges(in, "t", rpc.Changes{Mode: wire.ModeReplace}, inBatches([]keyedRow{{7, 1, 1}}))
	if err != nil {
		t.Fatal(err)
	}
	if err := tx.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := answer(t.Context(), t, c, "SELECT id FROM t"); got != "7" {
		t.Errorf("got %s; want 7", got)
	}
}
