package postgres

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// TestCachedPlansFollowDDL changes the meaning of queries from another session, after their plans were cached.
func TestCachedPlansFollowDDL(t *testing.T) {
	l := startLake(t, nil)
	c := l.dial(t, "").PgConn()
	other := l.dial(t, "").PgConn()
	const groups = "SELECT count(*) FROM (SELECT j FROM docs GROUP BY j)"
	often := func(line string) { runScript(t, c, strings.Repeat(line+"\n", 3)) }

	runScript(t, other, `CREATE TABLE docs (j TEXT, k JSONB); INSERT INTO docs VALUES ('{"a":1}', '{"a":1}'), ('{"a": 1}', '{"a": 1}') -> INSERT 0 2`)
	often(groups + " -> 2")
	before := catalogReads(l, c)
	often(groups + " -> 2")
	if more := catalogReads(l, c) - before; more != 0 || before == 0 {
		t.Errorf("planning has read the catalog %d times, and %d times for cached plans", before, more)
	}

	runScript(t, other, "ALTER TABLE docs DROP j; ALTER TABLE docs RENAME k TO j -> ALTER TABLE")
	runScript(t, c, "BEGIN; "+groups+" -> 1 [T]\nCOMMIT -> COMMIT")

	runScript(t, c, "CREATE SCHEMA shop; SET search_path = shop, public -> SET")
	often("SELECT count(*) FROM docs -> 2")
	runScript(t, c, "BEGIN; CREATE TABLE shop.docs (j TEXT) -> CREATE TABLE [T]")
	often("SELECT count(*) FROM docs -> 0 [T]")
	runScript(t, c, "ROLLBACK; SELECT count(*) FROM docs -> 2")
	runScript(t, other, "CREATE TABLE shop.docs (j TEXT) -> CREATE TABLE")
	often("SELECT count(*) FROM docs -> 0")
	runScript(t, c, "RESET search_path; SELECT count(*) FROM docs -> 2")
}

// catalogReads returns the counter of an idle session.
func catalogReads(l *testLake, c *pgconn.PgConn) int {
	l.Server.mu.Lock()
	defer l.Server.mu.Unlock()
	s := l.Server.sessions[c.PID()]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.plans.catalogReads
}

// TestCachedPlansFollowParameters executes one statement with parameters that need different translations.
func TestCachedPlansFollowParameters(t *testing.T) {
	c := startLake(t, nil).dial(t, "")
	for _, test := range []struct {
		ids  []int64
		want string
	}{{[]int64{1, 2}, "2"}, {[]int64{1, 2, 3}, "3"}, {[]int64{}, "0"}, {nil, "0"}, {[]int64{7}, "1"}} {
		if got, err := ask(t, c, "SELECT count(*) FROM orders WHERE id = ANY($1)", test.ids); got != test.want {
			t.Errorf("%v: got %s, %v; want %s", test.ids, got, err, test.want)
		}
	}
}
