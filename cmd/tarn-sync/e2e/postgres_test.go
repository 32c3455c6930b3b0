package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// The log omits large values that an update has not changed, also if they are in the key, or if the key changes.
func TestPostgresUnchangedValues(t *testing.T) {
	p, _ := postgresPair(t, postgresTypes+`
		CREATE TABLE docs (id int PRIMARY KEY, n int, a text, b text);
		INSERT INTO docs SELECT i, 0, large(i), large(-i) FROM generate_series(1, 5) i;
		CREATE TABLE keyed (id text PRIMARY KEY, n int); ALTER TABLE keyed ALTER id SET STORAGE EXTERNAL;
		INSERT INTO keyed VALUES (left(large(1), 2500), 0);
		CREATE TABLE whole (id int PRIMARY KEY, n int, a text);
		ALTER TABLE whole REPLICA IDENTITY FULL; INSERT INTO whole VALUES (1, 0, large(1))`)
	p.follow()
	p.awaitFollowed(`UPDATE docs SET n = 1; UPDATE docs SET id = 10 WHERE id = 1;
		UPDATE docs SET id = 1, a = 'short' WHERE id = 2; UPDATE docs SET id = 2 WHERE id = 10;
		INSERT INTO docs VALUES (6, 0, large(6), NULL); UPDATE docs SET id = 7 WHERE id = 6;
		UPDATE keyed SET n = 1; UPDATE whole SET id = 2`, "docs", "keyed", "whole")
}

func TestPostgresTablesWithoutKeys(t *testing.T) {
	p, db := postgresPair(t, `CREATE TABLE events (n int, note text);
		INSERT INTO events VALUES (1, 'a'), (1, 'a'), (1, 'a'), (2, NULL);
		CREATE TABLE seats (id int PRIMARY KEY DEFERRABLE, guest text); INSERT INTO seats VALUES (1, 'ana'), (2, 'ben');
		CREATE TABLE users (id int, mail text NOT NULL UNIQUE);
		ALTER TABLE users REPLICA IDENTITY USING INDEX users_mail_key`)
	p.refuse(p.args(""), "public.events has no primary key", "public.seats has a deferrable primary key",
		`ALTER TABLE "public"."events" REPLICA IDENTITY FULL`)
	db.await("NOT EXISTS (SELECT FROM pg_publication) AND NOT EXISTS (SELECT FROM pg_replication_slots)")

	p.exec("ALTER TABLE events REPLICA IDENTITY FULL; ALTER TABLE seats REPLICA IDENTITY FULL")
	p.follow()
	p.awaitFollowed(`DELETE FROM events WHERE ctid = '(0,1)';
		UPDATE events SET n = 3 WHERE note IS NULL; UPDATE seats SET id = 3 - id;
		INSERT INTO users VALUES (1, 'a'), (1, 'b')`, "events", "seats", "users")
	p.awaitFollowed("UPDATE users SET mail = 'c' WHERE mail = 'a'", "users")

	p.exec("CREATE TABLE later (n int); ALTER TABLE events REPLICA IDENTITY DEFAULT")
	p.awaitState("later", objdef.SyncStopped, "has no primary key")
	if stopped := p.awaitState("events", objdef.SyncStopped, "has no primary key"); stopped.StaleSince.IsZero() {
		t.Errorf("got %+v; want a stale table", stopped)
	}
	db.await("NOT EXISTS (SELECT FROM pg_publication_tables WHERE tablename IN ('events', 'later'))")
	p.exec("UPDATE events SET n = 4; ALTER TABLE events ADD id serial PRIMARY KEY; " +
		"ALTER TABLE later ADD PRIMARY KEY (n); INSERT INTO later VALUES (1)")
	p.awaitEqual("events", "later")
}

func TestPostgresDefinitions(t *testing.T) {
	p, _ := postgresPair(t, `CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE t (id int PRIMARY KEY, a varchar(5), `+
		`b numeric(5,2), m mood); INSERT INTO t VALUES (1, 'a', 1.5, 'sad')`)
	p.follow()
	p.awaitFollowed("ALTER TABLE t ADD c int NOT NULL DEFAULT 7, ADD d text[] DEFAULT '{a,NULL}'; "+
		"ALTER TABLE t ALTER c SET DEFAULT 8", "t")
	p.awaitFollowed("ALTER TABLE t ADD e timestamptz DEFAULT now(); INSERT INTO t (id) VALUES (2); "+
		"ALTER TABLE t ADD f int DEFAULT 1; INSERT INTO t (id) VALUES (3)", "t")
	p.awaitFollowed("ALTER TABLE t RENAME c TO x; ALTER TABLE t RENAME f TO c; ALTER TABLE t RENAME x TO f; "+
		"ALTER TABLE t RENAME id TO key", "t")
	p.awaitFollowed("ALTER TABLE t ALTER a TYPE text, ALTER b TYPE numeric(20,2); "+
		"INSERT INTO t VALUES (4, 'longer than five', 1e15)", "t")
	p.awaitFollowed("UPDATE t SET c = 2; ALTER TABLE t DROP d; UPDATE t SET f = 3 WHERE key = 1", "t")
	p.awaitFollowed("TRUNCATE t; INSERT INTO t (key, c, m) VALUES (5, 5, 'sad')", "t")

	p.cli.Tarn("table", "alter", "shop.t", "set", "lookup=a")
	p.awaitRecopied("ALTER TABLE t ALTER c TYPE int USING c * 2", "t", "altered and rewritten")
	p.awaitRecopied("ALTER TABLE t DROP e, ADD e timestamptz", "t", "both added and dropped")
	p.awaitRecopied("ALTER TYPE mood RENAME VALUE 'sad' TO 'glad'", "t", `the type of column "m"`)
	p.awaitRecopied("ALTER TABLE t ALTER key TYPE text", "t", `the type of column "key"`)
	if info := kit.Must(p.Table(t.Context(), "shop.t", noVersion)); len(info.Options.Lookup) != 1 {
		t.Errorf("the new copies have lost the index: %+v", info.Options)
	}
}

func TestPostgresPartitionsAndDroppedTables(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, `CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
		CREATE TABLE other (id int PRIMARY KEY);
		CREATE TABLE t0 PARTITION OF t FOR VALUES FROM (0) TO (1000);
		CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (1000) TO (2000);
		INSERT INTO t SELECT i, i FROM generate_series(0, 1999) i`)
	p.follow("--chunk-size", "16KiB")
	p.awaitFollowed("CREATE TABLE t2 PARTITION OF t FOR VALUES FROM (2000) TO (3000); COMMIT; "+
		"UPDATE t SET id = id + 2000 WHERE id < 5", "t")
	p.awaitRecopied("TRUNCATE t1", "t", "partition public.t1 was truncated")
	p.awaitRecopied("DROP TABLE t2", "t", "partition public.t2")
	p.awaitRecopied("CREATE TABLE t3 (n int, id int NOT NULL); INSERT INTO t3 VALUES (1, 3000); "+
		"ALTER TABLE t ATTACH PARTITION t3 FOR VALUES FROM (3000) TO (4000)", "t", "was attached")
	p.awaitFollowed("UPDATE t SET n = 2 WHERE id = 3000", "t")

	p.awaitFollowed("ALTER TABLE t ADD x int NOT NULL DEFAULT 7", "t")
	p.awaitRecopied(`BEGIN; CREATE TABLE t4 (LIKE t); SAVEPOINT s; INSERT INTO t4 VALUES (4000, 1, 1); RELEASE s;
		ALTER TABLE t ATTACH PARTITION t4 FOR VALUES FROM (4000) TO (5000); COMMIT`, "t", "t4 was attached")
	const brief = "CREATE TABLE t5 PARTITION OF t FOR VALUES FROM (5000) TO (6000); INSERT INTO t VALUES (5000); "
	p.awaitRecopied(brief+"DROP TABLE t5", "t", "that no longer exists")
	p.awaitRecopied(brief+"TRUNCATE t5", "t", "t5 got rows in the transaction")
	p.program.Kill()
	p.exec("CREATE TABLE t6 PARTITION OF t FOR VALUES FROM (6000) TO (7000); COMMIT; INSERT INTO t VALUES (6000); " +
		"COMMIT; TRUNCATE t6")
	p.start()
	p.program.Await("t6 was truncated")
	p.awaitEqual("t")

	p.exec("DROP TABLE t; INSERT INTO other VALUES (1)")
	p.awaitState("t", objdef.SyncStopped, "dropped or renamed")
	p.awaitEqual("other")
	p.wantKept("SELECT count(*) FROM shop.t", "997")
	p.exec("CREATE TABLE t (name text PRIMARY KEY); INSERT INTO t VALUES ('new')")
	p.awaitEqual("t")
}

func TestPostgresChangedTypes(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, `CREATE TYPE mood AS ENUM ('a');
		CREATE TYPE point2 AS (x int, m mood); CREATE TYPE shape AS (p point2[]);
		CREATE TABLE t (id int PRIMARY KEY, s shape); INSERT INTO t VALUES (1, ROW(ARRAY[ROW(1, 'a')::point2]));
		CREATE TABLE u (m mood); ALTER TABLE u REPLICA IDENTITY FULL`)
	p.follow()
	p.awaitFollowed("ALTER TYPE mood ADD VALUE 'b'; COMMIT; INSERT INTO u VALUES ('b')", "u")
	p.awaitRecopied("ALTER TYPE point2 ADD ATTRIBUTE y int", "t", `the type of column "s"`)
	p.program.Kill()
	p.exec("ALTER TYPE mood ADD VALUE 'c'; COMMIT; INSERT INTO u VALUES ('c'); COMMIT; " +
		"ALTER TYPE mood RENAME VALUE 'c' TO 'd'")
	p.follow()
	p.awaitEqual("u")
	p.awaitRecopied("ALTER TYPE mood RENAME VALUE 'a' TO 'z'", "t", `the type of column "s"`)
}

func TestPostgresAlteredPublicationAndLocks(t *testing.T) {
	kit.Long(t)
	p, db := postgresPair(t, `CREATE TABLE t (id int PRIMARY KEY);
		CREATE TABLE locked (id int PRIMARY KEY); CREATE ROLE sync LOGIN SUPERUSER;
		ALTER ROLE sync SET default_transaction_read_only = on; ALTER ROLE sync SET statement_timeout = 1`)
	if db.version() >= "17" {
		p.exec("ALTER ROLE sync SET transaction_timeout = 1")
	}
	db.user = "sync"
	p.follow("--tables", "t")
	publication := db.value("SELECT pubname FROM pg_publication")
	if db.version() >= "15" {
		p.awaitRecopied("ALTER PUBLICATION "+publication+" SET TABLE t WHERE (id > 100); INSERT INTO t VALUES (1)", "t",
			"publication")
	}

	holder := kit.Must(db.connect())
	kit.Must(holder.Exec(t.Context(), "BEGIN; LOCK locked IN SHARE UPDATE EXCLUSIVE MODE").ReadAll())
	p.start()
	p.program.Await(`ADD TABLE ONLY "public"."locked"`)
	p.exec("INSERT INTO t VALUES (2)")
	p.awaitEqual("t")
	kit.Must(0, holder.Close(t.Context()))
	p.awaitEqual("locked")
}

func TestPostgresInvalidEncoding(t *testing.T) {
	kit.Long(t)
	p, db := postgresPair(t, "CREATE DATABASE old ENCODING SQL_ASCII TEMPLATE template0 LOCALE 'C'")
	db.database = "old"
	p.exec("CREATE TABLE t (id int PRIMARY KEY, v text); CREATE TABLE other (id int PRIMARY KEY)")
	p.follow()
	p.exec(`INSERT INTO t VALUES (1, E'\xe9'); INSERT INTO other VALUES (1)`)
	p.awaitState("t", objdef.SyncStopped, "not valid UTF-8")
	p.awaitEqual("other")
}

func TestPostgresProtectedColumns(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, `CREATE TABLE t (id int PRIMARY KEY, n int, mail text, card text);
		INSERT INTO t VALUES (1, 1, 'a@b', '4111');
		CREATE TABLE u (id int PRIMARY KEY, card text); INSERT INTO u VALUES (1, '4111')`)
	flags := []string{"--exclude-columns", "t.card,u.card"}
	p.follow(flags...)
	p.cli.Tarn("query", "ALTER TABLE shop.t ALTER COLUMN mail SET TAG pii")
	p.exec("ALTER TABLE t RENAME card TO old_card; ALTER TABLE t ADD card text; UPDATE t SET n = 2; " +
		"ALTER TABLE u RENAME TO v")
	p.await("SELECT * FROM shop.t", "1,2,a@b")
	p.await("SELECT * FROM shop.v", "1")

	p.program.Kill()
	p.exec("ALTER TABLE t RENAME mail TO address; ALTER TABLE t ADD mail text; ALTER TABLE t ALTER n TYPE bigint")
	p.start(flags...)
	p.await("SELECT * FROM shop.t", "1,2,a@b,NULL")
	p.await("SELECT column_name FROM system.tags", "address")
	p.exec("ALTER TABLE t ALTER address TYPE bytea USING address::bytea")
	p.program.Await(`the type of column "address"`)
	p.awaitState("t", objdef.SyncFollowing, "")
	p.await("SELECT column_name FROM system.tags", "address")
	p.exec("ALTER TABLE t ADD copied bytea; UPDATE t SET copied = address; ALTER TABLE t DROP address")
	p.awaitState("t", objdef.SyncStopped, `tagged column "address"`)
}

func TestPostgresRestoredReplica(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	p.follow()
	p.cli.Tarn("vault", "create", "shelf", t.TempDir())
	p.cli.Tarn("backup", "create", "shelf")
	p.awaitFollowed("INSERT INTO t VALUES (2)", "t")
	p.program.Kill()
	p.cli.Tarn("sync", "detach", "shop.t")
	p.cli.Tarn("table", "drop", "shop.t", "--yes")
	p.cli.Tarn("backup", "restore", "shelf", "--table", "shop.t")
	p.follow()
	p.awaitEqual("t")
}

func TestPostgresGeneratedColumns(t *testing.T) {
	kit.Long(t)
	p, db := postgresPair(t,
		"CREATE TABLE t (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED); INSERT INTO t VALUES (1)")
	p.follow()
	p.exec("INSERT INTO t VALUES (2)")
	if db.version() < "18" {
		p.program.Await(`the generated column "twice" of public.t is omitted`)
		p.await("SELECT * FROM shop.t ORDER BY id", "1 2")
		return
	}
	p.awaitEqual("t")
	p.exec(
		"CREATE TABLE v (id int, twice int GENERATED ALWAYS AS (id * 2) VIRTUAL); ALTER TABLE v REPLICA IDENTITY FULL",
	)
	p.awaitState("v", objdef.SyncStopped, "in its replica identity")
}

func TestPostgresKeysAsText(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, "CREATE TABLE t (a interval, b int[], c float8, PRIMARY KEY (a, b, c)); "+
		"INSERT INTO t VALUES ('1 mon', '{1}', 0), ('1 day', '{}', 'NaN')")
	p.follow()
	p.exec("UPDATE t SET a = '30 days', c = '-0' WHERE c = 0")
	p.await("SELECT * FROM shop.t ORDER BY a", "1 day,{},NaN 30 days,{1},-0")
}

func TestPostgresValuesThatDoNotFit(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, `CREATE TABLE a (id int PRIMARY KEY, v numeric(5,2));
		CREATE TABLE b (id int PRIMARY KEY, v int[]); CREATE TABLE c (id int PRIMARY KEY, v int[]);
		CREATE TABLE d (id int PRIMARY KEY, v interval); CREATE TABLE fine (id int PRIMARY KEY);
		INSERT INTO a VALUES (1, 1.5); INSERT INTO d VALUES (1, '3000000 hours')`)
	p.follow()
	p.exec("INSERT INTO a VALUES (2, 'NaN'); INSERT INTO b VALUES (1, '{{1},{2}}'); " +
		"INSERT INTO c VALUES (1, '[0:0]={1}'); INSERT INTO fine VALUES (1)")
	for _, table := range []string{"a", "b", "c", "d"} {
		p.awaitState(table, objdef.SyncStopped, "--text-columns public."+table+".v")
	}
	kit.WantEqual(t, "the stored error has the value", strings.Contains(p.state("a").Error, "NaN"), false)
	p.awaitEqual("fine")
	p.wantKept("SELECT * FROM shop.a", "1,1.50")

	p.start("--text-columns", "*.v")
	for table, want := range map[string]string{
		"a": "1.50 NaN",
		"b": "{{1},{2}}",
		"c": "[0:0]={1}",
		"d": "3000000:00:00",
	} {
		p.await("SELECT v FROM shop."+table+" ORDER BY id", want)
	}
}

func TestPostgresQuietSourceAndLostSlot(t *testing.T) {
	p, db := postgresPair(t, "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE busy (n int)")
	p.follow("--tables", "t")
	p.exec("INSERT INTO busy SELECT generate_series(1, 1000)")
	db.await(
		"bool_and(confirmed_flush_lsn >= '" + db.value("SELECT pg_current_wal_lsn()") + "') FROM pg_replication_slots",
	)

	for damage, want := range map[string]string{
		"SELECT pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) " +
			"FROM pg_replication_slots": "ahead of the lake",
		"SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots": "no longer exists",
	} {
		p.program.Kill()
		db.await("NOT bool_or(active) FROM pg_replication_slots")
		p.exec("INSERT INTO t SELECT count(*) FROM t")
		p.exec(damage)
		p.refuse(p.args("", "--tables", "t"), want, "--recopy '*'")
		p.follow("--tables", "t", "--recopy", "*")
		p.awaitEqual("t")
	}

	other := startPostgres(t)
	kit.Must(0, other.try("CREATE TABLE t (id int PRIMARY KEY)"))
	p.refuse([]string{"sync", other.url(), "--into", "shop"}, "points to a different database")
}

func TestPostgresCheck(t *testing.T) {
	p, db := postgresPair(t, `CREATE ROLE reader LOGIN; CREATE TABLE t (id int PRIMARY KEY, card text);
		CREATE UNLOGGED TABLE cache (id int PRIMARY KEY);
		ALTER TABLE t ENABLE ROW LEVEL SECURITY; INSERT INTO t VALUES (1, 'x')`,
		"-c", "wal_level=replica", "-c", "max_replication_slots=1")
	db.user = "reader"
	p.refuse(p.args("check", "--tables", "t,cache,tt", "--exclude-columns", "t.cart"), "ALTER SYSTEM SET wal_level",
		"ALTER ROLE reader REPLICATION", "GRANT CREATE ON DATABASE",
		"max_replication_slots", "warning: max_slot_wal_keep_size", `GRANT SELECT ON "public"."t" TO reader`,
		"BYPASSRLS", "public.cache is unlogged", "no table matches tt",
		`no column "cart"`)

	p.exec("ALTER ROLE reader BYPASSRLS; GRANT SELECT ON t, cache TO reader")
	p.cli.Tarn(p.args("", "--once")...)
	p.awaitEqual("t", "cache")
	p.exec("UPDATE t SET card = 'y'")
	p.refuse(p.args("verify"), "shop.t: differs", "shop.cache: matches")
	p.cli.Tarn(p.args("", "--once")...)
	p.awaitEqual("t")
}

func TestPostgresLifecycle(t *testing.T) {
	p, db := postgresPair(t, `CREATE ROLE owner LOGIN REPLICATION;
		GRANT CREATE ON DATABASE postgres TO owner; GRANT CREATE ON SCHEMA public TO owner; SET ROLE owner;
		CREATE TABLE t (id int PRIMARY KEY, card text); CREATE TABLE u (id int PRIMARY KEY);
		CREATE SCHEMA sales; CREATE TABLE sales."Odd name" ("select" int PRIMARY KEY);
		INSERT INTO t VALUES (1, 'secret')`)
	db.user = "owner:hunter2"
	config := filepath.Join(t.TempDir(), "shop.toml")
	kit.Must(0, os.WriteFile(
		config, []byte("source = '"+db.url()+"'\ninto = 'shop'\ntables = ['t']\nexclude_columns = ['t.card']\n"), 0o600,
	))
	first := testproc.New(t)
	first.Start(p.cli.Command("sync", "--config", config))
	first.Await("following 1 table")
	p.await("SELECT * FROM shop.t", "1")
	p.refuse([]string{"query", "DELETE FROM shop.t"}, "tarn sync detach shop.t")
	out := p.cli.Tarn("position", "list", naming.SyncStateName("shop"), "--output", "csv")
	if strings.Contains(out, "hunter2") || !strings.Contains(out, "owner@") {
		t.Errorf("the lake has the password, or lacks the source: %s", out)
	}

	p.refuse(p.args("", "--recopy", "tt"), "matches no replicated table")
	p.refuse(p.args("check", "--exclude-columns", "*.cart"), "no column of the selected tables")
	p.start() // the column stays excluded
	first.Await("another tarn sync has taken over")
	p.exec(`INSERT INTO sales."Odd name" VALUES (1); INSERT INTO t VALUES (2, 'secret')`)
	p.await("SELECT * FROM shop.sales_Odd_name", "1")
	p.await("SELECT * FROM shop.t ORDER BY id", "1 2")
	p.program.Kill()
	p.exec("ALTER TABLE t RENAME card TO number")
	p.start("--exclude-columns", "t.card")
	p.awaitState("t", objdef.SyncStopped, `no column "card" to exclude`)

	p.cli.Tarn("position", "drop", "shop.u", naming.SyncLock)
	p.exec("INSERT INTO u VALUES (1)")
	p.awaitState("u", objdef.SyncDetached, "")
	p.await("SELECT count(*) FROM shop.u", "0")

	p.cli.Tarn(p.args("drop")...)
	p.program.Await("has dropped it")
	db.await("NOT EXISTS (SELECT FROM pg_publication) AND NOT EXISTS (SELECT FROM pg_replication_slots)")
	p.cli.Tarn("query", "DELETE FROM shop.t")
	p.refuse(p.args("drop"), "has no replication")
	p.refuse(p.args(""), "already has a table")
	kit.Must(0, os.WriteFile(config, []byte("source = '"+db.url()+"'\ninto = shop"), 0o600))
	if out, _ := p.try("sync", "--config", config); strings.Contains(out, "hunter2") ||
		!strings.Contains(out, "shop.toml:2") {
		t.Errorf("the error has the password, or lacks the line: %s", out)
	}
}

// The write mode for tables without a key deletes by row id, which is only stable within a transaction.
func TestDeleteRowsNeedsTransaction(t *testing.T) {
	t.Parallel()
	l := startLake(t, 1)
	l.cli.Tarn("query", "CREATE TABLE t (n BIGINT)")
	l.cli.Tarn("query", "INSERT INTO t VALUES (1)")
	deleteRows := func(ctx context.Context, column string) error {
		rows := l.Scan(ctx, &expr.Query{Table: "t", Select: []expr.Item{{Expr: expr.Col(column)}}})
		_, err := l.LoadChanges(ctx, "t", rpc.Changes{Mode: wire.ModeDeleteRows}, rows)
		return err
	}
	if err := deleteRows(t.Context(), transport.RowID); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("without a transaction: got %v", err)
	}
	err := deleteRows(kit.Must(l.Begin(t.Context())).In(t.Context()), "n")
	if !fault.IsCode(err, fault.SchemaMismatch) {
		t.Errorf("with another column: got %v", err)
	}
	l.await("SELECT n FROM t", "1")
}
