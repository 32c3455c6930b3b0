package e2e

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
)

func wantTexts(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("the output lacks %q:\n%s", text, output)
		}
	}
}

func TestPostgresPlainNumeric(t *testing.T) {
	p, _ := postgresPair(t, `CREATE TABLE t (id int PRIMARY KEY, amount numeric);
		INSERT INTO t VALUES (1, 9.5), (2, 100), (3, 25.00);
		CREATE TABLE keyed (id numeric PRIMARY KEY, n int); INSERT INTO keyed VALUES (1, 1), (2.50, 2);
		CREATE TABLE chunked (n numeric); ALTER TABLE chunked REPLICA IDENTITY FULL;
		INSERT INTO chunked SELECT round(i / 7.0, i / 1000) FROM generate_series(1, 4000) i`)
	p.follow("--chunk-size", "16KiB")
	p.awaitEqual("t", "keyed", "chunked")
	p.await("SELECT min(amount), max(amount), sum(amount) FROM shop.t", "9.5,100.0,134.5")
	p.await("SELECT id FROM shop.t WHERE amount > 20 ORDER BY amount", "3 2")

	p.define("ALTER TABLE shop.t SET (changes = '1 day')",
		"CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM shop.t")
	p.awaitFollowed(`INSERT INTO t VALUES (4, 0.125); INSERT INTO keyed VALUES (0.001, 3);
		UPDATE keyed SET n = 4 WHERE id = 2.5; UPDATE keyed SET id = 1.000 WHERE id = 1;
		INSERT INTO chunked VALUES (1e-9); DELETE FROM chunked WHERE n BETWEEN 1 AND 200`, "t", "keyed", "chunked")
	p.await("SELECT * FROM total", "134.625")
	p.awaitFollowed("INSERT INTO t VALUES (5, 1e-4); ALTER TABLE t ADD rate numeric DEFAULT 0.25; "+
		"INSERT INTO t VALUES (6, 1e-5, 0.001); DELETE FROM t WHERE id > 3", "t")
	p.cli.Tarn(p.args("verify")...)
	p.awaitRecopied("ALTER TABLE t ALTER id TYPE bigint", "t", "the type of column")
	p.await("SELECT max(amount) FROM shop.t", "100.0000")
}

func TestPostgresPlainNumericThatDoesNotFit(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, `CREATE TABLE nan (id int PRIMARY KEY, v numeric);
		CREATE TABLE large (LIKE nan INCLUDING ALL); CREATE TABLE small (LIKE nan INCLUDING ALL);
		CREATE TABLE mixed (LIKE nan INCLUDING ALL); CREATE TABLE copied (LIKE nan INCLUDING ALL);
		CREATE TABLE fine (LIKE nan INCLUDING ALL);
		INSERT INTO mixed VALUES (1, 1e30); INSERT INTO copied VALUES (1, 1e30), (2, 1e-9)`)
	p.follow()
	p.exec(`INSERT INTO nan VALUES (1, 'NaN'); INSERT INTO large VALUES (1, 1e38); INSERT INTO small VALUES (1, 1e-39);
		INSERT INTO mixed VALUES (2, 1e-9); INSERT INTO fine VALUES (1, 1e29), (2, 1e-8)`)
	for _, table := range []string{"nan", "large", "small", "mixed", "copied"} {
		p.awaitState(table, objdef.SyncStopped, "--text-columns public."+table+".v")
	}
	p.awaitEqual("fine")
	p.wantKept("SELECT count(*) FROM shop.mixed", "1")

	p.start("--text-columns", "mixed.v")
	p.await("SELECT v FROM shop.mixed WHERE id = 2", "0.000000001")
}

func TestPostgresNamesDifferences(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, `CREATE TYPE rating AS ENUM ('G', 'PG');
		CREATE TABLE film (id int PRIMARY KEY, language char(20), rating rating, secret rating);
		INSERT INTO film VALUES (1, 'English');
		CREATE TABLE child (PRIMARY KEY (id)) INHERITS (film); INSERT INTO child VALUES (2)`)
	const lacks = "lacks the rows of its inheritance children public.child"
	flags := []string{"--exclude-columns", "*.secret"}
	warnings := p.cli.Tarn(p.args("check", flags...)...)
	wantTexts(t, warnings, "public.film "+lacks, `of "rating" in public.film may differ`)
	p.follow(flags...)
	p.await("SELECT id FROM shop.film WHERE language = 'English'", "1")
	wantTexts(t, p.cli.Tarn(p.args("verify")...), "shop.film: "+lacks, "shop.child: matches")
	kit.WantEqual(t, "warnings of the first run", strings.Count(p.program.Log(), `"rating" in public.film`), 1)

	p.exec(`CREATE TABLE later (id int, r rating) PARTITION BY LIST (id);
		ALTER TABLE later REPLICA IDENTITY FULL`)
	p.program.Await(`of "r" in public.later may differ`)
	wantTexts(t, p.program.Log(), "warning: public.later has no key")
	p.awaitState("later", objdef.SyncFollowing, "")
	p.exec("ALTER TABLE later ADD total numeric")
	p.program.Await(`of "total" in public.later may fail`)
}

func TestPostgresVerifyOfInheritance(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, `CREATE TABLE parent (id int PRIMARY KEY);
		CREATE TABLE "Child" (PRIMARY KEY (id)) INHERITS (parent);
		CREATE TABLE grandchild (PRIMARY KEY (id)) INHERITS ("Child"); INSERT INTO grandchild VALUES (1)`)
	wantFailure := func(text string, flags ...string) {
		t.Helper()
		result := p.cli.Try(p.args("verify", flags...)...)
		wantTexts(t, result.Stdout, "differs: it lacks the rows of its inheritance children "+text)
		kit.WantEqual(t, "verify fails", result.Status != 0, true)
	}
	p.follow("--exclude-tables", "grandchild")
	wantFailure("public.grandchild")

	p.start()
	p.awaitEqual("grandchild")
	p.cli.Tarn(p.args("verify")...)
	wantFailure("public.Child", "--tables", "parent")
}

func TestPostgresEncodings(t *testing.T) {
	kit.Long(t)
	for _, c := range []struct{ encoding, text, unassigned string }{
		{"WIN1252", "größe€", `\x81`},
		{"EUC_JP", "山ｱ丂", `\xa9\xa1`},
		{"EUC_TW", "山乂", `\x8e\xa7\xfe\xfe`},
	} {
		t.Run(c.encoding, func(t *testing.T) {
			p, db := postgresPair(t, "CREATE DATABASE old TEMPLATE template0 LOCALE 'C' ENCODING "+c.encoding)
			db.database = "old"
			expand := strings.NewReplacer("TEXT", c.text, "UNASSIGNED", c.unassigned).Replace
			p.exec(expand(`CREATE TABLE bad (id int PRIMARY KEY, v text);
				CREATE TABLE fine (id text PRIMARY KEY, "TEXT" text, omitted text);
				INSERT INTO fine VALUES ('TEXT copied'), ('TEXT deleted')`))
			p.follow("--exclude-columns", "fine.omitted")
			p.exec(expand(`INSERT INTO bad VALUES (1, E'aUNASSIGNED'); DELETE FROM fine WHERE id = 'TEXT deleted';
				UPDATE fine SET id = 'a TEXT b', "TEXT" = 'TEXT', omitted = E'UNASSIGNED'`))
			p.awaitState("bad", objdef.SyncStopped, "does not assign to a Unicode character; try: correct the value")
			p.await(expand(`SELECT * FROM shop.fine WHERE "TEXT" = 'TEXT'`), expand("a TEXT b,TEXT"))
			kit.WantEqual(t, "a new copy", strings.Contains(p.program.Log(), "new copy"), false)

			p.exec("CREATE TABLE filled (id int PRIMARY KEY)")
			p.awaitEqual("filled")
			p.exec(expand("ALTER TABLE filled ADD v text DEFAULT E'UNASSIGNED'; INSERT INTO fine VALUES ('')"))
			p.awaitState("filled", objdef.SyncStopped, "or a default with bytes")
			p.await("SELECT count(*) FROM shop.fine", "2")
		})
	}
}

func TestPostgresNamesWithoutUnicode(t *testing.T) {
	kit.Long(t)
	for _, encoding := range []string{"WIN1252", "SQL_ASCII"} {
		t.Run(encoding, func(t *testing.T) {
			p, db := postgresPair(t, "CREATE DATABASE old TEMPLATE template0 LOCALE 'C' ENCODING "+encoding)
			db.database = "old"
			// The server puts the byte 0x81 in the place of each ?, because this connection cannot send it.
			define := func(statements string) {
				p.exec(`DO $$BEGIN EXECUTE replace('` + statements + `', '?', E'\x81'); END$$`)
			}
			define(`CREATE TABLE "größe" (id int PRIMARY KEY); CREATE TABLE "early?" (id int PRIMARY KEY);
				CREATE TABLE renamed (id int PRIMARY KEY); INSERT INTO renamed VALUES (1)`)
			p.refuse(p.args("check"), "public.early\ufffd81 has a name", "--exclude-tables public.early\ufffd81")
			p.follow("--exclude-tables", "public.early\ufffd81")

			define(`CREATE TABLE "late?" (id int PRIMARY KEY);
				CREATE SCHEMA "s?"; CREATE TABLE "s?".t (id int PRIMARY KEY);
				CREATE TABLE named ("id?" int PRIMARY KEY);
				CREATE DOMAIN "d?" AS int; CREATE TABLE typed (id "d?" PRIMARY KEY);
				CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY LIST (id);
				CREATE TABLE "p?" PARTITION OF parted DEFAULT;
				ALTER TABLE renamed RENAME TO "renamed?"; INSERT INTO "renamed?" VALUES (2)`)
			for _, table := range []string{"late_81", "s_81_t", "named", "typed", "parted", "renamed_81"} {
				p.awaitState(table, objdef.SyncStopped, "bytes that have no Unicode character")
			}
			p.awaitState("renamed", objdef.SyncStopped, "renamed in the source")

			p.exec(`INSERT INTO "größe" VALUES (1); CREATE TABLE fresh (id int PRIMARY KEY)`)
			p.await("SELECT * FROM shop.gru00f6u00dfe", "1")
			p.awaitEqual("fresh")

			define(`ALTER TABLE "renamed?" RENAME TO renamed; ALTER TABLE "late?" RENAME TO late`)
			p.awaitEqual("renamed", "late")
		})
	}
}

// The type's output function fails for large numbers, as that of bytea does for 512 MB.
func TestPostgresUndecodableRow(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, `CREATE TYPE brittle;
		CREATE FUNCTION brittle_in(cstring) RETURNS brittle AS 'int8in' LANGUAGE internal STRICT;
		CREATE FUNCTION brittle_out(brittle) RETURNS cstring AS 'timestamp_out' LANGUAGE internal STRICT;
		CREATE TYPE brittle (INPUT = brittle_in, OUTPUT = brittle_out, LIKE = int8);
		CREATE TABLE bad (id int PRIMARY KEY, v brittle); CREATE TABLE fine (id int PRIMARY KEY)`)
	p.follow()
	p.exec("INSERT INTO bad VALUES (1, '-9000000000000000000'); INSERT INTO fine VALUES (1)")
	p.awaitState("bad", objdef.SyncStopped, "")
	p.awaitEqual("fine")
	wantTexts(t, p.program.Log(), "shop.fine needs a new copy: the source cannot decode", "timestamp out of range")
	p.awaitFollowed("UPDATE bad SET id = 2; INSERT INTO fine VALUES (2)", "fine")
}

func TestPostgresCollationOfDatabase(t *testing.T) {
	kit.Long(t)
	p, db := postgresPair(t, "SELECT 1")
	if db.version() < "15" {
		t.Skip("a database with an ICU collation needs PostgreSQL 15")
	}
	p.exec("CREATE DATABASE german TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de'")
	db.database = "german"
	p.exec(`CREATE TABLE t (id int PRIMARY KEY, a text, b text COLLATE "C", c varchar(3)[])`)
	wantTexts(t, p.cli.Tarn(p.args("check")...), `of "a", "c" in public.t may differ`, "by the collation de")
}

// The guide's remedy for a migration that updates rows while their table has no key.
func TestPostgresMigrationOfKey(t *testing.T) {
	kit.Long(t)
	p, db := postgresPair(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	p.follow()
	const migration = "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD n int; UPDATE t SET n = -id; " +
		"ALTER TABLE t ADD PRIMARY KEY (n)"
	if err := db.try(migration); err == nil || !strings.Contains(err.Error(), "does not have a replica identity") {
		t.Fatalf("got %v; want the error that the guide quotes", err)
	}
	p.exec("ALTER TABLE t REPLICA IDENTITY FULL; " + migration + "; ALTER TABLE t REPLICA IDENTITY DEFAULT")
	p.awaitEqual("t")
}

func TestPostgresTablesFailAlone(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, postgresTypes+`CREATE TABLE fine (id int PRIMARY KEY, v text);
		CREATE TABLE damaged (LIKE fine INCLUDING ALL); CREATE TABLE refused (LIKE fine INCLUDING ALL);
		CREATE TABLE huge (LIKE fine INCLUDING ALL); INSERT INTO damaged VALUES (1, large(1))`)
	p.exec(`UPDATE pg_class SET relfilenode = 999999
		WHERE oid = (SELECT reltoastrelid FROM pg_class WHERE relname = 'damaged')`)
	p.follow()
	p.awaitState("damaged", objdef.SyncStopped, "")
	wantTexts(t, p.program.Log(), "could not open file")

	// The lake checks the names of a feed's columns only when the transaction commits.
	p.define("ALTER TABLE shop.refused SET (changes = '1 day')")
	p.exec("INSERT INTO fine VALUES (1); ALTER TABLE refused ADD _change_type int; INSERT INTO refused VALUES (1)")
	p.awaitState("refused", objdef.SyncStopped, "")
	p.awaitEqual("fine")

	p.exec("INSERT INTO huge VALUES (1, repeat('x', 65 << 20)); INSERT INTO fine VALUES (2)")
	p.awaitState("huge", objdef.SyncStopped, "")
	p.awaitEqual("fine")
}

func TestMySQLTablesFailAlone(t *testing.T) {
	p, _ := mysqlPair(t, `CREATE TABLE fine (id int PRIMARY KEY); CREATE TABLE damaged LIKE fine;
		INSERT INTO fine VALUES (1); ALTER TABLE damaged DISCARD TABLESPACE`)
	p.follow()
	p.awaitState("damaged", objdef.SyncStopped, "")
	p.awaitEqual("fine")
}

func TestMySQLZeroDates(t *testing.T) {
	p, _ := mysqlPair(t, `SET sql_mode = ''; CREATE TABLE keyed (d date PRIMARY KEY); INSERT INTO keyed VALUES (0);
		CREATE TABLE t (n int, d date, dt datetime(2) NOT NULL DEFAULT '0000-00-00 00:00:00', ts timestamp NULL);
		INSERT INTO t VALUES (1, 0, DEFAULT, 0), (2, '2024-02-29', DEFAULT, NULL)`)
	p.start()
	p.awaitState("t", objdef.SyncStopped, "--null-zero-dates shop.t.d")

	p.follow("--null-zero-dates", "*.*")
	p.awaitState("keyed", objdef.SyncStopped, "try: --text-columns shop.keyed.d")
	p.exec("SET sql_mode = ''; UPDATE t SET n = n + 2")
	p.await("SELECT * FROM shop.t ORDER BY n", "3,NULL,NULL,NULL 4,2024-02-29,NULL,NULL")
	p.cli.Tarn(p.args("verify", "--tables", "t")...)
	p.exec("SET sql_mode = ''; UPDATE t SET d = '2024-00-00'")
	p.awaitState("t", objdef.SyncStopped, "try: --text-columns shop.t.d")
}

func TestMySQLCascades(t *testing.T) {
	t.Parallel()
	db := startMySQLOf(t, "TARN_MYSQL8")
	p := newPair(t, db, 1, `CREATE USER reader; GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO reader;
		GRANT SELECT ON shop.* TO reader;
		CREATE TABLE customer (e enum('a', 'b'), j json, name char(9) CHARSET sjis, id int PRIMARY KEY);
		CREATE TABLE rental (id int PRIMARY KEY, customer int,
			FOREIGN KEY (customer) REFERENCES customer (id) ON DELETE CASCADE ON UPDATE CASCADE);
		CREATE TABLE payment (id int PRIMARY KEY, rental int,
			CONSTRAINT paid FOREIGN KEY (rental) REFERENCES rental (id) ON DELETE SET NULL ON UPDATE CASCADE);
		CREATE TABLE later (id int PRIMARY KEY, customer int);
		INSERT INTO customer SELECT 'a', '[]', 'x', i FROM `+series(9)+`;
		INSERT INTO rental SELECT id, id FROM customer;
		INSERT INTO payment TABLE rental; INSERT INTO later TABLE rental`)
	db.user = "reader"
	flags := []string{"--exclude-tables", "customer"}
	const reason = "needs a new copy: a cascading foreign key"
	p.follow(flags...)
	p.awaitFollowed(`UPDATE customer SET e = 'b', j = '[1]', name = '山'; INSERT INTO customer (id) VALUES (10);
		SET foreign_key_checks = 0; DELETE FROM customer WHERE id = 9; UPDATE rental SET customer = 10 WHERE id = 9`,
		"rental", "payment")

	p.awaitRecopied("UPDATE customer SET id = 11 WHERE id = 1", "rental", "shop.rental "+reason)
	kit.WantEqual(t, "payment was copied again", strings.Contains(p.program.Log(), "shop.payment "+reason), false)
	p.awaitRecopied("DELETE FROM customer WHERE id = 2", "payment", "shop.payment "+reason)
	p.awaitEqual("rental")
	p.awaitFollowed("DELETE FROM later WHERE id = 2; "+
		"ALTER TABLE later ADD FOREIGN KEY (id) REFERENCES rental (id) ON DELETE CASCADE", "later")
	p.awaitRecopied("DELETE FROM rental WHERE id = 3", "later", "shop.later "+reason)
	p.awaitEqual("rental", "payment")

	// The catalog no longer has the key when the log reaches the delete.
	p.program.Kill()
	p.exec("DELETE FROM rental WHERE id = 4; ALTER TABLE payment DROP FOREIGN KEY paid")
	p.start(flags...)
	p.awaitEqual("rental", "payment", "later")
}

// A child whose parent changes during each copy becomes visible, but is not called current.
func TestMySQLCascadeDuringCopy(t *testing.T) {
	t.Parallel()
	db := startMySQLOf(t, "TARN_MYSQL8")
	p := newPair(t, db, 1, `CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1), (2);
		CREATE TABLE child (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES parent (id) ON DELETE CASCADE);
		INSERT INTO child TABLE parent`)
	url, awaitHeld, release := db.startProxy("FROM `shop`.`child` WHERE TRUE", 0)
	p.program.Start(p.cli.Command("sync", url, "--into", "shop"))
	awaitHeld()
	p.exec("DELETE FROM parent WHERE id = 1")
	release()
	p.program.Await("shop.child needs a new copy: a cascading foreign key")
	p.awaitEqual("parent", "child")
}

// Upserts find the keys that the index and the zone maps of earlier segments have in a smaller scale.
func TestPostgresScaleOfLargeKey(t *testing.T) {
	kit.Long(t)
	p, _ := postgresPair(t, `CREATE TABLE t (id numeric PRIMARY KEY, n int);
		INSERT INTO t SELECT i, 0 FROM generate_series(1, 100000) i`)
	p.follow()
	p.awaitFollowed("INSERT INTO t VALUES (0.5, 0); UPDATE t SET n = 1 WHERE id IN (7, 99000)", "t")
	p.awaitFollowed("INSERT INTO t VALUES (0.125, 0); UPDATE t SET n = 2 WHERE id % 50 = 7; "+
		"DELETE FROM t WHERE id % 1000 = 0.5 OR id % 1000 = 3", "t")
	p.await("SELECT n FROM shop.t WHERE id = 57", "2")
}
