package node_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

// fatalJobs makes the attempts of some jobs end without returning, as if their process had ended.
type fatalJobs struct {
	attempts atomic.Int64
	cure     func()
}

func makeFatal(t *testing.T, kinds ...attempts.JobKind) *fatalJobs {
	f := &fatalJobs{}
	f.cure = contain.Inject(func(point string) bool {
		if slices.Contains(kinds, attempts.JobKind(strings.TrimPrefix(point, "job "))) {
			f.attempts.Add(1)
			runtime.Goexit()
		}
		return false
	})
	t.Cleanup(f.cure)
	return f
}

func (f *fatalJobs) await(t *testing.T, attempts int) {
	t.Helper()
	kit.Await(t, fmt.Sprint("attempt ", attempts), func() bool { return f.attempts.Load() >= int64(attempts) })
}

// restartAbruptly restarts a node that can commit nothing during its shutdown.
func restartAbruptly(n *testnode.Node) {
	kit.NoError(n.T, n.Engine.Catalog.Close())
	n.Stop()
	n.Start()
}

func awaitRowCount(n *testnode.Node, table, want string) {
	n.T.Helper()
	kit.Await(n.T, "the rows of "+table, func() bool { return n.Query("SELECT count(*) FROM " + table)[0] == want })
}

func TestJobsAreSuspendedAfterThreeCrashes(t *testing.T) {
	n := testnode.Start(t, daemon.Config{Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}})
	n.RunAll(`CREATE TABLE hooked (id INT) WITH (changes = '1 day');
		CREATE TABLE fed (id INT) WITH (changes = '1 day');
		CREATE TABLE typed (id BIGINT) WITH (topic = 'json');
		CREATE TABLE copied (id BIGINT);
		CREATE TABLE log (id INT);
		CREATE MATERIALIZED VIEW total AS SELECT id, count(*) AS n FROM fed GROUP BY id;
		CREATE TASK note SCHEDULE '@yearly' AS INSERT INTO log VALUES (1)`)
	hook := wire.WebhookName{Table: "hooked", Name: "hook"}
	webhooktest.NewReceiver(t, n.Client, wire.CreateWebhook{WebhookName: hook})
	fatal := makeFatal(t, attempts.JobWebhook)
	n.RunAll("INSERT INTO hooked VALUES (1)")
	fatal.await(t, 1)
	n.Stop() // an orderly shutdown does not count

	// Safe mode lets all jobs become due.
	kinds := []attempts.JobKind{
		attempts.JobTask,
		attempts.JobRefresh,
		attempts.JobCopy,
		attempts.JobBackfill,
		attempts.JobFeed,
		attempts.JobWebhook,
	}
	fatal = makeFatal(t, kinds...)
	n.Config.SafeMode = true
	n.Start()
	bucket := buckettest.Create(t, n.Client, wire.BucketOptions{})
	n.RunAll("INSERT INTO fed VALUES (1); COPY copied FROM 's3://photos/in/*' (WATCH '1s')")
	requested := kit.Must(n.Client.SQL(t.Context(), "EXECUTE TASK note"))
	kit.WantEqual(t, "a notice of safe mode", strings.Contains(requested.Notice(), "safe mode"), true)
	for _, err := range requested.Batches() {
		kit.NoError(t, err)
	}
	bucket.Put("in/a.csv", "id\n1\n")
	kafkatest.Dial(t, n).Produce("typed", kafkatest.Anonymous, kafkatest.Keyed(`k={"id": 1}`))
	kit.WantEqual(t, "warnings of safe mode", len(problemTexts(n, health.SafeMode)), 1)
	n.Stop()
	kit.WantEqual(t, "attempts in safe mode", fatal.attempts.Load(), 0)

	n.Config.SafeMode = false
	n.Start()
	for crash := 1; crash <= 3; crash++ {
		fatal.await(t, crash*len(kinds))
		restartAbruptly(n)
	}
	kit.Await(t, "the suspensions", func() bool { return len(problemTexts(n, health.JobSuspended)) == len(kinds) })
	n.Want("SELECT count(*) FROM system.jobs WHERE error LIKE '%3 attempts in a row%'", "6")
	kit.WantEqual(t, "attempts", int(fatal.attempts.Load()), 3*len(kinds))

	fatal.cure()
	n.RunAll("ALTER TASK note RESUME; EXECUTE TASK note")
	for _, table := range []string{"fed", "typed", "copied", "total"} {
		testnode.Call(t, n.Client, wire.ActionResumeJobs, wire.ResumeJobs{Table: table})
	}
	testnode.Call(t, n.Client, wire.ActionDropWebhook, hook)
	for _, table := range []string{"fed$changes", "typed", "copied", "log"} {
		awaitRowCount(n, table, "1")
	}
	n.Until("the end of all attempts", func(s *catalog.State) bool { return len(s.JobAttempts) == 0 })
	kit.WantEqual(t, "suspended jobs", len(problemTexts(n, health.JobSuspended)), 0)
}

func TestSafeModeCanDropARunningTask(t *testing.T) {
	fatal := makeFatal(t, attempts.JobTask)
	n := testnode.Start(t, daemon.Config{})
	n.RunAll("CREATE TABLE log (id INT); CREATE TASK note SCHEDULE '@yearly' AS INSERT INTO log VALUES (1);" +
		"EXECUTE TASK note")
	fatal.await(t, 1)
	n.Config.SafeMode = true
	restartAbruptly(n)

	n.RunAll("ALTER TASK note SUSPEND")
	n.Until("the end of the run", func(s *catalog.State) bool { return !s.Tasks[0].IsRunning() })
	n.RunAll("DROP TASK note")
	kit.WantEqual(t, "attempts", fatal.attempts.Load(), 1)
}
