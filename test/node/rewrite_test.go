package node_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// busyTable writes to the table t, and keeps a model of its column n by id.
type busyTable struct {
	t      *testing.T
	client *rpc.Client
	random *rand.Rand
	model  map[int]int
	lastID int
}

func newBusyTable(t *testing.T, client *rpc.Client, seed uint64) *busyTable {
	t.Helper()
	b := &busyTable{t: t, client: client, random: rand.New(rand.NewPCG(seed, 117)), model: map[int]int{}}
	testnode.RunScript(t, client, `CREATE TABLE t (id BIGINT PRIMARY KEY, kind INT, n BIGINT, note VARCHAR)
		WITH (flush_interval = '5ms')`)
	for range 30 {
		b.insert()
	}
	return b
}

// run repeats a statement that meets the commit of a new layout.
func (b *busyTable) run(format string, args ...any) {
	statement := fmt.Sprintf(format, args...)
	_, err := testnode.TrySQL(b.t.Context(), b.client, statement)
	if fault.IsCode(err, fault.Conflict) {
		_, err = testnode.TrySQL(b.t.Context(), b.client, statement)
	}
	if err != nil {
		b.t.Errorf("%s: %v", statement, err)
	}
}

func (b *busyTable) insert() {
	var rows []string
	for range 1 + b.random.IntN(40) {
		b.lastID++
		b.model[b.lastID] = b.random.IntN(1000)
		rows = append(rows, fmt.Sprintf("(%d, %d, %d, 'note %[1]d')", b.lastID, b.lastID%3, b.model[b.lastID]))
	}
	b.run("INSERT INTO t (id, kind, n, note) VALUES %s", strings.Join(rows, ", "))
}

func (b *busyTable) step() {
	first := b.random.IntN(b.lastID)
	last := first + b.random.IntN(20)
	isHit := func(id, _ int) bool { return id >= first && id <= last }
	switch b.random.IntN(3) {
	case 0:
		b.insert()
	case 1:
		maps.DeleteFunc(b.model, isHit)
		b.run("DELETE FROM t WHERE id BETWEEN %d AND %d", first, last)
	case 2:
		n := b.random.IntN(1000)
		for id := range b.model {
			if isHit(id, 0) {
				b.model[id] = n
			}
		}
		b.run("UPDATE t SET n = %d WHERE id BETWEEN %d AND %d", n, first, last)
	}
}

// during writes to the table for as long as f runs. After each write, the table must have the model's rows.
func (b *busyTable) during(f func()) {
	var isDone atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer isDone.Store(true)
	wg.Go(func() {
		for !isDone.Load() && !b.t.Failed() {
			b.step()
			b.check()
		}
	})
	f()
}

func (b *busyTable) check() {
	var want []string
	for _, id := range slices.Sorted(maps.Keys(b.model)) {
		want = append(want, fmt.Sprintf("%d|%d|note %[1]d", id, b.model[id]))
	}
	got, err := testnode.TryRows(b.t.Context(), b.client, wire.Statement{SQL: "SELECT id, n, note FROM t ORDER BY id"})
	if err != nil || !slices.Equal(got, want) {
		b.t.Errorf("the table has %d rows, %v; they differ from the %d of the model", len(got), err, len(want))
	}
}

func TestLayoutChangesBesideWriter(t *testing.T) {
	t.Parallel()
	for seed := range kit.Size(1, uint64(20)) {
		r := testnode.Start(t, daemon.Config{})
		b := newBusyTable(t, r.Client, seed)
		for _, change := range []string{
			"SET PARTITIONED BY (kind)", "SET SORTED BY (n DESC)", "SET (lookup = 'note')", "ALTER n TYPE SMALLINT",
			"ADD extra INT DEFAULT 7", "ALTER id TYPE INT", "ALTER kind TYPE TINYINT", "RESET PARTITIONED BY",
			"RESET SORTED BY",
		} {
			b.during(func() { r.RunAll("ALTER TABLE t " + change + "; OPTIMIZE TABLE t") })
			b.check()
			r.Want("SELECT count(*) FROM system.rewrites", "0")
			kit.NoError(t, r.Engine.Catalog.View().Check())
		}
		r.Want("SELECT count(*) FROM t WHERE extra = 7", fmt.Sprint(len(b.model)))
		testnode.WantRefusal(t, r.Client, "INSERT INTO t (id) SELECT id FROM t LIMIT 1", "duplicate primary key")
		r.Stop()
	}
}

// untilHalfway begins a new partition key for the table t, and waits until its shadow table has rows or is gone.
func untilHalfway(r *testnode.Node) {
	r.T.Helper()
	r.Query("ALTER TABLE t SET PARTITIONED BY (kind)")
	for {
		changed := r.Engine.Catalog.Changed()
		view := r.Engine.Catalog.View()
		progress := view.TableStore.RewriteProgress(kit.Must(view.Snapshot("t", expr.At{})))
		if progress == nil || progress.Rows > 0 {
			return
		}
		<-changed
	}
}

func wantPartitions(r *testnode.Node, count string) {
	r.T.Helper()
	r.Query("OPTIMIZE TABLE t")
	r.Want("SELECT partitions FROM system.tables WHERE name = 't'", count)
	kit.NoError(r.T, r.Engine.Catalog.View().Check())
}

func TestRewriteResumesAfterRestart(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		b := newBusyTable(t, r.Client, 1)
		untilHalfway(r)
		r.Stop()
		r.Start()
		b.client = r.Client
		b.step()
		wantPartitions(r, "3")
		b.check()
	})
}

func TestRecoveryDuringRewrite(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		b := newBusyTable(t, r.Client, 1)
		untilHalfway(r)
		recovered := r.Engine.Catalog.View().Recovered("node", "id", time.Now(), 0 /* seen */)
		kit.NoError(t, recovered.Check())

		r.Checkpoint()
		r.Crash()
		r.RecoverFromDisks()
		b.client = r.Client
		wantPartitions(r, "3")
		b.check()
	})
}

func TestCancelRewrite(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		b := newBusyTable(t, r.Client, 1)
		id := r.Table().ID
		r.Query("ALTER TABLE t SET PARTITIONED BY (kind)")
		testnode.WantRefusal(t, r.Client, `SELECT * FROM "t$shadow"`, "does not exist")
		r.Query("ALTER TABLE t CANCEL REWRITE")
		if r.Engine.Catalog.View().TableStore.RewriteOf(id) != nil {
			t.Error("the rewrite goes on")
		}
		kit.NoError(t, r.Engine.Catalog.View().Check())
		b.check()
	})
}

func TestCancelAwaitedRewrite(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		newBusyTable(t, r.Client, 1)
		id := r.Table().ID
		ended := make(chan error)
		go func() {
			_, err := testnode.TrySQL(t.Context(), r.Client, "ALTER TABLE t ALTER n TYPE SMALLINT")
			ended <- err
		}()
		isConverted := func() bool { return r.Table().Schema.Fields[2].Type.Name() == "int16" }
		for {
			changed := r.Engine.Catalog.Changed()
			if r.Engine.Catalog.View().TableStore.RewriteOf(id) != nil || isConverted() {
				break
			}
			<-changed
		}
		r.Query("ALTER TABLE t CANCEL REWRITE")

		err := <-ended
		kit.WantEqual(t, "the last change", r.Table().Commit.Detail, "cancel rewrite")
		kit.WantEqual(t, "the success of the statement", err == nil, isConverted())
	})
}

func TestBackupDuringRewrite(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		b := newBusyTable(t, r.Client, 1)
		vault := t.TempDir()
		untilHalfway(r)
		r.BackUpTo(vault)
		wantPartitions(r, "3")
		r.Query("ALTER TABLE t SET SORTED BY (n)")
		r.Query("ALTER TABLE t RENAME TO live")

		kit.Must(r.Restore(wire.RestoreBackup{Vault: vault}))
		b.check()
	})
}

func TestBackupOfFormerSortKey(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		vault := t.TempDir()
		r.RunAll(`CREATE TABLE t (a INT, b INT) SORTED BY (a); INSERT INTO t VALUES (1, 3), (2, 2), (3, 1);
			ALTER TABLE t SET SORTED BY (b)`)
		r.BackUpTo(vault)
		r.RunAll("CREATE TABLE twin CLONE t; DROP TABLE t")
		kit.Must(r.Restore(wire.RestoreBackup{Vault: vault}))

		for _, name := range []string{"t", "twin"} {
			r.Want("SELECT a FROM "+name+" ORDER BY b LIMIT 1", "3")
			r.Query("OPTIMIZE TABLE " + name)
			r.Want("SELECT a FROM "+name, "3 2 1")
		}
	})
}

func TestPurgeDuringRewrite(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		b := newBusyTable(t, r.Client, 1)
		r.Query("UPDATE t SET note = '" + person + "' WHERE id = 1")
		for range 20 {
			b.insert()
		}
		untilHalfway(r)
		runPurge(r, wire.PurgeDone, "t", "note", person)
		wantErased(r)

		delete(b.model, 1)
		wantPartitions(r, "3")
		b.check()
		wantErased(r)
	})
}

func TestPurgeAfterConversion(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		vault := t.TempDir()
		r.RunAll(`CREATE TABLE t (id INT PRIMARY KEY, account VARCHAR NOT NULL, mail VARCHAR);
			INSERT INTO t VALUES (1, '0815', '` + person + `'), (2, '7', 'other')`)
		r.BackUpTo(vault)
		r.Query("ALTER TABLE t ALTER account TYPE INT")
		runPurge(r, wire.PurgeDone, "t", "account", "815")
		wantErased(r, vault)
		r.Want("SELECT id FROM t AS OF VERSION 2", "2")
	})
}

func TestOptimizeDropsSourceColumns(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll(`CREATE TABLE t (kind INT, n INT); INSERT INTO t VALUES (1, 1), (2, 2), (1, 3);
			ALTER TABLE t SET PARTITIONED BY (kind); OPTIMIZE TABLE t`)
		for _, seg := range r.Table().Segments() {
			file := kit.Must(r.Merger().Open(t.Context(), seg))
			kit.WantEqual(t, "has the sources of its rows", file.Has(catalog.SourceField), false)
		}
	})
}

func TestCloneFromBeforeConversion(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll(`CREATE TABLE t (a BIGINT, b BIGINT CHECK (b > a)) WITH (lookup = 'b'); INSERT INTO t VALUES (1, 2);
			ALTER TABLE t ALTER b TYPE INT; CREATE TABLE old CLONE t AS OF VERSION 2`)
		old := kit.Must(r.Client.Table(t.Context(), "old", expr.At{}))
		kit.WantEqual(t, "the indexed columns", strings.Join(old.Options.Lookup, ","), "b")
		r.Want("SELECT * FROM old WHERE b = 2", "1|2")
	})
}

func TestRollbackAcrossRewrite(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll("CREATE TABLE t (a INT, b INT) SORTED BY (a); INSERT INTO t VALUES (1, 3), (2, 2), (3, 1)")
		rollBack := func(to int64) error {
			_, err := r.Client.RollbackTable(t.Context(), "t", expr.At{Version: to})
			return err
		}
		first := r.VersionOf("t")
		r.RunAll("ALTER TABLE t SET SORTED BY (b); OPTIMIZE TABLE t; DELETE FROM t WHERE a = 2")
		kit.NoError(t, rollBack(first))
		r.Query("OPTIMIZE TABLE t")
		r.Want("SELECT a FROM t", "3 2 1")

		for _, change := range []string{"ALTER b TYPE TINYINT", "SET PARTITIONED BY (a)"} {
			before := r.VersionOf("t")
			r.RunAll("ALTER TABLE t " + change + "; OPTIMIZE TABLE t")
			r.WantCode(rollBack(before), fault.InvalidArgument)
			r.Want(fmt.Sprintf("SELECT a, b FROM t AS OF VERSION %d ORDER BY a", before), "1|3 2|2 3|1")
		}
	})
}

// TestSuccessors has segments with and without deleted rows, and with an earlier schema.
func TestSuccessors(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		insert := func(first int) {
			var rows []string
			for id := first; id < first+100; id++ {
				rows = append(rows, fmt.Sprintf(`(%d, %[1]d, 's%[1]d', '{"x": 1, "y": 2}')`, id))
			}
			r.Query("INSERT INTO t VALUES " + strings.Join(rows, ", "))
		}
		r.Query(`CREATE TABLE t (id INT PRIMARY KEY, a INT, s VARCHAR, p STRUCT(x INT, y INT)) SORTED BY (id)
			WITH (lookup = 's, a')`)
		insert(0)
		r.RunAll("ALTER TABLE t DROP p.y; ALTER TABLE t ADD p.y INT")
		insert(100)
		r.Query("ALTER TABLE t ALTER a TYPE BIGINT")
		insert(200)
		r.RunAll(`DELETE FROM t WHERE id = 299;
			ALTER TABLE t ADD d INT DEFAULT 9; UPDATE t SET a = a * 10; UPDATE t SET d = d + id`)

		r.Want("SELECT a, d FROM t WHERE s IN ('s2', 's102', 's202') ORDER BY id", "20|11 1020|111 2020|211")
		r.Want("SELECT id FROM t WHERE a = 30", "3")
		r.Want("SELECT count(*), max(a), count(p.y) FROM t", "299|2980|199")
		testnode.WantRefusal(t, r.Client, "INSERT INTO t (id) VALUES (4)", "duplicate primary key")
	})
}
