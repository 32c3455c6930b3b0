package daemon

import (
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/fault"
)

func mustCall[Request, Response any](t *testing.T, c *client.Client, a wire.Action[Request, Response], req Request) Response {
	t.Helper()
	res, err := client.Call(t.Context(), c, a, req)
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// TestScheduleSurvivesLeader: the next leader writes and prunes backups. Maintenance outlasts the restart of the old leader.
func TestScheduleSurvivesLeader(t *testing.T) {
	t.Parallel()
	vault := t.TempDir()
	c := &testCluster{t: t, vaults: []string{vault}}
	c.form(3)
	c.createTable(0)
	if err := c.append(0, 0, 100); err != nil {
		t.Fatal(err)
	}
	old := c.leader()
	admin := c.dial((old + 1) % 3)
	mustCall(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})
	mustCall(t, admin, wire.ActionSetSchedule, wire.Schedule{Vault: vault + "/", Every: time.Hour}) // the next schedule replaces it
	mustCall(t, admin, wire.ActionSetSchedule, wire.Schedule{Vault: vault, Every: 2 * time.Second, Keep: time.Millisecond})
	mustCall(t, admin, wire.ActionMaintenance, wire.SetMaintenance{Node: c.config(old).Name, For: time.Hour})

	c.stop(old)
	stopped := time.Now()
	c.until("only backups of the next leader", func() bool {
		list, err := client.Call(t.Context(), admin, wire.ActionBackups, wire.VaultName{Vault: vault})
		return err == nil && len(list.Backups) == 1 && list.Backups[0].Time.After(stopped) && list.Backups[0].Rows == 100
	})

	var log strings.Builder
	next := c.running()
	slog.New(nodeNames{slog.NewTextHandler(&log, nil), &next.logCatalog}).Info("test", "node", next.id.Node)
	if !strings.Contains(log.String(), "node="+next.cfg.Name) {
		t.Errorf("the log does not name the node: %s", &log)
	}

	c.start(old)
	s := mustCall(t, c.dial(old), wire.ActionStatus, wire.None{})
	if s.LastBackup == nil || s.Schedules != 1 || len(s.Maintenance) != 1 {
		t.Errorf("status has backup %v, %d schedules and maintenance %v", s.LastBackup, s.Schedules, s.Maintenance)
	}
}

// TestScheduleNeedsASharedVault: a node that cannot open the vault would fail as the leader.
func TestScheduleNeedsASharedVault(t *testing.T) {
	t.Parallel()
	vault := t.TempDir()
	c := &testCluster{t: t, vaults: []string{vault}}
	c.form(3)
	c.createTable(0)
	c.stop(2)
	c.vaults = []string{t.TempDir()}
	c.start(2)
	admin := c.dial(0)
	first := mustCall(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})
	c.until("the refusal", func() bool {
		err := client.Do(t.Context(), admin, wire.ActionSetSchedule, wire.Schedule{Vault: vault, Every: time.Hour})
		return err != nil && strings.Contains(err.Error(), "node node2 does not find")
	})

	runScript(t, admin, "DROP TABLE t")
	mustCall(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault})
	_, err := client.Call(t.Context(), admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault, Table: "t"})
	if err == nil || !strings.Contains(err.Error(), "has it is "+first.Backup.Name) {
		t.Errorf("restoring a table that the newest backup lacks: %v", err)
	}
}

// TestScheduledFollow: a second site follows automatically and reports a missing vault. The promotion ends the schedule.
func TestScheduledFollow(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	s.step("CREATE TABLE a (x BIGINT)")
	mustCall(t, s.second.c, wire.ActionSetSchedule, wire.Schedule{Vault: s.vault, Every: time.Second, Follow: true})
	s.primary.queries("INSERT INTO a VALUES (1)")
	b := s.primary.backUpTo(s.vault)
	s.second.until("the next backup", func(view *catalog.State) bool { return view.Following().Backup == b.Name })

	if err := os.RemoveAll(s.vault); err != nil {
		t.Fatal(err)
	}
	s.second.until("a problem", func(*catalog.State) bool {
		problems := mustCall(t, s.second.c, wire.ActionStatus, wire.None{}).Health.Problems
		return slices.ContainsFunc(problems, func(p wire.Problem) bool { return p.Code == health.BackupFailed })
	})

	mustCall(t, s.second.c, wire.ActionPromote, wire.Promote{AsIs: true})
	if left := mustCall(t, s.second.c, wire.ActionSchedules, wire.None{}).Schedules; len(left) > 0 {
		t.Errorf("schedules after the promotion: %v", left)
	}
}

// TestScheduledFollowAfterPromotion: a run that was due before the promotion of a site without tables leaves the site writable.
func TestScheduledFollowAfterPromotion(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	s.step()
	mustCall(t, s.second.c, wire.ActionPromote, wire.Promote{AsIs: true})
	if _, err := client.Call(t.Context(), s.second.c, wire.ActionFollow, wire.FollowBackups{Vault: s.vault, Continue: true}); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("got %v; want a conflict", err)
	}
	s.second.queries("CREATE TABLE a (x BIGINT)")
}
