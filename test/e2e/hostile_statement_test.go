package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// hostileTables returns the statements that create the tables of hostileStatements in the schema sa. All are small on
// disk.
func hostileTables() []string {
	return []string{
		"CREATE TABLE sa.b AS SELECT range AS n, 'a' || range AS s, TIMESTAMP '2024-05-06' AS ts FROM range(70000)",
		"CREATE TABLE sa.added CLONE sa.b",
		"ALTER TABLE sa.added ADD COLUMN x BINARY(1000000)",
		"ALTER TABLE sa.added ADD COLUMN st STRUCT(i INTEGER, x BINARY(1000000))",
		"ALTER TABLE sa.added ADD COLUMN l BINARY(1000000)[]",
		"CREATE TABLE sa.big AS SELECT repeat('a', 8000000) AS s",
		"CREATE TABLE sa.many (" + repeated("c%d INTEGER", 2000) + ")",
		"CREATE TABLE sa.defaults (n BIGINT, " + repeated("c%d TEXT DEFAULT '"+strings.Repeat("d", 3900)+"'", 50) + ")",
		"CREATE TABLE sa.checked (s TEXT, " + repeated("CHECK (NOT regexp_matches(s, '(a*){30}b%d'))", 100) + ")",
	}
}

// nested applies a pattern with one %s to a text, so many times.
func nested(pattern, innermost string, depth int) string {
	before, after, _ := strings.Cut(pattern, "%s")
	return strings.Repeat(before, depth) + innermost + strings.Repeat(after, depth)
}

// hostileStatements returns statements that would take gigabytes or hours without a bound, by name.
func hostileStatements() map[string]string {
	long := "'" + strings.Repeat("a", 500_000) + "'"
	between := nested("(%s BETWEEN false AND true)", "(s = 'a')", 40)
	ctes := "c0 AS (SELECT n FROM sa.b)"
	aliases := "n AS a0"
	for i := range 40 {
		ctes += fmt.Sprintf(", c%d AS (SELECT n FROM c%d UNION ALL SELECT n FROM c%[2]d)", i+1, i)
		aliases += fmt.Sprintf(", a%d + a%[1]d AS a%d", i, i+1)
	}

	return map[string]string{
		"distinct nulls":        "SELECT count(DISTINCT x) FROM sa.added",
		"sorted nulls":          "SELECT * FROM sa.added ORDER BY n DESC LIMIT 5000",
		"filtered null structs": "SELECT count(*) FROM sa.added WHERE coalesce(st.i, n) > 5",
		"null lists":            "SELECT l FROM sa.added",
		"inserted nulls":        "INSERT INTO sa.added (n, x) SELECT n, NULL FROM sa.b",
		"returned nulls":        "INSERT INTO sa.added (n) SELECT n FROM sa.b RETURNING n",
		"nulls in values":       "INSERT INTO sa.added (n, x) VALUES " + repeated("(%d, NULL)", 5000),
		"nulls in a list":       "INSERT INTO sa.added (l) VALUES ('[NULL" + strings.Repeat(", NULL", 5000) + "]')",
		"inserted defaults":     "INSERT INTO sa.defaults (n) SELECT n FROM sa.b",
		"selected constant":     "SELECT " + long + " AS c FROM sa.b",
		"aggregated constant":   "SELECT n, max(" + long + ") AS c FROM sa.b GROUP BY n",
		"assigned constant":     "UPDATE sa.b SET s = " + long,
		"copies of a value":     "SELECT " + repeated("upper(s) AS c%d", 500) + " FROM sa.big",
		"extremes of a value":   "SELECT " + repeated("max(substr(s, %d))", 500) + " FROM sa.big",
		"sets of a value":       "SELECT " + repeated("count(DISTINCT substr(s, %d))", 500) + " FROM sa.big",
		"operands of a call":    "SELECT greatest(" + repeated("upper(substr(s, %d))", 500) + ") AS c FROM sa.big",
		"between":               "SELECT " + between + " AS c FROM sa.b",
		"between in DuckDB":     "SELECT " + between + " AS c, md5(s) FROM sa.b",
		"in":                    "SELECT " + nested("(%s IN (n > 1, n > 2, n > 3))", "(n > 0)", 40) + " AS c FROM sa.b",
		"json paths":            "SELECT " + nested("json_extract_string(s, %s)", "s", 40) + " AS c FROM sa.b",
		"pruned functions": "SELECT n FROM sa.b WHERE " + nested("date_trunc('day', %s)", "ts", 40) +
			" > '2025-01-01'",
		"pruned casts":        "SELECT n FROM sa.b WHERE " + nested("%s::INTEGER::UINTEGER", "n", 40) + " = 5",
		"common tables":       "WITH " + ctes + " SELECT count(*) FROM c40",
		"aliases":             "SELECT " + aliases + " FROM sa.b",
		"like":                "SELECT s LIKE '%" + strings.Repeat("a_", 100_000) + "b' AS c FROM sa.big",
		"constant like":       "SELECT " + long + " LIKE '%" + strings.Repeat("a_", 100_000) + "b' AS c FROM sa.b",
		"regular expression":  "SELECT regexp_extract(s, '(a*){30}b', 1) FROM sa.big",
		"checks of a load":    "INSERT INTO sa.checked SELECT s FROM sa.big",
		"checks of an append": "INSERT INTO sa.checked VALUES (" + long + ")",
		"hint":                "SELECT has_token(" + long + ", '" + repeated("w%d", 50_000) + "') AS c FROM sa.b",
		"selected stars":      "SELECT *" + strings.Repeat(",*", 20_000) + " FROM (SELECT * FROM sa.many)",
		"returned stars":      "DELETE FROM sa.many RETURNING *" + strings.Repeat(",*", 100_000),
		"merge clauses": "MERGE INTO sa.many USING sa.b ON c1 = n" +
			strings.Repeat(" WHEN MATCHED AND n < 0 THEN UPDATE SET c1 = 1", 10_000),
		"nested copy": nested("COPY (%s) TO STDOUT", "SELECT 1"+strings.Repeat(",1", 50_000), 900),
		"grants": "GRANT SELECT (" + repeated("c%d", 2000) + ") ON sa.many TO public" +
			strings.Repeat(", public", 50_000),
		"tags":             "ALTER TABLE sa.many ALTER c1 SET TAG " + repeated("t%d", 100_000),
		"check names":      "CREATE OR REPLACE TABLE sa.names (a INTEGER, " + repeated("CHECK (a > %d)", 1000) + ")",
		"many alterations": "ALTER TABLE sa.many " + repeated("ALTER c1 SET DEFAULT %d", 20_000),
	}
}

// TestCanceledStatementsEnd cancels each hostile statement. The node and its tarn-sqld then stop computing, and the
// node stays within its memory. It compares CPU time, which does not depend on the machine's load.
func TestCanceledStatementsEnd(t *testing.T) {
	if os.Getenv("TARN_FUZZ_FOR") == "" {
		t.Skip("its limit depends on the CPU: make integration SUITE=fuzz-user")
	}
	t.Parallel()
	const maxCPU = 3 * time.Second // a second for each of two cores, and garbage collection
	n := testproc.Start(t, "--memory-limit", "512MiB", "--sqld", testproc.SQLD)
	c := n.Dial()
	for _, statement := range append([]string{"CREATE SCHEMA sa"}, hostileTables()...) {
		kit.NoError(t, readAll(t.Context(), c, statement))
	}

	statements := hostileStatements()
	names := slices.Sorted(maps.Keys(statements))
	if testing.Short() {
		names = []string{"assigned constant", "checks of an append", "like", "regular expression"}
	}
	for _, name := range names {
		err := cancelWhenBusy(n, c, statements[name])
		if fault.IsCode(err, fault.Internal) || !n.IsRunning() {
			t.Errorf("%s: %.2000v", name, err)
		}
		used := cpuUntilIdle(n, maxCPU)
		peak := n.PeakBytes()
		t.Logf("%s: %v after its end, peak %d MiB: %.100v", name, used, peak>>20, err)
		if used > maxCPU || peak > hostileLimit {
			t.Errorf("%s: computed for %v after its end, and the node had %d MiB", name, used, peak>>20)
			n.Restart()
			c = n.Dial()
		}
	}
}

// cancelWhenBusy runs a statement until it has used some CPU time.
func cancelWhenBusy(n *testproc.Node, c *rpc.Client, statement string) error {
	ctx, cancel := context.WithTimeout(n.T.Context(), kit.Patience)
	defer cancel()
	enough := n.CPUWithChildren() + 500*time.Millisecond
	go func() {
		for ctx.Err() == nil && n.CPUWithChildren() < enough {
			time.Sleep(20 * time.Millisecond)
		}
		cancel()
	}()
	return readAll(ctx, c, statement)
}

// cpuUntilIdle returns the CPU time that a node and its children use until they are idle, or have exceeded a limit.
// The states of their threads show whether they are idle, because a starved process uses little CPU time too.
func cpuUntilIdle(n *testproc.Node, limit time.Duration) (total time.Duration) {
	before := n.CPUWithChildren()
	for idleSamples := 0; idleSamples < 3 && total <= limit; {
		time.Sleep(20 * time.Millisecond)
		now := n.CPUWithChildren()
		total += max(0, now-before) // negative if a child has ended
		before = now

		idleSamples++
		if n.IsBusy() {
			idleSamples = 0
		}
	}
	return total
}
