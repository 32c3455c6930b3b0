package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

const overStorage = "would exceed its quota max_storage of 1000 B"

// noise returns a literal that does not compress.
func noise(seed byte) string { return fmt.Sprintf("'%x'", buckettest.RandomContent(seed, 2000)) }

func TestQuotaRefusesOnlyGrowth(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n := testnode.StartWithDisks(t, 1)
		n.RunAll(`CREATE SCHEMA s; CREATE TABLE outside (id BIGINT); INSERT INTO outside VALUES (1);
			CREATE TABLE s.t (id BIGINT PRIMARY KEY, seq BIGINT, note TEXT)
				WITH (sequence_by = 'seq', changes = '1 day');
			INSERT INTO s.t VALUES (1, 1, ` + noise(1) + `), (2, 1, 'b'), (3, 1, 'c');
			CREATE TABLE s.big (note TEXT); INSERT INTO s.big VALUES (` + noise(2) + `);
			ALTER SCHEMA s SET max_storage = '1KB'`)
		for _, statement := range []string{
			"INSERT INTO s.t VALUES (4, 1, 'd')",
			"UPDATE s.t SET note = 'e', seq = 2 WHERE id = 2",
			"CREATE TABLE s.copy AS SELECT * FROM outside",
			"CREATE TABLE s.clone CLONE outside",
			"CREATE MATERIALIZED VIEW s.total AS SELECT count(*) AS n FROM outside",
			"ALTER TABLE outside SET SCHEMA s",
		} {
			testnode.WantRefusal(t, n.Client, statement, `schema "s" `+overStorage)
		}
		testnode.WantRefusal(t, n.Client, "ALTER SCHEMA s RENAME TO u", "its quota would not follow")

		n.RunAll(`INSERT INTO outside VALUES (2); DELETE FROM s.t WHERE id = 2; CREATE TABLE s.empty (id BIGINT);
			ALTER TABLE s.t RENAME TO u; CREATE OR REPLACE TABLE s.big AS SELECT 'small' AS note FROM outside`)
		n.Want("SELECT count(*) FROM s.u$changes", "4")
		n.RunAll("TRUNCATE s.big; DROP TABLE s.u")
		n.Want("SELECT storage_bytes, max_storage FROM system.schemas WHERE name = 's'", "0|1000")
		testnode.WantRefusal(t, n.Client, "UNDROP TABLE s.u", overStorage)

		n.Stop()
		n.Start()
		testnode.WantRefusal(t, n.Client, "INSERT INTO s.big VALUES ("+noise(3)+")", overStorage)
		n.RunAll("ALTER SCHEMA s RESET max_storage; UNDROP TABLE s.u")
	})
}

func TestQuotaOnOtherPorts(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n, producer := kafkatest.StartNode(t, "CREATE TABLE t (id BIGINT) WITH (topic = 'json')")
		b := buckettest.Create(t, n.Client, wire.BucketOptions{})
		b.Put("a", buckettest.RandomContent(1, 2000))
		b.Put("b", "small")
		n.RunAll("ALTER SCHEMA public SET max_storage = 1000; ALTER SCHEMA photos SET max_storage = 1000")

		records := kafkatest.Keyed(`a={"id": 1, "note": "` + noise(1) + `"}`)
		kit.WantEqual(t, "produce", producer.Produce("t", kafkatest.Anonymous, records),
			kafkatest.ErrorText(code.PolicyViolation))
		n.Want("SELECT count(*) FROM t$rejects", "0")

		put := buckettest.Change(wire.PutObject, "c")
		_, err := n.Client.PutObject(t.Context(), b.Name(), put, strings.NewReader("more"), nil)
		n.WantCode(err, fault.QuotaExceeded)
		b.Want("", buckettest.Change(wire.DeleteObject, "b"), "")

		n.RunAll("ALTER SCHEMA main RESET max_storage")
		kit.WantEqual(t, "offset", producer.Produce("t", kafkatest.Anonymous, records), "0")
	})
}

func TestHopelessLoadEndsEarly(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n := testnode.StartWithDisks(t, 1)
		n.RunAll("CREATE TABLE t (note TEXT); ALTER SCHEMA public SET max_storage = 1000")

		// Only the check of the load precedes the commit of a transaction.
		ctx := kit.Must(n.Engine.Catalog.Begin(t.Context())).In(auth.AsNode(t.Context()))
		load, _, err := n.Engine.Ingester().NewLoad(ctx, "t", "")
		kit.NoError(t, err)
		defer load.Abort()
		notes := array.NewStringBuilder(memory.DefaultAllocator)
		notes.Append(noise(1))
		kit.NoError(
			t,
			load.Write(ctx, array.NewRecordBatch(n.Table().Schema.Arrow(), []arrow.Array{notes.NewArray()}, 1), 0),
		)
		_, err = load.Commit()
		n.WantCode(err, fault.QuotaExceeded)
	})
}

func TestPurgeIgnoresQuota(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n := testnode.StartWithDisks(t, 1)
		n.RunAll(`CREATE TABLE t (email TEXT); INSERT INTO t VALUES ('eve'), ('bob');
			CREATE MATERIALIZED VIEW m AS SELECT email, count(*) AS n FROM t GROUP BY 1`)
		n.RunAll("CREATE SCHEMA s; ALTER MATERIALIZED VIEW m SET SCHEMA s; ALTER SCHEMA s SET max_storage = 1000")
		n.RunAll("INSERT INTO t VALUES (" + noise(1) + ")") // the view has no room for this row
		testnode.Call(t, n.Client, wire.ActionPurge, wire.Purge{Table: "t", Column: "email", Values: []string{"eve"}})
		time.Sleep(time.Minute)
		n.Want("SELECT count(*) FROM system.purges WHERE problem IS NOT NULL", "0")
		n.Want("SELECT count(*) FROM s.m", "2")
	})
}

func TestQuotaRightsAndListings(t *testing.T) {
	t.Parallel()
	n := testnode.StartSecured(t, daemon.Config{})
	n.RunAll(`CREATE USER ana; CREATE USER bob; CREATE SCHEMA s AUTHORIZATION ana; CREATE SCHEMA hidden;
		GRANT USAGE ON SCHEMA s TO bob; ALTER SCHEMA s SET max_storage = '5KB', max_definitions = '3.5KB'`)
	ana := n.DialAs("ana", "ana")
	bob := n.DialAs("bob", "bob")
	testnode.RunScript(t, ana, `CREATE TABLE s.gone (id INT); INSERT INTO s.gone VALUES (1); DROP TABLE s.gone;
		CREATE TABLE s.t (note TEXT); INSERT INTO s.t VALUES ('old'); TRUNCATE s.t;
		GRANT SELECT ON s.t TO bob; CREATE POLICY p ON s.t TO bob USING (note = 'b')`)
	testnode.WantRefusal(t, ana, "CREATE SEQUENCE s.numbers", "its quota max_definitions")
	testnode.WantRefusal(t, ana, "ALTER SCHEMA s RESET max_storage", "needs the role admin")
	for statement, text := range map[string]string{
		"ALTER SCHEMA s SET max_storage = 100":       "not a valid value",
		"ALTER SCHEMA s SET max_rows = '1GB'":        "max_rows",
		"ALTER SCHEMA s QUOTA 100 GB":                "QUOTA",
		"ALTER SCHEMA none SET max_storage = '1GB'":  "does not exist",
		`ALTER SCHEMA system SET max_storage = 1000`: "does not exist",
	} {
		testnode.WantRefusal(t, n.Client, statement, text)
	}

	const storage = `SELECT name, owner, current_bytes, old_version_bytes > 0, trash_bytes > 0, dropped IS NULL
		FROM system.table_storage`
	const schemas = "SELECT name, storage_bytes, max_storage FROM system.schemas"
	testnode.WantSQL(t, ana, storage, "s.gone|ana|0|false|true|false;s.t|ana|0|true|false|true")
	testnode.WantSQL(t, bob, storage, "s.t|ana|(null)|(null)|(null)|true")
	testnode.WantSQL(t, ana, schemas, "public|0|(null);s|0|5000")
	testnode.WantSQL(t, bob, schemas, "public|0|(null);s|(null)|5000")

	kit.WantEqual(t, "problems", len(problemTexts(n, health.QuotaFilling)), 0)
	n.RunAll("ALTER SCHEMA s SET max_definitions = '3KB'")
	kit.WantEqual(t, "the problem", fmt.Sprint(problemTexts(n, health.QuotaFilling)),
		"[schema s uses 2.6 KiB of its quota max_definitions of 2.9 KiB; the largest owners: ana (2.6 KiB)]")
	for _, p := range kit.Must(n.DialAs("monitor", "reader").Status(t.Context())).Health.Problems {
		kit.WantEqual(t, "a reader sees the owner", strings.Contains(p.Text+p.Next, "ana"), false)
	}

	testnode.RunScript(t, ana, "DROP SCHEMA s CASCADE")
	kit.WantEqual(t, "quotas after the owner's drop", len(n.Engine.Catalog.View().Quotas()), 1)
	n.RunAll("CREATE SCHEMA s; DROP SCHEMA s")
	kit.WantEqual(t, "quotas after an administrator's drop", len(n.Engine.Catalog.View().Quotas()), 0)
}

func TestOneUserLeavesRoomForDefinitions(t *testing.T) {
	t.Parallel()
	n := testnode.StartSecured(t, daemon.Config{MemoryLimit: 64 << 20}) // 16 MiB for definitions
	n.RunAll(`CREATE USER ana; CREATE USER bob; CREATE SCHEMA a0 AUTHORIZATION ana; CREATE SCHEMA a1 AUTHORIZATION ana;
		CREATE SCHEMA b AUTHORIZATION bob`)
	fields := make([]schema.Field, 600) // 2.3 MiB
	for i := range fields {
		fields[i] = field(fmt.Sprint("c", i), "int64")
		fields[i].Doc = strings.Repeat("d", 4000)
	}
	create := func(c *rpc.Client, name string) error {
		_, err := c.CreateTable(t.Context(), wire.CreateTable{Name: name, Fields: fields})
		return err
	}

	ana := n.DialAs("ana", "ana")
	for i := range 5 {
		name := fmt.Sprintf("a%d.t", i%2)
		kit.NoError(t, create(ana, name))
		kit.NoError(t, ana.DropTable(t.Context(), name))
	}
	n.WantCode(create(ana, "a0.t"), fault.LimitExceeded)
	kit.WantEqual(t, "the problem", fmt.Sprint(problemTexts(n, health.DefinitionsFilling)),
		"[the definitions of tables and views take 12.0 MiB of their 16.0 MiB of memory; "+
			"the largest owners: ana (12.0 MiB)]")

	testnode.RunScript(t, n.DialAs("bob", "bob"), "CREATE TABLE b.t (a INT); ALTER TABLE b.t ADD b INT")
	kit.NoError(t, create(n.Client, "t"))
	testnode.WantRefusal(t, ana, "CREATE TABLE a1.u AS SELECT name FROM system.schemas", "reserved for other users")
}

func TestQuotasInBackups(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		const set = "ALTER SCHEMA public SET max_storage = 1000"
		older := testnode.Start(t, daemon.Config{Protocols: protocols.ProtocolRange{Oldest: 1, Newest: 1}})
		testnode.WantRefusal(t, older.Client, set, "until its upgrade is finalized")

		n := testnode.StartWithDisks(t, 1)
		n.RunAll("CREATE TABLE t (note TEXT); INSERT INTO t VALUES (" + noise(1) + "); " + set)
		vault := t.TempDir()
		n.BackUpTo(vault)
		want := fmt.Sprint([]catalog.Quota{{Schema: "public", Storage: 1000}})

		restored := testnode.StartWithDisks(t, 1)
		kit.Must(restored.Restore(wire.RestoreBackup{Vault: vault}))
		restored.Want("SELECT count(*) FROM t", "1")
		kit.WantEqual(t, "restored", fmt.Sprint(restored.Engine.Catalog.View().Quotas()), want)

		standby := testnode.StartWithDisks(t, 1)
		kit.Must(standby.Follow(vault))
		kit.WantEqual(t, "on the standby", fmt.Sprint(standby.Engine.Catalog.View().Quotas()), want)
		n.RunAll("ALTER SCHEMA public RESET max_storage")
		n.BackUpTo(vault)
		kit.Must(standby.Follow(vault))
		kit.WantEqual(t, "after the removal", len(standby.Engine.Catalog.View().Quotas()), 0)
	})
}
