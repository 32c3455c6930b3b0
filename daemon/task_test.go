package daemon

import (
	"fmt"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
)

// skippingClock is the machine's clock, which a test can advance without a jump.
func skippingClock(f *fakeClock) clock.Config {
	began := time.Now()
	elapsed := func() time.Duration { return time.Since(began) + time.Duration(f.passed.Load()) }
	return clock.Config{Wall: func() time.Time { return began.Add(elapsed()) }, Elapsed: elapsed}
}

func TestTasks(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	admin := c.dial(0)
	runScript(t, admin, `CREATE TABLE log (step TEXT); CREATE USER ana; GRANT CREATE ON SCHEMA public TO ana;
		CREATE TASK a SCHEDULE '0 0 29 2 *' AS INSERT INTO log VALUES ('a');
		CREATE TASK b AFTER a AS INSERT INTO log VALUES ('b');
		CREATE TASK c AFTER a, b AS INSERT INTO log SELECT 'c' FROM log;
		CREATE TASK broken AFTER a AS DELETE FROM missing;
		CREATE TASK never AFTER broken, a AS DELETE FROM log;
		EXECUTE TASK a`)
	c.untilSQL(admin, "SELECT task, run, state, \"rows\" FROM system.task_history ORDER BY 1", "a|1|succeeded|1;b|1|succeeded|1;broken|1|failed|0;c|1|succeeded|2")
	wantSQL(t, admin, "SELECT failures, error LIKE '%missing%' FROM system.jobs WHERE name = 'task broken'", "1|true")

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
		wantRefusal(t, admin, statement, text)
	}

	runScript(t, admin, "CREATE SCHEMA etl; CREATE TASK etl.load AFTER never AS DELETE FROM log")
	wantRefusal(t, admin, "DROP SCHEMA etl CASCADE", "contains a task")

	ana := c.dialAs(0, "ana", "ana")
	runScript(t, ana, "CREATE TASK wipe SCHEDULE '@yearly' AS DELETE FROM log; ALTER TASK wipe SUSPEND; EXECUTE TASK wipe")
	c.untilSQL(ana, "SELECT task, state FROM system.task_history", "wipe|failed")
	wantRefusal(t, ana, "EXECUTE TASK a", "another user")
	wantRefusal(t, ana, "CREATE OR REPLACE TASK a SCHEDULE '@daily' AS DELETE FROM log", "already exists")
	wantRefusal(t, admin, "DROP USER ana", "")
	wantSQL(t, admin, "SELECT count(*) FROM log", "4")
}

func TestShowCreateTasks(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	admin := c.dial(0)
	runScript(t, admin, "CREATE USER ana; CREATE USER bob; GRANT CREATE ON SCHEMA public TO ana; CREATE SCHEMA etl")
	ana := c.dialAs(0, "ana", "ana")
	runScript(t, ana, "CREATE TASK z SCHEDULE '0 0 29 2 *' TIME ZONE 'Europe/Rome' AS DELETE FROM t -- all rows")
	runScript(t, admin, `CREATE TASK etl."order" AFTER z AS DELETE FROM u; ALTER TASK etl."order" SUSPEND`)

	const own = "CREATE TASK z SCHEDULE '0 0 29 2 *' TIME ZONE 'Europe/Rome' OWNER \"ana\"\nAS DELETE FROM t;"
	const dependent = "CREATE TASK etl.\"order\" AFTER z TIME ZONE 'UTC'\nAS DELETE FROM u;\nALTER TASK etl.\"order\" SUSPEND"
	wantSQL(t, admin, "SHOW CREATE ALL TASKS", own+";"+dependent+";")
	runScript(t, admin, `DROP TASK etl."order"; DROP TASK z;`+own+dependent)
	wantSQL(t, admin, "SELECT name, owner, state FROM system.tasks", "etl.order|admin|suspended;z|ana|waiting")

	wantSQL(t, admin, "SHOW CREATE TASK z", own)
	wantSQL(t, ana, "SHOW CREATE ALL TASKS", own)
	wantRefusal(t, ana, `SHOW CREATE TASK etl."order"`, "does not exist")
	runScript(t, ana, "CREATE TASK mine AFTER z OWNER ana AS DELETE FROM t")
	wantRefusal(t, ana, "CREATE TASK x AFTER z OWNER admin AS DELETE FROM t", "needs the role admin")
	wantRefusal(t, ana, "CREATE TASK x AFTER z OWNER bob AS DELETE FROM t", "needs the role admin")
	wantRefusal(t, admin, "CREATE TASK x AFTER z OWNER eve AS DELETE FROM t", `role "eve" does not exist`)
}

// TestTaskRunsOnceWithFailingLeaders advances the clock of all nodes to the next run, and sometimes stops the leader during that run.
func TestTaskRunsOnceWithFailingLeaders(t *testing.T) {
	t.Parallel()
	runs := 200
	if testing.Short() {
		runs = 20
	}
	f := &fakeClock{}
	c := &testCluster{t: t, clock: skippingClock(f)}
	c.form(3)
	runScript(t, c.dial(0), "CREATE TABLE log (n BIGINT); CREATE TASK tick SCHEDULE '0 * * * *' AS INSERT INTO log SELECT count(*) FROM log")

	task := func() *catalog.Task { return c.running().engine.Catalog.View().Tasks[0] }
	for run := int64(1); run <= int64(runs); run++ {
		leader := c.leader()
		missed := time.Duration(run%3) * time.Hour // they collapse into this run
		f.passed.Add(int64(c.nodes[leader].clock.Now().Truncate(time.Hour).Add(time.Hour + time.Minute + missed).Sub(c.nodes[leader].clock.Now())))
		for c.nodes[leader].engine.Catalog.View().Tasks[0].LastRun().Number < run && c.nodes[leader].engine.Catalog.Leads() {
			c.nodes[leader].api.Tasks.Wake.Send()
			time.Sleep(200 * time.Microsecond)
		}
		if run%10 == 5 {
			time.Sleep(time.Duration(run) * 50 * time.Microsecond)
			cfg := c.sameAddresses(leader)
			c.stop(leader)
			c.startWith(leader, cfg)
		}
		c.until(fmt.Sprint("run ", run), func() bool { return task().LastRun().Number == run && !task().IsRunning() })
		wantEqual(t, "error", task().LastRun().Error, "")
	}
	wantSQL(t, c.dial(0), "SELECT count(*), count(DISTINCT n), max(n) + 1 FROM log", fmt.Sprintf("%d|%[1]d|%[1]d", runs))
}
