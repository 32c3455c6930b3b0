package e2e

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/jackc/pgx/v5"
)

// cacheModel is the state that decides the results of TestResultCacheModel.
type cacheModel struct {
	sums   [2]int // of the tables t0 and t1
	viewed int    // the table of view v
}

// change returns a random statement, and applies it to the model. value is new. A transaction changes only rows.
func (m *cacheModel) change(r *rand.Rand, value int, inTransaction bool) string {
	table := r.IntN(2)
	kinds := 5
	if inTransaction {
		kinds = 2
	}
	switch r.IntN(kinds) {
	case 0:
		m.sums[table] += value
		return fmt.Sprintf("INSERT INTO t%d VALUES (%d)", table, value)
	case 1:
		m.sums[table] = 0
		return fmt.Sprintf("DELETE FROM t%d WHERE n > 0", table)
	case 2:
		m.sums[table] = value
		return fmt.Sprintf("DROP TABLE t%d; CREATE TABLE t%[1]d (n INT); INSERT INTO t%[1]d VALUES (%d)", table, value)
	case 3:
		m.sums[0], m.sums[1] = m.sums[1], m.sums[0]
		return "ALTER TABLE t0 RENAME TO swap; ALTER TABLE t1 RENAME TO t0; ALTER TABLE swap RENAME TO t1"
	}
	m.viewed = table
	return fmt.Sprintf("CREATE OR REPLACE VIEW v AS SELECT n FROM t%d", table)
}

// check runs prepared statements on the tables and the view, and compares their results with the model.
func (m cacheModel) check(t *testing.T, conn *pgx.Conn, after string) {
	t.Helper()
	for i, want := range []int{m.sums[0], m.sums[1], m.sums[m.viewed]} {
		query := "SELECT coalesce(sum(n), 0)::BIGINT FROM " + []string{"t0", "t1", "v"}[i]
		var got int
		if err := conn.QueryRow(t.Context(), query).Scan(&got); err != nil || got != want {
			t.Fatalf("after %s: %s: got %d, %v; want %d", after, query, got, err, want)
		}
	}
}

// TestResultCacheModel compares cached results and plans with a model, across random commits, rollbacks, drops, renames
// and view changes. The reader runs with and without a snapshot.
func TestResultCacheModel(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--result-cache", "auto", "--postgres", ":0")
	address := "postgres://ana@" + n.Announced("PostgreSQL") + "/lake"
	connect := func() *pgx.Conn {
		conn, err := pgx.Connect(t.Context(), address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.PgConn().Conn().Close() })
		return conn
	}
	run := func(conn *pgx.Conn, statement string) string {
		if _, err := conn.Exec(t.Context(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
		return statement
	}
	writer := connect()
	reader := connect()
	run(writer, "CREATE TABLE t0 (n INT); CREATE TABLE t1 (n INT); CREATE VIEW v AS SELECT n FROM t0")

	r := rand.New(rand.NewPCG(41, 0))
	var committed cacheModel
	for value := 1; value <= 40; value++ {
		if r.IntN(3) > 0 {
			last := run(writer, committed.change(r, value, false))
			committed.check(t, reader, last)
			committed.check(t, writer, last)
			continue
		}

		before := committed
		pending := committed
		run(reader, "BEGIN ISOLATION LEVEL REPEATABLE READ")
		before.check(t, reader, "BEGIN")
		last := run(writer, "BEGIN; "+pending.change(r, value, true))
		pending.check(t, writer, last)
		before.check(t, reader, last)

		last = run(writer, []string{"COMMIT", "ROLLBACK"}[r.IntN(2)])
		if last == "COMMIT" {
			committed = pending
		}
		committed.check(t, writer, last)
		before.check(t, reader, last)
		run(reader, "COMMIT")
		committed.check(t, reader, last)
	}
	if resultCacheHits(n) == 0 {
		t.Error("no result came from the cache")
	}
}
