package node_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering/vault/s3test"
)

func isVolume(key string) bool {
	return strings.Contains(key, "/volumes/") && strings.Contains(key, ".tar")
}

// startWithCloud returns a node whose table t has two rows, and whose vault "cloud" is at a place.
// With a nil clock, it has the machine's.
func startWithCloud(t *testing.T, clock *testnode.FakeClock, place string, encrypt bool) *testnode.Node {
	var config daemon.Config
	if clock != nil {
		config.Clock = clock.Config()
	}
	r := testnode.NewManual(t, config)
	r.AddDisks(1)
	r.Start()
	r.Query("CREATE TABLE t (id BIGINT, at DATE)")
	r.Query(fmt.Sprintf("INSERT INTO t VALUES (1, DATE '%s'), (2, DATE '%[1]s')", r.Clock.Now().Format(time.DateOnly)))
	add := wire.AddVault{Name: "cloud", Place: place, Encrypt: encrypt, Durable: true}
	testnode.Call(t, r.Client, wire.ActionAddVault, add)
	return r
}

func archiveToCloud(r *testnode.Node, clock *testnode.FakeClock) {
	alterOptions(r, wire.TableOptions{StoragePolicy: "hot for 30 days, then vault cloud"})
	passTime(r, clock, 400*24*time.Hour)
	untilArchived(r, 2)
}

func problemOfCloud(r *testnode.Node) string {
	return kit.Must(r.Archiver.List(r.T.Context(), struct{}{})).Vaults[0].Problem
}

func wantVaultError(t *testing.T, err error, code fault.Code, text string) {
	t.Helper()
	if !fault.IsCode(err, code) || !strings.Contains(err.Error(), text) {
		t.Errorf("%v; want %s with %q", err, code, text)
	}
}

func TestBackupInGlacier(t *testing.T) {
	for _, encrypt := range []bool{false, true} {
		server := s3test.StartAmazon(t)
		r := startWithCloud(t, nil, server.Address("lake"), encrypt)
		backUp := func() { testnode.Call(t, r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: "cloud"}) }
		backUp()
		r.Query("INSERT INTO t VALUES (3, NULL)")
		backUp()

		server.Fail(func(req *http.Request) s3test.Fault {
			if req.Method == http.MethodGet && isVolume(req.URL.Path) {
				return s3test.Denied
			}
			return s3test.None
		})
		_, err := rpc.Call(t.Context(), r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: "cloud"})
		wantVaultError(t, err, fault.PermissionDenied, "volumes cannot be read now")
		server.Fail(nil)

		server.Freeze(t, isVolume)
		_, err = rpc.Call(t.Context(), r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: "cloud"})
		wantVaultError(t, err, fault.Archived, "archive storage class")
		state := runSchedule(r, wire.Schedule{Vault: "cloud", Every: time.Second})
		kit.WantEqual(t, "the schedule's error", state.Error, "")
		kit.WantEqual(t, "damaged vaults", len(r.Engine.Catalog.View().Vaults.Damaged()), 0)
		kit.WantEqual(t, "thawed before a restore", server.FinishRestores(), 0)

		restore := wire.RestoreBackup{Vault: "cloud", Table: "t", As: "u"}
		_, err = r.Restore(restore)
		wantVaultError(t, err, fault.Archived, "is being thawed")
		kit.WantEqual(t, "thawed at once", server.FinishRestores(), 2)
		kit.Must(r.Restore(restore))
		r.Want("SELECT sum(id) FROM u", "6")
	}
}

func TestArchiveInGlacier(t *testing.T) {
	server := s3test.StartAmazon(t)
	clock := &testnode.FakeClock{}
	r := startWithCloud(t, clock, server.Address("lake"), true /* encrypt */)
	archiveToCloud(r, clock)

	server.Fail(func(*http.Request) s3test.Fault { return s3test.Revoked })
	kit.WantEqual(t, "the revoked key is named", strings.Contains(problemOfCloud(r), "invalid or expired"), true)
	server.Fail(nil)

	server.Freeze(t, isVolume)
	_, err := rpc.Call(t.Context(), r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: "cloud"})
	wantVaultError(t, err, fault.Archived, "archive storage class")
	r.Archiver.Scrub(t.Context(), "", 1<<30)
	kit.WantEqual(t, "the problem", problemOfCloud(r), "")
	kit.WantEqual(t, "thawed before a restore", server.FinishRestores(), 0)

	testnode.Call(t, r.Client, wire.ActionRestoreRows, wire.RestoreRows{Table: "t", For: time.Hour})
	r.Until("the wait to be shown", func(*catalog.State) bool {
		r.Archiver.Step(t.Context())
		return strings.Contains(problemOfCloud(r), "is being thawed")
	})
	kit.WantEqual(t, "thawed", server.FinishRestores(), 1)
	untilArchived(r, 0)
	r.Want("SELECT sum(id) FROM t", "3")
}

func TestScheduleVerifiesArchives(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		archive := t.TempDir()
		clock := &testnode.FakeClock{}
		r := startWithCloud(t, clock, archive, false /* encrypt */)
		archiveToCloud(r, clock)
		backups := t.TempDir()
		r.BackUpTo(backups)

		volume := kit.Must(filepath.Glob(archive + "/volumes/*.tar"))[0]
		content := kit.Must(os.ReadFile(volume))
		content[3*512+10] ^= 1 // after the headers of the first file
		kit.NoError(t, os.WriteFile(volume, content, 0o600))

		r.Commit(&catalog.SetSchedule{Vault: backups, Every: time.Second, VerifyBytes: 1 << 20})
		clock.Passed.Add(int64(time.Minute))
		r.Until("a run", func(view *catalog.State) bool { return !view.Vaults.Schedules()[0].LastRun.IsZero() })
		state := r.Engine.Catalog.View().Vaults.Schedules()[0]
		kit.WantEqual(t, "the problem", problemOfCloud(r), "it has lost 1 archived file")
		if state.Error != "" || state.Scrub.DebtBytes == 0 || state.Scrub.ArchiveDebtBytes == 0 {
			t.Errorf("%+v; want a run that has exhausted both budgets", state)
		}
	})
}

func TestPurgeInVersionedBucket(t *testing.T) {
	server := s3test.StartAmazon(t)
	server.EnableVersioning(t)
	server.Set(s3test.Rules{HasObjectLock: true})
	r := startWithCloud(t, nil, server.Address("lake"), false /* encrypt */)
	testnode.Call(t, r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: "cloud"})

	id := testnode.Call(t, r.Client, wire.ActionPurge, wire.Purge{Table: "t", Column: "id", Values: []string{"1"}}).ID
	r.Until("the receipt to name the versions", func(view *catalog.State) bool {
		return strings.Contains(fmt.Sprint(catalog.ReceiptOf(view, view.Purges()[id-1])), "old versions")
	})
	server.Set(s3test.Rules{})
	untilPurge(r, id, wire.PurgeDone)
	for _, folder := range []string{"volumes", "pages", "backups"} {
		kit.WantEqual(t, "old versions in "+folder, server.OldVersions(t, "lake/"+folder), 0)
	}
}

func TestCopyJobPassesGlacier(t *testing.T) {
	server := s3test.StartAmazon(t)
	r := testnode.StartWithDisks(t, 1)
	remote := wire.Remote{Name: "old", Endpoint: server.Endpoint, KeyID: s3test.AccessKey, Secret: s3test.SecretKey}
	kit.NoError(t, rpc.Do(t.Context(), r.Client, wire.ActionSetRemote, remote))
	r.RunAll("CREATE TABLE t (id BIGINT); CREATE TABLE s (id BIGINT); INSERT INTO s VALUES (2); " +
		"COPY t FROM 's3://tests@old/*' (WATCH '1s')")

	server.Fail(func(req *http.Request) s3test.Fault {
		if req.URL.Query().Has("list-type") {
			return s3test.Busy // until the first object is frozen
		}
		return s3test.None
	})
	r.RunAll("COPY s TO 's3://tests@old/1.csv'; COPY s TO 's3://tests@old/2.csv'")
	server.Freeze(t, func(key string) bool { return key == "1.csv" })
	server.Fail(nil)
	untilAnswer(r, "SELECT sum(id) FROM t", "2")
	untilAnswer(r, "SELECT count(*) FROM system.copy_jobs WHERE error LIKE '%archive storage class%'", "1")
	kit.WantEqual(t, "thawed", server.FinishRestores(), 0)
}
