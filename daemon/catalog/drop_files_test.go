package catalog

import (
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// withSegments returns a world with the table t, which has one segment from each of n commits.
func withSegments(t *testing.T, n uint32) *world {
	w := newWorld(t)
	epoch := w.must(openEpoch("n1")).Epoch
	table := w.must(createTable("t")).Table
	for i := range n {
		w.must(commitOf(epoch, table, i+1))
	}
	return w
}

func TestLargeTableIsPurgedInSteps(t *testing.T) {
	defer func(step int) { purgeStep = step }(purgeStep)
	purgeStep = 7
	w := withSegments(t, 60)
	w.must(Command{Change: &CloneTable{Name: "t", As: "clone", At: 11}})
	w.must(dropTable("t"))
	w.must(Command{Change: &PurgeDropped{}})
	w.refuse(Command{Change: &UndropTable{Name: "t"}}, fault.TableNotFound)

	collected := 0
	for w.s.Expirable(w.s.Time()) {
		for range 4 {
			w.must(Command{Change: &ExpireVersions{}})
			w.s = reencoded(t, w.s)
		}
		ids := garbage(w.s)
		if len(ids) > 2*purgeStep {
			t.Fatalf("%d stripes are garbage at once", len(ids))
		}
		collected += len(ids)
		w.must(forget(ids...))
	}
	if left := w.s.Topology.StripeCount(); collected != 50 || left != 10 || w.s.TableStore.purging.Len() > 0 {
		t.Errorf("%d stripes were collected and %d are left; want 50, and the clone's 10", collected, left)
	}
}

func TestCommandsThatCopyAllEntriesAreLimited(t *testing.T) {
	defer func(limit int) { maxCopiedEntries = limit }(maxCopiedEntries)
	maxCopiedEntries = 5
	w := withSegments(t, 6)
	w.refuse(Command{Change: &CloneTable{Name: "t", As: "clone"}}, fault.LimitExceeded)
	w.refuse(
		Command{Change: &AlterTable{
			Name:        "t",
			Options:     &wire.TableOptions{PrimaryKey: []string{"id"}},
			ValidatedAt: 7,
		}},
		fault.LimitExceeded,
	)
	w.must(Command{Change: &AlterTable{Name: "t", RenameTo: "u"}})
	w.must(Command{Change: &CloneTable{Name: "u", As: "clone", At: 6}})
}
