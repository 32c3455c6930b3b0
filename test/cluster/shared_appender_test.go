package cluster

import (
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/test/kit"
)

type event struct {
	ID   int64
	Kind string
}

// appendEvents appends the ids below rows through one appender. One of the writers calls halfway.
func appendEvents(t testing.TB, lake *client.Client, writers, rows int64, halfway func()) {
	reject := func(e event, err error) { t.Errorf("row %d: %v", e.ID, err) }
	a := kit.Must(client.NewSharedAppender(t.Context(), lake, "events", client.SharedOptions[event]{OnReject: reject}))
	var group sync.WaitGroup
	for first := range writers {
		group.Go(func() {
			for id := first; id < rows; id += writers {
				if id == rows/2 {
					halfway()
				}
				if err := a.Append(event{id, "click"}); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	group.Wait()
	kit.NoError(t, a.Close())
}

func (c *cluster) dialLibrary() *client.Client {
	lake := kit.Must(client.Dial(c.t.Context(), c.addrs(), client.WithCertificate(c.admin)))
	c.t.Cleanup(func() { lake.Close() })
	kit.Must(lake.Exec(c.t.Context(), "CREATE TABLE events (id BIGINT, kind VARCHAR)"))
	return lake
}

func TestSharedAppenderOutlivesItsNode(t *testing.T) {
	if testing.Short() {
		t.Skip("appends a million rows")
	}
	const rows = 1_000_000
	c := &cluster{t: t, disks: 1}
	c.form(3)
	lake := c.dialLibrary()
	appendEvents(t, lake, 64, rows, c.Nodes[0].Kill)

	type counts struct{ Total, Different int64 }
	const query = "SELECT count(*) AS total, count(DISTINCT id) AS different FROM events"
	kit.WantEqual(t, "the rows", kit.Must(client.SelectOne[counts](t.Context(), lake, query)), counts{rows, rows})
}

// BenchmarkSharedAppender measures the client's CPU time for a million rows, from one goroutine and from 64.
func BenchmarkSharedAppender(b *testing.B) {
	c := &cluster{t: b, disks: 1, production: true}
	c.form(3)
	lake := c.dialLibrary()
	cpuMillis := func(writers int64) float64 {
		var before, after syscall.Rusage
		kit.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &before))
		appendEvents(b, lake, writers, 1_000_000, func() {})
		kit.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &after))
		used := after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano()
		return float64(used) / float64(time.Millisecond)
	}
	for range b.N {
		b.ReportMetric(cpuMillis(1), "one-writer:cpu-ms")
		b.ReportMetric(cpuMillis(64), "cpu-ms")
	}
}
