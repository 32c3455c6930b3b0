package node_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering/vault"
)

// TestScheduleSurvivesLeader: the next leader writes and prunes backups. Maintenance outlasts the restart of the old
// leader.
func TestScheduleSurvivesLeader(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		vault := t.TempDir()
		c := &testnode.Cluster{T: t, Config: daemon.Config{VaultRoots: []string{vault}}}
		c.Form(3)
		c.CreateNumbers(0)
		if err := c.AppendNumbers(0, 0, 100); err != nil {
			t.Fatal(err)
		}
		old := c.Leader()
		admin := c.Dial((old + 1) % 3)
		testnode.Call(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})
		// the next schedule replaces it
		testnode.Call(t, admin, wire.ActionSetSchedule, wire.Schedule{Vault: vault + "/", Every: time.Hour})
		testnode.Call(t, admin, wire.ActionSetSchedule, wire.Schedule{
			Vault: vault,
			Every: 2 * time.Second,
			Keep:  time.Millisecond,
		})
		testnode.Call(t, admin, wire.ActionMaintenance, wire.SetMaintenance{Node: c.ConfigOf(old).Name, For: time.Hour})

		c.Stop(old)
		stopped := time.Now()
		c.Until("only backups of the next leader", func() bool {
			list, err := rpc.Call(t.Context(), admin, wire.ActionBackups, wire.VaultName{Vault: vault})
			return err == nil && len(list.Backups) == 1 && list.Backups[0].Time.After(stopped) &&
				list.Backups[0].Rows == 100
		})

		var log strings.Builder
		next := c.Running()
		slog.New(next.WithNodeNames(slog.NewTextHandler(&log, nil))).Info("test", "node", next.ID.Node)
		if !strings.Contains(log.String(), "node="+next.Config.Name) {
			t.Errorf("the log does not name the node: %s", &log)
		}

		c.Start(old)
		s := testnode.Call(t, c.Dial(old), wire.ActionStatus, wire.None{})
		if s.LastBackup == nil || s.Schedules != 1 || len(s.Maintenance) != 1 {
			t.Errorf("status has backup %v, %d schedules and maintenance %v", s.LastBackup, s.Schedules, s.Maintenance)
		}
	})
}

// TestScheduleNeedsASharedVault: a node that cannot open the vault would fail as the leader.
func TestScheduleNeedsASharedVault(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		vault := t.TempDir()
		c := &testnode.Cluster{T: t, Config: daemon.Config{VaultRoots: []string{vault}}}
		c.Form(3)
		c.CreateNumbers(0)
		c.Stop(2)
		c.Config.VaultRoots = []string{t.TempDir()}
		c.Start(2)
		admin := c.Dial(0)
		first := testnode.Call(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})
		c.Until("the refusal", func() bool {
			err := rpc.Do(t.Context(), admin, wire.ActionSetSchedule, wire.Schedule{Vault: vault, Every: time.Hour})
			return err != nil && strings.Contains(err.Error(), "node node2 does not find")
		})

		testnode.RunScript(t, admin, "DROP TABLE t")
		testnode.Call(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault})
		_, err := rpc.Call(
			t.Context(), admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault, Table: "t"},
		)
		if err == nil || !strings.Contains(err.Error(), "has it is "+first.Backup.Name) {
			t.Errorf("restoring a table that the newest backup lacks: %v", err)
		}
	})
}

// TestScheduledFollow: a second site follows automatically and reports a missing vault. The promotion ends the
// schedule.
func TestScheduledFollow(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		s := newSites(t)
		s.step("CREATE TABLE a (x BIGINT)")
		testnode.Call(t, s.second.Client, wire.ActionSetSchedule, wire.Schedule{
			Vault:  s.vault,
			Every:  time.Second,
			Follow: true,
		})
		s.primary.Queries("INSERT INTO a VALUES (1)")
		b := s.primary.BackUpTo(s.vault)
		s.second.Until("the next backup", func(view *catalog.State) bool { return view.Following().Backup == b.Name })

		if err := os.RemoveAll(s.vault); err != nil {
			t.Fatal(err)
		}
		s.second.Until("a problem", func(*catalog.State) bool {
			problems := testnode.Call(t, s.second.Client, wire.ActionStatus, wire.None{}).Health.Problems
			return slices.ContainsFunc(problems, func(p wire.Problem) bool { return p.Code == health.BackupFailed })
		})

		testnode.Call(t, s.second.Client, wire.ActionPromote, wire.Promote{AsIs: true})
		if left := testnode.Call(t, s.second.Client, wire.ActionSchedules, wire.None{}).Schedules; len(left) > 0 {
			t.Errorf("schedules after the promotion: %v", left)
		}
	})
}

// TestScheduledFollowAfterPromotion: a run that was due before the promotion of a site without tables leaves the site
// writable.
func TestScheduledFollowAfterPromotion(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	s.step()
	testnode.Call(t, s.second.Client, wire.ActionPromote, wire.Promote{AsIs: true})
	_, err := rpc.Call(t.Context(), s.second.Client, wire.ActionFollow, wire.FollowBackups{
		Vault:    s.vault,
		Continue: true,
	})
	if !fault.IsCode(err, fault.Conflict) {
		t.Errorf("got %v; want a conflict", err)
	}
	s.second.Queries("CREATE TABLE a (x BIGINT)")
}

// runSchedule stores a schedule, and returns its state after the first run.
func runSchedule(r *testnode.Node, schedule wire.Schedule) wire.ScheduleState {
	r.Commit((*catalog.SetSchedule)(&schedule))
	r.Until("a run", func(view *catalog.State) bool { return !view.Vaults.Schedules()[0].LastRun.IsZero() })
	state := r.Engine.Catalog.View().Vaults.Schedules()[0]
	r.Commit(&catalog.RemoveSchedule{Vault: schedule.Vault})
	kit.Await(r.T, "the end of a further run, which locks the vault", func() bool {
		return !slices.ContainsFunc(r.Engine.Jobs.Status(), func(s job.Status) bool {
			return s.Name == "backup-schedules" && s.Running
		})
	})
	return state
}

func TestScheduleRepairsItsVault(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		omitAudit(r)
		r.RunAll("CREATE TABLE t (x BIGINT); INSERT INTO t VALUES (7)")
		for name, damage := range map[string]func(place string){
			"flipped": func(place string) { damageLast(r, place) },
			"removed": func(place string) { kit.NoError(t, os.RemoveAll(filepath.Join(place, "volumes"))) },
		} {
			place := t.TempDir()
			first := r.BackUpTo(place)
			testnode.Call(t, r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: place})
			kit.WantEqual(t, "verified", r.Engine.Catalog.View().Vaults.LastVerifiedBackup().Name, first.Name)
			damage(place)

			state := runSchedule(r, wire.Schedule{Vault: place, Every: 10 * time.Second})
			if state.Error != "" || !state.LastVerified.After(first.Time) {
				t.Errorf("%s: %+v; want a verified backup", name, state)
			}
			for as, backup := range map[string]string{name + "_first": first.Name, name + "_newest": ""} {
				kit.Must(r.Restore(wire.RestoreBackup{Vault: place, Backup: backup, Table: "t", As: as}))
				r.Want("SELECT x FROM "+as, "7")
			}
		}
	})
}

func TestKnownDamageIsReportedUntilItIsRepaired(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		omitAudit(r)
		r.RunAll("CREATE TABLE t (x BIGINT); INSERT INTO t VALUES (7), (8)")
		place := t.TempDir()
		r.BackUpTo(place)
		runPurge(r, wire.PurgeDone, "t", "x", "8")
		r.Commit(&catalog.SetSchedule{Vault: place, Every: time.Hour})
		verify := func(when string, isIntact bool) {
			report := testnode.Call(t, r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: place + "/"})
			vaults := &r.Engine.Catalog.View().Vaults
			kit.WantEqual(t, when+": no problems", len(report.Problems) == 0, isIntact)
			kit.WantEqual(t, when+": no warning", vaults.Damaged() == nil, isIntact)
			kit.WantEqual(t, when+": verified", vaults.LastVerifiedBackup() != nil, isIntact)
			kit.WantEqual(t, when+": the schedule is verified", !vaults.Schedules()[0].LastVerified.IsZero(), isIntact)
		}

		verify("at first", true)
		record := kit.Must(filepath.Glob(filepath.Join(place, "purges", "*")))[0]
		for name, damage := range map[string]func() error{
			"a purge record": func() error { return os.WriteFile(record, []byte("damaged"), 0o600) },
			"volumes":        func() error { return os.RemoveAll(filepath.Join(place, "volumes")) },
		} {
			kit.NoError(t, damage())
			verify("without "+name, false)
			time.Sleep(time.Second)
			r.BackUpTo(place)
			kit.WantEqual(t, "warnings after a backup", len(r.Engine.Catalog.View().Vaults.Damaged()), 0)
			testnode.Call(t, r.Client, wire.ActionPruneBackups, wire.PruneBackups{Vault: place, Keep: time.Millisecond})
			verify("after the repair of "+name, true)
		}
	})
}

// smallVault is full while it has three backups.
type smallVault struct{ vault.Dir }

func (v smallVault) Create(name string) (vault.Object, error) {
	if backups, _ := v.List("backups"); len(backups) >= 3 {
		return nil, syscall.ENOSPC
	}
	return v.Dir.Create(name)
}

func TestScheduleRecoversFromAFullVault(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		place := t.TempDir()
		r.Query("CREATE TABLE t (x BIGINT)")
		for range 3 {
			time.Sleep(time.Second)
			r.BackUpTo(place)
			r.Query("INSERT INTO t VALUES (7)")
		}
		r.Backups.Places = func(context.Context, vaults.Vault) (vault.Store, error) {
			return smallVault{vault.Dir(place)}, nil
		}

		state := runSchedule(r, wire.Schedule{Vault: place, Every: 10 * time.Second, Keep: time.Hour})
		if !strings.Contains(state.Error, "no space") {
			t.Errorf("without expired backups: %+v; want a full vault", state)
		}
		state = runSchedule(r, wire.Schedule{Vault: place, Every: 10 * time.Second, Keep: time.Second})
		kit.WantEqual(t, "the error with expired backups", state.Error, "")
		list := testnode.Call(t, r.Client, wire.ActionBackups, wire.VaultName{Vault: place})
		kit.WantEqual(t, "rows of the newest backup", list.Backups[0].Rows, 3)
	})
}
