package daemon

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

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/tiering/vault/s3test"
)

// TestArchive: the retail data, ten years later. Old rows are in vaults only; a query says so, and gets the old answer after a restore.
func TestArchive(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	r := &testNode{t: t, dir: t.TempDir(), merge: 64 << 10, clock: f.config()}
	r.addDisks(2)
	r.start()
	r.node.archiver.Wake() // it has nothing to do yet

	now := r.node.clock.Now().UTC()
	day := func(days int) string { return now.AddDate(0, 0, days).Format(time.DateOnly) }
	r.query("CREATE TABLE t (id BIGINT, at DATE, note VARCHAR) WITH (partition_by = 'year(at)')")
	for i := range 6 {
		r.query(fmt.Sprintf("INSERT INTO t VALUES (%d, DATE '%s', 'old'), (%d, DATE '%s', 'new')", i, day(-i), 100+i, day(3600-i)))
	}
	r.query("DELETE FROM t WHERE id = 3")
	const all = "SELECT count(*), sum(id), min(note) FROM t"
	before := r.count(all)

	places := map[string]string{}
	for _, name := range []string{"tape", "shelf"} {
		places[name] = filepath.Join(t.TempDir(), name)
		if _, err := client.Call(t.Context(), r.c, wire.ActionAddVault, wire.AddVault{Name: name, Place: places[name]}); !fault.IsCode(err, fault.Unavailable) {
			t.Errorf("a directory that does not exist: %v", err)
		}
		if err := os.Mkdir(places[name], 0o700); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Call(t.Context(), r.c, wire.ActionAddVault, wire.AddVault{Name: name, Place: places[name], Encrypt: name == "tape"}); err != nil {
			t.Fatal(err)
		}
	}
	for policy, want := range map[string]string{
		"hot for 30 days, then vault tape":           "only copy",
		"hot for 30 days, then vault tape and cloud": "cloud",
	} {
		_, err := r.c.AlterTable(t.Context(), wire.AlterTable{Name: "t", Options: &wire.TableOptions{StoragePolicy: policy}})
		if !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", policy, err)
		}
	}
	r.alter(wire.TableOptions{StoragePolicy: "hot for 1 year, then vault tape and shelf; delete after 20 years"})

	f.passed.Store(int64(3650 * 24 * time.Hour))
	offline := places["shelf"] + "-gone"
	if err := os.Rename(places["shelf"], offline); err != nil {
		t.Fatal(err)
	}
	r.node.archiver.Step(t.Context())
	if got := r.count(all); got != before {
		t.Errorf("with one vault offline: %s; want %s from the disks", got, before)
	}
	list, err := r.c.Tiers(t.Context(), "t")
	if err != nil || !strings.Contains(fmt.Sprint(list), "vault shelf waits: it is not connected") {
		t.Errorf("where the rows belong: %+v, %v; want the vault that is offline", list, err)
	}
	if err := os.Rename(offline, places["shelf"]); err != nil {
		t.Fatal(err)
	}
	r.untilArchived(5)

	r.damageVolume(places["shelf"])
	for _, want := range []int{1, 0} { // the first call repairs
		report, err := client.Call(t.Context(), r.c, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: "shelf"})
		if err != nil || len(report.Problems) != want || want == 1 && !strings.Contains(report.Problems[0], "copied again from vault tape") {
			t.Errorf("verifying a vault: %+v, %v; want %d problems", report, err, want)
		}
	}

	r.checkBurntBuilding(places, all, before)
	_, err = r.c.SQL(t.Context(), all)
	if !fault.IsCode(err, fault.Archived) || !strings.Contains(err.Error(), "at_year=") || !strings.Contains(err.Error(), "tarn tier restore t") {
		t.Errorf("a query for archived rows: %v; want ARCHIVED with the partition and the command", err)
	}
	if got := r.count("SELECT count(*) FROM t WHERE note = 'new' AND at > DATE '" + day(3000) + "'"); got != "[6]" {
		t.Errorf("new rows: %s; want 6", got)
	}
	for _, change := range []string{"DELETE FROM t WHERE id = 4", "UPDATE t SET note = 'x' WHERE id < 3"} {
		for _, mode := range []string{wire.ArchivedFail, wire.ArchivedSkip} {
			if _, err := r.c.SQL(r.archivedContext(mode), change); !fault.IsCode(err, fault.Archived) {
				t.Errorf("%s with archived rows %s: %v; want ARCHIVED", change, mode, err)
			}
		}
	}
	if got := r.answerWith(wire.ArchivedSkip, all); got != "[6 615 new]" {
		t.Errorf("without archived rows: %s", got)
	}
	if err := client.Do(t.Context(), r.c, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"}); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("removing a vault with rows: %v", err)
	}
	if got := r.answerWith(wire.ArchivedRestore, all); got != before {
		t.Errorf("restored: %s; want %s", got, before)
	}

	r.stop()
	r.start()
	if got := r.count(all); got != before {
		t.Errorf("after a restart: %s; want %s", got, before)
	}
	f.passed.Store(int64(3670 * 24 * time.Hour))
	r.untilArchived(5)
	done, err := client.Call(t.Context(), r.c, wire.ActionRestoreRows, wire.RestoreRows{Table: "t", For: time.Hour, Wait: true})
	if err != nil || done.Rows != 5 || done.Pending != 0 {
		t.Errorf("%+v, %v; want 5 rows", done, err)
	}
	r.query("DELETE FROM t WHERE id = 5")
	f.passed.Store(int64(3680 * 24 * time.Hour))
	r.untilArchived(4)
	if got := r.answerWith(wire.ArchivedRestore, "SELECT count(*), sum(id) FROM t WHERE id < 100"); got != "[4 7]" {
		t.Errorf("after a row was deleted between two archives: %s; want 4 rows", got)
	}

	f.passed.Store(int64(21 * 365 * 24 * time.Hour))
	r.node.deleteOldRows(t.Context())
	r.until("old rows to be deleted", func(*catalog.State) bool {
		r.node.archiver.Step(t.Context())
		return r.answerWith(wire.ArchivedSkip, "SELECT count(*) FROM t WHERE id < 100") == "[0]" && r.archivedRows() < 8
	})
}

// checkBurntBuilding restores a backup of a table with archived rows in a new cluster, which then reads them from the old vaults.
func (r *testNode) checkBurntBuilding(places map[string]string, query, want string) {
	r.t.Helper()
	backups := r.t.TempDir()
	if _, err := client.Call(r.t.Context(), r.c, wire.ActionCreateBackup, wire.CreateBackup{Vault: backups, New: true}); err != nil {
		r.t.Fatal(err)
	}
	other := newTestNode(r.t, 1)
	if _, err := other.restore(wire.RestoreBackup{Vault: backups}); err != nil {
		r.t.Fatal(err)
	}
	if got := other.answerWith(wire.ArchivedRestore, query); got != want {
		r.t.Errorf("in a new cluster: %s; want %s", got, want)
	}
	for name, add := range map[string]wire.AddVault{
		"an encrypted vault without its key": {Name: "x", Place: places["tape"]},
		"a key for a plain vault":            {Name: "x", Place: places["shelf"], Encrypt: true},
	} {
		if _, err := client.Call(r.t.Context(), newTestNode(r.t, 1).c, wire.ActionAddVault, add); !fault.IsCode(err, fault.InvalidArgument) {
			r.t.Errorf("%s: %v; want INVALID_ARGUMENT", name, err)
		}
	}
	if _, err := client.Call(r.t.Context(), r.c, wire.ActionAddVault, wire.AddVault{Name: "second", Place: places["shelf"] + "/"}); !fault.IsCode(err, fault.Conflict) {
		r.t.Errorf("one place with two names: %v; want CONFLICT", err)
	}
}

// damageVolume flips a bit of a segment in a vault.
func (r *testNode) damageVolume(place string) {
	r.t.Helper()
	volumes, err := filepath.Glob(filepath.Join(place, "volumes", "*.tar"))
	if err != nil || len(volumes) == 0 {
		r.t.Fatalf("%v, %v; want a volume", volumes, err)
	}
	text, err := os.ReadFile(volumes[0])
	if err != nil {
		r.t.Fatal(err)
	}
	text[strings.Index(string(text), "TARN\x01")+70] ^= 1
	if err := os.WriteFile(volumes[0], text, 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// untilArchived waits until so many rows are in vaults only.
func (r *testNode) untilArchived(rows int64) {
	r.t.Helper()
	r.until("rows to be archived", func(*catalog.State) bool {
		r.node.archiver.Step(r.t.Context())
		return r.archivedRows() == rows
	})
}

func (r *testNode) archivedRows() (rows int64) {
	view := r.node.engine.Catalog.View()
	for _, t := range view.Tables() {
		for _, seg := range t.Segments() {
			if seg.IsArchived() {
				rows += seg.LiveRows()
			}
		}
	}
	return rows
}

func (r *testNode) archivedContext(mode string) context.Context {
	ctx, err := client.WithArchived(r.t.Context(), mode)
	if err != nil {
		r.t.Fatal(err)
	}
	return ctx
}

func (r *testNode) answerWith(mode, query string) string {
	r.t.Helper()
	res, err := r.c.SQL(r.archivedContext(mode), query)
	if err != nil {
		r.t.Fatal(err)
	}
	var rows []string
	for b, err := range res.Batches() {
		if err != nil {
			r.t.Fatal(err)
		}
		for i := range int(b.NumRows()) {
			var cells []string
			for _, c := range b.Columns() {
				cells = append(cells, c.ValueStr(i))
			}
			rows = append(rows, fmt.Sprint(cells))
		}
	}
	return strings.Join(rows, "\n")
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

	f := &fakeClock{}
	r := &testNode{t: t, dir: t.TempDir(), clock: f.config()}
	r.addDisks(2)
	r.start()
	r.query("CREATE TABLE t (id BIGINT, at DATE)")
	today := r.node.clock.Now().UTC().Format(time.DateOnly)
	r.query(fmt.Sprintf("INSERT INTO t VALUES (1, DATE '%s'), (2, DATE '%[1]s')", today))
	const all = "SELECT count(*), sum(id) FROM t"
	before := r.count(all)
	place := server.Address("lake")
	added, err := client.Call(t.Context(), r.c, wire.ActionAddVault, wire.AddVault{Name: "cloud", Place: place, Encrypt: true, Durable: true})
	if err != nil || added.Key == "" {
		t.Fatalf("%+v, %v; want a key", added, err)
	}
	if _, err := client.Call(t.Context(), r.c, wire.ActionCreateBackup, wire.CreateBackup{Vault: "cloud"}); err != nil {
		t.Fatal(err)
	}

	r.alter(wire.TableOptions{StoragePolicy: "hot for 30 days, then vault cloud"})
	f.passed.Store(int64(400 * 24 * time.Hour))
	r.untilArchived(2)
	if got := r.answerWith(wire.ArchivedRestore, all); got != before {
		t.Errorf("restored: %s; want %s", got, before)
	}

	site := newTestNode(t, 1)
	if _, err := client.Call(t.Context(), site.c, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: place}); err == nil || !strings.Contains(err.Error(), "encrypted") {
		t.Errorf("without the key: %v", err)
	}
	if old, err := client.Call(t.Context(), site.c, wire.ActionAddVault, wire.AddVault{Name: "old", Place: place, Key: added.Key}); err != nil || !old.Foreign {
		t.Errorf("the vault of another cluster: %+v, %v; want one to read", old, err)
	}
	if _, err := site.restore(wire.RestoreBackup{Vault: "old"}); err != nil {
		t.Fatal(err)
	}
	if got := site.count(all); got != before {
		t.Errorf("after the building burnt down: %s; want %s", got, before)
	}
	if _, err := client.Call(t.Context(), site.c, wire.ActionCreateBackup, wire.CreateBackup{Vault: "old"}); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a backup to the vault of another cluster: %v; want CONFLICT", err)
	}
}

// newArchivingNode returns a node with the rows 1 to 3 in vault tape, without the deleted ones. They were new ten years ago.
func newArchivingNode(t *testing.T, f *fakeClock, policy string, deleted ...int) *testNode {
	t.Helper()
	r := &testNode{t: t, dir: t.TempDir(), clock: f.config()}
	r.addDisks(2)
	r.start()
	r.archiveRows(f, policy, deleted...)
	return r
}

// archiveRows creates the table t with the ids 1 to 3, and waits until its rows are in the new vault "tape".
func (r *testNode) archiveRows(f *fakeClock, policy string, deleted ...int) {
	r.t.Helper()
	r.addVault("tape")
	r.query("CREATE TABLE t (id BIGINT, at DATE)")
	today := r.node.clock.Now().UTC().Format(time.DateOnly)
	r.query(fmt.Sprintf("INSERT INTO t VALUES (1, DATE '%s'), (2, DATE '%[1]s'), (3, DATE '%[1]s')", today))
	for _, id := range deleted {
		r.query(fmt.Sprint("DELETE FROM t WHERE id = ", id))
	}
	r.alter(wire.TableOptions{StoragePolicy: policy})
	f.passed.Store(int64(10 * 365 * 24 * time.Hour))
	r.untilArchived(int64(3 - len(deleted)))
}

// addVault adds a durable vault in a new directory, and returns that.
func (r *testNode) addVault(name string) (place string) {
	r.t.Helper()
	place = r.t.TempDir()
	if _, err := client.Call(r.t.Context(), r.c, wire.ActionAddVault, wire.AddVault{Name: name, Place: place, Durable: true}); err != nil {
		r.t.Fatal(err)
	}
	return place
}

// TestHeldArchivedVersion: the archived rows of a held version can be read in a clone after the storage policy has deleted them.
func TestHeldArchivedVersion(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	r := newArchivingNode(t, f, "hot for 1 year, then vault tape; delete after 20 years")
	held := int64(r.table().Version)
	if _, err := client.Call(t.Context(), r.c, wire.ActionSetHold, wire.SetHold{Name: "case", Table: "t", Version: held}); err != nil {
		t.Fatal(err)
	}
	f.passed.Store(int64(21 * 365 * 24 * time.Hour))
	r.node.archiver.Step(t.Context())
	if got := r.count("SELECT count(*) FROM t"); got != "[0]" {
		t.Fatalf("after 21 years: %s; want no rows", got)
	}
	r.alter(wire.TableOptions{StoragePolicy: wire.Auto})
	if err := client.Do(t.Context(), r.c, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"}); !fault.IsCode(err, fault.Held) {
		t.Errorf("removing a vault with rows of a held version: %v; want HELD", err)
	}
	r.alter(wire.TableOptions{StoragePolicy: "hot for 1 year, then vault tape; delete after 20 years"})

	old := fmt.Sprintf("SELECT sum(id) FROM t AS OF VERSION %d", held)
	clone := fmt.Sprintf("t_%d", held)
	for _, mode := range []string{wire.ArchivedFail, wire.ArchivedRestore} {
		_, err := r.c.SQL(r.archivedContext(mode), old)
		if !fault.IsCode(err, fault.Archived) || !strings.Contains(err.Error(), "tarn table clone t "+clone) {
			t.Errorf("with %s: %v; want the command that clones the version", mode, err)
		}
	}
	if _, err := r.c.CloneTable(t.Context(), "t", clone, expr.At{Version: held}); err != nil {
		t.Fatal(err)
	}
	r.node.deleteOldRows(t.Context())
	r.node.archiver.Step(t.Context())
	if got := r.answerWith(wire.ArchivedRestore, "SELECT sum(id) FROM "+clone); got != "[6]" {
		t.Errorf("the clone has %s; want [6]", got)
	}
}

// TestHeldRowsStayInNamedVaults: an administrator cannot move rows under a locked hold to a vault that the hold does not name.
func TestHeldRowsStayInNamedVaults(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	r := newArchivingNode(t, f, "hot for 1 year, then vault tape")
	r.addVault("mine")
	hold := wire.SetHold{Name: "tax", Table: "t", For: 30 * 24 * time.Hour, Locked: true}
	if h, err := client.Call(t.Context(), r.c, wire.ActionSetHold, hold); err != nil || !slices.Equal(h.Vaults, []string{"tape"}) {
		t.Fatalf("%+v, %v; want a hold that names the vault of its archived rows", h, err)
	}
	hold.Vaults = []string{"mine"}
	if _, err := client.Call(t.Context(), r.c, wire.ActionSetHold, hold); !fault.IsCode(err, fault.Held) {
		t.Errorf("adding a vault to a locked hold: %v; want HELD", err)
	}

	r.alter(wire.TableOptions{StoragePolicy: "hot for 1 year, then vault mine"})
	r.query("INSERT INTO t VALUES (4, DATE '2000-01-01')")
	for range 3 {
		r.node.archiver.Step(t.Context())
	}
	list, err := r.c.Tiers(t.Context(), "t")
	isExplained := func(p wire.TierPlace) bool { return p.Tier == p.Target && strings.Contains(p.Reason, `hold "tax"`) }
	if err != nil || r.archivedRows() != 3 || !slices.ContainsFunc(list.Places, isExplained) {
		t.Errorf("%+v, %v; want the new row on the disks because of the hold", list.Places, err)
	}
	if err := client.Do(t.Context(), r.c, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"}); !fault.IsCode(err, fault.Held) {
		t.Errorf("removing the vault of held rows: %v; want HELD", err)
	}

	r.alter(wire.TableOptions{StoragePolicy: "hot for 1 year, then vault tape"})
	r.untilArchived(4)
}

// TestLostVault: restored rows are copied again before they leave the disks, if their vault was removed meanwhile. No other vault gets
// its name while versions refer to it.
func TestLostVault(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	r := newArchivingNode(t, f, "hot for 1 year, then vault tape")
	if err := client.Do(t.Context(), r.c, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"}); err == nil || !strings.Contains(err.Error(), "tarn tier set t") {
		t.Errorf("removing the vault of a policy: %v; want the command that changes the policy", err)
	}
	if _, err := client.Call(t.Context(), r.c, wire.ActionRestoreRows, wire.RestoreRows{Table: "t", For: time.Hour, Wait: true}); err != nil {
		t.Fatal(err)
	}
	list, err := r.c.Tiers(t.Context(), "t")
	if err != nil || len(list.Places) != 1 || list.Places[0].Tier != list.Places[0].Target || !strings.Contains(list.Places[0].Reason, "restored until") {
		t.Errorf("%+v, %v; want restored rows that stay", list.Places, err)
	}

	r.alter(wire.TableOptions{StoragePolicy: wire.Auto})
	if err := client.Do(t.Context(), r.c, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"}); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Call(t.Context(), r.c, wire.ActionAddVault, wire.AddVault{Name: "tape", Place: t.TempDir(), Durable: true}); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("another vault with the name of one that old versions need: %v; want CONFLICT", err)
	}
	r.addVault("other")
	r.alter(wire.TableOptions{StoragePolicy: "hot for 1 year, then vault other"})
	f.passed.Add(int64(24 * time.Hour))
	r.untilArchived(3)
	if got := r.answerWith(wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[6]" {
		t.Errorf("from the new vault: %s; want [6]", got)
	}
}

// TestVaultsAreNotMistaken: a vault may move, but no other directory is taken for it, and it does not count twice.
func TestVaultsAreNotMistaken(t *testing.T) {
	t.Parallel()
	r := newArchivingNode(t, &fakeClock{}, "hot for 1 year, then vault tape")
	place := r.node.engine.Catalog.View().Vaults.All()[0].Place
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(place, link); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Call(t.Context(), r.c, wire.ActionAddVault, wire.AddVault{Name: "second", Place: link}); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a link to a vault as another one: %v; want CONFLICT", err)
	}

	moved := filepath.Join(t.TempDir(), "moved")
	if err := os.Rename(place, moved); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(place, os.DirFS(r.addVault("other"))); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Call(t.Context(), r.c, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: "tape"}); !fault.IsCode(err, fault.Unavailable) || !strings.Contains(err.Error(), "right disk") {
		t.Errorf("another disk in the place of a vault: %v; want UNAVAILABLE", err)
	}
	if _, err := client.Call(t.Context(), r.c, wire.ActionAddVault, wire.AddVault{Name: "tape", Place: moved, Durable: true}); err != nil {
		t.Fatal(err)
	}
	if got := r.answerWith(wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[6]" {
		t.Errorf("after the vault has moved: %s; want [6]", got)
	}
}

// TestVaultIsReplaced: archived rows are copied to a vault that the policy names later, and then the old one can go.
func TestVaultIsReplaced(t *testing.T) {
	t.Parallel()
	r := newArchivingNode(t, &fakeClock{}, "hot for 1 year, then vault tape")
	r.addVault("next")
	r.alter(wire.TableOptions{StoragePolicy: "hot for 1 year, then vault next"})
	r.until("the rows to be in the next vault", func(*catalog.State) bool {
		r.node.archiver.Step(t.Context())
		return client.Do(t.Context(), r.c, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"}) == nil
	})
	if got := r.answerWith(wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[6]" {
		t.Errorf("from the next vault: %s; want [6]", got)
	}
}

// TestVaultForgets: a vault that has lost the files of restored rows gets them again.
func TestVaultForgets(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	r := newArchivingNode(t, f, "hot for 1 year, then vault tape")
	if _, err := client.Call(t.Context(), r.c, wire.ActionRestoreRows, wire.RestoreRows{Table: "t", For: time.Hour, Wait: true}); err != nil {
		t.Fatal(err)
	}
	view := r.node.engine.Catalog.View()
	r.damageVolume(view.Vaults.All()[0].Place)
	f.passed.Add(int64(24 * time.Hour))
	r.untilArchived(3)
	if got := r.answerWith(wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[6]" {
		t.Errorf("after the vault was damaged: %s; want [6]", got)
	}
}

// TestArchivedRowsElsewhere: a second site reads archived rows from the same vaults, before and after it takes over.
func TestArchivedRowsElsewhere(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	r := newArchivingNode(t, f, "hot for 1 year, then vault tape")
	site := &testNode{t: t, dir: t.TempDir(), clock: f.config()}
	site.addDisks(1)
	site.start()
	backups := t.TempDir()
	follow := func(want string) {
		t.Helper()
		f.passed.Add(int64(time.Second))
		if _, err := client.Call(t.Context(), r.c, wire.ActionCreateBackup, wire.CreateBackup{Vault: backups, New: true}); err != nil {
			t.Fatal(err)
		}
		if _, err := site.follow(backups); err != nil {
			t.Fatal(err)
		}
		if got := site.answerWith(wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != want {
			t.Errorf("the second site has %s; want %s", got, want)
		}
	}
	follow("[6]")
	r.query("INSERT INTO t VALUES (10, DATE '2020-01-01')")
	follow("[16]")
	if _, err := client.Call(t.Context(), r.c, wire.ActionSetHold, wire.SetHold{Name: "case", Table: "t"}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.c.SQL(t.Context(), "DELETE FROM t WHERE id = 1"); !fault.IsCode(err, fault.Held) {
		t.Errorf("deleting a held, archived row: %v; want HELD, because a restore would not help", err)
	}
	follow("[16]")
	if _, err := client.Call(t.Context(), site.c, wire.ActionPromote, wire.Promote{}); err != nil {
		t.Fatal(err)
	}
	site.addVault("own") // because the other one belongs to the first cluster
	if _, err := client.Call(t.Context(), site.c, wire.ActionSetHold, wire.SetHold{Name: "case", Table: "t", Vaults: []string{"own"}}); err != nil {
		t.Fatal(err)
	}
	site.alter(wire.TableOptions{StoragePolicy: "hot for 1 year, then vault own"})
	f.passed.Add(int64(30 * 24 * time.Hour))
	site.untilArchived(4)
	if got := site.answerWith(wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[16]" {
		t.Errorf("after the promotion: %s; want [16]", got)
	}
}

// TestArchiveOutlivesPrune: rows that a backup has copied before they were archived stay when the backup is pruned, because one in another
// vault may need them.
func TestArchiveOutlivesPrune(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	r := &testNode{t: t, dir: t.TempDir(), clock: f.config()}
	r.addDisks(2)
	r.start()
	r.addVault("tape")
	r.query("CREATE TABLE t (id BIGINT, at DATE)")
	r.query(fmt.Sprintf("INSERT INTO t VALUES (1, DATE '%s'), (2, DATE '%[1]s')", r.node.clock.Now().UTC().Format(time.DateOnly)))
	if _, err := client.Call(t.Context(), r.c, wire.ActionCreateBackup, wire.CreateBackup{Vault: "tape"}); err != nil {
		t.Fatal(err)
	}
	r.alter(wire.TableOptions{StoragePolicy: "hot for 1 year, then vault tape"})
	f.passed.Store(int64(10 * 365 * 24 * time.Hour))
	r.untilArchived(2)
	other := t.TempDir()
	if _, err := client.Call(t.Context(), r.c, wire.ActionCreateBackup, wire.CreateBackup{Vault: other, New: true}); err != nil {
		t.Fatal(err)
	}

	r.query("DROP TABLE t")
	f.passed.Add(int64(30 * 24 * time.Hour))
	r.until("the dropped table to be deleted", func(s *catalog.State) bool { return !s.TableStore.HasPurgeable() })
	if _, err := client.Call(t.Context(), r.c, wire.ActionCreateBackup, wire.CreateBackup{Vault: "tape"}); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Call(t.Context(), r.c, wire.ActionPruneBackups, wire.PruneBackups{Vault: "tape", Keep: time.Hour}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.restore(wire.RestoreBackup{Vault: other}); err != nil {
		t.Fatal(err)
	}
	if got := r.answerWith(wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[3]" {
		t.Errorf("after a prune: %s; want [3]", got)
	}
}

// TestArchivedClones: archived rows come back in each table that has them, and a table does not go back to rows in a vault that is gone.
func TestArchivedClones(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	r := newArchivingNode(t, f, "hot for 1 year, then vault tape")
	archived := int64(r.table().Version)
	if _, err := r.c.CloneTable(t.Context(), "t", "trial", expr.At{}); err != nil {
		t.Fatal(err)
	}
	if got := r.answerWith(wire.ArchivedRestore, "SELECT sum(id) FROM trial"); got != "[6]" {
		t.Errorf("the clone has %s; want [6]", got)
	}
	if got := r.count("SELECT sum(id) FROM t"); got != "[6]" {
		t.Errorf("the table has %s; want [6]", got)
	}

	r.query("DELETE FROM t WHERE id = 1")
	r.alter(wire.TableOptions{StoragePolicy: wire.Auto})
	if _, err := r.c.AlterTable(t.Context(), wire.AlterTable{Name: "trial", Options: &wire.TableOptions{StoragePolicy: wire.Auto}}); err != nil {
		t.Fatal(err)
	}
	if err := client.Do(t.Context(), r.c, wire.ActionRemoveVault, wire.VaultName{Vault: "tape"}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.c.RollbackTable(t.Context(), "t", expr.At{Version: archived}); !fault.IsCode(err, fault.Archived) {
		t.Errorf("rollback to rows in a vault that was removed: %v; want ARCHIVED", err)
	}
}
