package node_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering/vault"
)

// omitAudit keeps new audit entries out of backups, for tests that count bytes or volumes.
func omitAudit(r *testnode.Node) { r.Backups.StoreAudit = nil }

// sites is a primary cluster and a second site.
type sites struct {
	primary, second *testnode.Node
	vault           string
}

func newSites(t *testing.T) sites {
	return sites{testnode.StartWithDisks(t, 1), testnode.StartWithDisks(t, 1), t.TempDir()}
}

// step runs statements on the primary, and replicates them.
func (s sites) step(statements ...string) (wire.CreatedBackup, wire.Followed) {
	t := s.primary.T
	t.Helper()
	s.primary.Queries(statements...)
	b := s.primary.BackUpTo(s.vault)
	done, err := s.second.Follow(s.vault)
	if err != nil {
		t.Fatal(err)
	}
	want := contentsOf(s.primary)
	if got := contentsOf(s.second); got != want {
		t.Fatalf("after %q the second site has\n%s\nwant\n%s", statements, got, want)
	}
	return b, done
}

// contentsOf describes all schemas, views and tables. Each table has a column x.
func contentsOf(r *testnode.Node) string {
	r.T.Helper()
	view := r.Engine.Catalog.View()
	text := fmt.Sprintln(view.Namespace.Schemas())
	for _, v := range view.Namespace.Views() {
		text += fmt.Sprintln(v.Name, v.Query, v.Comment)
	}
	for _, t := range view.WithoutTemporary().Tables() {
		text += fmt.Sprintln(
			t.Name, t.Schema.Names(), t.Commit.TotalRows, r.Query("SELECT count(*), min(x), max(x) FROM "+t.Name),
		)
	}
	return text
}

// commitsSince returns the Raft indexes of the table versions after an index. It fails if a table has several of these
// versions.
func commitsSince(r *testnode.Node, index uint64) (indexes []uint64) {
	r.T.Helper()
	view := r.Engine.Catalog.View()
	for _, t := range view.Tables() {
		history, _ := view.History(t.Name)
		history = slices.DeleteFunc(slices.Clone(history), func(c catalog.Commit) bool { return c.Index <= index })
		if len(history) > 1 {
			r.T.Errorf("table %s has %d new versions; AS OF VERSION would give a state that never existed",
				t.Name, len(history))
		}
		for _, c := range history {
			indexes = append(indexes, c.Index)
		}
	}
	return slices.Compact(indexes)
}

func numbers(values ...int64) func(func(arrow.RecordBatch, error) bool) {
	b := array.NewRecordBuilder(
		memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}}, nil),
	)
	b.Field(0).(*array.Int64Builder).AppendValues(values, nil)
	batch := b.NewRecordBatch()
	return func(yield func(arrow.RecordBatch, error) bool) { yield(batch, nil) }
}

// TestFollowCommitsOnce: each step is one commit with at most one version of each table, whatever the primary has
// changed.
func TestFollowCommitsOnce(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	omitAudit(s.primary)
	step := func(statements ...string) wire.Followed {
		t.Helper()
		before := s.second.Engine.Catalog.View().Index()
		_, done := s.step(statements...)
		if commits := commitsSince(s.second, before); len(commits) != 1 {
			t.Errorf("%q: the step has the commits %v; want one", statements, commits)
		}
		return done
	}

	s.primary.Commit(&catalog.CreateView{CreateView: objdef.CreateView{Name: "v", Query: "SELECT x FROM a"}})
	step("CREATE SCHEMA old", "CREATE TABLE a (x BIGINT)", "CREATE TABLE b (x BIGINT)", "CREATE TABLE c (x BIGINT)",
		"INSERT INTO a VALUES (1)", "INSERT INTO b VALUES (2)", "INSERT INTO c VALUES (3)")
	s.primary.Commit(&catalog.DropView{Name: "v"})
	s.primary.Commit(&catalog.CreateView{CreateView: objdef.CreateView{Name: "w", Query: "SELECT x FROM b"}})
	step("DROP SCHEMA old", "CREATE SCHEMA new", "ALTER TABLE a ADD COLUMN y BIGINT", "INSERT INTO a VALUES (4, 4)",
		"DELETE FROM b",
		"INSERT INTO b VALUES (5)", "DROP TABLE c", "CREATE TABLE v (x BIGINT)")

	done := step("ALTER TABLE a RENAME TO swap", "ALTER TABLE b RENAME TO a", "ALTER TABLE swap RENAME TO b",
		"UNDROP TABLE c")
	if done.Bytes != 0 {
		t.Errorf("renames and an undrop copied %d bytes", done.Bytes)
	}
	s.second.Stop()
	s.second.Start()
	step("CREATE OR REPLACE TABLE a (x BIGINT)", "INSERT INTO a VALUES (6)", "ALTER TABLE b DROP COLUMN y")
}

// TestInterruptedStep: a step or restore that fails at its last table changes nothing, and a promotion keeps the backup
// before.
func TestInterruptedStep(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	s.step("CREATE TABLE a (x BIGINT)", "CREATE TABLE b (x BIGINT)", "INSERT INTO a VALUES (1)")
	want := contentsOf(s.second)
	s.primary.Queries("ALTER TABLE a ADD COLUMN y BIGINT", "DROP TABLE b", "CREATE SCHEMA s",
		"CREATE TABLE z (x BIGINT)", "INSERT INTO z VALUES (1)")
	s.primary.BackUpTo(s.vault)
	damageLast(s.primary, s.vault)

	if _, err := s.second.Follow(s.vault); !fault.IsCode(err, fault.Corrupt) || contentsOf(s.second) != want {
		t.Errorf("%v, with\n%s\nwant CORRUPT, with\n%s", err, contentsOf(s.second), want)
	}
	done, err := rpc.Call(t.Context(), s.second.Client, wire.ActionPromote, wire.Promote{})
	if err != nil || done.Problem == "" || contentsOf(s.second) != want {
		t.Errorf("promotion: %+v, %v, with\n%s\nwant a problem, with\n%s", done, err, contentsOf(s.second), want)
	}

	s.second.Queries("DROP TABLE a", "DROP TABLE b")
	_, err = s.second.Restore(wire.RestoreBackup{Vault: s.vault})
	if !fault.IsCode(err, fault.Corrupt) || contentsOf(s.second) != "[]\n" {
		t.Errorf("restore: %v, with\n%s\nwant CORRUPT and nothing", err, contentsOf(s.second))
	}
	if done, err := s.second.Restore(wire.RestoreBackup{
		Vault:   s.vault,
		Exclude: []string{"z"},
	}); err != nil || len(done.Tables) != 1 {
		t.Errorf("restore without the damaged table: %+v, %v", done, err)
	}
}

// interruptedStore calls before, if it is set, when a volume is opened.
type interruptedStore struct {
	vault.Store
	before func()
}

func (s *interruptedStore) Open(name string) (vault.Source, error) {
	if s.before != nil && strings.HasSuffix(name, ".tar") {
		s.before()
	}
	return s.Store.Open(name)
}

// TestPromoteDuringStep: a step that is still copying does not change a promoted site.
func TestPromoteDuringStep(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	s.step("CREATE TABLE a (x BIGINT)", "CREATE TABLE b (x BIGINT)")
	want := contentsOf(s.second)
	s.primary.Queries("INSERT INTO a VALUES (1)", "INSERT INTO b VALUES (1)")
	s.primary.BackUpTo(s.vault)

	store := &interruptedStore{Store: vault.Dir(s.vault)}
	v, err := vault.Open(store)
	if err != nil {
		t.Fatal(err)
	}
	b, err := backup.Vault{Vault: v, Keys: keystore.Plain(nil)}.Find(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	store.before = sync.OnceFunc(func() {
		_, err := rpc.Call(t.Context(), s.second.Client, wire.ActionPromote, wire.Promote{AsIs: true})
		if err != nil {
			t.Error(err)
		}
	})
	_, err = backup.Follow(t.Context(), s.second.Engine, v, b, wire.FollowBackups{Vault: s.vault}, nil)
	if !fault.IsCode(err, fault.Conflict) || contentsOf(s.second) != want {
		t.Errorf("%v, with\n%s\nwant CONFLICT, with\n%s", err, contentsOf(s.second), want)
	}
}

// TestFollowCopiesDeletionsOnly: deleting a row, and rolling that back, does not copy its segment again.
func TestFollowCopiesDeletionsOnly(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	omitAudit(s.primary)
	s.primary.Query("CREATE TABLE t (x BIGINT)")
	values := []int64{-1, -2}
	for range 50_000 {
		values = append(values, rand.Int64())
	}
	if _, err := s.primary.Client.Load(t.Context(), "t", "", numbers(values...)); err != nil {
		t.Fatal(err)
	}
	s.step()

	for _, statement := range []string{
		"DELETE FROM t WHERE x = -2", "DELETE FROM t WHERE x = -1", "RESTORE TABLE t TO VERSION AS OF 3",
		"RESTORE TABLE t TO VERSION AS OF 2",
	} {
		if b, done := s.step(statement); b.CopiedBytes > 4096 || done.Bytes > 4096 {
			t.Errorf("%s: the backup copied %d bytes, the second site %d", statement, b.CopiedBytes, done.Bytes)
		}
	}
	s.second.Stop()
	s.second.Start()
	if got := firstRow(s.second, "SELECT min(x) FROM t AS OF VERSION 3"); got != "[-1]" {
		t.Errorf("the second step has the minimum %s; want -1", got)
	}

	copied, _ := s.second.Engine.Catalog.View().Table("t")
	merge := &catalog.CommitSegments{
		Txn:       "x",
		Table:     copied.ID,
		Operation: mvcc.OperationMerge,
		Remove:    []catalog.SegmentID{copied.Segments()[0].ID},
	}
	err := s.second.Engine.Must(t.Context(), catalog.Command{Change: merge})
	if err == nil || !strings.Contains(err.Error(), "read-only") {
		t.Errorf("a merge on the second site: %v", err)
	}
}

// TestLoadKeysFollowRows: a copy of a table has the idempotency keys of exactly the loads whose rows it has.
func TestLoadKeysFollowRows(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	r := s.primary
	isKnown := func(on *testnode.Node, table, key string) bool {
		t.Helper()
		_, known, err := on.Client.Loaded(t.Context(), table, rpc.Once{Key: key})
		if err != nil {
			t.Fatal(err)
		}
		return known
	}
	load := func(key string) error {
		_, err := r.Client.Load(t.Context(), "t", key, numbers(1))
		return err
	}

	r.Query("CREATE TABLE t (x BIGINT)")
	err := load("first") // version 2
	older, _ := s.step()
	err = errors.Join(err, load("undone"))
	s.step()
	r.Query("RESTORE TABLE t TO VERSION AS OF 2")
	if err := errors.Join(err, load("last")); err != nil {
		t.Fatal(err)
	}
	s.step("INSERT INTO t VALUES (2)")
	r.Stop()
	r.Start()
	if err := load("undone"); !errors.Is(err, rpc.ErrUndone) {
		t.Errorf("repeating a load that was rolled back: %v", err)
	}

	_, err1 := rpc.Call(t.Context(), s.second.Client, wire.ActionPromote, wire.Promote{})
	_, err2 := r.Restore(wire.RestoreBackup{Vault: s.vault, Table: "t", As: "newest"})
	_, err3 := r.Restore(wire.RestoreBackup{Vault: s.vault, Backup: older.Name, Table: "t", As: "older"})
	_, err4 := r.Client.CloneTable(t.Context(), "t", "cloned", expr.At{})
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		t.Fatal(err)
	}
	r.Queries("DROP TABLE newest", "UNDROP TABLE newest")
	for table, on := range map[string]*testnode.Node{"t": s.second, "newest": r, "older": r, "cloned": r} {
		got := []bool{isKnown(on, table, "first"), isKnown(on, table, "undone"), isKnown(on, table, "last")}
		if want := []bool{true, false, table != "older"}; !slices.Equal(got, want) {
			t.Errorf("table %s knows the keys %v; want %v", table, got, want)
		}
	}

	view := r.Engine.Catalog.View()
	original, _ := view.Table("t")
	producers := view.TableStore.Loads(original.ID).Producers
	promoted, _ := s.second.Engine.Catalog.View().Table("t")
	last := producers[len(producers)-1] // of the INSERT
	_, ok := s.second.Engine.Catalog.View().TableStore.CommittedBatch(promoted.ID, wire.BatchID{
		Producer: last.Producer,
		Seq:      last.Seq,
	})
	if !ok {
		t.Errorf("the promoted site would commit batch %+v again", last)
	}

	r.Query("RESTORE TABLE t TO VERSION AS OF 3")
	if err := load("last"); !errors.Is(err, rpc.ErrUndone) || !isKnown(r, "t", "undone") {
		t.Errorf("after a rollback of the rollback: %v", err)
	}
}

// TestBackupOmitsOpenTransaction: a backup has no uncommitted rows, even if it is requested in their transaction.
func TestBackupOmitsOpenTransaction(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	place := t.TempDir()
	r.Query("CREATE TABLE t (x BIGINT)")
	tx, err := r.Client.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Client.Load(tx.In(t.Context()), "t", "", numbers(1)); err != nil {
		t.Fatal(err)
	}

	if b := r.BackUpTo(place); b.Rows != 0 {
		t.Errorf("the backup has %d rows", b.Rows)
	}
	b, err := rpc.Call(tx.In(t.Context()), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: place})
	if err == nil {
		t.Errorf("a backup in the transaction has %d rows; want an error", b.Rows)
	}
}

// TestRenamedManifest: an old manifest under a newer name is rejected by every command, with and without a key.
func TestRenamedManifest(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{".json", ".json.age"} {
		s := newSites(t)
		added, err := rpc.Call(t.Context(), s.primary.Client, wire.ActionAddVault, wire.AddVault{
			Name:    "v",
			Place:   s.vault,
			Encrypt: suffix != ".json",
		})
		if err == nil {
			_, err = rpc.Call(t.Context(), s.second.Client, wire.ActionAddVault, wire.AddVault{
				Name:  "v",
				Place: s.vault,
				Key:   added.Key,
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		old := s.primary.BackUpTo("v")
		s.primary.Query("CREATE TABLE t (x BIGINT)")
		newest := s.primary.BackUpTo("v")
		file := func(name string) string { return filepath.Join(s.vault, "backups", name+suffix) }
		if err := os.Rename(file(old.Name), file("2999-01-01T00-00-00.000Z")); err != nil {
			t.Fatal(err)
		}

		report, err := rpc.Call(
			t.Context(), s.primary.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: "v"},
		)
		if err != nil || len(report.Problems) != 1 {
			t.Errorf("%s: verify: %+v, %v; want one problem", suffix, report, err)
		}
		_, restored := s.second.Restore(wire.RestoreBackup{Vault: "v"})
		_, followed := s.second.Follow("v")
		_, pruned := rpc.Call(t.Context(), s.primary.Client, wire.ActionPruneBackups, wire.PruneBackups{
			Vault: "v",
			Keep:  time.Nanosecond,
		})
		for _, err := range []error{restored, followed, pruned} {
			if !fault.IsCode(err, fault.Corrupt) {
				t.Errorf("%s: %v; want CORRUPT", suffix, err)
			}
		}
		if _, err := os.Stat(file(newest.Name)); err != nil {
			t.Error(err)
		}
	}
}

// TestSettingsNeedConfirmation: a backup installs vaults, storage policies and holds only with the digest of exactly
// these settings.
func TestSettingsNeedConfirmation(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	r := s.primary
	r.AddVault("tape")
	r.Query("CREATE TABLE t (x BIGINT, day DATE)")
	alterOptions(r, wire.TableOptions{StoragePolicy: "hot for 1 year, then vault tape"})
	r.Commit(&catalog.SetHold{Name: "case", Table: "t", For: time.Hour})
	r.BackUpTo(s.vault)

	req := wire.RestoreBackup{Vault: s.vault}
	shown, err := rpc.Call(
		t.Context(), s.second.Client, wire.ActionReviewBackup, wire.ReviewBackup{RestoreBackup: req},
	)
	if err != nil || len(shown.Settings) != 3 {
		t.Fatalf("%+v, %v; want a vault, a policy and a hold", shown, err)
	}
	r.Commit(&catalog.SetHold{Name: "case", Table: "t", For: 100 * time.Hour, Locked: true})
	r.BackUpTo(s.vault)
	for _, req.Confirm = range []string{"", shown.Digest} {
		_, restored := rpc.Call(t.Context(), s.second.Client, wire.ActionRestoreBackup, req)
		_, followed := rpc.Call(t.Context(), s.second.Client, wire.ActionFollow, wire.FollowBackups{
			Vault:   s.vault,
			Confirm: req.Confirm,
		})
		view := s.second.Engine.Catalog.View()
		if !fault.IsCode(restored, fault.InvalidArgument) || !fault.IsCode(followed, fault.InvalidArgument) ||
			len(view.Vaults.All())+len(view.Tables()) > 0 {
			t.Errorf("confirming %q: %v, %v; want two refusals and no change", req.Confirm, restored, followed)
		}
	}

	s.step()
	r.Query("CREATE TABLE u (x BIGINT)")
	r.BackUpTo(s.vault)
	_, err = rpc.Call(t.Context(), s.second.Client, wire.ActionFollow, wire.FollowBackups{Vault: s.vault})
	if err != nil {
		t.Errorf("a step without new settings: %v", err)
	}
	r.Commit(&catalog.SetHold{Name: "later", Table: "u"})
	r.BackUpTo(s.vault)
	_, err = rpc.Call(t.Context(), s.second.Client, wire.ActionPromote, wire.Promote{})
	if !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("a promotion with a new hold: %v", err)
	}
}

// The sites have other table ids, so a view is bound again at the promotion.
func TestViewFollowsItsSourceAfterAPromotion(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	s.step("CREATE TABLE z (x INT, a INT)", "CREATE TABLE other (x INT, a INT)", "INSERT INTO z VALUES (0, 1)",
		"CREATE MATERIALIZED VIEW v REFRESH EVERY 1 HOUR AS SELECT a AS x FROM z")
	s.step("ALTER TABLE z RENAME a TO b", "ALTER TABLE z RENAME TO y", "INSERT INTO y VALUES (0, 2)")

	testnode.Call(t, s.second.Client, wire.ActionPromote, wire.Promote{})
	s.second.Queries("ALTER TABLE y RENAME b TO c", "ALTER TABLE y RENAME TO w", "INSERT INTO w VALUES (0, 4)")
	testnode.WantSQL(t, s.second.Client, "SELECT sum(x) FROM v", "7")
}
