package node_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// The tests of this file inject panics into the whole process, so they are not parallel.

// panicAt causes a panic at each point whose name has a prefix, until stop is called or the test ends.
func panicAt(t *testing.T, prefix string) (stop func()) {
	stop = contain.Inject(func(point string) bool { return strings.HasPrefix(point, prefix) })
	t.Cleanup(stop)
	return stop
}

// problemTexts returns the lines of `tarn status` for a problem code.
func problemTexts(n *testnode.Node, code string) (texts []string) {
	for _, p := range testnode.Call(n.T, n.Client, wire.ActionStatus, wire.None{}).Health.Problems {
		if p.Code == code {
			texts = append(texts, p.Text)
		}
	}
	return texts
}

func TestPanicInAStatementLeavesTheClusterServing(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		c.Nodes[0].RunAll("CREATE TABLE t (id INT PRIMARY KEY, n INT); INSERT INTO t VALUES (1, 0)")
		const update = "UPDATE t SET n = n + 1 WHERE id = 1"
		updates := 0
		for _, test := range []struct{ point, statement, want string }{
			{"apply drop_table", "DROP TABLE t", "the catalog has refused"},
			{"a scan", "SELECT n + 1 FROM t", "injected"},
			{"a scan", update, "injected"},
			{"an append", update, "injected"},
			{"a group commit", update, "nothing was committed"},
			{contain.InCall, update, "injected"},
		} {
			for _, n := range c.Nodes {
				before := contain.Count()
				stop := panicAt(t, test.point)
				_, err := testnode.TrySQL(t.Context(), n.Client, test.statement)
				stop()
				if !strings.Contains(fmt.Sprint(err), test.want) || contain.Count() == before {
					t.Errorf("%s with a panic in %s: got %v; want a counted panic", test.statement, test.point, err)
				}

				n.RunAll(update) // it needs the locks of the failed statement
				updates++
				n.Want("SELECT n FROM t", fmt.Sprint(updates))
			}
		}
	})
}

func TestPanicInAWriteReleasesItsLoad(t *testing.T) {
	n := testnode.Start(t, daemon.Config{})
	n.RunAll("CREATE TABLE t (x INT); INSERT INTO t VALUES (1)")
	stop := panicAt(t, "a load")
	for range 100 { // more than the limit for running loads
		testnode.WantRefusal(t, n.Client, "INSERT INTO t SELECT x FROM t", "injected at a load")
		testnode.WantRefusal(t, n.Client, "UPDATE t SET x = 2", "injected at a load")
	}
	stop()
	n.RunAll("UPDATE t SET x = x + 2")
	n.Want("SELECT x FROM t", "3")
}

func TestPanicFailsOneRequestOfOtherPorts(t *testing.T) {
	n := testnode.Start(t, daemon.Config{HTTP: "127.0.0.1:0", Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}})
	n.RunAll("CREATE TABLE events (id BIGINT) WITH (topic = 'json')")
	buckettest.Create(t, n.Client, wire.BucketOptions{})

	produce := func() bool {
		k := kafkatest.Dial(t, n)
		request := kafkatest.ProduceRequest("events", 0, kafkatest.Anonymous, kafkatest.Keyed(`k={"id": 1}`))
		k.Send(request)
		response, err := k.Receive(request)
		return err == nil && !strings.HasPrefix(kafkatest.OutcomeOf(response), "error")
	}
	put := func() bool {
		change := buckettest.Change(wire.PutObject, "key")
		_, err := n.Client.PutObject(t.Context(), buckettest.Name, change, strings.NewReader(""), nil)
		return err == nil
	}
	get := func() bool {
		response, err := http.Get("http://" + n.HTTPAddr() + "/healthz")
		return err == nil && response.Body.Close() == nil
	}
	for point, succeeds := range map[string]func() bool{
		"a Kafka request":      produce,
		"a commit to a topic":  produce,
		"a transaction":        produce,
		"a write to a bucket":  put,
		"a commit to a bucket": put,
		"an HTTP request":      get,
	} {
		stop := panicAt(t, point)
		if succeeds() || !slices.Contains(contain.Recent(), point) {
			t.Errorf("a panic in %s has not failed the request, or is not among %v", point, contain.Recent())
		}
		stop()
		if !succeeds() {
			t.Errorf("the request after a panic in %s has failed", point)
		}
	}
	n.Want("SELECT count(*) FROM events", "3")
}

func TestPanicInAJobFailsThatJob(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		n := c.Nodes[0]
		n.RunAll("CREATE TABLE t (id INT) WITH (changes = '1 day'); CREATE TABLE log (id INT);" +
			"CREATE TASK note SCHEDULE '@yearly' AS INSERT INTO log VALUES (1)")
		failing := []string{"job change feed", "job maintenance", "job task"}
		stop := contain.Inject(func(point string) bool { return slices.Contains(failing, point) })
		defer stop()

		n.RunAll("INSERT INTO t VALUES (1); EXECUTE TASK note")
		c.UntilSQL(n.Client, "SELECT DISTINCT name FROM system.jobs WHERE failures > 0 ORDER BY name",
			"change-feeds;maintenance;task note")
		status := strings.Join(problemTexts(n, health.NodePanicked), "\n")
		for _, job := range failing {
			if !strings.Contains(status, job) {
				t.Errorf("the status does not name the %s: %q", job, status)
			}
		}
		n.RunAll("INSERT INTO t VALUES (2)")

		stop()
		c.UntilSQL(n.Client, "SELECT count(*) FROM t$changes", "2")
	})
}

func TestPanicInOneReplicaStopsOnlyThatReplica(t *testing.T) {
	fatal := make(chan error, 3)
	c := &testnode.Cluster{T: t, Config: daemon.Config{Fatal: func(err error) { fatal <- err }}}
	c.Form(3)
	leader := c.Leader()
	c.Nodes[leader].RunAll("CREATE TABLE t (x INT)")
	follower := (leader + 1) % 3
	c.View(follower)
	victim := c.Nodes[follower]
	c.Nodes[follower] = nil

	panicAt(t, "apply drop_table on "+victim.ID.Node)
	dropped := kit.Must(c.Nodes[leader].Engine.Catalog.Change(auth.AsNode(t.Context()),
		catalog.Command{Change: &catalog.DropTable{Name: "t"}}))
	want := fmt.Sprintf("entry %d cannot be applied: command drop_table", dropped.Index)
	if err := <-fatal; !strings.Contains(err.Error(), want) {
		t.Errorf("the replica stopped with %q; want %q", err, want)
	}
	_ = victim.Close() // like the end of its process

	c.Running().RunAll("CREATE TABLE u (x INT); INSERT INTO u VALUES (7)")
	c.Running().Want("SELECT x FROM u", "7")
	if reached := victim.Engine.Catalog.View().Index(); reached >= dropped.Index || len(fatal) > 0 {
		t.Errorf("the replica has reached entry %d, and %d more have stopped", reached, len(fatal))
	}
}

func TestRecoverBeforeAnEntryThatPanics(t *testing.T) {
	n := testnode.Start(t, daemon.Config{SnapshotEvery: 4096})
	n.RunAll("CREATE TABLE t (x INT); INSERT INTO t VALUES (7); DROP TABLE t; CREATE TABLE later (x INT)")
	n.Stop()
	panicAt(t, "apply drop_table")
	ctx := t.Context()
	dir := n.Config.Dir

	report := kit.Must(offline.Fsck(ctx, nil, dir, nil))
	entry := report.Catalog.Unapplied
	if len(report.Problems) != 1 || report.Problems[0].Kind != recovery.Unapplied || !report.Catalog.Intact {
		t.Fatalf("fsck: got %+v; want an intact log with an entry that cannot be applied", report)
	}

	confirm := func(p offline.RecoveryPlan) (string, error) { return p.Cluster, nil }
	_, err := offline.Recover(ctx, nil, dir, confirm)
	if err == nil || !strings.Contains(fault.FromError(err).Hint, fmt.Sprint("--before-entry ", entry)) {
		t.Fatalf("a plain recovery: got %v; want a refusal that names entry %d", err, entry)
	}
	_, err = offline.RecoverBefore(ctx, nil, dir, entry+1, confirm)
	n.WantCode(err, fault.Conflict)

	kit.Must(offline.RecoverBefore(ctx, nil, dir, entry, confirm))
	n.Start()
	n.RunAll("INSERT INTO t VALUES (8)")
	n.Want("SELECT x FROM t ORDER BY x", "7 8")
	testnode.WantRefusal(t, n.Client, "SELECT x FROM later", "does not exist")
}
