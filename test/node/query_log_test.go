package node_test

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestQueryLogHasUsage(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	r := testnode.StartRecording(t, testnode.Week)
	r.Queries("CREATE TABLE t (id BIGINT, n BIGINT, noise BIGINT)")
	lake := r.Dial(rpc.WithLabel("Zürich\x00<b>50%"))
	rows := testnode.Accounts(100, func(row int) int { return row })

	for range 3 {
		kit.Must(lake.Append(ctx, "t", rows))
	}
	kit.Must(lake.Load(ctx, "t", "", func(yield func(arrow.RecordBatch, error) bool) { yield(rows, nil) }))
	testnode.RunScript(t, lake, "INSERT INTO t VALUES (1, 2, 3); CREATE TABLE u AS SELECT noise FROM t; "+
		"SELECT max(noise % 7) FROM t; SELECT max(noise % 7) FROM t")
	r.Want("SELECT split_part(plan, ' ', 1), tables, rows_written, bytes_written >= 8 * rows_written, bytes_read > 0, "+
		"cpu_ms > 0 FROM system.query_log WHERE label = 'Zürich <b>50%' ORDER BY started", strings.Join([]string{
		`appends|["t"]|300|true|false|(null)`,
		`load|["t"]|100|true|false|true`,
		`write|["t"]|1|true|false|true`,
		`write|["t","u"]|401|true|true|true`,
		`scan|["t"]|0|true|true|true`,
		`result|["t"]|0|true|false|true`,
	}, " "))

	testnode.RunIn(rpc.Labeled(ctx, "x"+strings.Repeat("ü", 50_000)), t, r.Client, "SELECT 1")
	r.Want("SELECT length(label) FROM system.query_log WHERE label LIKE 'x%'", "64")
}

func TestQueryLogGainsColumnsAtFinalization(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Config: daemon.Config{Protocols: olderBuild, SystemRetention: testnode.Week}}
		c.Form(3)
		testnode.RunScript(t, c.Dial(0), testnode.ShopScript)
		const (
			query  = "SELECT id FROM shop.orders WHERE total < 0 OR id % 100 = 99"
			logged = " FROM system.query_log WHERE query LIKE 'SELECT id FROM shop%' ORDER BY started"
		)
		for i := range 3 {
			restartAs(c, i, newerBuild)
			c.Leader()
		}
		admin := c.Dial(0)
		ana := c.DialAs(1, "laptop", "ana")
		testnode.RunScript(t, ana, query)
		testnode.WantSQL(t, admin, "SELECT rows_read"+logged, "0")
		testnode.WantRefusal(t, admin, "SELECT label"+logged, "label")

		kit.Must(finalize(c, 0))
		testnode.RunScript(t, ana, query+" OR id = -1")
		testnode.WantSQL(t, admin, "SELECT rows_read > 0, is_restricted"+logged, "false|(null);true|true")
		testnode.WantSQL(t, ana, "SELECT rows_read"+logged, "0;(null)")
	})
}
