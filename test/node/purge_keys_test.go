package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func withPerson(script string) string { return strings.ReplaceAll(script, "@", person) }

func TestPurgeErasesEarlierRowsOfKeys(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		vault := t.TempDir()
		r.RunAll(withPerson(`CREATE TABLE t (id INT, shop TEXT, name TEXT, PRIMARY KEY (id, shop))
			WITH (changes = '1 day');
			INSERT INTO t VALUES (1, 'a', '@'), (1, 'b', 'Bob'), (2, 'a', '@')`))
		r.BackUpTo(vault)
		old := copyOfDir(t, vault)
		r.RunAll(withPerson(`ALTER TABLE t ADD cust INT; UPDATE t SET name = '@ 2' WHERE id = 2;
			UPDATE t SET cust = 77 WHERE shop = 'a'; UPDATE t SET cust = 78 WHERE shop = 'b';
			DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (2, 'a', 'Eve', NULL);
			UPDATE t SET cust = 79 WHERE id = 2`))
		r.Want("SELECT count(*) FROM t$changes WHERE name = 'Eve'", "3")

		runPurge(r, wire.PurgeDone, "t", "cust", "77")
		r.Want("SELECT name FROM t AS OF VERSION 2", "Bob")
		r.Want("SELECT name FROM t AS OF VERSION 8 ORDER BY name", "Bob Eve")
		r.Want("SELECT name, count(*) FROM t$changes GROUP BY name ORDER BY name", "Bob|3 Eve|3")
		wantErased(r, vault)

		r.Query("DROP TABLE t")
		kit.Must(r.Restore(wire.RestoreBackup{Vault: old}))
		r.Want("SELECT name FROM t", "Bob")
	})
}

func TestPurgeKeepsLiveRowOfKey(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll(`CREATE TABLE t (id INT PRIMARY KEY, name TEXT, cust INT); INSERT INTO t VALUES (1, 'Ben', NULL);
			UPDATE t SET name = 'Ana', cust = 77`)
		r.Commit(&catalog.RollbackTable{Name: "t", To: 2})
		runPurge(r, wire.PurgeDone, "t", "cust", "77")
		r.Want("SELECT name FROM t", "Ben")
		r.Want("SELECT count(*) FROM t AS OF VERSION 3", "0")
	})
}

func TestPurgeWaitsForVersionsWithoutColumn(t *testing.T) {
	for key, protocol := range map[string]protocols.Protocol{"": 2, "PRIMARY KEY": 1} {
		testnode.Virtual(t, func(t *testing.T) {
			r := testnode.Start(t, daemon.Config{Protocols: protocols.ProtocolRange{Oldest: 1, Newest: protocol}})
			r.RunAll("CREATE TABLE t (id INT " + key + ", name TEXT); INSERT INTO t VALUES (1, 'Ana'); " +
				"ALTER TABLE t ADD cust INT; UPDATE t SET cust = 77")
			receipt := runPurge(r, wire.PurgeOpen, "t", "cust", "77")
			wantOpen(t, receipt, "old versions of table t")

			r.Query("ALTER TABLE t RENAME TO u")
			time.Sleep(time.Minute)
			untilPurge(r, receipt.ID, wire.PurgeOpen)
			testnode.Call(t, r.Client, wire.ActionExpire, wire.Expire{Table: "u"})
			untilPurge(r, receipt.ID, wire.PurgeDone)
		})
	}
}

func TestPurgeWithoutMatchKnowsNoKey(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll(`CREATE TABLE t (id INT PRIMARY KEY, name TEXT); INSERT INTO t VALUES (1, 'Ana');
			ALTER TABLE t ADD cust INT; DELETE FROM t`)
		wantOpen(t, runPurge(r, wire.PurgeOpen, "t", "cust", "77"), "old versions of table t")
	})
}

func TestPurgeListsEarlierRowsElsewhere(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, k := kafkatest.StartNode(t, `CREATE TABLE t (id INT PRIMARY KEY, name TEXT, cust INT) WITH (topic = 'json');
			CREATE TABLE keyless (name TEXT); INSERT INTO keyless VALUES ('Ana')`)
		r.BackUpTo(t.TempDir())
		k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed(`a={"id":1,"name":"Ana"}`))
		r.RunAll(`CREATE TABLE c CLONE t; UPDATE c SET name = 'Anna'; UPDATE t SET cust = 77;
			ALTER TABLE keyless ADD cust INT; UPDATE keyless SET cust = 77`)

		wantOpen(t, runPurge(r, wire.PurgeOpen, "t", "cust", "77"),
			"table c: it has the key of a purged row", "table t$log: it has the key of a purged row")
		r.Want("SELECT name FROM c", "Anna")
		wantOpen(t, runPurge(r, wire.PurgeOpen, "keyless", "cust", "77"), "it is from before the column existed")
	})
}
