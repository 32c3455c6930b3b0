package node_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// nestedText applies a pattern with one %s to a text, so many times.
func nestedText(pattern, innermost string, depth int) string {
	before, after, _ := strings.Cut(pattern, "%s")
	return strings.Repeat(before, depth) + innermost + strings.Repeat(after, depth)
}

// numberedList returns "c0, c1, …" for the pattern "c%d".
func numberedList(pattern string, count int) string {
	list := make([]string, count)
	for i := range list {
		list[i] = fmt.Sprintf(pattern, i)
	}
	return strings.Join(list, ", ")
}

func wantLimitExceeded(t *testing.T, c *rpc.Client, statement string) {
	t.Helper()
	if _, err := testnode.TrySQL(t.Context(), c, statement); !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("%.100s: %.300v; want LIMIT_EXCEEDED", statement, err)
	}
}

func TestBoundedNulls(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.Queries("CREATE TABLE b (n INTEGER)", "INSERT INTO b VALUES "+numberedList("(%d)", 70_000))
	n.RunAll(`ALTER TABLE b ADD x BINARY(1000000); ALTER TABLE b ADD l BINARY(1000000)[];
		ALTER TABLE b ADD st STRUCT(i INTEGER, x BINARY(5000))`)

	n.Want("SELECT count(DISTINCT x) FROM b", "0")
	n.Want("SELECT count(*) FROM b WHERE coalesce(st.i, n) >= 69990", "10")
	n.Want("SELECT count(l) FROM b WHERE n % 2 = 0", "0")
	testnode.WantSQL(t, n.Dial(), "SELECT n, x FROM b ORDER BY n DESC LIMIT 1", "69999|(null)")

	for _, statement := range []string{
		"INSERT INTO b (n, x) VALUES " + numberedList("(%d, NULL)", 1000),
		"SELECT " + numberedList("x AS c%d", 1000) + " FROM b",
	} {
		wantLimitExceeded(t, n.Dial(), statement)
	}
	testnode.WantRefusal(t, n.Dial(), "INSERT INTO b (l) VALUES ('[NULL"+strings.Repeat(",NULL", 200)+"]')", "MiB")
}

func TestBoundedWritesKeepAllRows(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.Queries("CREATE TABLE b (n INTEGER, s TEXT)", "INSERT INTO b (n) VALUES "+numberedList("(%d)", 100))
	n.Queries("UPDATE b SET s = '" + strings.Repeat("a", 200_000) + "'")
	testnode.WantSQL(t, n.Dial(), "SELECT sum(n), sum(length(s)) FROM b", "4950|20000000")
	wantLimitExceeded(t, n.Dial(), "SELECT length(concat(s"+strings.Repeat(", s", 30)+")) FROM b")
}

func TestBoundedMerge(t *testing.T) {
	t.Parallel()
	n := testnode.StartWithDisks(t, 1)
	n.Queries("CREATE TABLE t (n INTEGER) WITH (sort_by = 'n')", "INSERT INTO t VALUES "+numberedList("(%d)", 100))
	for range 7 {
		n.Queries("INSERT INTO t VALUES (10)")
	}
	policy := merge.Policy{Target: merge.DefaultTarget}

	n.RunAll("DELETE FROM t WHERE n = 50; ALTER TABLE t ADD x BINARY(1000000)")
	if policy.Next(n.Table(), 0, merge.FinalLevel) != nil {
		t.Error("a segment is merged although it would get 99 MB of nulls")
	}

	n.RunAll("ALTER TABLE t DROP x; ALTER TABLE t ADD x BINARY(100000)") // the first segment has two slices
	job := policy.Next(n.Table(), 0, merge.FinalLevel)
	if job == nil {
		t.Fatal("no merge is due")
	}
	done := kit.Must(n.Merger().Run(auth.AsNode(t.Context()), job))
	if done.Version == 0 {
		t.Error("the merge was not committed")
	}
	testnode.WantSQL(t, n.Dial(), "SELECT count(*), sum(n), count(x) FROM t", "106|4970|0")
}

// TestBoundedNesting has expressions that would take 2^40 steps or more if a rewrite repeated their operands.
func TestBoundedNesting(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.RunAll(`CREATE TABLE b (n BIGINT, s TEXT, ts TIMESTAMP);
		INSERT INTO b VALUES (1, 'a', '2024-05-06 07:00'), (2, 'b', '2024-05-07 07:00'), (4, NULL, NULL)`)

	large := nestedText("lower(%s)", "s", 20)
	for condition, want := range map[string]string{
		nestedText("(%s BETWEEN false AND true)", "(s = 'a')", 40):                "3",
		nestedText("(%s IN (n > 0, n > -1))", "(s = 'a')", 40):                    "1",
		nestedText("date_trunc('day', %s)", "ts", 40) + " = '2024-05-07'":         "2",
		nestedText("%s::INTEGER::UINTEGER", "n", 40) + " = 4":                     "4",
		nestedText("(CASE WHEN %s THEN ts END)::DATE = '2024-05-07'", "true", 40): "2",
		large + " NOT BETWEEN 'b' AND 'c'":                                        "1",
		large + " NOT IN ('a', upper(s))":                                         "2",
		"(" + large + " IN ('a', NULL)) IS NULL":                                  "6",
		"(" + large + " BETWEEN 'b' AND NULL) IS NULL":                            "6",
	} {
		n.Want("SELECT sum(n) FROM b WHERE "+condition, want)
	}
	testnode.WantRefusal(t, n.Dial(), "SELECT "+nestedText("json_extract_string(s, %s)", "s", 40)+" FROM b", "sqld")
}

func TestBoundedDefinitions(t *testing.T) {
	t.Parallel()
	n := testnode.StartSecured(t, daemon.Config{})
	n.RunAll("CREATE USER ana; CREATE SCHEMA sa AUTHORIZATION ana")
	ana := n.DialAs("ana", "ana")
	testnode.RunScript(t, ana, "CREATE TABLE sa.t ("+numberedList("c%d INTEGER", 200)+")")

	roles := "public" + strings.Repeat(", public", 2000)
	for _, statement := range []string{
		"GRANT SELECT (" + numberedList("c%d", 200) + ") ON sa.t TO " + roles,
		"ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO " + roles,
		"CREATE POLICY p ON sa.t TO " + roles + " USING (true)",
		"ALTER TABLE sa.t ALTER c1 SET TAG " + numberedList("t%d", 200),
		"CREATE TABLE sa.u (s STRUCT(" + numberedList("c%d INT", 30_001) + "))",
		"CREATE TABLE sa.u (a INT, " + numberedList("CHECK (a IN (%d"+strings.Repeat(", 1", 500)+"))", 30) + ")",
	} {
		wantLimitExceeded(t, ana, statement)
	}
}
