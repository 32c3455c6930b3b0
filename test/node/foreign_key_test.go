package node_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func isOrphanError(err error) bool {
	return err != nil && fault.FromError(err).State == fault.ForeignKeyViolation
}

// forest models three tables. Each maps an id to a row of the table "tree", or to 0 for NULL.
type forest map[string]map[int]int

func (f forest) clone() forest {
	return forest{"tree": maps.Clone(f["tree"]), "leaf": maps.Clone(f["leaf"]), "nest": maps.Clone(f["nest"])}
}

func (f forest) delete(table string, id int) {
	if _, exists := f[table][id]; !exists {
		return
	}
	delete(f[table], id)
	if table != "tree" {
		return
	}
	for leaf, up := range f["leaf"] {
		if up == id {
			f["leaf"][leaf] = 0
		}
	}
	for branch, up := range f["tree"] {
		if up == id {
			f.delete("tree", branch)
		}
	}
}

func (f forest) hasOrphans(tables ...string) bool {
	for _, table := range tables {
		for _, up := range f[table] {
			if _, exists := f["tree"][up]; up != 0 && !exists {
				return true
			}
		}
	}
	return false
}

// change applies a random statement, and returns its text.
func (f forest) change(random *rand.Rand) string {
	table := []string{"tree", "tree", "leaf", "nest"}[random.IntN(4)]
	id := 1 + random.IntN(6)
	if random.IntN(3) == 0 {
		f.delete(table, id)
		f.delete(table, id+1)
		return fmt.Sprintf("DELETE FROM %s WHERE id IN (%d, %d)", table, id, id+1)
	}
	f[table][id] = random.IntN(7)
	up := strings.Replace(fmt.Sprint(f[table][id]), "0", "NULL", 1)
	return fmt.Sprintf("INSERT INTO %s VALUES (%d, %s) ON CONFLICT (id) DO UPDATE SET up = excluded.up", table, id, up)
}

const forestTables = `CREATE TABLE tree (id BIGINT PRIMARY KEY, up INT REFERENCES tree ON DELETE CASCADE);
	CREATE TABLE leaf (id INT PRIMARY KEY, up SMALLINT REFERENCES tree ON DELETE SET NULL);
	CREATE TABLE nest (id INT PRIMARY KEY, up BIGINT REFERENCES tree DEFERRABLE INITIALLY DEFERRED)`

func TestForeignKeysFollowModel(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	_, c := start(t, t.TempDir())
	testnode.RunScript(t, c, forestTables)
	random := rand.New(rand.NewPCG(1, 2))
	model := forest{"tree": {}, "leaf": {}, "nest": {}}

	agrees := func(step string, err error, hasOrphans bool) bool {
		t.Helper()
		if isOrphanError(err) != hasOrphans || (err != nil && !hasOrphans) {
			t.Fatalf("%s, from %v: got %v; want a violation: %v", step, model, err, hasOrphans)
		}
		return err == nil
	}
	runTransaction := func(next forest) bool {
		tx := kit.Must(c.Begin(ctx))
		for range 3 {
			text := next.change(random)
			_, err := testnode.TrySQL(tx.In(ctx), c, text)
			if !agrees(text, err, next.hasOrphans("tree", "leaf")) {
				_ = tx.Rollback(ctx)
				return false
			}
		}
		return agrees("COMMIT", tx.Commit(ctx), next.hasOrphans("nest"))
	}
	runStatement := func(next forest) bool {
		text := next.change(random)
		_, err := testnode.TrySQL(ctx, c, text)
		return agrees(text, err, next.hasOrphans("tree", "leaf", "nest"))
	}

	for range kit.Size(50, 1000) {
		next := model.clone()
		if run := []func(forest) bool{runStatement, runTransaction}[random.IntN(2)]; run(next) {
			model = next
		}
		for table, rows := range model {
			var want []string
			for _, id := range slices.Sorted(maps.Keys(rows)) {
				want = append(want, fmt.Sprintf("%d|%d", id, rows[id]))
			}
			testnode.WantSQL(t, c, "SELECT id, coalesce(up, 0) FROM "+table+" ORDER BY id", strings.Join(want, ";"))
		}
	}
}

func TestConcurrentWritersLeaveNoOrphans(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	_, c := start(t, t.TempDir())
	testnode.RunScript(t, c, forestTables)

	var writers sync.WaitGroup
	for seed := range uint64(6) {
		writers.Go(func() {
			random := rand.New(rand.NewPCG(seed, 0))
			for range kit.Size(15, 300) {
				text := forest{"tree": {}, "leaf": {}, "nest": {}}.change(random)
				if _, err := testnode.TrySQL(ctx, c, text); err != nil && !isOrphanError(err) {
					t.Errorf("%s: %v", text, err)
				}
			}
		})
	}
	writers.Wait()

	// A new key checks all rows.
	for _, table := range []string{"tree", "leaf", "nest"} {
		mustSQL(t, c, "ALTER TABLE "+table+" ADD FOREIGN KEY (up) REFERENCES tree")
	}
}

func TestForeignKeysWithoutSQL(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	n := testnode.StartWithDisks(t, 1)
	c := n.Client
	n.RunAll(`CREATE TABLE parent (id INT PRIMARY KEY, code TEXT);
		CREATE TABLE child (id INT CONSTRAINT up REFERENCES parent ON DELETE CASCADE, code TEXT);
		INSERT INTO parent VALUES (0, ''), (2, ''), (4, ''), (6, '')`)

	// The batches share a group commit, in which only the orphans fail.
	var appends sync.WaitGroup
	for id := range 8 {
		appends.Go(func() {
			_, err := c.Append(ctx, "child", codeRow(id, ""))
			if isOrphan := id%2 == 1; isOrphanError(err) != isOrphan || (err != nil && !isOrphan) {
				t.Errorf("append of child %d: %v", id, err)
			}
		})
	}
	appends.Wait()

	only := func(id int) func(func(arrow.RecordBatch, error) bool) {
		return func(yield func(arrow.RecordBatch, error) bool) { yield(codeRow(id, "new"), nil) }
	}
	if _, err := c.LoadChanges(ctx, "parent", rpc.Changes{Mode: wire.ModeReplace}, only(0)); !isOrphanError(err) {
		t.Errorf("replace: got %v; want a violation", err)
	}
	kit.Must(c.Upsert(ctx, "parent", codeRow(0, "new")))
	kit.Must(c.Delete(ctx, "parent", codeRow(2, "")))
	kit.Must(c.LoadChanges(ctx, "parent", rpc.Changes{Mode: wire.ModeDelete}, only(4)))
	testnode.WantSQL(t, c, "SELECT id FROM child ORDER BY id", "0;6")

	unchecked := catalog.Command{Change: &catalog.RollbackTable{Name: "parent", To: 1}}
	if _, err := n.Engine.Catalog.Change(auth.AsNode(ctx), unchecked); err != error(catalog.ErrUnvalidated) {
		t.Errorf("a command without validations: got %v", err)
	}

	receipt := testnode.Call(t, c, wire.ActionPurge, wire.Purge{Table: "parent", Column: "id", Values: []string{"6"}})
	kit.WantEqual(t, "orphans", fmt.Sprint(receipt.Orphans), "[{child up 1}]")
	child := kit.Must(n.Engine.Catalog.View().Table("child"))
	kit.WantEqual(t, "NOT VALID", child.Options.ForeignKeys[0].NotValid, true)
}

func TestCascadeFollowsRulesOfChild(t *testing.T) {
	t.Parallel()
	n := testnode.StartWithDisks(t, 1)
	n.RunAll(`CREATE TABLE parent (id INT PRIMARY KEY);
		CREATE TABLE child (code TEXT PRIMARY KEY, id INT REFERENCES parent ON DELETE CASCADE)
			WITH (sequence_by = 'id');
		INSERT INTO parent VALUES (1), (2), (3);
		INSERT INTO child (code, id) VALUES ('a', 2), ('b', 3);
		DELETE FROM parent WHERE id = 2`)

	kit.Must(n.Client.Upsert(t.Context(), "child", codeRow(1, "a"))) // older than the tombstone
	n.Want("SELECT code FROM child", "b")

	testnode.Call(t, n.Client, wire.ActionSetHold, wire.SetHold{Name: "case", Table: "child"})
	_, err := testnode.TrySQL(t.Context(), n.Client, "DELETE FROM parent")
	n.WantCode(err, fault.Held)
	n.Want("SELECT count(*) FROM parent", "2")
}

func TestForeignKeysExceedMemory(t *testing.T) {
	t.Parallel()
	n := testnode.StartWithDisks(t, 1)
	n.Engine.Ingester().ForeignKeys.Memory = func() int64 { return 0 } // so each block is a chunk
	const rows = 2*format.BlockRows + 100
	testnode.CreateAccounts(t, n.Client, "parent", rows)
	testnode.CreateAccounts(t, n.Client, "child", rows+1)

	const add = "ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES parent ON DELETE CASCADE"
	testnode.WantRefusal(t, n.Client, add, fmt.Sprintf("(id)=(%d)", rows))
	n.Queries(fmt.Sprintf("DELETE FROM child WHERE id = %d", rows), add, "DELETE FROM parent WHERE id % 1000 <> 0")
	n.Want("SELECT count(*) FROM child", fmt.Sprint(rows/1000+1))
}

func TestRetentionReportsReferencedRows(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE t (id INT PRIMARY KEY, at DATE) WITH (storage_policy = 'hot; delete after 1 year')",
		"CREATE TABLE child (id INT REFERENCES t)", "INSERT INTO t VALUES (1, '1990-01-01')",
		"INSERT INTO child VALUES (1)")
	if err := r.DeleteOldRows(auth.AsNode(t.Context())); err == nil {
		t.Error("the job has succeeded, although a child refers to an expired row")
	}

	r.Query("DELETE FROM child")
	kit.NoError(t, r.DeleteOldRows(auth.AsNode(t.Context())))
	r.Want("SELECT count(*) FROM t", "0")
}
