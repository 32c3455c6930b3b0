package node_test

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"google.golang.org/grpc/metadata"
)

// newRecordingCluster returns a cluster whose nodes write the stored system tables, with a table t of 200,000 rows.
func newRecordingCluster(t testing.TB, nodes int) *testnode.Cluster {
	c := &testnode.Cluster{T: t, Config: daemon.Config{SystemRetention: testnode.Week}}
	c.Form(nodes)
	c.CreateNumbers(0)
	kit.Must(0, c.AppendNumbers(0, 0, 200_000))
	return c
}

func TestSystemTablesOfCluster(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		ctx := t.Context()
		c := newRecordingCluster(t, 3)
		admin := c.Dial(0)
		ada := c.DialAs(1, "ada", "writer")
		bob := c.DialAs(2, "bob", "writer")

		// The result has 400 MB, so the query runs until it is read.
		stalled := kit.Must(ada.Execute(ctx, wire.Statement{
			SQL: "SELECT n, '" + strings.Repeat("x", 2000) + "' AS wide FROM t",
		}))
		testnode.WantSQL(t, admin, "SELECT node, rows_total FROM system.queries WHERE user_name = 'ada'",
			"node1|200000")
		testnode.WantSQL(t, bob, "SELECT user_name FROM SYSTEM.queries", "bob")
		id := kit.Must(testnode.TrySQL(ctx, admin, "SELECT id FROM system.queries WHERE user_name = 'ada'"))
		if _, err := testnode.TrySQL(ctx, bob, "KILL QUERY '"+id+"'"); !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("killing the query of another user: %v", err)
		}
		testnode.WantSQL(t, admin, "KILL QUERY '"+id+"'", "1")
		var ended error
		for _, ended = range stalled.Batches() {
		}
		if !fault.IsCode(ended, fault.Canceled) || !strings.Contains(ended.Error(), "killed by") {
			t.Errorf("the killed query ended with %v", ended)
		}

		testnode.WantSQL(t, bob, "SELECT n FROM t WHERE n = 4711 -- marker", "4711")
		if _, err := testnode.TrySQL(ctx, bob, "INSERT INTO t VALUES ('marker')"); err == nil {
			t.Error("inserted a text into an integer column")
		}
		testnode.WantSQL(t, admin, "SELECT node, error_code FROM system.query_log WHERE id = '"+id+"'",
			"node1|CANCELED")
		testnode.WantSQL(t, admin, "SELECT user_name, result_rows, result_bytes > 0, plan LIKE 'scan t: "+
			"1 of %' FROM system.query_log WHERE query = 'SELECT n FROM t WHERE n = ?'", "bob|1|true|true")
		log := kit.Must(testnode.TrySQL(ctx, admin, "SELECT * FROM system.query_log"))
		if strings.Contains(log, "marker") || !strings.Contains(log, "INSERT INTO t VALUES (?)") {
			t.Errorf("the log has a literal, or lacks the INSERT: %s", log)
		}
		testnode.WantSQL(t, bob, "SELECT user_name FROM system.query_log GROUP BY user_name", "bob")
		testnode.WantSQL(t, bob,
			"SELECT count(DISTINCT node) FROM system.metrics WHERE name = 'disk_capacity_bytes' AND value > 0", "3")

		for _, text := range []string{
			"DELETE FROM system.query_log", "DROP TABLE system.metrics", "CREATE TABLE system.mine (n BIGINT)",
			"ALTER TABLE system.query_log ADD COLUMN mine BIGINT",
		} {
			if _, err := testnode.TrySQL(ctx, admin, text); !fault.IsCode(err, fault.PermissionDenied) {
				t.Errorf("%s: %v", text, err)
			}
		}
		_, err := testnode.TrySQL(ctx, bob, "CREATE TABLE copied CLONE system.query_log")
		if !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("a writer cloned the log: %v", err)
		}
		added := wire.AlterTable{Name: naming.QueryLogTable, Add: &systable.Metrics.Schema.Fields[3]}
		if _, err := admin.AlterTable(ctx, added); !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("an administrator added a column to the log: %v", err)
		}
		byID := wire.CloneTable{
			Name: naming.QueryLogTable,
			As:   "copied",
			At:   expr.At{Table: kit.Must(bob.Table(ctx, "t", expr.At{})).ID, Version: 2},
		}
		if _, err := rpc.Call(ctx, bob, wire.ActionClone, byID); !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("a writer cloned the log with the id of another table: %v", err)
		}
		disguised := metadata.AppendToOutgoingContext(ctx, transport.DelegateHeader, "x")
		if got, err := testnode.TrySQL(disguised, bob, "SELECT user_name FROM system.queries"); got != "bob" {
			t.Errorf("a query with a forged header is not listed: %q, %v", got, err)
		}
		testnode.WantSQL(t, admin, "SELECT name, row_count FROM system.tables", "t|200000")
		testnode.WantSQL(t, admin, "SELECT table_name, sum(row_count) FROM system.partitions GROUP BY 1", "t|200000")

		c.Stop(2)
		c.Until("a leader", func() bool { _, _, err := trySums(c, 0); return err == nil })
		testnode.WantSQL(t, admin, "SELECT DISTINCT node FROM system.jobs ORDER BY node", "node0;node1")
		testnode.WantSQL(t, admin, "SELECT count(*) FROM system.nodes", "3")
		testnode.WantSQL(t, admin, "SELECT count(*) FROM system.disks", "3")
		testnode.WantSQL(t, admin, "SELECT count(*) FROM system.query_log WHERE id = '"+id+"'", "1")

		c.Stop(1) // no quorum
		list := kit.Must(rpc.Call(ctx, admin, wire.ActionQueries, wire.None{}))
		if !slices.Equal(list.Unreachable, []string{"node1", "node2"}) {
			t.Errorf("unreachable: %v", list.Unreachable)
		}
		testnode.WantSQL(t, admin, "SELECT node FROM system.queries", "node0")
	})
}

// TestKillDuringCommit kills each write as soon as it is listed. The client, the killer, the table and the log must
// agree on the outcome.
func TestKillDuringCommit(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	r := testnode.StartRecording(t, testnode.Week)
	r.Queries("CREATE TABLE t (n BIGINT)", "INSERT INTO t VALUES (0)")
	const attempts = 50
	committed := 0
	for range attempts {
		ended := make(chan error, 1)
		go func() {
			_, err := testnode.TrySQL(ctx, r.Client, "UPDATE t SET n = n + 1")
			ended <- err
		}()
		isKilled := false
		for len(ended) == 0 && !isKilled {
			for _, q := range kit.Must(rpc.Call(ctx, r.Client, wire.ActionQueries, wire.None{})).Queries {
				isKilled = q.RowsRead > 0 &&
					rpc.Do(ctx, r.Client, wire.ActionKillQuery, wire.KillQuery{ID: q.ID}) == nil
			}
		}
		if err := <-ended; err == nil && !isKilled {
			committed++
		} else if !isKilled || !fault.IsCode(err, fault.Canceled) {
			t.Fatalf("killed: %v; the write ended with %v", isKilled, err)
		}
	}
	testnode.WantSQL(t, r.Client, "SELECT n FROM t", fmt.Sprint(committed))
	testnode.WantSQL(t, r.Client, "SELECT count(*), count(error_code) FROM system.query_log WHERE query LIKE 'UPDATE%'",
		fmt.Sprint(attempts, "|", attempts-committed))
}

func TestReplayIsNotLogged(t *testing.T) {
	t.Parallel()
	r := testnode.StartRecording(t, testnode.Week)
	retry := metadata.AppendToOutgoingContext(t.Context(), transport.WaitedHeader, "1s")
	for _, text := range []string{"CREATE TABLE t (n BIGINT)", "INSERT INTO t VALUES (1)"} {
		write := wire.Statement{SQL: text, ID: transport.NewID(time.Now())}
		for range 2 {
			for range kit.Must(r.Client.Execute(retry, write)).Batches() {
			}
		}
	}
	testnode.WantSQL(t, r.Client, "SELECT count(*) FROM system.query_log", "2")
}

func TestLogsOmitUnparsedWords(t *testing.T) {
	t.Parallel()
	c := newRecordingCluster(t, 1)
	reader := c.DialAs(0, "ada", "reader")
	for _, text := range []string{
		"hunter2", "SELECT n FORM hunter2 WHERE n = 1", "UPDATE hunter2 now", "CREATE VIEW v AS SELECT hunter2 is mine",
		"SELECT nope FROM t",
	} {
		if _, err := testnode.TrySQL(t.Context(), reader, text); err == nil {
			t.Errorf("%s has succeeded", text)
		}
	}
	testnode.WantSQL(t, reader, "SELECT query FROM system.query_log ORDER BY started",
		"?;SELECT ? WHERE ?;UPDATE ?;CREATE VIEW v AS SELECT ? is ?;SELECT nope FROM t")
	testnode.WantAudit(t, c.Dial(0), "query", "action = 'refusal'", "CREATE VIEW v AS SELECT ? is ?|1")
}

func TestUsersSeeAllOfTheirOwnLog(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		ctx := t.Context()
		c := newRecordingCluster(t, 3)
		admin := c.Dial(0)
		bob := c.DialAs(1, "bob", "reader")
		testnode.WantSQL(t, admin, "SELECT 1 AS hidden", "1")
		testnode.WantSQL(t, admin, "SELECT count(query) FROM system.query_log", "1")
		rows := slices.Repeat(
			[]systable.Logged{{Entry: &activity.Entry{Started: time.Now(), User: "bob", SQL: "7"}}}, 12_000,
		)
		kit.Must(c.Nodes[0].Engine.Ingester().Append(
			auth.AsNode(ctx), naming.QueryLogTable, systable.QueryLog.Batch(rows), wire.BatchID{},
		))

		// would fail on the rows of admin
		testnode.WantSQL(t, bob, "SELECT count(*) FROM system.query_log WHERE CAST(query AS INTEGER) = 7", "12000")
		testnode.WantSQL(t, bob, "SELECT count(*), min(user_name) FROM system.query_log", "12001|bob")
		found := kit.Must(rpc.Call(ctx, bob, wire.ActionFindTables, wire.FindTables{Names: []string{
			naming.QueryLogTable,
		}})).Tables[0]
		if !found.Restricted || found.Rows != 0 || found.Bytes != 0 {
			t.Errorf("tarn-sqld would count the rows of all users: %+v", found)
		}
	})
}

func TestEachSiteHasItsOwnLog(t *testing.T) {
	t.Parallel()
	primary := testnode.StartRecording(t, testnode.Week)
	second := testnode.StartRecording(t, testnode.Week)
	const logged = "SELECT query FROM system.query_log WHERE query LIKE 'SELECT _ AS %'"
	primary.Queries("CREATE TABLE t (n BIGINT)", "SELECT 1 AS first_site")
	second.Queries("SELECT 2 AS before")
	testnode.WantSQL(t, primary.Client, logged, "SELECT ? AS first_site")
	testnode.WantSQL(t, second.Client, logged, "SELECT ? AS before")

	primary.AddVault("safe")
	b := primary.BackUpTo("safe")
	if !slices.Equal(b.Tables, []string{"t"}) {
		t.Errorf("the backup has the tables %v", b.Tables)
	}
	testnode.WantSQL(t, primary.Client, "SELECT vault, name, tables FROM system.backups", "safe|"+b.Name+"|1")

	place := t.TempDir()
	primary.BackUpTo(place)
	kit.Must(second.Follow(place))
	second.Queries("SELECT 3 AS after")
	testnode.WantSQL(t, second.Client, logged+" ORDER BY started", "SELECT ? AS before;SELECT ? AS after")

	old := systable.Sample{Time: time.Now().Add(-testnode.Week - 25*time.Hour), Name: "old"}
	recent := systable.Sample{Time: time.Now().Add(-testnode.Week + time.Hour), Name: "recent"}
	for _, site := range []*testnode.Node{primary, second} {
		testnode.WantSQL(t, site.Client, "SELECT count(*) FROM system.metrics WHERE name = 'queries_per_second'", "1")
		kit.Must(site.Engine.Ingester().Append(
			auth.AsNode(t.Context()),
			naming.MetricsTable,
			systable.Metrics.Batch([]systable.Sample{old, recent}),
			wire.BatchID{},
		))
		site.DeleteOldRows(auth.AsNode(t.Context()))
		testnode.WantSQL(t, site.Client, "SELECT name FROM system.metrics WHERE node IS NULL", "recent")
		changes := kit.Must(rpc.Call(t.Context(), site.Client, wire.ActionWatch, wire.Cursor{}))
		if len(changes.Tables) != 1 {
			t.Errorf("a mount sees %d tables", len(changes.Tables))
		}
	}
}

func TestFailedLogBatchIsDroppedAndCounted(t *testing.T) {
	t.Parallel()
	r := testnode.StartRecording(t, testnode.Week)
	r.Commit(&catalog.CreateTable{CreateTable: wire.CreateTable{
		Name:   naming.QueryLogTable,
		Fields: []schema.Field{{Name: "required", Type: arrow.PrimitiveTypes.Int64}},
	}})
	r.Queries("SELECT 1", "SELECT 2")
	testnode.WantSQL(t, r.Client, "SELECT count(*) FROM system.query_log", "0")

	dropped := 0.0
	for _, family := range kit.Must(r.Metrics().Gather()) {
		if family.GetName() == "tarn_system_rows_dropped_total" {
			for _, m := range family.Metric {
				dropped += m.GetCounter().GetValue()
			}
		}
	}
	if dropped != 2 {
		t.Errorf("dropped %v rows, want 2", dropped)
	}
}

func processCPU() time.Duration {
	var u syscall.Rusage
	kit.Must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkSystemQueryLog compares the CPU time of key lookups on a node with the query log and on a node without it.
// It includes the client, and the writes of the log. Each query has another text, which is the worst case for the log.
func BenchmarkSystemQueryLog(b *testing.B) {
	const round = 5000
	nodes := []*testnode.Node{testnode.StartRecording(b, 0), testnode.StartRecording(b, testnode.Week)}
	for _, r := range nodes {
		r.Queries("CREATE TABLE t (n BIGINT)", "INSERT INTO t VALUES (1), (500000), (999999)")
	}

	var spent [2]time.Duration
	for b.Loop() {
		for i := range round / 100 * len(nodes) { // short turns, so that both nodes see the same machine load
			start := processCPU()
			for range 100 {
				nodes[i%2].Query(fmt.Sprint("SELECT n FROM t WHERE n = ", rand.N(1_000_000)))
			}
			spent[i%2] += processCPU() - start
		}
		start := processCPU()
		nodes[1].Query("SELECT count(*) FROM system.query_log")
		spent[1] += processCPU() - start
	}
	b.ReportMetric(float64(spent[0].Microseconds())/float64(round*b.N), "µs/query")
	b.ReportMetric(100*(spent[1].Seconds()/spent[0].Seconds()-1), "%overhead")
}

// BenchmarkSystemIdle measures the CPU time of each node of an idle cluster and the file growth of all nodes, over one
// interval between batches.
func BenchmarkSystemIdle(b *testing.B) {
	interval := kit.Size(time.Second, 5*time.Minute)
	c := newRecordingCluster(b, 3)
	kit.Must(testnode.TrySQL(b.Context(), c.Dial(0), "SELECT count(*) FROM system.metrics"))
	size := func(dir string) (bytes int64) {
		kit.Must(0, filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
			if err != nil {
				return nil // the file was removed
			}
			if info, err := d.Info(); err == nil && !d.IsDir() {
				bytes += info.Size()
			}
			return nil
		}))
		return bytes
	}
	total := func() int64 { return size(c.Dirs[0]) + size(c.Dirs[1]) + size(c.Dirs[2]) }

	time.Sleep(interval + 10*time.Second) // the first batch has the log and the audit entries of the setup
	bytes := total()
	start := processCPU()
	for b.Loop() {
		time.Sleep(interval + 5*time.Second)
	}
	b.ReportMetric((processCPU()-start).Seconds()/b.Elapsed().Seconds()/3, "cores/node")
	b.ReportMetric(float64(total()-bytes)/1e6*float64(testnode.Week/interval)/float64(b.N), "MB/week")
}
