package daemon_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/salvage"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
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
// to the checkpoint and names the later changes. Loading them doubles no row and no key, and loses no row to the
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

	r.RunAll("UPDATE keyed SET v = 0 WHERE id = 1")
	keyed := wire.LoadLaterRows{ID: plan.Later[0].ID}
	_, err = client.Call(t.Context(), r.Client, wire.ActionLoadLaterRows, keyed)
	if !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a load over newer rows: %v; want a conflict", err)
	}
	keyed.Force = true
	for _, req := range []wire.LoadLaterRows{keyed, {ID: plan.Later[1].ID, As: "copied"}} {
		if _, err := client.Call(t.Context(), r.Client, wire.ActionLoadLaterRows, req); err != nil {
			t.Fatal(err)
		}
	}
	for _, when := range []string{"loaded", "loaded again"} {
		testnode.LoadLaterRows(t, r.Client)
		wantTables(r, when, map[string]string{
			"keyed":   "1|11 2|22 3|30",
			"plain":   "1|10 2|20 3|30 4|40 5|50",
			"copied":  "1|11 4|40 5|50",
			"wider":   "1|(null) 2|6",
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
		testnode.LoadLaterRows(t, r.Client)
		checkRows(r, 250)

		if err := client.Do(t.Context(), r.Client, wire.ActionDiscardLaterRows, wire.None{}); err != nil {
			t.Fatal(err)
		}
		files, err := r.Engine.Shards.LocalDisks()[0].Inventory()
		if err != nil || len(files) != len(r.Table().Segments()) {
			t.Errorf("%d files, %v; want only the table's %d", len(files), err, len(r.Table().Segments()))
		}
	})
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
		{
			"INSERT INTO t VALUES (3, '-9223372036854775808'); UPDATE t SET s = NULL WHERE id = 3", true, 1, 1,
			"10 1 -9223372036854775808",
		},
		{"UPDATE t SET s = 2", true, 1, 1, "10 2"},
		{"DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (1, 2)", true, 0, 1, "10 1"},
		{"UPDATE t SET s = 30 WHERE id = 1; UPDATE t SET s = 20 WHERE id = 1", true, 1, 1, "30 1"},
		{"UPDATE t SET s = 10 WHERE id = 1; UPDATE t SET s = 20 WHERE id = 1", false, 1, 0, "20 1"},
	} {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll("CREATE TABLE t (id BIGINT PRIMARY KEY, s BIGINT) WITH (sequence_by = 's'); " +
			"INSERT INTO t VALUES (1, 10), (2, 1)")
		r.Checkpoint()
		r.Queries(strings.Split(test.statements, "; ")...)
		r.Crash()
		r.RecoverFromDisks()

		load := wire.LoadLaterRows{
			ID: kit.Must(client.Call(t.Context(), r.Client, wire.ActionLaterRows, wire.None{})).Tables[0].ID,
		}
		if test.needsForce {
			_, err := client.Call(t.Context(), r.Client, wire.ActionLoadLaterRows, load)
			r.WantCode(err, fault.Conflict)
			r.Want("SELECT s FROM t ORDER BY id", "10 1")
		}
		load.Force = test.needsForce
		done := kit.Must(client.Call(t.Context(), r.Client, wire.ActionLoadLaterRows, load))
		if done.Rows != test.loaded || done.Superseded != test.superseded {
			t.Errorf("%s: got %+v; want %d loaded and %d superseded rows",
				test.statements, done, test.loaded, test.superseded)
		}
		r.Want("SELECT s FROM t ORDER BY id", test.values)
	}
}

func TestLaterTombstonesRequireForce(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')")
	r.Checkpoint()
	tombstone := sequenced(`[{"id": 1, "value": 30}]`)
	kit.Must(r.Client.Delete(t.Context(), "t", tombstone))
	late := func(yield func(arrow.RecordBatch, error) bool) {
		yield(sequenced(`[{"id": 1, "value": 20}, {"id": 2, "value": 20}]`), nil)
	}
	kit.Must(r.Client.LoadChanges(t.Context(), "t", client.Changes{Mode: wire.ModeUpsert}, late))
	r.Crash()
	r.RecoverFromDisks()

	load := wire.LoadLaterRows{
		ID: kit.Must(client.Call(t.Context(), r.Client, wire.ActionLaterRows, wire.None{})).Tables[0].ID,
	}
	_, err := client.Call(t.Context(), r.Client, wire.ActionLoadLaterRows, load)
	r.WantCode(err, fault.Conflict)
	r.Want("SELECT count(*) FROM t", "0")

	load.Force = true
	kit.Must(client.Call(t.Context(), r.Client, wire.ActionLoadLaterRows, load))
	kit.Must(r.Client.Delete(t.Context(), "t", tombstone))
	r.Want("SELECT id FROM t", "2")
}

// TestRepeatedLoadIsNotLoadedAgain repeats a lost load under its idempotency key, before the later rows are loaded.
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
	testnode.LoadLaterRows(t, r.Client)
	checkRows(r, 20)
}

func TestLaterRowsOfATableWithAPosition(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	makeTable(t, r.Client)
	r.Commit(&catalog.MovePosition{Table: r.Engine.Catalog.View().Tables()[0].ID, Name: "source", To: "0"})
	r.Checkpoint()
	appendRows(r, 0, 10)
	r.Crash()
	r.RecoverFromDisks()

	request := wire.LoadLaterRows{ID: r.Engine.Catalog.View().Recovery().Later[0].ID}
	if _, err := salvage.Load(auth.AsNode(t.Context()), r.Engine, nil, request); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("got %v; want CONFLICT", err)
	}
	request.Force = true
	_, err := salvage.Load(auth.AsNode(t.Context()), r.Engine, nil, request)
	kit.NoError(t, err)
	checkRows(r, 10)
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
	if err := os.Remove(e.Shards.Path(e.Catalog.View(), u.Segments()[0].ID)); err != nil {
		t.Fatal(err)
	}
	newest, _ := e.Shards.LocalDisks()[0].Checkpoints()
	flip(t, newest[0], 100)
	r.Crash()

	plan := r.RecoverFromDisks()
	if len(plan.Problems) != 1 || fmt.Sprint(plan.Missing) != "[{u 2}]" {
		t.Errorf("the plan is %+v; want a damaged checkpoint, and two missing rows of u", plan)
	}
	wantTables(r, "recovered", map[string]string{"t": "1"})
}
