package node_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/lakediff"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

const remoteSecret = "secret-of-a-remote"

// lakeWithObjects returns a node with jobs, secrets and a backup in its vault "shelf".
func lakeWithObjects(t *testing.T, encrypt bool) (r *testnode.Node, shelf wire.AddVault, hook *webhooktest.Receiver) {
	r, _ = buckettest.StartNode(t, 1, wire.BucketOptions{})
	r.RunAll(`CREATE USER ana; CREATE SCHEMA shop; GRANT USAGE ON SCHEMA shop TO ana;
		REVOKE USAGE ON SCHEMA public FROM public; GRANT SELECT ON system.audit TO ana;
		CREATE MASK hide ON TAG pii USING keyed_hash(value);
		CREATE TABLE t (id BIGINT) WITH (changes = '1 day'); INSERT INTO t VALUES (1);
		CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM t;
		CREATE TASK nightly SCHEDULE '@yearly' AS DELETE FROM t;
		CREATE TASK retired SCHEDULE '@yearly' AS DELETE FROM t; ALTER TASK retired SUSPEND;
		COPY t FROM 's3://photos/*' (WATCH '1s')`)
	hook = webhooktest.NewReceiver(t, r.Client, wire.CreateWebhook{WebhookName: wire.WebhookName{
		Table: "t",
		Name:  "h",
	}})
	r.Commit(&catalog.SetRemote{Name: "old", Endpoint: "https://example.com", KeyID: "id", Secret: remoteSecret})

	shelf = wire.AddVault{Name: "shelf", Place: t.TempDir(), Encrypt: encrypt}
	shelf.Key = testnode.Call(t, r.Client, wire.ActionAddVault, shelf).Key
	testnode.Call(t, r.Client, wire.ActionSetSchedule, wire.Schedule{Vault: "shelf", Every: time.Hour})
	r.BackUpTo("shelf")
	return r, shelf, hook
}

// takeOver returns a new cluster that has restored a vault or was promoted, and its report.
func takeOver(t *testing.T, shelf wire.AddVault, promotes bool) (*testnode.Node, []wire.NotRestored) {
	n := testnode.StartWithDisks(t, 1)
	testnode.Call(t, n.Client, wire.ActionAddVault, shelf)
	if !promotes {
		return n, kit.Must(n.Restore(wire.RestoreBackup{Vault: shelf.Name})).NotRestored
	}
	kit.Must(n.Follow(shelf.Name))
	testnode.Call(t, n.Client, wire.ActionSetSchedule, wire.Schedule{Vault: shelf.Name, Every: time.Hour, Follow: true})
	return n, testnode.Call(t, n.Client, wire.ActionPromote, wire.Promote{}).NotRestored
}

func reportedKinds(report []wire.NotRestored, isSuspended bool) string {
	var kinds []string
	for _, o := range report {
		if o.IsSuspended == isSuspended {
			kinds = append(kinds, o.Kind)
		}
	}
	return strings.Join(kinds, ", ")
}

func TestRestoredJobsWaitForAnAdministrator(t *testing.T) {
	t.Parallel()
	r, shelf, hook := lakeWithObjects(t, true)
	original := r.Engine.Catalog.View()
	before := lakediff.Describe(original)
	r.Stop()

	for round, promotes := range []bool{false, true} {
		n, report := takeOver(t, shelf, promotes)
		kit.WantEqual(t, "missing", reportedKinds(report, false), "")
		kit.WantEqual(t, "suspended", reportedKinds(report, true), "backup schedule, copy job, task, webhook")
		view := n.Engine.Catalog.View()
		after := lakediff.Describe(view)
		kit.WantEqual(t, "differences", strings.Join(lakediff.Compare(before, after, report), "\n"), "")
		for i, o := range report {
			if lakediff.Compare(before, after, slices.Concat(report[:i], report[i+1:])) == nil {
				t.Errorf("the comparison does not notice the suspension of a %s", o.Kind)
			}
		}
		kit.WantEqual(
			t, "rights", string(kit.Must(json.Marshal(view.Rights))), string(kit.Must(json.Marshal(original.Rights))),
		)
		kit.WantEqual(t, "secret", view.External.Remotes[0].Secret, remoteSecret)

		n.Query("SELECT count(*) FROM t$changes") // the feed restarts
		n.Query("INSERT INTO t VALUES (2)")
		put := wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: "a.csv"}}
		kit.Must(n.Client.PutObject(t.Context(), buckettest.Name, put, strings.NewReader("id\n3\n"), nil))
		n.Stop()
		n.Start()
		n.Want("SELECT state FROM system.copy_jobs", "suspended")
		n.Want("SELECT state FROM system.webhooks", "suspended")
		kit.WantEqual(t, "a suspended webhook was called", hook.Has(2*round+1, 0)(), false)

		done := testnode.Call(t, n.Client, wire.ActionResumeRestored, wire.ResumeRestored{})
		if len(done.Resumed) != 4 {
			t.Fatalf("%+v; want four resumed objects", done)
		}
		n.Until("the inserted and the loaded row", func(*catalog.State) bool { return hook.Has(2*round+2, 0)() })
		n.Until("a backup", func(view *catalog.State) bool { return !view.Vaults.Schedules()[0].LastSuccess.IsZero() })
		n.Want("SELECT name FROM system.tasks WHERE state = 'suspended'", "retired")
		successor := kit.Must(n.Engine.Catalog.View().Vaults.Named(done.Resumed[0].Name))
		kit.WantEqual(t, "the key of the new vault", successor.Key, shelf.Key)
		_, err := n.Restore(wire.RestoreBackup{Vault: shelf.Name, Table: "t", As: "outdated"})
		n.WantCode(err, fault.Conflict)
		n.Stop()
		kit.NoError(t, os.RemoveAll(filepath.Join(shelf.Place, "successors"))) // it was a trial
	}
}

func TestOldVaultNamesItsSuccessor(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		s := newSites(t)
		s.primary.BackUpTo(s.vault)
		testnode.Call(t, s.primary.Client, wire.ActionSetSchedule, wire.Schedule{Vault: s.vault, Every: time.Hour})
		time.Sleep(time.Second)
		old, _ := s.step("CREATE TABLE t (x BIGINT)", "INSERT INTO t VALUES (7)")

		place := s.vault
		for range 2 {
			time.Sleep(time.Second)
			n := testnode.StartWithDisks(t, 1)
			kit.Must(n.Restore(wire.RestoreBackup{Vault: place}))
			n.Query("INSERT INTO t VALUES (1)")
			place = testnode.Call(t, n.Client, wire.ActionResumeRestored, wire.ResumeRestored{}).Resumed[0].Name
			n.Until("a backup", func(view *catalog.State) bool { return view.Vaults.LastBackup() != nil })
			testnode.Call(t, n.Client, wire.ActionPurge, wire.Purge{Table: "t", Column: "x", Values: []string{"7"}})
			n.Until("the record of the purge", func(*catalog.State) bool {
				return len(kit.Must(filepath.Glob(filepath.Join(place, "purges", "*.json")))) > 0
			})
			n.Stop()
		}

		n := testnode.StartWithDisks(t, 1)
		wantRefusal := func(_ any, err error) {
			t.Helper()
			if !fault.IsCode(err, fault.Conflict) || !strings.Contains(err.Error(), place) {
				t.Errorf("got %v; want an error that names %s", err, place)
			}
		}
		wantRefusal(n.Restore(wire.RestoreBackup{Vault: s.vault}))
		wantRefusal(n.Restore(wire.RestoreBackup{Vault: s.vault, Backup: "20"}))
		wantRefusal(n.Follow(s.vault))
		wantRefusal(s.second.Follow(s.vault))
		list := testnode.Call(t, n.Client, wire.ActionBackups, wire.VaultName{Vault: s.vault})
		kit.WantEqual(t, "the list names the successor", strings.Contains(list.Backups[0].Problem, place), true)

		kit.Must(n.Restore(wire.RestoreBackup{Vault: s.vault, Backup: old.Backup.Name, Table: "t", As: "older"}))
		n.Want("SELECT count(*) FROM older", "0") // the successors have purged its row
		kit.Must(n.Restore(wire.RestoreBackup{Vault: place}))
		n.Want("SELECT count(*) FROM t", "2")
		kit.Must(s.primary.Restore(wire.RestoreBackup{Vault: s.vault, Table: "t", As: "own"}))
	})
}

func TestPlainVaultHasNoSecrets(t *testing.T) {
	t.Parallel()
	r, shelf, hook := lakeWithObjects(t, false)
	view := r.Engine.Catalog.View()
	v := kit.Must(r.Backups.Places.Read(t.Context(), view, "shelf"))
	b := kit.Must(backup.Vault{Vault: v, Keys: r.Engine.Keys}.Find(t.Context(), ""))
	stored := kit.Must(json.Marshal(kit.Must(b.Sections())))
	kit.WantEqual(t, "the backup has the remote", bytes.Contains(stored, []byte("example.com")), true)
	for _, secret := range []string{remoteSecret, hook.Secret, "hidden-path", view.Rights.Masks[0].Key} {
		kit.WantEqual(t, "the backup has "+secret, bytes.Contains(stored, []byte(secret)), false)
	}

	for _, promotes := range []bool{false, true} {
		n, report := takeOver(t, shelf, promotes)
		kit.WantEqual(t, "incomplete", reportedKinds(report, false), "mask, remote")
		differences := lakediff.Compare(lakediff.Describe(view), lakediff.Describe(n.Engine.Catalog.View()), report)
		kit.WantEqual(t, "differences", strings.Join(differences, "\n"), "")
		done := testnode.Call(t, n.Client, wire.ActionResumeRestored, wire.ResumeRestored{Table: "t"})
		kit.WantEqual(t, "still suspended", reportedKinds(done.Left, true), "webhook")
	}
}

func TestPurgeReceiptsAreRestored(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		s := newSites(t)
		s.primary.RunAll("CREATE TABLE t (x BIGINT); INSERT INTO t VALUES (7), (8)")
		runPurge(s.primary, wire.PurgeDone, "t", "x", "7")
		s.primary.BackUpTo(s.vault)
		for range 2 {
			kit.Must(s.second.Restore(wire.RestoreBackup{Vault: s.vault}))
		}
		s.second.Want("SELECT id, state, erased_rows, restored_from FROM system.purges WHERE place = 'table t'",
			"1|done|1|"+s.primary.ID.Cluster)
	})
}

func TestRestoreWithLogins(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		vault := t.TempDir()
		_, admin, _ := testnode.NewShop(t, 1, vault)
		testnode.RunScript(t, admin, "CREATE TASK nightly SCHEDULE '@yearly' OWNER ana AS DELETE FROM shop.orders")
		testnode.Call(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})

		other := &testnode.Cluster{T: t, Config: daemon.Config{VaultRoots: []string{vault}}}
		other.Form(1)
		admin = other.Dial(0)
		commands := ""
		for _, o := range testnode.Call(
			t, admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault},
		).NotRestored {
			commands += o.Next + "\n"
		}
		want := `^tarn cluster cert create admin --role admin --for \w+ --out admin-\w+.pem\n` +
			`tarn token create laptop --role ana\ntarn backup resume task nightly\n$`
		if !regexp.MustCompile(want).MatchString(commands) {
			t.Errorf("the next commands are:\n%s", commands)
		}

		ana := other.DialAs(0, "laptop", "ana")
		testnode.WantRefusal(t, ana, "ALTER TASK nightly RESUME", "waits for an administrator")
		testnode.WantRefusal(t, ana, "EXECUTE TASK nightly", "waits for an administrator")
		testnode.RunScript(t, admin, "ALTER TASK nightly RESUME")
		testnode.RunScript(t, ana, "ALTER TASK nightly SUSPEND; ALTER TASK nightly RESUME")
	})
}

func TestPromotedSiteEqualsTheAgedLake(t *testing.T) {
	kit.Long(t)
	testnode.Virtual(t, func(t *testing.T) {
		lake := agedlake.Copy(t, agedlake.Small)
		c := lake.Start(daemon.Config{})
		c.Until("a backup", func() bool { // the schedule may have locked the vault
			_, err := rpc.Call(
				t.Context(), c.Dial(0), wire.ActionCreateBackup, wire.CreateBackup{Vault: agedlake.BackupVault},
			)
			return err == nil
		})
		before := lakediff.Describe(c.Nodes[0].Engine.Catalog.View())
		for i := range c.Nodes {
			c.Stop(i)
		}

		site := lake.Empty().Start(daemon.Config{}).Nodes[0]
		shelf := wire.AddVault{
			Name:  agedlake.BackupVault,
			Place: lake.VaultDir(agedlake.BackupVault),
			Key:   lake.VaultKey,
		}
		testnode.Call(t, site.Client, wire.ActionAddVault, shelf)
		kit.Must(site.Follow(shelf.Name))
		report := testnode.Call(t, site.Client, wire.ActionPromote, wire.Promote{}).NotRestored
		for _, difference := range lakediff.Compare(before, lakediff.Describe(site.Engine.Catalog.View()), report) {
			t.Error(difference)
		}
		for _, o := range report {
			if !o.IsSuspended && catalog.ObjectKindNamed(o.Kind).Backup != catalog.BackupName {
				t.Errorf("missing: %+v", o)
			}
		}
	})
}

func TestSecondSiteFollowsVaults(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	step := func(want string, changes ...catalog.Change) {
		t.Helper()
		for _, change := range changes {
			s.primary.Commit(change)
		}
		s.step()
		var got []string
		for _, v := range s.second.Engine.Catalog.View().Vaults.All() {
			got = append(got, v.Name+" "+v.Place)
		}
		kit.WantEqual(t, "vaults", strings.Join(got, ", "), want)
	}
	tape := func(place, id string) catalog.Change { return &catalog.AddVault{Name: "tape", Place: place, ID: id} }
	remove := &catalog.RemoveVault{Name: "tape"}

	s.second.Commit(&catalog.AddVault{Name: "own", Place: "/own", ID: "0"})
	step("own /own, tape /first", tape("/first", "1"))
	step("own /own, tape /moved", tape("/moved", "1"))
	step("own /own, tape /second", remove, tape("/second", "2"))
	step("own /own", remove)
	step("own /own, tape /third", tape("/third", "3"))
	s.second.Commit(tape("/here", "3"))
	step("own /own, tape /here")
}

func TestSecondSiteFollowsTheIdentityProvider(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		primary := testnode.StartSecured(t, daemon.Config{})
		second := testnode.StartSecured(t, daemon.Config{})
		place := t.TempDir()
		provider := func(clientID string) *wire.Provider {
			return &wire.Provider{Issuer: "https://example.com", ClientID: clientID, Lifetime: time.Hour}
		}
		step := func(p *wire.Provider, needsConfirmation bool, want string) {
			t.Helper()
			time.Sleep(time.Second)
			primary.Commit(&catalog.SetProvider{Provider: p})
			primary.BackUpTo(place)
			_, err := rpc.Call(t.Context(), second.Client, wire.ActionFollow, wire.FollowBackups{Vault: place})
			kit.WantEqual(t, "a confirmation is needed", err != nil, needsConfirmation)
			kit.Must(second.Follow(place))
			got := cmp.Or(second.Engine.Catalog.View().Trust().Provider, provider("none"))
			kit.WantEqual(t, "client id", got.ClientID, want)
		}

		step(provider("first"), true, "first")
		step(provider("first"), false, "first")
		step(provider("second"), true, "second")
		step(nil, false, "none")
		second.Commit(&catalog.SetProvider{Provider: provider("own")})
		step(provider("third"), false, "own")
		step(nil, false, "own")
	})
}
