package node_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering/vault"
)

// backupQueries are answered in the same way by a table and by its restored copy. %s is the table.
var backupQueries = []string{
	"SELECT * FROM %s ORDER BY id",
	"SELECT country, count(*), sum(id), min(note) FROM %s GROUP BY country ORDER BY country",
	"SELECT id FROM %s WHERE note = 'n7'",
}

func answersOf(r *testnode.Node, table string) string {
	r.T.Helper()
	var all []string
	for _, q := range backupQueries {
		all = append(all, r.Query(fmt.Sprintf(q, table))...)
	}
	return strings.Join(all, "\n")
}

// TestBackup: tables with deleted rows, several schemas, a primary key and partitions come back as they were, in
// another cluster and beside the live ones. A second backup copies only what is new.
func TestBackup(t *testing.T) {
	t.Parallel()
	r := testnode.NewManual(t, daemon.Config{MergeTarget: 16 << 10})
	r.AddDisks(2)
	r.Start()
	vault := t.TempDir()
	r.Query("CREATE TABLE orders (id BIGINT, country VARCHAR, old INTEGER) WITH (partition_by = 'country')")
	for i := range 20 {
		r.Query(fmt.Sprintf("INSERT INTO orders VALUES (%d, 'DE', 1), (%d, 'a/b', 2), (%d, NULL, NULL)",
			i, 100+i, 200+i))
	}
	r.Query("ALTER TABLE orders DROP COLUMN old")
	r.Query("ALTER TABLE orders ADD COLUMN note VARCHAR")
	r.Query("INSERT INTO orders VALUES (300, 'FR', 'n7'), (301, 'FR', 'n8')")
	r.Query("DELETE FROM orders WHERE id IN (3, 103, 301)")
	r.Query("CREATE SCHEMA shop")
	r.Query("CREATE TABLE shop.keyed (id BIGINT PRIMARY KEY, country VARCHAR, note VARCHAR)")
	r.Query("INSERT INTO shop.keyed VALUES (1, 'DE', 'n7'), (2, 'FR', 'b')")
	r.Query("CREATE TABLE empty (id BIGINT, country VARCHAR, note VARCHAR)")
	before := map[string]string{}
	for _, table := range []string{"orders", "shop.keyed", "empty"} {
		before[table] = answersOf(r, table)
	}

	first, err := rpc.Call(
		t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true},
	)
	if err != nil {
		t.Fatal(err)
	}
	if first.Rows != 61 || len(first.Tables) != 3 || first.CopiedFiles < 4 {
		t.Errorf("the first backup is %+v; want 61 rows of 3 tables", first)
	}
	r.Query("INSERT INTO orders VALUES (400, 'IT', 'later')")
	r.Query("DELETE FROM shop.keyed")
	second, err := rpc.Call(
		t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true},
	)
	if err != nil || (second.CopiedFiles > first.CopiedFiles/2 && second.CopiedFiles > 4) {
		t.Errorf("the second backup copied %d files, %v; the first one %d", second.CopiedFiles, err, first.CopiedFiles)
	}
	report, err := rpc.Call(t.Context(), r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: vault})
	if err != nil || len(report.Problems) > 0 || report.Files < first.CopiedFiles {
		t.Errorf("%+v, %v; want intact files", report, err)
	}

	_, err = rpc.Call(t.Context(), r.Client, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault})
	if !fault.IsCode(err, fault.TableExists) {
		t.Errorf("restoring over live tables: %v; want TABLE_EXISTS", err)
	}
	_, err = rpc.Call(t.Context(), r.Client, wire.ActionRestoreBackup, wire.RestoreBackup{
		Vault:  vault,
		Backup: first.Name,
		Table:  "orders",
		As:     "was",
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := answersOf(r, "was"); got != before["orders"] {
		t.Errorf("beside the live table:\n%s\nwant\n%s", got, before["orders"])
	}

	other := testnode.NewManual(t, daemon.Config{MergeTarget: 16 << 10})
	other.AddDisks(6)
	other.Start()
	done, err := rpc.Call(t.Context(), other.Client, wire.ActionRestoreBackup, wire.RestoreBackup{
		Vault:  vault,
		Backup: first.Name,
	})
	if err != nil || len(done.Tables) != 3 {
		t.Fatalf("%+v, %v", done, err)
	}
	again, err := rpc.Call(t.Context(), other.Client, wire.ActionRestoreBackup, wire.RestoreBackup{
		Vault:  vault,
		Backup: first.Name,
	})
	if err != nil || len(again.Tables) > 0 {
		t.Errorf("the same again: %+v, %v; want nothing to do", again, err)
	}
	for table, want := range before {
		if got := answersOf(other, table); got != want {
			t.Errorf("%s in another cluster:\n%s\nwant\n%s", table, got, want)
		}
	}
	_, err = rpc.Call(t.Context(), other.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})
	if !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a backup into the vault of another cluster: %v", err)
	}
	if _, err := other.Client.SQL(t.Context(), "INSERT INTO shop.keyed VALUES (1, 'DE', 'again')"); err == nil {
		t.Error("a restored table has forgotten its primary key")
	}
	other.Query("INSERT INTO orders VALUES (500, 'DE', 'new')")
	if got := firstRow(other, "SELECT count(*) FROM orders"); got != "[60]" {
		t.Errorf("after an insert the restored table has %s rows", got)
	}
	other.Stop()
	other.Start()
	if got := firstRow(other, "SELECT count(*) FROM orders"); got != "[60]" {
		t.Errorf("after a restart the restored table has %s rows", got)
	}
}

// TestDamagedVault: a flipped bit is found, and restoring the table fails without leaving anything.
func TestDamagedVault(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 2)
	omitAudit(r)
	makeTable(t, r.Client)
	appendRows(r, 0, 100)
	vault := t.TempDir()
	_, err := rpc.Call(t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})
	if err != nil {
		t.Fatal(err)
	}
	volumes, err := filepath.Glob(filepath.Join(vault, "volumes", "*.tar"))
	if err != nil || len(volumes) != 1 {
		t.Fatalf("%v, %v", volumes, err)
	}
	text, err := os.ReadFile(volumes[0])
	if err != nil {
		t.Fatal(err)
	}
	text[strings.Index(string(text), "TARN\x01")+70] ^= 1
	if err := os.WriteFile(volumes[0], text, 0o600); err != nil {
		t.Fatal(err)
	}

	report, err := rpc.Call(t.Context(), r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: vault})
	if err != nil || len(report.Problems) != 1 {
		t.Errorf("%+v, %v; want one problem", report, err)
	}
	_, err = rpc.Call(t.Context(), r.Client, wire.ActionRestoreBackup, wire.RestoreBackup{
		Vault: vault,
		Table: "t",
		As:    "again",
	})
	if !fault.IsCode(err, fault.Corrupt) {
		t.Errorf("%v; want CORRUPT", err)
	}
	_, err = rpc.Call(t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{
		Vault: filepath.Join(vault, "not", "mounted"),
		New:   true,
	})
	if !fault.IsCode(err, fault.Unavailable) {
		t.Errorf("a vault that is not there: %v", err)
	}
	checkRows(r, 100)

	text[strings.Index(string(text), "TARN\x01")+70] ^= 1
	if err := os.WriteFile(volumes[0], text, 0o600); err != nil {
		t.Fatal(err)
	}
	report, err = rpc.Call(t.Context(), r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: vault})
	if err != nil || len(report.Problems) != 0 {
		t.Errorf("after the file was repaired: %+v, %v; want no problem", report, err)
	}
}

// TestDeletedBackupIsReported removes the newest manifest, after which the vault itself is consistent.
func TestDeletedBackupIsReported(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	place := t.TempDir()
	problemsOf := func(place string) string {
		report := testnode.Call(t, r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: place})
		return strings.Join(report.Problems, "; ")
	}
	r.Query("CREATE TABLE t (x BIGINT)")
	first := r.BackUpTo(place)
	olderCopy := t.TempDir()
	kit.NoError(t, os.CopyFS(olderCopy, os.DirFS(place)))
	r.Query("INSERT INTO t VALUES (1)")
	last := r.BackUpTo(place)
	kit.WantEqual(t, "the problems of an older copy", problemsOf(olderCopy), "")
	kit.NoError(t, os.Remove(filepath.Join(olderCopy, "backups", first.Name+".json")))
	_, err := rpc.Call(t.Context(), r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: olderCopy})
	r.WantCode(err, fault.InvalidArgument) // it has no backup

	want := "the manifest of the last backup " + last.Name + " is missing"
	for _, name := range []string{last.Name, first.Name} {
		kit.NoError(t, os.Remove(filepath.Join(place, "backups", name+".json")))
		kit.WantEqual(t, "the problems without "+name, problemsOf(place), want)
	}

	r.BackUpTo(place)
	kit.WantEqual(t, "the problems after another backup", problemsOf(place), "")
}

// TestPruneBackups: old backups go, with the rows that only they have.
func TestPruneBackups(t *testing.T) {
	t.Parallel()
	f := &testnode.FakeClock{}
	r := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
	r.AddDisks(2)
	r.Start()
	makeTable(t, r.Client)
	vault := t.TempDir()
	for day := range 4 {
		f.Passed.Store(int64(day) * int64(24*time.Hour))
		r.Query("TRUNCATE t")
		appendRows(r, 0, 50*(day+1))
		_, err := rpc.Call(
			t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true},
		)
		if err != nil {
			t.Fatal(err)
		}
	}
	pruned, err := rpc.Call(t.Context(), r.Client, wire.ActionPruneBackups, wire.PruneBackups{
		Vault: vault,
		Keep:  30 * time.Hour,
	})
	if err != nil || len(pruned.Backups) != 2 || pruned.Volumes != 2 {
		t.Errorf("%+v, %v; want two backups and their volumes", pruned, err)
	}
	list, err := rpc.Call(t.Context(), r.Client, wire.ActionBackups, wire.VaultName{Vault: vault})
	if err != nil || len(list.Backups) != 2 || list.Backups[0].Rows != 200 || list.Backups[1].Rows != 150 {
		t.Errorf("%+v, %v; want the backups of the last two days", list.Backups, err)
	}
	report, err := rpc.Call(t.Context(), r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: vault})
	if err != nil || len(report.Problems) > 0 {
		t.Errorf("%+v, %v", report, err)
	}
}

// TestFollow: a second site has the tables of the newest backup, refuses changes, and can be promoted.
func TestFollow(t *testing.T) {
	t.Parallel()
	r := testnode.NewManual(t, daemon.Config{MergeTarget: 16 << 10})
	r.AddDisks(2)
	r.Start()
	omitAudit(r)
	vault := t.TempDir()
	backUp := func() {
		t.Helper()
		_, err := rpc.Call(
			t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true},
		)
		if err != nil {
			t.Fatal(err)
		}
	}
	r.Query("CREATE TABLE orders (id BIGINT, country VARCHAR, note VARCHAR)")
	r.Query("CREATE TABLE gone (id BIGINT)")
	for i := range 20 {
		r.Query(fmt.Sprintf("INSERT INTO orders VALUES (%d, 'DE', 'n%d')", i, i))
	}
	r.Query("DELETE FROM orders WHERE id = 4")
	backUp()

	site := testnode.NewManual(t, daemon.Config{MergeTarget: 16 << 10})
	site.AddDisks(2)
	site.Start()
	follow := func() wire.Followed {
		t.Helper()
		done, err := site.Follow(vault)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := answersOf(site, "orders"), answersOf(r, "orders"); got != want {
			t.Errorf("the site has\n%s\nwant\n%s", got, want)
		}
		return done
	}
	first := follow()
	if first.Tables != 2 || first.Bytes == 0 {
		t.Errorf("the first step: %+v; want two tables", first)
	}
	if again := follow(); again.Tables != 0 || again.Bytes != 0 {
		t.Errorf("the same backup again: %+v; want nothing", again)
	}
	for _, change := range []string{
		"INSERT INTO orders VALUES (1, 'a', 'b')", "DELETE FROM orders", "DROP TABLE orders",
		"CREATE TABLE mine (a INTEGER)", "ALTER TABLE orders ADD COLUMN x INTEGER",
	} {
		if _, err := site.Client.SQL(t.Context(), change); !fault.IsCode(err, fault.ReadOnly) {
			t.Errorf("%s on the site: %v; want READ_ONLY", change, err)
		}
	}

	r.Query("DROP TABLE gone")
	r.Query("ALTER TABLE orders ADD COLUMN later INTEGER")
	r.Query("INSERT INTO orders VALUES (100, 'FR', 'new', 5)")
	r.Query("DELETE FROM orders WHERE id = 7")
	r.Query("CREATE TABLE more (id BIGINT PRIMARY KEY)")
	_, err := rpc.Call(t.Context(), r.Client, wire.ActionSetHold, wire.SetHold{Name: "case", Table: "more"})
	if err != nil {
		t.Fatal(err)
	}
	r.Query("INSERT INTO more VALUES (1), (2)")
	backUp()
	second := follow()
	if second.Tables != 3 || second.Bytes >= first.Bytes {
		t.Errorf("the second step: %+v; want three tables with fewer bytes than %d", second, first.Bytes)
	}
	if orders, _ := site.Engine.Catalog.View().Table("orders"); orders.Commit.Deleted != 1 {
		t.Errorf("the second step counts %d deleted rows; want 1, whatever was merged", orders.Commit.Deleted)
	}
	if got := firstRow(site, "SELECT count(*), sum(later) FROM orders"); got != "[19 5]" {
		t.Errorf("the site has %s; want 19 rows", got)
	}

	site.Stop()
	site.Start()
	if err := os.RemoveAll(vault); err != nil {
		t.Fatal(err)
	}
	done, err := rpc.Call(t.Context(), site.Client, wire.ActionPromote, wire.Promote{})
	if err != nil || done.Backup != second.Backup || done.Problem == "" || done.Missing <= 0 {
		t.Errorf("%+v, %v; want the second backup, although the vault is gone", done, err)
	}
	site.Query("INSERT INTO orders VALUES (200, 'IT', 'here', 6)")
	if _, err := site.Client.SQL(t.Context(), "INSERT INTO more VALUES (1)"); err == nil {
		t.Error("the site has forgotten a primary key")
	}
	if _, err := site.Client.SQL(t.Context(), "DELETE FROM more"); !fault.IsCode(err, fault.Held) {
		t.Errorf("the site has forgotten a legal hold: %v", err)
	}
	_, err = rpc.Call(t.Context(), site.Client, wire.ActionPromote, wire.Promote{})
	if !fault.IsCode(err, fault.Conflict) {
		t.Errorf("promoting again: %v", err)
	}
}

// TestFollowReplacedTable: a table of the other cluster may have the name of an earlier table or view, with other
// columns. If that step is interrupted, the earlier one stays.
func TestFollowReplacedTable(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	site := testnode.StartWithDisks(t, 1)
	vault := t.TempDir()
	step := func() error {
		t.Helper()
		if _, err := rpc.Call(
			t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true},
		); err != nil {
			t.Fatal(err)
		}
		_, err := rpc.Call(t.Context(), site.Client, wire.ActionFollow, wire.FollowBackups{Vault: vault})
		return err
	}
	r.Query("CREATE TABLE a (x BIGINT)")
	r.Query("INSERT INTO a VALUES (1)")
	r.Query("ALTER TABLE a ADD COLUMN y BIGINT")
	names := func(cmd catalog.Command) {
		t.Helper()
		if err := r.Engine.Must(auth.AsNode(t.Context()), cmd); err != nil {
			t.Fatal(err)
		}
	}
	names(catalog.Command{Change: &catalog.CreateView{CreateView: objdef.CreateView{
		Name:  "b",
		Query: "SELECT x FROM a",
	}}})
	if err := step(); err != nil {
		t.Fatal(err)
	}
	names(catalog.Command{Change: &catalog.DropView{Name: "b"}})
	r.Query("CREATE TABLE b (z BIGINT)")
	r.Query("INSERT INTO b VALUES (5)")
	r.Query("CREATE OR REPLACE TABLE a (name VARCHAR)")
	r.Query("INSERT INTO a VALUES ('new')")
	if err := step(); err != nil {
		t.Fatal(err)
	}
	site.Stop()
	site.Start() // reads its catalog
	got := firstRow(site, "SELECT count(*), min(name) FROM a") + firstRow(site, "SELECT z FROM b")
	if got != "[1 new][5]" {
		t.Errorf("the site has %s; want the new tables", got)
	}

	r.Query("CREATE OR REPLACE TABLE a (day DATE, name VARCHAR)")
	r.Query("DROP TABLE b")
	r.Query("CREATE TABLE z (x BIGINT)")
	r.Query("INSERT INTO z VALUES (1)")
	_, err := rpc.Call(t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault})
	if err != nil {
		t.Fatal(err)
	}
	damageLast(r, vault)
	_, err = rpc.Call(t.Context(), site.Client, wire.ActionFollow, wire.FollowBackups{Vault: vault})
	if !fault.IsCode(err, fault.Corrupt) {
		t.Errorf("a damaged volume: %v; want CORRUPT", err)
	}
	done, err := rpc.Call(t.Context(), site.Client, wire.ActionPromote, wire.Promote{})
	if err != nil || done.Problem == "" {
		t.Errorf("%+v, %v; want the backup before, and why not the newest", done, err)
	}
	got = firstRow(site, "SELECT count(*), min(name) FROM a") + firstRow(site, "SELECT z FROM b")
	if got != "[1 new][5]" {
		t.Errorf("after the promotion the site has %s; want the tables of the backup before", got)
	}
}

// damageLast flips a bit in the newest volume of a vault.
func damageLast(r *testnode.Node, place string) {
	r.T.Helper()
	volumes, err := filepath.Glob(filepath.Join(place, "volumes", "*.tar"))
	if err != nil || len(volumes) == 0 {
		r.T.Fatalf("%v, %v; want a volume", volumes, err)
	}
	last := volumes[len(volumes)-1]
	text, err := os.ReadFile(last)
	if err != nil {
		r.T.Fatal(err)
	}
	text[strings.Index(string(text), "TARN\x01")+70] ^= 1
	if err := os.WriteFile(last, text, 0o600); err != nil {
		r.T.Fatal(err)
	}
}

// TestBackupUnderLoad: while clients write, a backup has exactly one version of each table, row by row.
func TestBackupUnderLoad(t *testing.T) {
	t.Parallel()
	r := testnode.NewManual(t, daemon.Config{MergeTarget: 16 << 10})
	r.AddDisks(2)
	r.Start()
	tables := []string{"a", "b", "c"}
	for _, table := range tables {
		r.Query("CREATE TABLE " + table + " (id BIGINT, country VARCHAR, note VARCHAR)")
		keep := &wire.TableOptions{RetainVersions: 1 << 30} // also if they need much space
		if _, err := r.Client.AlterTable(t.Context(), wire.AlterTable{Name: table, Options: keep}); err != nil {
			t.Fatal(err)
		}
	}

	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	for w, table := range tables {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				change := fmt.Sprintf("INSERT INTO %s VALUES (%d, 'DE', 'n%d'), (%d, 'FR', 'x')",
					table, 10*i, i%9, 10*i+1+w)
				if i%7 == 6 {
					change = fmt.Sprintf("DELETE FROM %s WHERE id < %d", table, 5*i)
				}
				if _, err := r.Client.SQL(ctx, change); err != nil && ctx.Err() == nil {
					t.Errorf("%s: %v", change, err)
					return
				}
			}
		})
	}

	place := t.TempDir()
	for n := range 4 {
		time.Sleep(200 * time.Millisecond)
		_, err := rpc.Call(
			t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: place, New: true},
		)
		if err != nil {
			t.Fatal(err)
		}
		v, err := vault.Open(vault.Dir(place))
		if err != nil {
			t.Fatal(err)
		}
		b, err := backup.Vault{Vault: v, Keys: keystore.Plain(nil)}.Find(t.Context(), "")
		if err != nil {
			t.Fatal(err)
		}
		site := testnode.StartWithDisks(t, 1)
		_, err = rpc.Call(t.Context(), site.Client, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: place})
		if err != nil {
			t.Fatal(err)
		}
		for _, table := range b.Tables {
			const rows = "SELECT id, country, note FROM %s ORDER BY id, country, note"
			want := r.Query(fmt.Sprintf(rows, fmt.Sprintf("%s AS OF VERSION %d", table.Name, table.Version)))
			if got := site.Query(fmt.Sprintf(rows, table.Name)); !slices.Equal(got, want) {
				t.Errorf("backup %d, table %s: %d rows; version %d has %d",
					n, table.Name, len(got), table.Version, len(want))
			}
		}
	}
	stop()
	writers.Wait()
}
