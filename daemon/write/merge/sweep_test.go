package merge

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
)

func TestSweepsFollowCommits(t *testing.T) {
	c := newTestCatalog(t)
	sweeps := newTableSweeps(c.State)
	now := time.Unix(0, 0)
	want := func(after time.Duration, tables int, when string) {
		t.Helper()
		now = now.Add(after)
		if got, wholeLake := sweeps.due(c.State, now); len(got) != tables || wholeLake {
			t.Errorf("%s: %d tables are due, whole lake %v; want %d", when, len(got), wholeLake, tables)
		}
	}
	add := func() { c.commit(c.Tables()[0], Part{Values: []schema.PartitionValue{{Text: "1"}}}, 100, 0) }

	want(time.Hour, 0, "without commits")
	add()
	want(0, 0, "at a commit")
	add()
	want(pollIntervalLarge, 1, "during further commits")
	want(2*maxFreshWait, 1, "after fresh segments have waited")
	want(time.Hour, 0, "after the last sweep")

	c.apply(&catalog.AlterTable{Name: "t", Options: &wire.TableOptions{Scheme: "4+2"}})
	if _, wholeLake := sweeps.due(c.State, now); !wholeLake {
		t.Error("a new scheme starts no sweep")
	}
	c.apply(&catalog.DropTable{Name: "t"})
	want(time.Hour, 0, "after a drop")
}
