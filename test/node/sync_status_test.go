package node_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// recordSync sets a position of the state table of schema shop.
func recordSync(t *testing.T, c *rpc.Client, name string, value any) {
	t.Helper()
	move := wire.MovePosition{
		Table: naming.SyncStateName("shop"),
		Name:  name,
		To:    string(kit.Must(json.Marshal(value))),
	}
	for _, p := range kit.Must(c.Positions(t.Context(), move.Table)) {
		if p.Name == name {
			move.From = p.Value
		}
	}
	if err := c.MovePosition(t.Context(), move); err != nil {
		t.Fatal(err)
	}
}

func wantSyncProblems(t *testing.T, problems []wire.Problem, want string) {
	t.Helper()
	var codes []string
	for _, p := range problems {
		if strings.HasPrefix(p.Code, "sync_") && strings.Contains(p.Next, "tarn sync") &&
			!strings.Contains(p.Text, "secret") {
			codes = append(codes, p.Code)
		}
	}
	if got := strings.Join(codes, " "); got != want {
		t.Errorf("problems %+v; want %q", problems, want)
	}
}

func TestSystemReplication(t *testing.T) {
	t.Parallel()
	c := &testnode.Cluster{T: t}
	c.Form(1)
	admin := c.Dial(0)
	wantProblems := func(want string) {
		t.Helper()
		wantSyncProblems(t, kit.Must(admin.Status(t.Context())).Health.Problems, want)
	}
	const states = "SELECT table_name, state, error FROM system.replication ORDER BY source_table"
	createReplica(t, admin)
	recordSync(t, admin, naming.SyncLog, objdef.SyncStatus{Error: "no slot"})
	testnode.WantSQL(t, admin, states, "(null)|(null)|no slot")
	wantProblems("sync_failed")

	log := objdef.SyncStatus{Source: "postgres://db/shop", Position: "0/1", Lag: time.Second, HeldBytes: 7}
	orders := objdef.SyncTable{Name: "shop.orders", Source: "public.orders", State: objdef.SyncFollowing}
	recordSync(t, admin, naming.SyncLog, log)
	recordSync(t, admin, naming.SyncTablePrefix+"1", orders)
	testnode.WantSQL(t, admin, "SELECT schema_name, source, table_name, source_table, state, stale_since, "+
		"log_position, held_bytes FROM system.replication WHERE lag_seconds >= 1 AND heartbeat_at IS NOT NULL",
		"shop|postgres://db/shop|shop.orders|public.orders|following|(null)|0/1|7")
	wantProblems("")

	view := c.Nodes[0].Engine.Catalog.View()
	heartbeat := syncstate.Monitored(view, time.Time{})[0].Heartbeat
	for silence, want := range map[time.Duration]time.Duration{
		objdef.SyncHeartbeat: time.Second,
		time.Hour:            time.Hour + time.Second,
	} {
		if got := syncstate.Monitored(view, heartbeat.Add(silence))[0].Lag; got != want {
			t.Errorf("the lag after a silence of %v is %v; want %v", silence, got, want)
		}
	}
	wantSyncProblems(
		t,
		health.Of(health.Facts{Replications: syncstate.Monitored(view, heartbeat.Add(time.Hour))}).Problems,
		"sync_down",
	)

	orders.State = objdef.SyncStopped
	orders.Error = "secret value"
	orders.StaleSince = heartbeat
	recordSync(t, admin, naming.SyncTablePrefix+"1", orders)
	recordSync(t, admin, naming.SyncTablePrefix+"2", objdef.SyncTable{
		Name:   "shop.salaries",
		Source: "public.salaries",
		State:  objdef.SyncCopying,
	})
	recordSync(t, admin, naming.SyncLog, objdef.SyncStatus{Error: "secret slot", HeldBytes: 11 << 30})
	testnode.WantSQL(t, admin, states, "shop.orders|stopped|secret value;shop.salaries|copying|secret slot")
	testnode.WantSQL(t, admin, "SELECT count(held_bytes) FROM system.replication", "0")
	wantProblems("sync_failed sync_stale sync_held_log")
	c.Nodes[0].WatchMetrics()
	scraped := scrape(t, c.Nodes[0].Metrics())
	for metric, want := range map[string]float64{
		"tarn_sync_failing":      1,
		"tarn_sync_stale_tables": 1,
		"tarn_sync_held_bytes":   11 << 30,
	} {
		if !slices.ContainsFunc(scraped, func(s sample) bool {
			return s.labels["__name__"] == metric && s.labels["schema"] == "shop" && s.value == want
		}) {
			t.Errorf("%s is not %v", metric, want)
		}
	}

	testnode.RunScript(t, admin, "CREATE USER ana; GRANT USAGE ON SCHEMA shop TO ana")
	ana := c.DialAs(0, "laptop", "ana")
	testnode.WantSQL(t, ana, states, "")
	testnode.RunScript(t, admin, "GRANT SELECT ON shop.orders TO ana")
	testnode.WantSQL(t, ana, states, "shop.orders|stopped|failed; the owner of the replication sees the error")

	recordSync(t, admin, naming.SyncLog, objdef.SyncStatus{IsOnce: true, Lag: time.Hour})
	testnode.WantSQL(t, admin, "SELECT count(*), count(lag_seconds) FROM system.replication", "2|0")
	err := admin.MovePosition(t.Context(), wire.MovePosition{Table: "shop.orders", Name: naming.SyncLock, From: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	testnode.WantSQL(t, ana, states, "shop.orders|detached|(null)")
	wantProblems("")

	recordSync(t, admin, naming.SyncLog, []int{1})
	recordSync(t, admin, naming.SyncTablePrefix+"2", "x")
	testnode.WantSQL(t, admin, "SELECT state FROM system.replication WHERE error LIKE '%invalid value%'", "stopped")
	wantProblems("sync_failed sync_stale")
	testnode.RunScript(t, admin, "DROP TABLE shop._tarn_sync")
	testnode.WantSQL(t, admin, states, "")
}
