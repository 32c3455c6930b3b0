package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/jobs/salvage"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/fault"
)

func (r *testNode) checkpoint() {
	r.t.Helper()
	if err := r.node.engine.Checkpoints.Save(); err != nil {
		r.t.Fatal(err)
	}
}

// runAll runs statements that are separated by semicolons.
func (r *testNode) runAll(script string) {
	r.t.Helper()
	for statement := range strings.SplitSeq(script, ";") {
		r.query(statement)
	}
}

// crash replaces the node's disks by copies from while it ran, and its directory by an empty one.
func (r *testNode) crash() {
	r.t.Helper()
	for i, d := range r.disks {
		err := fs.ErrNotExist
		for try := 0; try < 5 && errors.Is(err, fs.ErrNotExist); try++ { // a new manifest may be renamed during the copy
			r.disks[i].Path = filepath.Join(r.t.TempDir(), "disk")
			err = os.CopyFS(r.disks[i].Path, os.DirFS(d.Path))
		}
		failOn(r.t, err)
	}
	r.stop()
	r.dir = r.t.TempDir()
}

// recoverFromDisks recovers the stopped node, starts it, and returns the plan that was confirmed.
func (r *testNode) recoverFromDisks() (plan offline.RecoveryPlan) {
	r.t.Helper()
	_, err := offline.RecoverFromDisks(r.t.Context(), nil, r.dir, r.disks, func(p offline.RecoveryPlan) (string, error) {
		plan = p
		return p.Cluster, nil
	})
	if err != nil {
		r.t.Fatal(err)
	}
	r.start()
	return plan
}

// loadLaterRows loads the later rows of all tables.
func loadLaterRows(t *testing.T, c *client.Client) {
	t.Helper()
	list, err := client.Call(t.Context(), c, wire.ActionLaterRows, wire.None{})
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range list.Tables {
		if _, err := client.Call(t.Context(), c, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: table.ID}); err != nil {
			t.Fatalf("table %s: %v", table.Table, err)
		}
	}
}

func laterText(p offline.RecoveryPlan) string {
	var all []string
	for _, t := range p.Later {
		all = append(all, fmt.Sprintf("%s+%d~%d-%d", t.Table, t.Inserted, t.Updated, t.Deleted))
	}
	return strings.Join(all, " ")
}

func (r *testNode) wantTables(when string, tables map[string]string) {
	r.t.Helper()
	for table, want := range tables {
		if got := strings.Join(r.query("SELECT * FROM "+table+" ORDER BY id"), " "); got != want {
			r.t.Errorf("%s: table %s has %q; want %q", when, table, got, want)
		}
	}
}

// TestRecoveryGivesAStateThatExisted crashes after changes of all kinds, with an open transaction. The recovery returns to the
// checkpoint and names the later changes. Loading them doubles no row and no key, and loses no row to the uncommitted DELETE.
func TestRecoveryGivesAStateThatExisted(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.runAll(`CREATE TABLE keyed (id INT PRIMARY KEY, v INT); INSERT INTO keyed VALUES (1, 10), (2, 20);
		CREATE TABLE plain (id INT, v INT); INSERT INTO plain VALUES (1, 10), (2, 20), (3, 30);
		CREATE TABLE emptied (id INT); INSERT INTO emptied VALUES (1); TRUNCATE emptied;
		CREATE TABLE wider (id INT); INSERT INTO wider VALUES (1);
		CREATE TABLE twice (id INT); INSERT INTO twice VALUES (1)`)
	r.checkpoint()
	r.runAll(`UPDATE keyed SET v = v + 1; UPDATE keyed SET v = v + 1 WHERE id = 2; INSERT INTO keyed VALUES (3, 30);
		UPDATE plain SET v = 11 WHERE id = 1; INSERT INTO plain VALUES (4, 40), (5, 50);
		ALTER TABLE wider ADD COLUMN v INT DEFAULT 5; INSERT INTO wider VALUES (2, 6);
		DROP TABLE twice; CREATE TABLE twice (id INT PRIMARY KEY, v TEXT); INSERT INTO twice VALUES (7, 'a'); UPDATE twice SET v = 'b'`)
	tx, err := r.c.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.c.SQL(tx.In(t.Context()), "DELETE FROM plain WHERE id IN (2, 4)"); err != nil {
		t.Fatal(err)
	}
	r.crash()

	plan := r.recoverFromDisks()
	if got, want := laterText(plan), "keyed+1~3-1 plain+2~1-3 wider+1~1-0 twice_6+1~1-0"; got != want || !plan.Checkpoint || len(plan.Others) > 0 {
		t.Errorf("the plan is %+v, with %s; want %s", plan, got, want)
	}
	r.wantTables("recovered", map[string]string{"keyed": "1|10 2|20", "plain": "1|10 2|20 3|30", "emptied": "", "wider": "1", "twice": "1"})

	r.runAll("UPDATE keyed SET v = 0 WHERE id = 1")
	keyed := wire.LoadLaterRows{ID: plan.Later[0].ID}
	if _, err := client.Call(t.Context(), r.c, wire.ActionLoadLaterRows, keyed); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a load over newer rows: %v; want a conflict", err)
	}
	keyed.Force = true
	for _, req := range []wire.LoadLaterRows{keyed, {ID: plan.Later[1].ID, As: "copied"}} {
		if _, err := client.Call(t.Context(), r.c, wire.ActionLoadLaterRows, req); err != nil {
			t.Fatal(err)
		}
	}
	for _, when := range []string{"loaded", "loaded again"} {
		loadLaterRows(t, r.c)
		r.wantTables(when, map[string]string{
			"keyed": "1|11 2|22 3|30", "plain": "1|10 2|20 3|30 4|40 5|50", "copied": "1|11 4|40 5|50", "wider": "1|(null) 2|6", "twice_6": "7|b",
		})
	}
}

// TestLaterRowsAfterMerges merges rows from before and after the checkpoint. The files with later rows survive a restart, and are
// deleted when the rows are discarded.
func TestLaterRowsAfterMerges(t *testing.T) {
	t.Parallel()
	r := newMergingNode(t, 1, 16<<10)
	makeTable(t, r.c)
	r.append(0, 50)
	r.checkpoint()
	r.append(50, 250)
	r.untilMerged(1)
	r.crash()
	r.merge = 0

	if got := laterText(r.recoverFromDisks()); got != "t+200~0-0" {
		t.Errorf("the later rows are %s; want 200, each once", got)
	}
	r.checkRows(50)
	r.stop()
	r.start()
	loadLaterRows(t, r.c)
	r.checkRows(250)

	if err := client.Do(t.Context(), r.c, wire.ActionDiscardLaterRows, wire.None{}); err != nil {
		t.Fatal(err)
	}
	files, err := r.node.engine.Shards.LocalDisks()[0].Inventory()
	if err != nil || len(files) != len(r.table().Segments()) {
		t.Errorf("%d files, %v; want only the table's %d", len(files), err, len(r.table().Segments()))
	}
}

func TestLaterRowsWithDecreasingSequenceValues(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		statements         string
		needsForce         bool
		loaded, superseded int64
		values             string
	}{
		{"UPDATE t SET s = NULL WHERE id = 1; INSERT INTO t VALUES (3, 3)", true, 1, 1, "10 1 3"},
		{"INSERT INTO t VALUES (3, '-9223372036854775808'); UPDATE t SET s = NULL WHERE id = 3", true, 1, 1, "10 1 -9223372036854775808"},
		{"UPDATE t SET s = 2", true, 1, 1, "10 2"},
		{"DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (1, 2)", true, 0, 1, "10 1"},
		{"UPDATE t SET s = 30 WHERE id = 1; UPDATE t SET s = 20 WHERE id = 1", true, 1, 1, "30 1"},
		{"UPDATE t SET s = 10 WHERE id = 1; UPDATE t SET s = 20 WHERE id = 1", false, 1, 0, "20 1"},
	} {
		r := newTestNode(t, 1)
		r.runAll("CREATE TABLE t (id BIGINT PRIMARY KEY, s BIGINT) WITH (sequence_by = 's'); INSERT INTO t VALUES (1, 10), (2, 1)")
		r.checkpoint()
		r.queries(strings.Split(test.statements, "; ")...)
		r.crash()
		r.recoverFromDisks()

		load := wire.LoadLaterRows{ID: orPanic(client.Call(t.Context(), r.c, wire.ActionLaterRows, wire.None{})).Tables[0].ID}
		if test.needsForce {
			_, err := client.Call(t.Context(), r.c, wire.ActionLoadLaterRows, load)
			r.wantCode(err, fault.Conflict)
			r.want("SELECT s FROM t ORDER BY id", "10 1")
		}
		load.Force = test.needsForce
		if done := orPanic(client.Call(t.Context(), r.c, wire.ActionLoadLaterRows, load)); done.Rows != test.loaded || done.Superseded != test.superseded {
			t.Errorf("%s: got %+v; want %d loaded and %d superseded rows", test.statements, done, test.loaded, test.superseded)
		}
		r.want("SELECT s FROM t ORDER BY id", test.values)
	}
}

func TestLaterTombstonesRequireForce(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.query("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')")
	r.checkpoint()
	tombstone := sequenced(`[{"id": 1, "value": 30}]`)
	orPanic(r.c.Delete(t.Context(), "t", tombstone))
	late := func(yield func(arrow.RecordBatch, error) bool) {
		yield(sequenced(`[{"id": 1, "value": 20}, {"id": 2, "value": 20}]`), nil)
	}
	orPanic(r.c.LoadChanges(t.Context(), "t", client.Changes{Mode: wire.ModeUpsert}, late))
	r.crash()
	r.recoverFromDisks()

	load := wire.LoadLaterRows{ID: orPanic(client.Call(t.Context(), r.c, wire.ActionLaterRows, wire.None{})).Tables[0].ID}
	_, err := client.Call(t.Context(), r.c, wire.ActionLoadLaterRows, load)
	r.wantCode(err, fault.Conflict)
	r.want("SELECT count(*) FROM t", "0")

	load.Force = true
	orPanic(client.Call(t.Context(), r.c, wire.ActionLoadLaterRows, load))
	orPanic(r.c.Delete(t.Context(), "t", tombstone))
	r.want("SELECT id FROM t", "2")
}

// TestRepeatedLoadIsNotLoadedAgain repeats a lost load under its idempotency key, before the later rows are loaded.
func TestRepeatedLoadIsNotLoadedAgain(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	load := func(from int) {
		t.Helper()
		l, _, err := r.node.engine.Ingester().NewLoad(t.Context(), "t", fmt.Sprint("file", from))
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
	makeTable(t, r.c)
	r.checkpoint()
	load(0)
	load(10)
	r.crash()
	r.recoverFromDisks()
	load(0)
	loadLaterRows(t, r.c)
	r.checkRows(20)
}

func TestLaterRowsOfATableWithAPosition(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	makeTable(t, r.c)
	r.must(&catalog.MovePosition{Table: r.node.engine.Catalog.View().Tables()[0].ID, Name: "source", To: "0"})
	r.checkpoint()
	r.append(0, 10)
	r.crash()
	r.recoverFromDisks()

	request := wire.LoadLaterRows{ID: r.node.engine.Catalog.View().Recovery().Later[0].ID}
	if _, err := salvage.Load(t.Context(), r.node.engine, nil, request); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("got %v; want CONFLICT", err)
	}
	request.Force = true
	_, err := salvage.Load(t.Context(), r.node.engine, nil, request)
	failOn(t, err)
	r.checkRows(10)
}

// TestRecoveryFromThePreviousCheckpoint damages the newest checkpoint after files were collected. They come back from the trash, and a
// file that is gone is named.
func TestRecoveryFromThePreviousCheckpoint(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.runAll("CREATE TABLE t (id INT); INSERT INTO t VALUES (1); CREATE TABLE u (id INT); INSERT INTO u VALUES (1), (2)")
	r.checkpoint()
	e := r.node.engine
	u, _ := e.Catalog.View().Table("u")
	r.runAll("DROP TABLE t")
	if err := e.Must(t.Context(), catalog.Command{Change: &catalog.PurgeDropped{}}); err != nil {
		t.Fatal(err)
	}
	e.Sweeper.Sweep(t.Context(), e.Catalog.View())
	if err := os.Remove(e.Shards.Path(e.Catalog.View(), u.Segments()[0].ID)); err != nil {
		t.Fatal(err)
	}
	newest, _ := e.Shards.LocalDisks()[0].Checkpoints()
	flip(t, newest[0], 100)
	r.crash()

	plan := r.recoverFromDisks()
	if len(plan.Problems) != 1 || fmt.Sprint(plan.Missing) != "[{u 2}]" {
		t.Errorf("the plan is %+v; want a damaged checkpoint, and two missing rows of u", plan)
	}
	r.wantTables("recovered", map[string]string{"t": "1"})
}
