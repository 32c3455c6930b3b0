package node_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestUniqueKeyInAllModes changes a table by appends and loads of random rows, and compares it with a map.
func TestUniqueKeyInAllModes(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	mustSQL(t, c, "CREATE TABLE t (id BIGINT PRIMARY KEY, part BIGINT, value BIGINT UNIQUE) PARTITION BY (part)")
	rng := rand.New(rand.NewPCG(1, 2))
	model := map[int64]keyedRow{}
	for range 120 {
		var rows []keyedRow
		for range 1 + rng.IntN(4) {
			rows = append(rows, keyedRow{rng.Int64N(6), rng.Int64N(2), rng.Int64N(9)})
		}
		mode := []string{"", wire.ModeUpsert, wire.ModeUpsert, wire.ModeDelete}[rng.IntN(4)]
		next, isValid := afterChange(model, mode, rows)

		var err error
		switch {
		case rng.IntN(2) == 0:
			_, err = c.LoadChanges(t.Context(), "t", rpc.Changes{Mode: mode}, inBatches(rows))
		case mode == wire.ModeUpsert:
			_, err = c.Upsert(t.Context(), "t", keyedBatch(rows))
		case mode == wire.ModeDelete:
			_, err = c.Delete(t.Context(), "t", keyedBatch(rows))
		default:
			_, err = c.Append(t.Context(), "t", keyedBatch(rows))
		}
		if isValid != (err == nil) || (!isValid && !fault.IsCode(err, fault.KeyExists)) {
			t.Fatalf("mode %q with %v in %v: %v", mode, rows, model, err)
		}
		if isValid {
			model = next
		}

		var want []string
		for _, id := range slices.Sorted(maps.Keys(model)) {
			want = append(want, fmt.Sprintf("%d|%d", id, model[id].value))
		}
		testnode.WantSQL(t, c, "SELECT id, value FROM t ORDER BY id", strings.Join(want, ";"))
	}
}

// afterChange returns the rows by id after a change, and whether their ids and values are unique.
func afterChange(before map[int64]keyedRow, mode string, rows []keyedRow) (_ map[int64]keyedRow, isValid bool) {
	after := maps.Clone(before)
	for _, r := range rows {
		after[r.id] = r
		if mode == wire.ModeDelete {
			delete(after, r.id)
		}
	}
	values := map[int64]bool{}
	for _, r := range after {
		values[r.value] = true
	}
	return after, len(values) == len(after) && (mode != "" || len(after) == len(before)+len(rows))
}

func TestLateRowsTakeNoUniqueValue(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.RunAll(`CREATE TABLE t (id BIGINT PRIMARY KEY, part BIGINT, value BIGINT UNIQUE) WITH (sequence_by = 'part');
		INSERT INTO t VALUES (1, 5, 10), (2, 5, 20)`)
	for _, c := range []struct {
		rows []keyedRow
		want fault.Code
	}{
		{[]keyedRow{{1, 4, 20}}, ""},
		{[]keyedRow{{1, 4, 30}, {3, 5, 10}}, fault.KeyExists}, // a late row frees nothing
	} {
		_, err := n.Client.Upsert(t.Context(), "t", keyedBatch(c.rows))
		n.WantCode(err, c.want)
		_, err = n.Client.LoadChanges(t.Context(), "t", rpc.Changes{Mode: wire.ModeUpsert}, inBatches(c.rows))
		n.WantCode(err, c.want)
	}
	testnode.WantSQL(t, n.Client, "SELECT id, value FROM t ORDER BY id", "1|10;2|20")
}

// TestUniqueKeyOnSeveralNodes lets each node add the same values, while the constraint is added.
func TestUniqueKeyOnSeveralNodes(t *testing.T) {
	t.Parallel()
	cluster := testnode.NewCluster(t, 2)
	admin := cluster.Dial(0)
	mustSQL(t, admin, "CREATE TABLE t (id BIGINT, part BIGINT, value BIGINT UNIQUE)")

	var wg sync.WaitGroup
	for writer := range int64(4) {
		c := cluster.Dial(int(writer % 2))
		wg.Go(func() {
			for value := range int64(10) {
				rows := []keyedRow{{10*value + writer, 0, value}}
				var err error
				if writer < 2 {
					_, err = c.Append(t.Context(), "t", keyedBatch(rows))
				} else {
					_, err = c.LoadChanges(t.Context(), "t", rpc.Changes{}, inBatches(rows))
				}
				isExpected := fault.IsCode(err, fault.Conflict) ||
					(fault.IsCode(err, fault.KeyExists) && fault.FromError(err).Constraint == "t_value_key")
				if err != nil && !isExpected {
					t.Error(err)
				}
			}
		})
	}
	mustSQL(t, admin, "ALTER TABLE t ADD UNIQUE (id)")
	wg.Wait()
	testnode.WantSQL(t, admin, "SELECT count(*), count(DISTINCT value) FROM t", "10|10")
}

func TestUniqueKeyInCopiesAndOldVersions(t *testing.T) {
	t.Parallel()
	n := testnode.StartWithDisks(t, 1)
	n.RunAll("CREATE TABLE t (id INT, code TEXT); INSERT INTO t VALUES (1, 'a'), (2, 'a')")
	doubled := expr.At{Version: n.VersionOf("t")}
	n.RunAll("DELETE FROM t WHERE id = 2; ALTER TABLE t ADD UNIQUE (code)")

	_, err := n.Client.RollbackTable(t.Context(), "t", doubled)
	n.WantCode(err, fault.InvalidArgument)
	kit.Must(n.Client.CloneTable(t.Context(), "t", "before", doubled))
	n.Query("INSERT INTO before VALUES (3, 'a')")

	vault := t.TempDir()
	n.BackUpTo(vault)
	kit.Must(n.Restore(wire.RestoreBackup{Vault: vault, Table: "t", As: "restored"}))
	n.RunAll("CREATE TABLE twin CLONE t; DROP TABLE t; UNDROP TABLE t")
	for _, table := range []string{"t", "twin", "restored"} {
		testnode.WantRefusal(t, n.Client, "INSERT INTO "+table+" VALUES (3, 'a')", "unique constraint")
	}
}

func TestUniqueKeyOfATableThatArchives(t *testing.T) {
	t.Parallel()
	n := testnode.StartWithDisks(t, 1)
	n.AddVault("tape")
	const archives = "(storage_policy = 'hot for 1 year, then vault tape')"
	n.RunAll("CREATE TABLE t (at DATE UNIQUE); CREATE TABLE old (at DATE) WITH " + archives)
	for _, statement := range []string{
		"CREATE TABLE bad (at DATE UNIQUE) WITH " + archives,
		"CREATE UNIQUE INDEX ON old (at)",
		"ALTER TABLE t SET " + archives,
	} {
		testnode.WantRefusal(t, n.Client, statement, "NOT ENFORCED")
	}
	n.Query("ALTER TABLE t ALTER CONSTRAINT t_at_key NOT ENFORCED, SET " + archives)
}

func TestUniqueKeyOfATableThatALoadCreates(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.Query("CREATE TABLE model (id BIGINT, part BIGINT, value BIGINT UNIQUE)")
	model := kit.Must(n.Client.Table(t.Context(), "model", expr.At{}))
	create := wire.CreateTable{Name: "t", Fields: model.Schema.Fields, Options: model.Options}
	create.Options.Indexes[0].Name = ""

	load, _, err := n.Engine.Ingester().NewTable(t.Context(), create, wire.Sent{})
	kit.NoError(t, err)
	defer load.Abort()
	kit.NoError(t, load.Write(t.Context(), keyedBatch([]keyedRow{{1, 0, 7}, {2, 0, 7}}), 0))
	_, err = load.Commit()
	n.WantCode(err, fault.KeyExists)
}

func TestUniqueConstraintsOfProtocol1(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{Protocols: olderBuild})
	n.RunAll(`CREATE TABLE t (id INT UNIQUE); INSERT INTO t VALUES (1), (1);
		CREATE TABLE early (LIKE t INCLUDING ALL); CREATE UNIQUE INDEX one ON t (id)`)
	testnode.WantRefusal(t, n.Client, "ALTER TABLE t ALTER CONSTRAINT one NOT ENFORCED", "protocol 2")

	n.Stop()
	n.Config.Protocols = newerBuild
	n.Start()
	testnode.Call(t, n.Client, wire.ActionFinalize, wire.None{})
	n.RunAll("CREATE TABLE late (LIKE t INCLUDING ALL); INSERT INTO late SELECT * FROM t; INSERT INTO t VALUES (1)")
	kit.WantEqual(t, "NOT ENFORCED", strings.Count(mustSQL(t, n.Client, "SHOW CREATE TABLE t"), "NOT ENFORCED"), 2)
	testnode.WantRefusal(t, n.Client, "ALTER TABLE t ALTER CONSTRAINT one ENFORCED", "id = 1")
}
