package node_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// passTime sets the time since a fake clock began, and confirms the leap.
func passTime(r *testnode.Node, f *testnode.FakeClock, passed time.Duration) {
	f.Passed.Store(int64(passed))
	kit.Must(r.Client.SetClock(r.T.Context()))
}

func reportsLeap(r *testnode.Node) bool {
	problems := kit.Must(r.Client.Status(r.T.Context())).Health.Problems
	return slices.ContainsFunc(problems, func(p wire.Problem) bool { return p.Code == health.ClockLeap })
}

// TestLeapExpiresNothing starts a node with its clock ten years ahead, and lets all its jobs run.
func TestLeapExpiresNothing(t *testing.T) {
	const year = 365 * 24 * time.Hour
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.NewManual(t, daemon.Config{})
		r.AddDisks(1)
		r.Start()
		r.Queries(
			"CREATE TABLE aging (day DATE) PARTITION BY (day)",
			"ALTER TABLE aging SET (storage_policy = 'hot; delete after 2 years')",
			"INSERT INTO aging VALUES (DATE '"+time.Now().UTC().Format(time.DateOnly)+"')",
			"CREATE TABLE held (x INT)", "INSERT INTO held VALUES (1)",
			"CREATE TABLE dropped (x INT)", "DROP TABLE dropped",
		)
		hold := wire.SetHold{Name: "audit", Table: "held", For: 7 * year, Locked: true}
		testnode.Call(t, r.Client, wire.ActionSetHold, hold)
		b := buckettest.Create(t, r.Client, wire.BucketOptions{
			Versioning: wire.VersioningEnabled,
			ObjectLock: &wire.DefaultRetention{Mode: wire.Compliance, Years: 1},
			Lifecycle:  []wire.LifecycleRule{{Prefix: "logs/", ExpireDays: 10}},
		})
		b.Put("logs/a", "today")
		locked := b.Put("contract", "signed")
		erase := wire.ObjectChange{Op: wire.DeleteObject, Object: locked, Version: &locked.Version}
		prune := wire.PruneBackups{Vault: t.TempDir(), Keep: year}
		r.BackUpTo(prune.Vault)

		restartAndRunJobs := func() {
			r.Stop()
			r.Config.Clock = clock.System()
			r.Config.Clock.Wall = func() time.Time { return time.Now().Add(10 * year) }
			r.Start()
			b.Client = r.Client
			time.Sleep(65 * time.Second)
		}
		hasDropped := func() bool { return new(catalog.PurgeDropped).IsDue(r.Engine.Catalog.View()) }
		for range 2 { // the second start follows a command with the new time
			restartAndRunJobs()
			kit.WantEqual(t, "the warning", reportsLeap(r), true)
			testnode.WantSQL(t, r.Client, "SELECT count(*) FROM aging", "1")
			b.WantContent("logs/a", "today")
			b.Want(wire.ObjectLocked, erase, "")
			kit.WantEqual(t, "the dropped table", hasDropped(), true)
			_, err := rpc.Call(t.Context(), r.Client, wire.ActionPruneBackups, prune)
			r.WantCode(err, fault.Conflict)

			testnode.Call(t, r.Client, wire.ActionExpire, wire.Expire{Table: "held"})
			for text := range strings.SplitSeq("DELETE FROM held;DROP TABLE held;TRUNCATE held", ";") {
				_, err := testnode.TrySQL(t.Context(), r.Client, text)
				r.WantCode(err, fault.Held)
			}
			r.CompactLog()
		}

		kit.Must(r.Client.SetClock(t.Context()))
		restartAndRunJobs()
		kit.WantEqual(t, "the warning after the confirmation", reportsLeap(r), false)
		testnode.WantSQL(t, r.Client, "SELECT count(*) FROM aging", "0")
		b.WantContent("logs/a", "[no such key]")
		b.Want("", erase, "")
		kit.WantEqual(t, "the dropped table after the confirmation", hasDropped(), false)
		r.Query("DELETE FROM held")
		testnode.Call(t, r.Client, wire.ActionPruneBackups, prune)
	})
}

// TestIdleMonthsAreNoLeap lets two months pass in a lake without clients.
func TestIdleMonthsAreNoLeap(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
		r.AddDisks(1)
		r.Start()
		for range 3 {
			f.Passed.Add(int64(20 * 24 * time.Hour))
			r.Until("the catalog's time", func(s *catalog.State) bool { return s.Time().Equal(r.Clock.Now()) })
		}
		kit.WantEqual(t, "the warning", reportsLeap(r), false)
	})
}

// TestStartWeeksAheadDelaysExpiry leaves an hour to correct a clock that is too little ahead to need a confirmation.
func TestStartWeeksAheadDelaysExpiry(t *testing.T) {
	t.Parallel()
	for ahead, versions := range map[time.Duration]int{3 * time.Hour: 1, 21 * 24 * time.Hour: 3} {
		r := testnode.NewManual(t, daemon.Config{})
		r.AddDisks(1)
		r.Start()
		r.Queries(
			"CREATE TABLE t (x INT) WITH (retain_for = '1h', retain_versions = 1)",
			"INSERT INTO t VALUES (1)", "DELETE FROM t",
		)
		r.Stop()
		r.Config.Clock = clock.System()
		r.Config.Clock.Wall = func() time.Time { return time.Now().Add(ahead) }
		r.Start()

		r.Engine.Expire(t.Context())
		history := kit.Must(r.Client.History(t.Context(), "t"))
		kit.WantEqual(t, "the versions after "+ahead.String(), len(history), versions)
	}
}
