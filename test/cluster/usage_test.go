package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestQueryLogAddsUpToCPUTime compares the CPU time in the query log with that of all nodes and their tarn-sqld, for
// each kind of query, on an idle and on a busy machine.
func TestQueryLogAddsUpToCPUTime(t *testing.T) {
	kit.Long(t)
	c := testproc.NewCluster(t, func(n *testproc.Node) {
		n.Production = true
		n.Flags = append(n.Flags, "--sqld", testproc.SQLD)
	})
	c.Grow(3)
	first := c.Nodes[0]
	lake := first.Dial()
	first.Tarn("bucket", "create", "files")
	testnode.RunScript(t, lake, `
		CREATE TABLE t (n BIGINT, g BIGINT, s VARCHAR);
		COPY (SELECT range AS n, md5(range::VARCHAR) AS s FROM range(200000)) TO 's3://files/a.csv';
		CREATE USER ana; GRANT SELECT ON t TO ana; CREATE POLICY shown ON t TO ana USING (g >= 0)`)
	for i := range 3 {
		testnode.Execute(
			t,
			lake,
			"INSERT INTO t SELECT range, hash(range) %% 100000, md5(range::VARCHAR) FROM range(%d, %d)",
			i<<19,
			(i+1)<<19,
		)
	}
	ana := dialAsUser(t, first, "ana")

	const groups = "SELECT g, count(*), max(s) FROM t GROUP BY g ORDER BY 2 DESC LIMIT 5"
	workloads := []struct {
		name    string
		lake    *rpc.Client
		queries []string // each has a client
	}{
		{"groups", lake, []string{groups}},
		{"policy", ana, []string{groups}},
		{"sort", lake, []string{"SELECT n FROM t ORDER BY s OFFSET 1500000"}},
		{"all rows", lake, []string{"SELECT * FROM t"}},
		{"small", lake, []string{"SELECT g FROM t WHERE n = 4711"}},
		{"DuckDB", lake, []string{"SELECT median(length(sha256(s))) FROM t"}},
		{"objects", lake, []string{"SELECT max(length(upper(decode(content)))) FROM files.objects"}},
		{"files", lake, []string{"SELECT max(s) FROM 's3://files/a.csv'"}},
		{"mixed", lake, []string{groups, "SELECT median(n) FROM t", "SELECT g FROM t WHERE n = 4711"}},
	}
	used := func() (total time.Duration) {
		for _, n := range c.Nodes {
			total += n.CPUWithChildren()
		}
		return total
	}

	for _, machine := range []string{"idle", "busy"} {
		if machine == "busy" {
			for range runtime.NumCPU() {
				testproc.New(t).Start(exec.Command("sh", "-c", "while :; do :; done"))
			}
		}
		for _, w := range workloads {
			label := machine + " " + w.name
			before := used()
			var clients sync.WaitGroup
			for _, query := range w.queries {
				clients.Go(func() {
					for used()-before < 1500*time.Millisecond && !t.Failed() {
						repeatQuery(rpc.Labeled(t.Context(), label), t, w.lake, query)
					}
				})
			}
			clients.Wait()
			spent := (used() - before).Seconds()

			sum := testnode.Execute(t, lake, "SELECT sum(cpu_ms) FROM system.query_log WHERE label = '%s'", label)
			ratio := kit.Must(strconv.ParseFloat(sum, 64)) / 1000 / spent
			report := fmt.Sprintf("%s: the log has %.2f of %.1f s", label, ratio, spent)
			if ratio < 2.0/3 || ratio > 4.0/3 {
				defer t.Error(report)
			}
			t.Log(report)
		}
	}
}

// repeatQuery runs a query for a tenth of a second, and at least once.
func repeatQuery(ctx context.Context, t *testing.T, lake *rpc.Client, query string) {
	for start := time.Now(); time.Since(start) < 100*time.Millisecond; {
		if err := discardRows(lake.SQL(ctx, query)); err != nil {
			t.Errorf("%s: %v", query, err)
			return
		}
	}
}

// discardRows reads a result to its end.
func discardRows(result *rpc.Result, err error) error {
	if err != nil {
		return err
	}
	for _, err := range result.Batches() {
		if err != nil {
			return err
		}
	}
	return nil
}

func dialAsUser(t *testing.T, n *testproc.Node, user string) *rpc.Client {
	token := strings.TrimSpace(n.Tarn("token", "create", "laptop", "--role", user))
	return testnode.Dial(t, n.Addr, rpc.WithToken(token, []byte(n.Tarn("cluster", "ca"))))
}
