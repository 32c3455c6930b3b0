package node_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestSequencesAreUniqueOnAllNodes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		c.Nodes[0].RunAll("CREATE TABLE t (number SERIAL, id BIGINT, n BIGINT, noise BIGINT)")
		var writers sync.WaitGroup
		for i := range c.Nodes {
			lake := c.Dial(i)
			writers.Go(func() {
				for _, rows := range []int{10, 10_000} { // the second is too large for a group commit
					testnode.WantSQL(t, lake, "INSERT INTO t (id) VALUES (1), (2)", "2")
					if _, err := lake.Append(
						t.Context(), "t", testnode.Accounts(rows, func(int) int { return 0 }),
					); err != nil {
						t.Error(err)
					}
				}
			})
		}
		writers.Wait()

		c.Stop(c.Leader())
		survivor := c.Nodes[c.Leader()]
		survivor.Want("INSERT INTO t (id) VALUES (3) RETURNING number", "30043")
		survivor.Want("SELECT count(DISTINCT number) FROM t", "30043")
	})
}

func TestRestartRejectsRunningWrites(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.Query("CREATE TABLE t (number SERIAL, id BIGINT, n BIGINT, noise BIGINT)")
	const restart = "TRUNCATE t RESTART IDENTITY"
	ingester := n.Engine.Ingester()
	rows := testnode.Accounts(1, func(int) int { return 0 })

	// The node fills the column of a load.
	load, _, err := ingester.NewLoad(auth.AsNode(t.Context()), "t", "")
	kit.NoError(t, err)
	defer load.Abort()
	kit.NoError(t, load.Write(t.Context(), rows, 0))
	n.Query(restart)
	_, err = load.Commit()
	n.WantCode(err, fault.Conflict)

	// A statement takes values before its group commit, and a client before its load.
	ctx := new(transport.RestartLog).In(t.Context())
	kit.Must(n.Client.NextValues(ctx, wire.NextValues{Sequence: n.Table().Schema.Fields[0].Default.Sequence, Count: 1}))
	n.Query(restart)
	_, err = ingester.Append(auth.AsNode(ctx), "t", rows, wire.BatchID{})
	n.WantCode(err, fault.Conflict)
	n.Query("CREATE TABLE filled " + testnode.AccountColumns)
	_, err = n.Client.Load(ctx, "filled", "", func(yield func(arrow.RecordBatch, error) bool) { yield(rows, nil) })
	n.WantCode(err, fault.Conflict)

	// The truncation does not see a row whose value is older than the restart.
	tx := kit.Must(n.Client.Begin(t.Context()))
	n.Want("INSERT INTO t (id) VALUES (1) RETURNING number", "2") // the append has left a gap
	kit.Must(testnode.TrySQL(tx.In(t.Context()), n.Client, restart))
	n.WantCode(tx.Commit(t.Context()), fault.Conflict)
	n.Want("INSERT INTO t (id) VALUES (2) RETURNING number", "3")
}

func TestSequencesInRepeatedRestores(t *testing.T) {
	t.Parallel()
	n := testnode.StartWithDisks(t, 1)
	vault := t.TempDir()
	n.RunAll("CREATE TABLE t (id SERIAL); CREATE TABLE borrower (id INT DEFAULT nextval('t_id_seq'))")
	n.BackUpTo(vault)
	restore := func(table, wantNext string) {
		t.Helper()
		n.Query("DROP TABLE " + table)
		kit.Must(n.Restore(wire.RestoreBackup{Vault: vault, Table: table}))
		n.Want("INSERT INTO "+table+" DEFAULT VALUES RETURNING id", wantNext)
	}

	restore("borrower", "1")
	n.Want("INSERT INTO t DEFAULT VALUES RETURNING id", "2")
	n.Query("DROP TABLE borrower")
	restore("t", "3")
	restore("t", "4")
}

func TestSequencesSkipLostValues(t *testing.T) {
	t.Parallel()
	fresh := func() *testnode.Node {
		n := testnode.NewManual(t, daemon.Config{})
		n.Start()
		return n
	}
	insert := func(n *testnode.Node, table, want string) {
		t.Helper()
		testnode.WantSQL(t, n.Client, "INSERT INTO "+table+" DEFAULT VALUES RETURNING *", want)
	}

	primary := testnode.StartWithDisks(t, 1)
	vault := t.TempDir()
	primary.RunAll(`CREATE SEQUENCE shared;
		CREATE TABLE t (id INT GENERATED ALWAYS AS IDENTITY, small SMALLINT DEFAULT nextval('shared'))`)
	primary.BackUpTo(vault)
	standby := fresh()
	kit.Must(standby.Follow(vault))
	insert(primary, "t", "1|1")
	primary.BackUpTo(vault)
	kit.Must(standby.Follow(vault))
	insert(primary, "t", "2|2") // no backup has this row

	const skipped = "100000002|2049"
	testnode.Call(t, standby.Client, wire.ActionPromote, wire.Promote{})
	insert(standby, "t", skipped)
	for _, table := range []string{"", "t"} {
		other := fresh()
		kit.Must(other.Restore(wire.RestoreBackup{Vault: vault, Table: table}))
		insert(other, "t", skipped)
	}

	// The primary knows which values it has used.
	kit.Must(primary.Restore(wire.RestoreBackup{Vault: vault, Table: "t", As: "copied"}))
	insert(primary, "copied", "3|3")
	insert(primary, "t", "3|4")
	primary.Query("DROP TABLE t")
	kit.Must(primary.Restore(wire.RestoreBackup{Vault: vault, Table: "t"}))
	insert(primary, "t", "4|5")

	primary.Checkpoint()
	primary.Crash()
	primary.RecoverFromDisks()
	insert(primary, "t", "100000005|2053")
	primary.Query("UNDROP TABLE t AS dropped")
	insert(primary, "dropped", "100000004|2054")
}

func TestSequencesFollowOldVersions(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	insert := func(table, want string) {
		t.Helper()
		n.Want("INSERT INTO "+table+" DEFAULT VALUES RETURNING id", want)
	}
	n.RunAll("CREATE TABLE t (id SERIAL PRIMARY KEY); INSERT INTO t VALUES (DEFAULT), (DEFAULT), (DEFAULT)")
	full := n.VersionOf("t")
	n.RunAll("CREATE TABLE twin CLONE t; TRUNCATE t RESTART IDENTITY")
	insert("t", "1")
	insert("twin", "4")

	n.Query(fmt.Sprint("CREATE TABLE earlier CLONE t AS OF VERSION ", full))
	insert("earlier", "4")
	insert("t", "2")
	n.Query(fmt.Sprint("RESTORE TABLE t TO VERSION AS OF ", full))
	insert("t", "4")

	n.RunAll("DROP TABLE t; CREATE TABLE t (id SERIAL); UNDROP TABLE t AS back")
	insert("t", "1")
	insert("back", "5")
	n.Query("CREATE OR REPLACE TABLE t (id INT DEFAULT nextval('t_id_seq'))")
	insert("t", "2")
	n.Want("SELECT name FROM system.objects WHERE kind = 'sequence' ORDER BY 1",
		"back_id_seq earlier_id_seq t_id_seq twin_id_seq")
}
