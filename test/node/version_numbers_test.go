package node_test

import (
	"fmt"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// savedTable gives table t the versions 1 to 4, and table u other rows in its versions 1 to 3.
const savedTable = `CREATE TABLE t (id BIGINT); INSERT INTO t VALUES (1); INSERT INTO t VALUES (2);
	INSERT INTO t VALUES (3);
	CREATE TABLE u (id BIGINT PRIMARY KEY); INSERT INTO u VALUES (70); INSERT INTO u VALUES (80)`

// wantNoSavedVersion checks that the numbers up to last no longer give rows of table t.
func wantNoSavedVersion(n *testnode.Node, last int64) {
	n.T.Helper()
	for v := int64(1); v <= last; v++ {
		testnode.WantRefusal(n.T, n.Client, fmt.Sprint("SELECT * FROM t AS OF VERSION ", v), "version")
		testnode.WantRefusal(n.T, n.Client, fmt.Sprint("CREATE TABLE c CLONE t AS OF VERSION ", v), "version")
		_, err := rpc.Call(n.T.Context(), n.Client, wire.ActionSetHold, wire.SetHold{Name: "h", Table: "t", Version: v})
		n.WantCode(err, fault.VersionNotFound)
		named := wire.NameVersion{Table: "t", Name: "saved", At: expr.At{Version: v}}
		_, err = rpc.Call(n.T.Context(), n.Client, wire.ActionNameVersion, named)
		n.WantCode(err, fault.VersionNotFound)
	}
}

func TestVersionNumberNeverMeansOtherRows(t *testing.T) {
	t.Parallel()
	for name, successor := range map[string]string{
		"replaced":  "CREATE OR REPLACE TABLE t AS SELECT * FROM u",
		"recreated": "DROP TABLE t; CREATE TABLE t (id BIGINT); INSERT INTO t SELECT * FROM u",
		"cloned":    "DROP TABLE t; CREATE TABLE t CLONE u",
		"renamed":   "ALTER TABLE t RENAME TO old; ALTER TABLE u RENAME TO t",
		"undropped": "DROP TABLE t; DROP TABLE u; UNDROP TABLE u AS t",
		"returned":  "DROP TABLE t; ALTER TABLE u RENAME TO t; ALTER TABLE t RENAME TO u; ALTER TABLE u RENAME TO t",
	} {
		t.Run(name, func(t *testing.T) {
			n := testnode.Start(t, daemon.Config{})
			n.RunAll(savedTable)
			n.RunAll(successor)
			n.CompactLog()
			n.Stop()
			n.Start()

			wantNoSavedVersion(n, 4)
			first := n.VersionOf("t")
			n.RunAll("INSERT INTO t VALUES (90)")
			n.Want(fmt.Sprint("SELECT sum(id) FROM t AS OF VERSION ", first), "150")
			n.Want("SELECT sum(id) FROM t", "240")
		})
	}
}

func TestUndroppedTableKeepsItsVersionNumbers(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.RunAll(savedTable + "; CREATE OR REPLACE TABLE t AS SELECT * FROM u")
	mistake := n.VersionOf("t")
	n.RunAll("ALTER TABLE t RENAME TO mistake; UNDROP TABLE t")

	n.Want("SELECT sum(id) FROM t AS OF VERSION 3", "3")
	testnode.WantRefusal(t, n.Client, fmt.Sprint("SELECT * FROM t AS OF VERSION ", mistake), "another table has had")
}

// TestSkippedVersionsAreNoGap: keys, change feeds and views of a renamed table go on as after any ALTER TABLE.
func TestSkippedVersionsAreNoGap(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.RunAll(savedTable + `; INSERT INTO t VALUES (4); INSERT INTO t VALUES (5); DROP TABLE t;
		ALTER TABLE u SET (changes = '1 day');
		CREATE MATERIALIZED VIEW total AS SELECT sum(id) AS total FROM u`)
	before := n.VersionOf("u")

	tx := kit.Must(n.Client.Begin(t.Context()))
	testnode.RunIn(tx.In(t.Context()), t, n.Client, "ALTER TABLE u RENAME TO t", "INSERT INTO t VALUES (90)")
	kit.NoError(t, tx.Commit(t.Context()))

	n.Want("SELECT id FROM t$changes", "90")
	n.Want("SELECT total FROM total", "240")
	testnode.WantRefusal(t, n.Client, fmt.Sprint("SELECT id FROM t$changes SINCE VERSION ", before), "ambiguous")
}

func TestPositionsContinueAcrossSkippedVersions(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.RunAll(savedTable + "; DROP TABLE t; ALTER TABLE u RENAME TO t")
	n.Commit(&catalog.MovePosition{Table: n.Table().ID, Name: "reader", To: "2", Retain: 2})
	testnode.Call(t, n.Client, wire.ActionExpire, wire.Expire{Table: "t"})
	n.Commit(&catalog.MovePosition{Table: n.Table().ID, Name: "reader", From: "2", To: "3", Retain: 3})
}

func TestOwnVersionsAreNeverAmbiguous(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.RunAll(savedTable)
	for range 5 {
		n.RunAll("ALTER TABLE t RENAME TO other; ALTER TABLE other RENAME TO t")
	}
	n.Want("SELECT id FROM t AS OF VERSION 2", "1")
}

func TestTableDroppedBeforeTheUpgradeKeepsItsNumbers(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{Protocols: olderBuild})
	n.RunAll(savedTable + "; DROP TABLE t")
	n.Stop()
	n.Config.Protocols = newerBuild
	n.Start()
	testnode.Call(t, n.Client, wire.ActionFinalize, wire.None{})
	n.RunAll("CREATE TABLE t AS SELECT * FROM u")
	wantNoSavedVersion(n, 4)
}

func TestSnapshotIDsOfARenamedTableAreNew(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.RunAll(savedTable + "; DROP TABLE t; ALTER TABLE u RENAME TO t")

	ledger := kit.Must(rpc.Call(t.Context(), n.Client, wire.ActionLedger, wire.GetLedger{Name: "t"}))
	for _, c := range ledger.Commits {
		if c.Version <= 4 && ledger.SnapshotIDs[c.Version] < 1<<32 {
			t.Errorf("version %d has the snapshot id of the dropped table", c.Version)
		}
	}
	kit.WantEqual(t, "the snapshots", len(ledger.Commits), 4)
}

func TestRestoredTableSkipsLostVersionNumbers(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.RunAll(savedTable)
	vault := t.TempDir()
	n.BackUpTo(vault)
	n.RunAll("INSERT INTO t VALUES (4)")
	lost := n.VersionOf("t")

	other := testnode.Start(t, daemon.Config{})
	kit.Must(other.Restore(wire.RestoreBackup{Vault: vault}))
	other.RunAll("INSERT INTO t VALUES (100); INSERT INTO t VALUES (200)")
	other.Want("SELECT sum(id) FROM t AS OF VERSION 4", "6")
	testnode.WantRefusal(t, other.Client, fmt.Sprint("SELECT * FROM t AS OF VERSION ", lost), "has no version")
}

// formerNames leaves the name t to a table that has had the numbers of its predecessor, and the name gone to none.
const formerNames = savedTable + `; ALTER TABLE t RENAME TO gone; DROP TABLE gone; ALTER TABLE u RENAME TO t;
	CREATE TABLE own (id BIGINT); INSERT INTO own VALUES (1);
	ALTER TABLE own RENAME TO other; ALTER TABLE other RENAME TO own`

func TestBackupRemembersFormerTables(t *testing.T) {
	t.Parallel()
	primary := testnode.StartWithDisks(t, 1)
	primary.RunAll(formerNames)
	for _, table := range []string{"t", "own"} {
		id := kit.Must(primary.Client.Table(t.Context(), table, expr.At{})).ID
		named := wire.NameVersion{Table: table, Name: "saved", At: expr.At{Table: id, Version: 2}}
		testnode.Call(t, primary.Client, wire.ActionNameVersion, named)
	}
	vault := t.TempDir()
	primary.BackUpTo(vault)

	for name, takeOver := range map[string]func(*testnode.Node){
		"restored": func(n *testnode.Node) { kit.Must(n.Restore(wire.RestoreBackup{Vault: vault})) },
		"promoted": func(n *testnode.Node) {
			kit.Must(n.Follow(vault))
			testnode.Call(n.T, n.Client, wire.ActionPromote, wire.Promote{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := testnode.StartWithDisks(t, 1)
			takeOver(n)
			testnode.WantRefusal(t, n.Client, "SELECT * FROM t AS OF VERSION 2", "another table has had")
			n.Want("SELECT id FROM t AS OF VERSION 'saved'", "70")
			n.Want("SELECT id FROM own AS OF VERSION 2", "1")

			n.RunAll("CREATE TABLE gone (id BIGINT)")
			kit.WantEqual(t, "the first version under a former name", n.VersionOf("gone"), 100_000_006)
		})
	}
}

func TestRestoreKeepsTheNumbersOfOtherTables(t *testing.T) {
	t.Parallel()
	source := testnode.Start(t, daemon.Config{})
	source.RunAll(savedTable + "; DROP TABLE t")
	vault := t.TempDir()
	source.BackUpTo(vault)

	n := testnode.Start(t, daemon.Config{})
	n.RunAll("CREATE TABLE t (id BIGINT); INSERT INTO t VALUES (10)")
	kit.Must(n.Restore(wire.RestoreBackup{Vault: vault}))
	n.RunAll("INSERT INTO t VALUES (20); INSERT INTO t VALUES (40)")
	n.Want("SELECT sum(id) FROM t AS OF VERSION 2", "10")
	n.Want("SELECT sum(id) FROM t AS OF VERSION 3", "30")
}

func TestRecoveredTableSkipsLostVersionNumbers(t *testing.T) {
	t.Parallel()
	n := testnode.StartWithDisks(t, 1)
	n.RunAll(savedTable)
	n.Checkpoint()
	n.RunAll("DELETE FROM t WHERE id = 1")
	lost := n.VersionOf("t")
	n.Crash()
	n.RecoverFromDisks()

	n.RunAll("INSERT INTO t VALUES (100); INSERT INTO t VALUES (200)")
	testnode.WantRefusal(t, n.Client, fmt.Sprint("SELECT * FROM t AS OF VERSION ", lost), "has no version")
}
