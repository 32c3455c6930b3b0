package task_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog/tasks"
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

// TestTaskRunsOnceWithFailingLeaders advances the clock of all nodes to the next run, and sometimes stops the leader
// during that run.
func TestTaskRunsOnceWithFailingLeaders(t *testing.T) {
	t.Parallel()
	runs := 200
	if testing.Short() {
		runs = 20
	}
	f := &testnode.FakeClock{}
	c := &testnode.Cluster{T: t, Config: daemon.Config{Clock: skippingClock(f)}}
	c.Form(3)
	testnode.RunScript(t, c.Dial(0), "CREATE TABLE log (n BIGINT); "+
		"CREATE TASK tick SCHEDULE '0 * * * *' AS INSERT INTO log SELECT count(*) FROM log")

	task := func() *tasks.Task { return c.Running().Engine.Catalog.View().Tasks[0] }
	for run := int64(1); run <= int64(runs); run++ {
		leader := c.Leader()
		missed := time.Duration(run%3) * time.Hour // they collapse into this run
		f.Passed.Add(int64(c.Nodes[leader].Clock.Now().Truncate(time.Hour).Add(time.Hour + time.Minute + missed).
			Sub(c.Nodes[leader].Clock.Now())))
		for c.Nodes[leader].Engine.Catalog.View().Tasks[0].LastRun().Number < run &&
			c.Nodes[leader].Engine.Catalog.Leads() {
			c.Nodes[leader].Services.Tasks.Wake.Send()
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
	testnode.WantSQL(t, c.Dial(0), "SELECT count(*), count(DISTINCT n), max(n) + 1 FROM log",
		fmt.Sprintf("%d|%[1]d|%[1]d", runs))
}
