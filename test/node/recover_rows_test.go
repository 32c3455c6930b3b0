package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

func laterText(p offline.RecoveryPlan) string {
	var all []string
	for _, t := range p.Later {
		all = append(all, fmt.Sprintf("%s+%d~%d-%d", t.Table, t.Inserted, t.Updated, t.Deleted))
	}
	return strings.Join(all, " ")
}

func wantTables(r *testnode.Node, when string, tables map[string]string) {
	r.T.Helper()
	for table, want := range tables {
		if got := strings.Join(r.Query("SELECT * FROM "+table+" ORDER BY id"), " "); got != want {
			r.T.Errorf("%s: table %s has %q; want %q", when, table, got, want)
		}
	}
}

// TestRecoveryGivesAStateThatExisted crashes after changes of all kinds, with an open transaction. The recovery returns
// to the checkpoint and names the later changes. A load creates only the missing table, and a copy loses no row to the
// uncommitted DELETE.
func TestRecoveryGivesAStateThatExisted(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.RunAll(`CREATE TABLE keyed (id INT PRIMARY KEY, v INT); INSERT INTO keyed VALUES (1, 10), (2, 20);
		CREATE TABLE plain (id INT, v INT); INSERT INTO plain VALUES (1, 10), (2, 20), (3, 30);
		CREATE TABLE emptied (id INT); INSERT INTO emptied VALUES (1); TRUNCATE emptied;
		CREATE TABLE wider (id INT); INSERT INTO wider VALUES (1);
		CREATE TABLE twice (id INT); INSERT INTO twice VALUES (1)`)
	r.Checkpoint()
	r.RunAll(`UPDATE keyed SET v = v + 1; UPDATE keyed SET v = v + 1 WHERE id = 2; INSERT INTO keyed VALUES (3, 30);
		UPDATE plain SET v = 11 WHERE id = 1; INSERT INTO plain VALUES (4, 40), (5, 50);
		ALTER TABLE wider ADD COLUMN v INT DEFAULT 5; INSERT INTO wider VALUES (2, 6);
		DROP TABLE twice; CREATE TABLE twice (id INT PRIMARY KEY, v TEXT); INSERT INTO twice VALUES (7, 'a');
		UPDATE twice SET v = 'b'`)
	tx, err := r.Client.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Client.SQL(tx.In(t.Context()), "DELETE FROM plain WHERE id IN (2, 4)"); err != nil {
		t.Fatal(err)
	}
	r.Crash()

	plan := r.RecoverFromDisks()
	got, want := laterText(plan), "keyed+1~3-1 plain+2~1-3 wider+1~1-0 twice_6+1~1-0"
	if got != want || !plan.Checkpoint || len(plan.Others) > 0 {
		t.Errorf("the plan is %+v, with %s; want %s", plan, got, want)
	}
	wantTables(r, "recovered", map[string]string{
		"keyed":   "1|10 2|20",
		"plain":   "1|10 2|20 3|30",
		"emptied": "",
		"wider":   "1",
		"twice":   "1",
	})

	testnode.Call(t, r.Client, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: plan.Later[1].ID, As: "copied"})
	for _, when := range []string{"loaded", "loaded again"} {
		testnode.LoadLaterRows(t, r.Client)
		wantTables(r, when, map[string]string{
			"keyed":   "1|10 2|20",
			"plain":   "1|10 2|20 3|30",
			"copied":  "1|11 4|40 5|50",
			"wider":   "1",
			"twice_6": "7|b",
		})
	}
}

// TestLaterRowsAfterMerges merges rows from before and after the checkpoint. The files with later rows survive a
// restart, and are deleted when the rows are discarded.
func TestLaterRowsAfterMerges(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartMerging(t, 1, 16<<10)
		makeTable(t, r.Client)
		appendRows(r, 0, 50)
		r.Checkpoint()
		appendRows(r, 50, 250)
		untilMerged(r, 1)
		r.Crash()
		r.Config.NoMerge = true

		if got := laterText(r.RecoverFromDisks()); got != "t+200~0-0" {
			t.Errorf("the later rows are %s; want 200, each once", got)
		}
		checkRows(r, 50)
		r.Stop()
		r.Start()
		testnode.InsertLaterRows(t, r.Client, "t")
		checkRows(r, 250)

		if err := rpc.Do(t.Context(), r.Client, wire.ActionDiscardLaterRows, wire.None{}); err != nil {
			t.Fatal(err)
		}
		files, err := r.Engine.Shards.LocalDisks()[0].Inventory()
		copied := kit.Must(r.Engine.Catalog.View().Table("t_later"))
		want := len(r.Table().Segments()) + len(copied.Segments())
		if err != nil || len(files) != want {
			t.Errorf("%d files, %v; want only the %d of the tables", len(files), err, want)
		}
	})
}

func TestLaterRowsWithDecreasingSequenceValues(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Checkpoint()
	r.RunAll(`CREATE TABLE t (id BIGINT PRIMARY KEY, s BIGINT) WITH (sequence_by = 's');
		INSERT INTO t VALUES (1, 10), (2, 1), (3, '-9223372036854775808');
		UPDATE t SET s = 2 WHERE id < 3; UPDATE t SET s = NULL WHERE id = 3`)
	r.Crash()
	plan := r.RecoverFromDisks()

	done := testnode.Call(t, r.Client, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: plan.Later[0].ID})
	if done.Rows != 3 || done.Superseded != 3 {
		t.Errorf("got %+v; want 3 loaded and 3 superseded rows", done)
	}
	r.Want("SELECT s FROM t ORDER BY id", "10 2 -9223372036854775808")
}

// TestLaterRowsStayOutOfExistingTables deletes later rows before and after the recovery. A load brings none of them
// back, and still creates the missing tables.
func TestLaterRowsStayOutOfExistingTables(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.RunAll(`CREATE TABLE truncated (id INT); CREATE TABLE old_name (id INT);
		CREATE TABLE keyed (id INT PRIMARY KEY, v INT); INSERT INTO keyed VALUES (1, 1)`)
	r.Checkpoint()
	r.RunAll(`INSERT INTO truncated VALUES (1); TRUNCATE truncated; UPDATE keyed SET v = 2;
		INSERT INTO old_name VALUES (1); DELETE FROM old_name WHERE id = 1;
		CREATE TABLE recreated (id INT); INSERT INTO recreated VALUES (1);
		CREATE TABLE missing (id INT); INSERT INTO missing VALUES (1), (2);
		CREATE TABLE events (id BIGINT) WITH (topic = 'json', changes = '1 day'); INSERT INTO events VALUES (1)`)
	r.Crash()
	r.RecoverFromDisks()

	r.RunAll("DELETE FROM keyed; ALTER TABLE old_name RENAME TO renamed; CREATE TABLE recreated (id INT)")
	testnode.LoadLaterRows(t, r.Client)
	r.Query("DELETE FROM missing WHERE id = 1")
	testnode.LoadLaterRows(t, r.Client)
	wantTables(r, "loaded", map[string]string{
		"truncated": "",
		"renamed":   "",
		"keyed":     "",
		"recreated": "",
		"missing":   "2",
		"events":    "1",
	})
}

// TestRepeatedLoadIsNotLoadedAgain repeats a lost load under its idempotency key, before the later rows are copied.
func TestRepeatedLoadIsNotLoadedAgain(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	load := func(from int) {
		t.Helper()
		l, _, err := r.Engine.Ingester().NewLoad(auth.AsNode(t.Context()), "t", fmt.Sprint("file", from))
		if err == nil {
			err = l.Write(t.Context(), tenFrom(from), 0)
		}
		if err == nil {
			_, err = l.Commit()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	makeTable(t, r.Client)
	r.Checkpoint()
	load(0)
	load(10)
	r.Crash()
	r.RecoverFromDisks()
	load(0)
	testnode.InsertLaterRows(t, r.Client, "t")
	checkRows(r, 20)
}

// TestRecoveryFromThePreviousCheckpoint damages the newest checkpoint after files were collected. They come back from
// the trash, and a file that is gone is named.
func TestRecoveryFromThePreviousCheckpoint(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.RunAll(
		"CREATE TABLE t (id INT); INSERT INTO t VALUES (1); CREATE TABLE u (id INT); INSERT INTO u VALUES (1), (2)",
	)
	r.Checkpoint()
	e := r.Engine
	u, _ := e.Catalog.View().Table("u")
	r.RunAll("DROP TABLE t")
	if err := e.Must(t.Context(), catalog.Command{Change: &catalog.PurgeDropped{}}); err != nil {
		t.Fatal(err)
	}
	e.Sweeper.Sweep(t.Context(), e.Catalog.View())
	testshard.Remove(t, e.Shards.LocalDisks()[0], topology.SegmentFile(u.Segments()[0].ID).String())
	newest, _ := e.Shards.LocalDisks()[0].Checkpoints()
	flip(t, newest[0], 100)
	r.Crash()

	plan := r.RecoverFromDisks()
	if len(plan.Problems) != 1 || fmt.Sprint(plan.Missing) != "[{u 2}]" {
		t.Errorf("the plan is %+v; want a damaged checkpoint, and two missing rows of u", plan)
	}
	wantTables(r, "recovered", map[string]string{"t": "1"})
}

// TestStagedFilesAreNoLaterRows returns to a checkpoint from before a restore, whose file has a deleted row.
func TestStagedFilesAreNoLaterRows(t *testing.T) {
	t.Parallel()
	primary := testnode.StartWithDisks(t, 1)
	primary.RunAll("CREATE TABLE t (id INT); INSERT INTO t VALUES (1), (2); DELETE FROM t WHERE id = 1")
	restore := wire.RestoreBackup{Vault: t.TempDir(), Table: "t"}
	primary.BackUpTo(restore.Vault)

	r := testnode.StartWithDisks(t, 1)
	r.Checkpoint()
	disk := r.Config.Disks[0].Path
	crashed := filepath.Join(t.TempDir(), "disk")
	r.Stop()
	kit.NoError(t, os.CopyFS(crashed, os.DirFS(disk)))
	r.Start()
	kit.Must(r.Restore(restore))
	r.RunAll("CREATE TABLE other (id INT); INSERT INTO other VALUES (1)")
	r.Stop()
	for _, shards := range []string{"data", "packs"} {
		kit.NoError(t, os.RemoveAll(filepath.Join(crashed, shards)))
		kit.NoError(t, os.Rename(filepath.Join(disk, shards), filepath.Join(crashed, shards)))
	}
	r.Config.Disks[0].Path = crashed
	r.Config.Dir = t.TempDir()

	plan := r.RecoverFromDisks()
	kit.WantEqual(t, "the later rows", laterText(plan), "other+1~0-0")
	if problems := fmt.Sprint(plan.Problems); !strings.Contains(problems, "repeat tarn backup restore") {
		t.Errorf("the problems are %s; want the advice to repeat the restore", problems)
	}
	testnode.LoadLaterRows(t, r.Client)
	kit.Must(r.Restore(restore))
	wantTables(r, "restored", map[string]string{"t": "2", "other": "1"})
}

func TestPurgeRemovesReplacedCatalogs(t *testing.T) {
	t.Parallel()
	r := newNodeWithKeys(t, 1, keystore.Config{})
	r.RunAll("CREATE TABLE t (email TEXT); INSERT INTO t VALUES ('a'), ('" + person + "')")
	r.Stop()
	raft := nodedir.RaftDir(r.Config.Dir)
	kit.NoError(t, os.CopyFS(raft+".before-rejoin", os.DirFS(filepath.Join(raft, "store"))))
	kit.NoError(t, os.WriteFile(filepath.Join(raft, "store", "log.db"), make([]byte, 32<<10), 0o600))
	r.RecoverFromDisks()
	replaced := func() int {
		return len(kit.Must(filepath.Glob(raft+".*"))) + len(kit.Must(filepath.Glob(raft+"/store.*")))
	}
	kit.WantEqual(t, "replaced catalogs before the purge", replaced(), 2)

	runPurge(r, wire.PurgeDone, "t", "email", person)
	kit.WantEqual(t, "replaced catalogs after the purge", replaced(), 0)
	wantErased(r)
}
