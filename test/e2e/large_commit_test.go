package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestTenYearsOfDailyPartitions changes a table of 100 columns with single statements, on a small node.
// TestCommitsAboveOneLogEntry is the short form.
func TestTenYearsOfDailyPartitions(t *testing.T) {
	const days, rowsPerDay = 3650, 3
	n := startLimited(t)
	n.Tarn("table", "create", "log", "--schema", "batch int64, line int64")
	file := n.WriteFile("w.csv", dailyRows(days, rowsPerDay))

	besideAppends(t, n, "load", func() { n.Tarn("ingest", "w", file, "--create", "--partition-by", "day") })
	const update = "UPDATE w SET c1 = c1 + 1"
	duration := besideAppends(t, n, "update", func() { n.Query(update) })
	besideAppends(t, n, "new column", func() { n.Query("ALTER TABLE w ADD COLUMN z BIGINT DEFAULT 1") })
	want := fmt.Sprintf("%d,%d,1,1", days, days*rowsPerDay)
	if got := n.Query("SELECT count(DISTINCT day), sum(z), min(c1), max(c1) FROM w"); got != want {
		t.Errorf("got %s; want %s", got, want)
	}
	checkPeak(t, n, "load, update and new column")

	for _, share := range []float64{0.5, 0.9, 0.95, 1} {
		c := kit.Must(rpc.Dial(t.Context(), n.Addr))
		ctx, cancel := context.WithCancel(t.Context())
		var updating sync.WaitGroup
		updating.Go(func() { _, _ = testnode.TrySQL(ctx, c, update) })
		time.Sleep(time.Duration(share * float64(duration))) // chooses the moment, waits for nothing
		n.Kill()
		cancel()
		updating.Wait()
		c.Close()

		n.Start()
		if got := n.Query("SELECT count(*), count(DISTINCT c1) FROM w"); got != fmt.Sprint(days*rowsPerDay, ",1") {
			t.Errorf("rows and different values after a kill: %s", got)
		}
		t.Logf("updates after a kill at %.0f %%: %s", 100*share, n.Query("SELECT max(c1) FROM w"))
	}
	n.Tarn("segment", "verify", "w")
}

// dailyRows returns a CSV file with 100 columns, in which c1 is 0. The days are interleaved.
func dailyRows(days, rowsPerDay int) string {
	var b strings.Builder
	b.WriteString("day")
	for column := 1; column < 100; column++ {
		fmt.Fprintf(&b, ",c%d", column)
	}
	for row := range days * rowsPerDay {
		day := time.Date(2016, 1, 1+row%days, 0, 0, 0, 0, time.UTC)
		b.WriteString("\n" + day.Format(time.DateOnly) + ",0")
		for column := 2; column < 100; column++ {
			fmt.Fprintf(&b, ",%d", row*column%1000)
		}
	}
	return b.String()
}

// besideAppends runs a statement while a client appends to another table, logs the slowest append, and returns the
// statement's duration.
func besideAppends(t *testing.T, n *testproc.Node, name string, statement func()) time.Duration {
	c := kit.Must(rpc.Dial(t.Context(), n.Addr))
	defer c.Close()
	running, stop := context.WithCancel(t.Context())
	var appending sync.WaitGroup
	defer appending.Wait()
	defer stop()

	appending.Go(func() {
		var slowest time.Duration
		for id := int64(0); running.Err() == nil; id++ {
			began := time.Now()
			if _, err := c.Append(t.Context(), "log", logBatch(id)); err != nil {
				t.Error(err)
				return
			}
			slowest = max(slowest, time.Since(began))
		}
		t.Logf("%s: the slowest append took %v", name, slowest)
	})

	began := time.Now()
	statement()
	t.Logf("%s: %v", name, time.Since(began))
	return time.Since(began)
}
