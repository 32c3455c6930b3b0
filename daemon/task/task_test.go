package task_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// skippingClock is the machine's clock, which a test can advance without a jump.
func skippingClock(f *testnode.FakeClock) clock.Config {
	began := time.Now()
	elapsed := func() time.Duration { return time.Since(began) + time.Duration(f.Passed.Load()) }
	return clock.Config{Wall: func() time.Time { return began.Add(elapsed()) }, Elapsed: elapsed}
}

func TestTasks(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 1)
		admin := c.Dial(0)
		testnode.RunScript(t, admin, `CREATE TABLE log (step TEXT); CREATE USER ana; GRANT CREATE ON SCHEMA public TO ana;
		CREATE TASK a SCHEDULE '0 0 29 2 *' AS INSERT INTO log VALUES ('a');
		CREATE TASK b AFTER a AS INSERT INTO log VALUES ('b');
		CREATE TASK c AFTER a, b AS INSERT INTO log SELECT 'c' FROM log;
		CREATE TASK broken AFTER a AS DELETE FROM missing;
		CREATE TASK never AFTER broken, a AS DELETE FROM log;
		EXECUTE TASK a`)
		c.UntilSQL(admin, "SELECT task, run, state, \"rows\" FROM system.task_history ORDER BY 1", "a|1|succeeded|1;b|1|succeeded|1;broken|1|failed|0;c|1|succeeded|2")
		testnode.WantSQL(t, admin, "SELECT failures, error LIKE '%missing%' FROM system.jobs WHERE name = 'task broken'", "1|true")

		for statement, text := range map[string]string{
			"CREATE TASK a AFTER b AS DELETE FROM log":                                    "dependency cycle",
			"CREATE TASK b AFTER a AS DELETE FROM log":                                    "already exists",
			"CREATE TASK x AFTER y AS DELETE FROM log":                                    "does not exist",
			"CREATE TASK x SCHEDULE '* * *' AS DELETE FROM log":                           "not a cron expression",
			"CREATE TASK x SCHEDULE '@every 1s' AS DELETE FROM log":                       "not a cron expression",
			"CREATE TASK x SCHEDULE '0 0 30 2 *' AS DELETE FROM log":                      "never run",
			"CREATE TASK x SCHEDULE '@daily' TIME ZONE 'Mars' AS DELETE FROM log":         "Mars",
			"CREATE TASK x SCHEDULE '@daily' AS SELECT 1":                                 "returns no rows",
			"CREATE TASK x SCHEDULE '@daily' AS DELETE FROM log WHERE step = ?":           "parameter",
			"CREATE TASK x SCHEDULE '@daily' AS CREATE TASK y AFTER a AS DELETE FROM log": "in a task",
			"CREATE TASK x AFTER a AS EXECUTE TASK a":                                     "in a task",
			"DROP TASK a": "depends on it",
		} {
			testnode.WantRefusal(t, admin, statement, text)
		}

		testnode.RunScript(t, admin, "CREATE SCHEMA etl; CREATE TASK etl.load AFTER never AS DELETE FROM log")
		testnode.WantRefusal(t, admin, "DROP SCHEMA etl CASCADE", "contains a task")

		ana := c.DialAs(0, "ana", "ana")
		testnode.RunScript(t, ana, "CREATE TASK wipe SCHEDULE '@yearly' AS DELETE FROM log; ALTER TASK wipe SUSPEND; EXECUTE TASK wipe")
		c.UntilSQL(ana, "SELECT task, state FROM system.task_history", "wipe|failed")
		testnode.WantRefusal(t, ana, "EXECUTE TASK a", "another user")
		testnode.WantRefusal(t, ana, "CREATE OR REPLACE TASK a SCHEDULE '@daily' AS DELETE FROM log", "already exists")
		testnode.WantRefusal(t, admin, "DROP USER ana", "")
		testnode.WantSQL(t, admin, "SELECT count(*) FROM log", "4")
	})
}

func TestShowCreateTasks(t *testing.T) {
	t.Parallel()
	c := testnode.NewCluster(t, 1)
	admin := c.Dial(0)
	testnode.RunScript(t, admin, "CREATE USER ana; CREATE USER bob; GRANT CREATE ON SCHEMA public TO ana; CREATE SCHEMA etl")
	ana := c.DialAs(0, "ana", "ana")
	testnode.RunScript(t, ana, "CREATE TASK z SCHEDULE '0 0 29 2 *' TIME ZONE 'Europe/Rome' AS DELETE FROM t -- all rows")
	testnode.RunScript(t, admin, `CREATE TASK etl."order" AFTER z AS DELETE FROM u; ALTER TASK etl."order" SUSPEND`)

	const own = "CREATE TASK z SCHEDULE '0 0 29 2 *' TIME ZONE 'Europe/Rome' OWNER \"ana\"\nAS DELETE FROM t;"
	const dependent = "CREATE TASK etl.\"order\" AFTER z TIME ZONE 'UTC'\nAS DELETE FROM u;\nALTER TASK etl.\"order\" SUSPEND"
	testnode.WantSQL(t, admin, "SHOW CREATE ALL TASKS", own+";"+dependent+";")
	testnode.RunScript(t, admin, `DROP TASK etl."order"; DROP TASK z;`+own+dependent)
	testnode.WantSQL(t, admin, "SELECT name, owner, state FROM system.tasks", "etl.order|admin|suspended;z|ana|waiting")

	testnode.WantSQL(t, admin, "SHOW CREATE TASK z", own)
	testnode.WantSQL(t, ana, "SHOW CREATE ALL TASKS", own)
	testnode.WantRefusal(t, ana, `SHOW CREATE TASK etl."order"`, "does not exist")
	testnode.RunScript(t, ana, "CREATE TASK mine AFTER z OWNER ana AS DELETE FROM t")
	testnode.WantRefusal(t, ana, "CREATE TASK x AFTER z OWNER admin AS DELETE FROM t", "needs the role admin")
	testnode.WantRefusal(t, ana, "CREATE TASK x AFTER z OWNER bob AS DELETE FROM t", "needs the role admin")
	testnode.WantRefusal(t, admin, "CREATE TASK x AFTER z OWNER eve AS DELETE FROM t", `role "eve" does not exist`)
}

// TestTaskRunsOnceWithFailingLeaders advances the clock of all nodes to the next run, and sometimes stops the leader during that run.
func TestTaskRunsOnceWithFailingLeaders(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		runs := 200
		if testing.Short() {
			runs = 20
		}
		f := &testnode.FakeClock{}
		c := &testnode.Cluster{T: t, Config: daemon.Config{Clock: skippingClock(f)}}
		c.Form(3)
		testnode.RunScript(t, c.Dial(0), "CREATE TABLE log (n BIGINT); CREATE TASK tick SCHEDULE '0 * * * *' AS INSERT INTO log SELECT count(*) FROM log")

		task := func() *catalog.Task { return c.Running().Engine.Catalog.View().Tasks[0] }
		for run := int64(1); run <= int64(runs); run++ {
			leader := c.Leader()
			missed := time.Duration(run%3) * time.Hour // they collapse into this run
			f.Passed.Add(int64(c.Nodes[leader].Clock.Now().Truncate(time.Hour).Add(time.Hour + time.Minute + missed).Sub(c.Nodes[leader].Clock.Now())))
			for c.Nodes[leader].Engine.Catalog.View().Tasks[0].LastRun().Number < run && c.Nodes[leader].Engine.Catalog.Leads() {
				c.Nodes[leader].API.Tasks.Wake.Send()
				time.Sleep(200 * time.Microsecond)
			}
			if run%10 == 5 {
				time.Sleep(time.Duration(run) * 50 * time.Microsecond)
				cfg := c.SameAddresses(leader)
				c.Stop(leader)
				c.StartWith(leader, cfg)
			}
			c.Until(fmt.Sprint("run ", run), func() bool { return task().LastRun().Number == run && !task().IsRunning() })
			kit.WantEqual(t, "error", task().LastRun().Error, "")
		}
		testnode.WantSQL(t, c.Dial(0), "SELECT count(*), count(DISTINCT n), max(n) + 1 FROM log", fmt.Sprintf("%d|%[1]d|%[1]d", runs))
	})
}
