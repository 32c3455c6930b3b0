package node_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering/vault/s3test"
)

// TestArchive: the retail data, ten years later. Old rows are in vaults only; a query says so, and gets the old answer
// after a restore.
func TestArchive(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := testnode.NewManual(t, daemon.Config{MergeTarget: 64 << 10, Clock: f.Config()})
		r.AddDisks(2)
		r.Start()
		r.Archiver.Wake() // it has nothing to do yet

		now := r.Clock.Now().UTC()
		day := func(days int) string { return now.AddDate(0, 0, days).Format(time.DateOnly) }
		r.Query("CREATE TABLE t (id BIGINT, at DATE, note VARCHAR) WITH (partition_by = 'year(at)')")
		for i := range 6 {
			r.Query(fmt.Sprintf("INSERT INTO t VALUES (%d, DATE '%s', 'old'), (%d, DATE '%s', 'new')",
				i, day(-i), 100+i, day(3600-i)))
		}
		r.Query("DELETE FROM t WHERE id = 3")
		const all = "SELECT count(*), sum(id), min(note) FROM t"
		before := firstRow(r, all)

		places := map[string]string{}
		for _, name := range []string{"tape", "shelf"} {
			places[name] = filepath.Join(t.TempDir(), name)
			_, err := rpc.Call(t.Context(), r.Client, wire.ActionAddVault, wire.AddVault{
				Name:  name,
				Place: places[name],
			})
			if !fault.IsCode(err, fault.Unavailable) {
				t.Errorf("a directory that does not exist: %v", err)
			}
			if err := os.Mkdir(places[name], 0o700); err != nil {
				t.Fatal(err)
			}
			_, err = rpc.Call(t.Context(), r.Client, wire.ActionAddVault, wire.AddVault{
				Name:    name,
				Place:   places[name],
				Encrypt: name == "tape",
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		for policy, want := range map[string]string{
			"hot for 30 days, then vault tape":           "only copy",
			"hot for 30 days, then vault tape and cloud": "cloud",
		} {
			_, err := r.Client.AlterTable(t.Context(), wire.AlterTable{
				Name:    "t",
				Options: &wire.TableOptions{StoragePolicy: policy},
			})
			if !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", policy, err)
			}
		}
		alterOptions(r, wire.TableOptions{
			StoragePolicy: "hot for 1 year, then vault tape and shelf; delete after 20 years",
		})

		passTime(r, f, 3650*24*time.Hour)
		offline := places["shelf"] + "-gone"
		if err := os.Rename(places["shelf"], offline); err != nil {
			t.Fatal(err)
		}
		r.Archiver.Step(t.Context())
		if got := firstRow(r, all); got != before {
			t.Errorf("with one vault offline: %s; want %s from the disks", got, before)
		}
		list, err := r.Client.Tiers(t.Context(), "t")
		if err != nil || !strings.Contains(fmt.Sprint(list), "vault shelf waits: it is not connected") {
			t.Errorf("where the rows belong: %+v, %v; want the vault that is offline", list, err)
		}
		if err := os.Rename(offline, places["shelf"]); err != nil {
			t.Fatal(err)
		}
		untilArchived(r, 5)

		damageVolume(r, places["shelf"])
		for _, want := range []int{1, 0} { // the first call repairs
			report, err := rpc.Call(
				t.Context(), r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: "shelf"},
			)
			if err != nil || len(report.Problems) != want ||
				(want == 1 && !strings.Contains(report.Problems[0], "copied again from vault tape")) {
				t.Errorf("verifying a vault: %+v, %v; want %d problems", report, err, want)
			}
		}

		checkBurntBuilding(r, places, all, before)
		_, err = r.Client.SQL(t.Context(), all)
		if !fault.IsCode(err, fault.Archived) || !strings.Contains(err.Error(), "at_year=") ||
			!strings.Contains(err.Error(), "tarn tier restore t") {
			t.Errorf("a query for archived rows: %v; want ARCHIVED with the partition and the command", err)
		}
		_, err = r.Client.SQL(t.Context(), "SELECT count(*) FROM t WHERE id IN (SELECT id FROM t WHERE note = 'old')")
		r.WantCode(err, fault.Archived)
		if got := firstRow(r, "SELECT count(*) FROM t WHERE note = 'new' AND at > DATE '"+day(3000)+"'"); got != "[6]" {
			t.Errorf("new rows: %s; want 6", got)
		}
		for _, change := range []string{"DELETE FROM t WHERE id = 4", "UPDATE t SET note = 'x' WHERE id < 3"} {
			for _, mode := range []string{wire.ArchivedFail, wire.ArchivedSkip} {
				if _, err := r.Client.SQL(archivedContext(r, mode), change); !fault.IsCode(err, fault.Archived) {
					t.Errorf("%s with archived rows %s: %v; want ARCHIVED", change, mode, err)
				}
			}
		}
		if got := answerWith(r, wire.ArchivedSkip, all); got != "[6 615 new]" {
			t.Errorf("without archived rows: %s", got)
		}
		err = rpc.Do(t.Context(), r.Client, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"})
		if !fault.IsCode(err, fault.Conflict) {
			t.Errorf("removing a vault with rows: %v", err)
		}
		if got := answerWith(r, wire.ArchivedRestore, all); got != before {
			t.Errorf("restored: %s; want %s", got, before)
		}

		r.Stop()
		r.Start()
		if got := firstRow(r, all); got != before {
			t.Errorf("after a restart: %s; want %s", got, before)
		}
		passTime(r, f, 3670*24*time.Hour)
		untilArchived(r, 5)
		done, err := rpc.Call(t.Context(), r.Client, wire.ActionRestoreRows, wire.RestoreRows{
			Table: "t",
			For:   time.Hour,
			Wait:  true,
		})
		if err != nil || done.Rows != 5 || done.Pending != 0 {
			t.Errorf("%+v, %v; want 5 rows", done, err)
		}
		r.Query("DELETE FROM t WHERE id = 5")
		passTime(r, f, 3680*24*time.Hour)
		untilArchived(r, 4)
		got := answerWith(r, wire.ArchivedRestore, "SELECT count(*), sum(id) FROM t WHERE id < 100")
		if got != "[4 7]" {
			t.Errorf("after a row was deleted between two archives: %s; want 4 rows", got)
		}

		passTime(r, f, 21*365*24*time.Hour)
		r.DeleteOldRows(auth.AsNode(t.Context()))
		r.Until("old rows to be deleted", func(*catalog.State) bool {
			r.Archiver.Step(t.Context())
			return answerWith(r, wire.ArchivedSkip, "SELECT count(*) FROM t WHERE id < 100") == "[0]" &&
				archivedRows(r) < 8
		})
	})
}

// checkBurntBuilding restores a backup of a table with archived rows in a new cluster, which then reads them from the
// old vaults.
func checkBurntBuilding(r *testnode.Node, places map[string]string, query, want string) {
	r.T.Helper()
	backups := r.T.TempDir()
	_, err := rpc.Call(
		r.T.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: backups, New: true},
	)
	if err != nil {
		r.T.Fatal(err)
	}
	other := testnode.StartWithDisks(r.T, 1)
	if _, err := other.Restore(wire.RestoreBackup{Vault: backups}); err != nil {
		r.T.Fatal(err)
	}
	if got := answerWith(other, wire.ArchivedRestore, query); got != want {
		r.T.Errorf("in a new cluster: %s; want %s", got, want)
	}
	for name, add := range map[string]wire.AddVault{
		"an encrypted vault without its key": {Name: "x", Place: places["tape"]},
		"a key for a plain vault":            {Name: "x", Place: places["shelf"], Encrypt: true},
	} {
		_, err := rpc.Call(r.T.Context(), testnode.StartWithDisks(r.T, 1).Client, wire.ActionAddVault, add)
		if !fault.IsCode(err, fault.InvalidArgument) {
			r.T.Errorf("%s: %v; want INVALID_ARGUMENT", name, err)
		}
	}
	_, err = rpc.Call(r.T.Context(), r.Client, wire.ActionAddVault, wire.AddVault{
		Name:  "second",
		Place: places["shelf"] + "/",
	})
	if !fault.IsCode(err, fault.Conflict) {
		r.T.Errorf("one place with two names: %v; want CONFLICT", err)
	}
}

// damageVolume flips a bit of a segment in a vault.
func damageVolume(r *testnode.Node, place string) {
	r.T.Helper()
	volumes, err := filepath.Glob(filepath.Join(place, "volumes", "*.tar"))
	if err != nil || len(volumes) == 0 {
		r.T.Fatalf("%v, %v; want a volume", volumes, err)
	}
	text, err := os.ReadFile(volumes[0])
	if err != nil {
		r.T.Fatal(err)
	}
	text[strings.Index(string(text), "TARN\x01")+70] ^= 1
	if err := os.WriteFile(volumes[0], text, 0o600); err != nil {
		r.T.Fatal(err)
	}
}

// untilArchived waits until so many rows are in vaults only.
func untilArchived(r *testnode.Node, rows int64) {
	r.T.Helper()
	r.Until("rows to be archived", func(*catalog.State) bool {
		r.Archiver.Step(r.T.Context())
		return archivedRows(r) == rows
	})
}

func archivedRows(r *testnode.Node) (rows int64) {
	view := r.Engine.Catalog.View()
	for _, t := range view.Tables() {
		for _, seg := range t.Segments() {
			if seg.IsArchived() {
				rows += seg.LiveRows()
			}
		}
	}
	return rows
}

func archivedContext(r *testnode.Node, mode string) context.Context {
	ctx, err := rpc.WithArchived(r.T.Context(), mode)
	if err != nil {
		r.T.Fatal(err)
	}
	return ctx
}

func answerWith(r *testnode.Node, mode, query string) string {
	r.T.Helper()
	return bracketedRows(archivedContext(r, mode), r, query)
}

// TestBucketVault: rows are backed up to an encrypted bucket, archived there and restored, while some requests fail.
func TestBucketVault(t *testing.T) {
	server := s3test.Start(t)
	var requests atomic.Int64
	server.Fail(func(*http.Request) s3test.Fault {
		switch requests.Add(1) % 20 {
		case 7:
			return s3test.Busy
		case 13:
			return s3test.Reset
		}
		return s3test.None
	})

	f := &testnode.FakeClock{}
	r := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
	r.AddDisks(2)
	r.Start()
	r.Query("CREATE TABLE t (id BIGINT, at DATE)")
	today := r.Clock.Now().UTC().Format(time.DateOnly)
	r.Query(fmt.Sprintf("INSERT INTO t VALUES (1, DATE '%s'), (2, DATE '%[1]s')", today))
	const all = "SELECT count(*), sum(id) FROM t"
	before := firstRow(r, all)
	place := server.Address("lake")
	added, err := rpc.Call(t.Context(), r.Client, wire.ActionAddVault, wire.AddVault{
		Name:    "cloud",
		Place:   place,
		Encrypt: true,
		Durable: true,
	})
	if err != nil || added.Key == "" {
		t.Fatalf("%+v, %v; want a key", added, err)
	}
	_, err = rpc.Call(t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: "cloud"})
	if err != nil {
		t.Fatal(err)
	}

	alterOptions(r, wire.TableOptions{StoragePolicy: "hot for 30 days, then vault cloud"})
	passTime(r, f, 400*24*time.Hour)
	untilArchived(r, 2)
	if got := answerWith(r, wire.ArchivedRestore, all); got != before {
		t.Errorf("restored: %s; want %s", got, before)
	}

	site := testnode.StartWithDisks(t, 1)
	_, err = rpc.Call(t.Context(), site.Client, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: place})
	if err == nil || !strings.Contains(err.Error(), "encrypted") {
		t.Errorf("without the key: %v", err)
	}
	old, err := rpc.Call(t.Context(), site.Client, wire.ActionAddVault, wire.AddVault{
		Name:  "old",
		Place: place,
		Key:   added.Key,
	})
	if err != nil || !old.Foreign {
		t.Errorf("the vault of another cluster: %+v, %v; want one to read", old, err)
	}
	if _, err := site.Restore(wire.RestoreBackup{Vault: "old"}); err != nil {
		t.Fatal(err)
	}
	if got := firstRow(site, all); got != before {
		t.Errorf("after the building burnt down: %s; want %s", got, before)
	}
	_, err = rpc.Call(t.Context(), site.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: "old"})
	if !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a backup to the vault of another cluster: %v; want CONFLICT", err)
	}
}

// newArchivingNode returns a node with the rows 1 to 3 in vault tape, without the deleted ones. They were new ten years
// ago.
func newArchivingNode(t *testing.T, f *testnode.FakeClock, policy string, deleted ...int) *testnode.Node {
	t.Helper()
	r := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
	r.AddDisks(2)
	r.Start()
	archiveRows(r, f, policy, deleted...)
	return r
}

// archiveRows creates the table t with the ids 1 to 3, and waits until its rows are in the new vault "tape".
func archiveRows(r *testnode.Node, f *testnode.FakeClock, policy string, deleted ...int) {
	r.T.Helper()
	r.AddVault("tape")
	r.Query("CREATE TABLE t (id BIGINT, at DATE)")
	today := r.Clock.Now().UTC().Format(time.DateOnly)
	r.Query(fmt.Sprintf("INSERT INTO t VALUES (1, DATE '%s'), (2, DATE '%[1]s'), (3, DATE '%[1]s')", today))
	for _, id := range deleted {
		r.Query(fmt.Sprint("DELETE FROM t WHERE id = ", id))
	}
	alterOptions(r, wire.TableOptions{StoragePolicy: policy})
	passTime(r, f, 10*365*24*time.Hour)
	untilArchived(r, int64(3-len(deleted)))
}

// TestHeldArchivedVersion: the archived rows of a held version can be read in a clone after the storage policy has
// deleted them.
func TestHeldArchivedVersion(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := newArchivingNode(t, f, "hot for 1 year, then vault tape; delete after 20 years")
		held := int64(r.Table().Version)
		_, err := rpc.Call(t.Context(), r.Client, wire.ActionSetHold, wire.SetHold{
			Name:    "case",
			Table:   "t",
			Version: held,
		})
		if err != nil {
			t.Fatal(err)
		}
		passTime(r, f, 21*365*24*time.Hour)
		r.Archiver.Step(t.Context())
		if got := firstRow(r, "SELECT count(*) FROM t"); got != "[0]" {
			t.Fatalf("after 21 years: %s; want no rows", got)
		}
		alterOptions(r, wire.TableOptions{StoragePolicy: wire.Auto})
		err = rpc.Do(t.Context(), r.Client, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"})
		if !fault.IsCode(err, fault.Held) {
			t.Errorf("removing a vault with rows of a held version: %v; want HELD", err)
		}
		alterOptions(r, wire.TableOptions{StoragePolicy: "hot for 1 year, then vault tape; delete after 20 years"})

		old := fmt.Sprintf("SELECT sum(id) FROM t AS OF VERSION %d", held)
		clone := fmt.Sprintf("t_%d", held)
		for _, mode := range []string{wire.ArchivedFail, wire.ArchivedRestore} {
			_, err := r.Client.SQL(archivedContext(r, mode), old)
			if !fault.IsCode(err, fault.Archived) || !strings.Contains(err.Error(), "tarn table clone t "+clone) {
				t.Errorf("with %s: %v; want the command that clones the version", mode, err)
			}
		}
		if _, err := r.Client.CloneTable(t.Context(), "t", clone, expr.At{Version: held}); err != nil {
			t.Fatal(err)
		}
		r.DeleteOldRows(auth.AsNode(t.Context()))
		r.Archiver.Step(t.Context())
		if got := answerWith(r, wire.ArchivedRestore, "SELECT sum(id) FROM "+clone); got != "[6]" {
			t.Errorf("the clone has %s; want [6]", got)
		}
	})
}

// TestHeldRowsStayInNamedVaults: an administrator cannot move rows under a locked hold to a vault that the hold does
// not name.
func TestHeldRowsStayInNamedVaults(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := newArchivingNode(t, f, "hot for 1 year, then vault tape")
		r.AddVault("mine")
		hold := wire.SetHold{Name: "tax", Table: "t", For: 30 * 24 * time.Hour, Locked: true}
		h, err := rpc.Call(t.Context(), r.Client, wire.ActionSetHold, hold)
		if err != nil || !slices.Equal(h.Vaults, []string{"tape"}) {
			t.Fatalf("%+v, %v; want a hold that names the vault of its archived rows", h, err)
		}
		hold.Vaults = []string{"mine"}
		if _, err := rpc.Call(t.Context(), r.Client, wire.ActionSetHold, hold); !fault.IsCode(err, fault.Held) {
			t.Errorf("adding a vault to a locked hold: %v; want HELD", err)
		}

		alterOptions(r, wire.TableOptions{StoragePolicy: "hot for 1 year, then vault mine"})
		r.Query("INSERT INTO t VALUES (4, DATE '2000-01-01')")
		for range 3 {
			r.Archiver.Step(t.Context())
		}
		list, err := r.Client.Tiers(t.Context(), "t")
		isExplained := func(p wire.TierPlace) bool {
			return p.Tier == p.Target && strings.Contains(p.Reason, `hold "tax"`)
		}
		if err != nil || archivedRows(r) != 3 || !slices.ContainsFunc(list.Places, isExplained) {
			t.Errorf("%+v, %v; want the new row on the disks because of the hold", list.Places, err)
		}
		err = rpc.Do(t.Context(), r.Client, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"})
		if !fault.IsCode(err, fault.Held) {
			t.Errorf("removing the vault of held rows: %v; want HELD", err)
		}

		alterOptions(r, wire.TableOptions{StoragePolicy: "hot for 1 year, then vault tape"})
		untilArchived(r, 4)
	})
}

// TestLostVault: restored rows are copied again before they leave the disks, if their vault was removed meanwhile. No
// other vault gets its name while versions refer to it.
func TestLostVault(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := newArchivingNode(t, f, "hot for 1 year, then vault tape")
		err := rpc.Do(t.Context(), r.Client, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"})
		if err == nil || !strings.Contains(err.Error(), "tarn tier set t") {
			t.Errorf("removing the vault of a policy: %v; want the command that changes the policy", err)
		}
		_, err = rpc.Call(t.Context(), r.Client, wire.ActionRestoreRows, wire.RestoreRows{
			Table: "t",
			For:   time.Hour,
			Wait:  true,
		})
		if err != nil {
			t.Fatal(err)
		}
		list, err := r.Client.Tiers(t.Context(), "t")
		if err != nil || len(list.Places) != 1 || list.Places[0].Tier != list.Places[0].Target ||
			!strings.Contains(list.Places[0].Reason, "restored until") {
			t.Errorf("%+v, %v; want restored rows that stay", list.Places, err)
		}

		alterOptions(r, wire.TableOptions{StoragePolicy: wire.Auto})
		if err := rpc.Do(t.Context(), r.Client, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"}); err != nil {
			t.Fatal(err)
		}
		_, err = rpc.Call(t.Context(), r.Client, wire.ActionAddVault, wire.AddVault{
			Name:    "tape",
			Place:   t.TempDir(),
			Durable: true,
		})
		if !fault.IsCode(err, fault.Conflict) {
			t.Errorf("another vault with the name of one that old versions need: %v; want CONFLICT", err)
		}
		r.AddVault("other")
		alterOptions(r, wire.TableOptions{StoragePolicy: "hot for 1 year, then vault other"})
		f.Passed.Add(int64(24 * time.Hour))
		untilArchived(r, 3)
		if got := answerWith(r, wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[6]" {
			t.Errorf("from the new vault: %s; want [6]", got)
		}
	})
}

// TestVaultsAreNotMistaken: a vault may move, but no other directory is taken for it, and it does not count twice.
func TestVaultsAreNotMistaken(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := newArchivingNode(t, &testnode.FakeClock{}, "hot for 1 year, then vault tape")
		place := r.Engine.Catalog.View().Vaults.All()[0].Place
		link := filepath.Join(t.TempDir(), "link")
		if err := os.Symlink(place, link); err != nil {
			t.Fatal(err)
		}
		_, err := rpc.Call(t.Context(), r.Client, wire.ActionAddVault, wire.AddVault{Name: "second", Place: link})
		if !fault.IsCode(err, fault.Conflict) {
			t.Errorf("a link to a vault as another one: %v; want CONFLICT", err)
		}

		moved := filepath.Join(t.TempDir(), "moved")
		if err := os.Rename(place, moved); err != nil {
			t.Fatal(err)
		}
		if err := os.CopyFS(place, os.DirFS(r.AddVault("other"))); err != nil {
			t.Fatal(err)
		}
		_, err = rpc.Call(t.Context(), r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: "tape"})
		if !fault.IsCode(err, fault.Unavailable) || !strings.Contains(err.Error(), "right disk") {
			t.Errorf("another disk in the place of a vault: %v; want UNAVAILABLE", err)
		}
		_, err = rpc.Call(t.Context(), r.Client, wire.ActionAddVault, wire.AddVault{
			Name:    "tape",
			Place:   moved,
			Durable: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := answerWith(r, wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[6]" {
			t.Errorf("after the vault has moved: %s; want [6]", got)
		}
	})
}

// TestVaultIsReplaced: archived rows are copied to a vault that the policy names later, and then the old one can go.
func TestVaultIsReplaced(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := newArchivingNode(t, &testnode.FakeClock{}, "hot for 1 year, then vault tape")
		r.AddVault("next")
		alterOptions(r, wire.TableOptions{StoragePolicy: "hot for 1 year, then vault next"})
		r.Until("the rows to be in the next vault", func(*catalog.State) bool {
			r.Archiver.Step(t.Context())
			return rpc.Do(t.Context(), r.Client, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"}) == nil
		})
		if got := answerWith(r, wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[6]" {
			t.Errorf("from the next vault: %s; want [6]", got)
		}
	})
}

// TestVaultForgets: a vault that has lost the files of restored rows gets them again.
func TestVaultForgets(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := newArchivingNode(t, f, "hot for 1 year, then vault tape")
		_, err := rpc.Call(t.Context(), r.Client, wire.ActionRestoreRows, wire.RestoreRows{
			Table: "t",
			For:   time.Hour,
			Wait:  true,
		})
		if err != nil {
			t.Fatal(err)
		}
		view := r.Engine.Catalog.View()
		damageVolume(r, view.Vaults.All()[0].Place)
		f.Passed.Add(int64(24 * time.Hour))
		untilArchived(r, 3)
		if got := answerWith(r, wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[6]" {
			t.Errorf("after the vault was damaged: %s; want [6]", got)
		}
	})
}

// TestArchivedRowsElsewhere: a second site reads archived rows from the same vaults, before and after it takes over.
func TestArchivedRowsElsewhere(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := newArchivingNode(t, f, "hot for 1 year, then vault tape")
		site := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
		site.AddDisks(1)
		site.Start()
		backups := t.TempDir()
		follow := func(want string) {
			t.Helper()
			f.Passed.Add(int64(time.Second))
			_, err := rpc.Call(
				t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: backups, New: true},
			)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := site.Follow(backups); err != nil {
				t.Fatal(err)
			}
			if got := answerWith(site, wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != want {
				t.Errorf("the second site has %s; want %s", got, want)
			}
		}
		follow("[6]")
		r.Query("INSERT INTO t VALUES (10, DATE '2020-01-01')")
		follow("[16]")
		_, err := rpc.Call(t.Context(), r.Client, wire.ActionSetHold, wire.SetHold{Name: "case", Table: "t"})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.Client.SQL(t.Context(), "DELETE FROM t WHERE id = 1"); !fault.IsCode(err, fault.Held) {
			t.Errorf("deleting a held, archived row: %v; want HELD, because a restore would not help", err)
		}
		follow("[16]")
		if _, err := rpc.Call(t.Context(), site.Client, wire.ActionPromote, wire.Promote{}); err != nil {
			t.Fatal(err)
		}
		site.AddVault("own") // because the other one belongs to the first cluster
		_, err = rpc.Call(t.Context(), site.Client, wire.ActionSetHold, wire.SetHold{
			Name:   "case",
			Table:  "t",
			Vaults: []string{"own"},
		})
		if err != nil {
			t.Fatal(err)
		}
		alterOptions(site, wire.TableOptions{StoragePolicy: "hot for 1 year, then vault own"})
		f.Passed.Add(int64(30 * 24 * time.Hour))
		untilArchived(site, 4)
		if got := answerWith(site, wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[16]" {
			t.Errorf("after the promotion: %s; want [16]", got)
		}
	})
}

// TestArchiveOutlivesPrune: rows that a backup has copied before they were archived stay when the backup is pruned,
// because one in another vault may need them.
func TestArchiveOutlivesPrune(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
		r.AddDisks(2)
		r.Start()
		r.AddVault("tape")
		r.Query("CREATE TABLE t (id BIGINT, at DATE)")
		r.Query(fmt.Sprintf("INSERT INTO t VALUES (1, DATE '%s'), (2, DATE '%[1]s')",
			r.Clock.Now().UTC().Format(time.DateOnly)))
		_, err := rpc.Call(t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: "tape"})
		if err != nil {
			t.Fatal(err)
		}
		alterOptions(r, wire.TableOptions{StoragePolicy: "hot for 1 year, then vault tape"})
		passTime(r, f, 10*365*24*time.Hour)
		untilArchived(r, 2)
		other := t.TempDir()
		_, err = rpc.Call(t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: other, New: true})
		if err != nil {
			t.Fatal(err)
		}

		r.Query("DROP TABLE t")
		f.Passed.Add(int64(30 * 24 * time.Hour))
		r.Until("the dropped table to be deleted", func(s *catalog.State) bool {
			return !new(catalog.PurgeDropped).IsDue(s)
		})
		_, err = rpc.Call(t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: "tape"})
		if err != nil {
			t.Fatal(err)
		}
		_, err = rpc.Call(t.Context(), r.Client, wire.ActionPruneBackups, wire.PruneBackups{
			Vault: "tape",
			Keep:  time.Hour,
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.Restore(wire.RestoreBackup{Vault: other}); err != nil {
			t.Fatal(err)
		}
		if got := answerWith(r, wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[3]" {
			t.Errorf("after a prune: %s; want [3]", got)
		}
	})
}

// TestArchivedClones: archived rows come back in each table that has them, and a table does not go back to rows in a
// vault that is gone.
func TestArchivedClones(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := newArchivingNode(t, f, "hot for 1 year, then vault tape")
		archived := int64(r.Table().Version)
		if _, err := r.Client.CloneTable(t.Context(), "t", "trial", expr.At{}); err != nil {
			t.Fatal(err)
		}
		if got := answerWith(r, wire.ArchivedRestore, "SELECT sum(id) FROM trial"); got != "[6]" {
			t.Errorf("the clone has %s; want [6]", got)
		}
		if got := firstRow(r, "SELECT sum(id) FROM t"); got != "[6]" {
			t.Errorf("the table has %s; want [6]", got)
		}

		r.Query("DELETE FROM t WHERE id = 1")
		alterOptions(r, wire.TableOptions{StoragePolicy: wire.Auto})
		_, err := r.Client.AlterTable(t.Context(), wire.AlterTable{
			Name:    "trial",
			Options: &wire.TableOptions{StoragePolicy: wire.Auto},
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := rpc.Do(t.Context(), r.Client, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"}); err != nil {
			t.Fatal(err)
		}
		_, err = r.Client.RollbackTable(t.Context(), "t", expr.At{Version: archived})
		if !fault.IsCode(err, fault.Archived) {
			t.Errorf("rollback to rows in a vault that was removed: %v; want ARCHIVED", err)
		}
	})
}

func TestLostArchiveIsReported(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := newArchivingNode(t, &testnode.FakeClock{}, "hot for 1 year, then vault tape")
		isReported := func() bool {
			testnode.Call(t, r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: "tape"})
			problems := kit.Must(r.Client.Status(t.Context())).Health.Problems
			return strings.Contains(fmt.Sprint(problems), "archive_damaged")
		}
		kit.WantEqual(t, "while it is intact", isReported(), false)
		damageVolume(r, kit.Must(r.Engine.Catalog.View().Vaults.Named("tape")).Place)
		kit.WantEqual(t, "after the damage", isReported(), true)
		list := kit.Must(r.Archiver.List(t.Context(), struct{}{}))
		kit.WantEqual(t, "the vault's problem", list.Vaults[0].Problem, "it has lost 1 archived file")
		r.Query("DROP TABLE t")
		kit.WantEqual(t, "without its table", isReported(), false)
	})
}
