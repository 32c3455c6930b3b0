package e2e

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"google.golang.org/grpc/credentials/insecure"
)

// resultCacheHits returns the node's metric.
func resultCacheHits(n *testproc.Node) int {
	n.T.Helper()
	response, err := http.Get("http://" + n.HTTP + "/metrics")
	if err != nil {
		n.T.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body) // the pattern fails then
	hits, _ := strconv.Atoi(string(regexp.MustCompile(`\ntarn_result_cache_hits_total (\d+)`).FindSubmatch(text)[1]))
	return hits
}

// wantHits calls run, and checks how many calls the result cache has answered.
func wantHits(n *testproc.Node, want int, what string, run func()) {
	n.T.Helper()
	before := resultCacheHits(n)
	run()
	if got := resultCacheHits(n) - before; got != want {
		n.T.Errorf("%s: %d cache hits; want %d", what, got, want)
	}
}

// resultCacheScript has a session, statements, and the rows of the last statement. An asterisk marks a cache hit.
const resultCacheScript = `
	a: CREATE TABLE t (id INT, at TIMESTAMPTZ); INSERT INTO t VALUES (1, '2023-12-31 23:30:00Z') ->
	a: SELECT sum(id) FROM t -> 1
	b: /* panel 7 */ SELECT sum(id) FROM t; -> 1 *
	a: SELECT sum(x.id) FROM t x, T y -> 1
	a: SELECT sum(x.id) FROM t x, T y -> 1 *
	b: INSERT INTO t VALUES (2, NULL) ->
	a: SELECT sum(id) FROM t -> 3
	a: SELECT sum(x.id) FROM t x, T y -> 6

	a: CREATE VIEW v AS SELECT id FROM t; CREATE VIEW w AS FROM v ->
	a: SELECT sum(id) FROM w -> 3
	a: SELECT sum(id) FROM w -> 3 *
	b: CREATE OR REPLACE VIEW v AS SELECT 10 * id AS id FROM t ->
	a: SELECT sum(id) FROM w -> 30
	b: INSERT INTO t VALUES (4, NULL) ->
	a: SELECT sum(id) FROM w -> 70
	b: CREATE OR REPLACE VIEW v AS SELECT id FROM t WHERE random() < 2 ->
	a: SELECT sum(id) FROM w; SELECT sum(id) FROM w -> 7
	a: SELECT count(*) FROM t WHERE at < now(); SELECT count(*) FROM t WHERE at < now() -> 1
	a: SELECT count(*) FROM t AS OF VERSION 2; SELECT count(*) FROM t AS OF VERSION 2 -> 1
	a: SELECT count(*) > 0 FROM information_schema.tables; SELECT count(*) > 0 FROM information_schema.tables -> t

	a: SELECT max(year(at)) FROM t -> 2023
	a: SET TimeZone = 'Europe/Berlin'; SELECT max(year(at)) FROM t -> 2024
	b: SET result_cache = off; SELECT max(year(at)) FROM t -> 2023
	b: RESET result_cache; SELECT max(year(at)) FROM t -> 2023 *

	a: RESET TimeZone ->
	a: BEGIN; SELECT sum(id) FROM t -> 7
	a: SELECT sum(id) FROM t -> 7 *
	a: CREATE TABLE u (id INT); SELECT sum(id) FROM t -> 7
	a: INSERT INTO t VALUES (8, NULL); SELECT sum(id) FROM t -> 15
	b: SELECT sum(id) FROM t -> 7 *
	a: ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT sum(id) FROM t -> 7 *
	b: INSERT INTO t VALUES (16, NULL) ->
	b: SELECT sum(id) FROM t -> 23
	a: SELECT sum(id) FROM t -> 7
	a: COMMIT; SELECT sum(id) FROM t -> 23

	a: CREATE TABLE u AS SELECT 1 AS id ->
	a: SELECT id FROM u -> 1
	b: DROP TABLE u; CREATE TABLE u AS SELECT 2 AS id ->
	a: SELECT id FROM u -> 2
	a: CREATE TEMP TABLE u AS SELECT 3 AS id ->
	a: SELECT id FROM u -> 3
	b: SELECT id FROM u -> 2 *`

// TestResultCache repeats queries of both engines on all SQL ports, between changes that must make their results stale.
func TestResultCache(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--result-cache", "auto", "--merge", "off", "--postgres", ":0", "--flight-sql", ":0")
	address := "postgres://ana@" + n.Announced("PostgreSQL") + "/lake"
	sessions := map[string]*pgconn.PgConn{}
	for _, name := range []string{"a", "b"} {
		var err error
		sessions[name], err = pgconn.Connect(t.Context(), address)
		if err != nil {
			t.Fatal(err)
		}
		defer sessions[name].Close(t.Context()) // not earlier, because dropping its temporary table is DDL
	}

	for _, step := range regexp.MustCompile(`(\w): (.*) -> ?(\w*)( \*)?`).FindAllStringSubmatch(resultCacheScript, -1) {
		wantHits(n, strings.Count(step[4], "*"), step[0], func() {
			results, err := sessions[step[1]].Exec(t.Context(), step[2]).ReadAll()
			if err != nil {
				t.Fatalf("%s: %v", step[0], err)
			}
			if got := strings.Trim(fmt.Sprintf("%s", results[len(results)-1].Rows), "[]"); got != step[3] {
				t.Errorf("%s: got %s", step[0], got)
			}
		})
	}

	wantHits(n, 1, "parameters", func() {
		for _, id := range []string{"1", "2", "1"} {
			n.WantQuery("SELECT id FROM t WHERE id = $1", id, "--param", id)
		}
	})
	const large = "SELECT * FROM range(10000)"
	wantHits(n, 1, "a large result", func() {
		if first := n.Query(large); first != n.Query(large) || strings.Count(first, "\n") < 9999 {
			t.Error("a large result differs, or is incomplete")
		}
	})
	const join = "SELECT count(*) FROM t JOIN u USING (id), range(1)"
	wantHits(n, 0, "EXPLAIN ANALYZE", func() { n.Tarn("sql", "-c", strings.Repeat("EXPLAIN ANALYZE "+join+";", 2)) })
	wantHits(n, 1, "the shell", func() { n.Tarn("sql", "-c", join+";"+join+"; SET result_cache = off;"+join) })

	flight := dialFlightSQL(t, n.Announced("Flight SQL"), insecure.NewCredentials())
	query := func() { flight.want("1\n", flight.info(flight.Execute(t.Context(), join))) }
	query()
	wantHits(n, 2, "the schema and the rows in Flight SQL", query)
	if _, err := flight.ExecuteUpdate(t.Context(), "SET result_cache = off"); err != nil {
		t.Fatal(err)
	}
	wantHits(n, 0, "Flight SQL without the cache", query)
}

// TestResultCacheIsPrivate: users share no results, and a revoked token gets none.
func TestResultCacheIsPrivate(t *testing.T) {
	t.Parallel()
	n := testproc.StartSecured(t, "--result-cache", "1MiB")
	n.Tarn("sql", "-c", "CREATE TABLE t (id INT)")
	ca := n.Tarn("cluster", "ca")

	var query func() error
	for _, user := range []string{"ann", "bob"} {
		token := strings.TrimSpace(n.Tarn("token", "create", user, "--role", "reader"))
		c, err := rpc.Dial(t.Context(), n.Addr, rpc.WithToken(token, []byte(ca)))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		wantHits(n, 1, user, func() {
			clientRows(t, c, "SELECT count(*) FROM t")
			clientRows(t, c, "SELECT count(*) FROM t")
		})
		query = func() error {
			_, err := c.SQL(t.Context(), "SELECT count(*) FROM t")
			return err
		}
	}

	n.Tarn("token", "revoke", "bob")
	wantHits(n, 0, "a revoked token", func() {
		if query() == nil {
			t.Error("a revoked token got a result")
		}
	})
}
