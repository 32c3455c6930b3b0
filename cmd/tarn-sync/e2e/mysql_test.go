package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
)

// series is a table with the numbers 1 to n in the column i.
func series(n int) string {
	return fmt.Sprintf("JSON_TABLE(CONCAT('[0', REPEAT(',0', %d), ']'), '$[*]' COLUMNS (i FOR ORDINALITY)) series", n-1)
}

// Each literal of each type has the same value and the same text in the copy and in the log.
func TestMySQLTypes(t *testing.T) {
	p, _ := mysqlPair(t, "SELECT 1")
	columns := "n int"
	rows := make([]string, 7)
	for i, typ := range mysqlDialect.types {
		columns += fmt.Sprintf(", c%d %s", i, typ.name)
		for n := range rows {
			rows[n] += ", " + strings.ReplaceAll(typ.literals[n%len(typ.literals)], "%d", "123")
		}
	}
	values := " VALUES (0" + strings.Join(rows, "), (0") + ")"
	p.exec("CREATE TABLE typed (" + columns + "); CREATE TABLE texts LIKE typed; INSERT INTO typed" + values +
		"; INSERT INTO texts" + values)
	p.follow("--text-columns", "texts.c*")
	p.awaitEqual("typed")
	// without a key, the log's old rows must match the copied rows
	p.awaitFollowed("UPDATE texts SET n = 1; UPDATE typed SET n = 1", "typed")
	p.await("SELECT count(*), sum(n) FROM shop.texts", "7,7")
	p.cli.Tarn(p.args("verify")...)

	p.exec(`CREATE TABLE computed (n int, stored_ int AS (n * 2) STORED,
			virtual_ text AS (CONCAT(n, 'x')) VIRTUAL, hidden int INVISIBLE DEFAULT 5, j json, INDEX ((n + 1)));
		INSERT INTO computed (n) VALUES (1), (2); SET sql_generate_invisible_primary_key = ON;
		CREATE TABLE implicit (e enum('🏔', 'a'))`)
	p.awaitEqual("computed", "implicit")
	p.awaitFollowed(`INSERT INTO computed (n) VALUES (3); UPDATE computed SET n = 4 WHERE n = 1;
		UPDATE computed SET hidden = 6; DELETE FROM computed WHERE n = 2;
		INSERT IGNORE INTO implicit VALUES ('a'), ('invalid'), (1)`, "computed", "implicit")
}

func TestMySQLValuesThatDoNotFit(t *testing.T) {
	kit.Long(t)
	p, _ := mysqlPair(t, `SET sql_mode = ''; CREATE TABLE a (id int PRIMARY KEY, v date);
		CREATE TABLE b (id int PRIMARY KEY, v datetime(1)); CREATE TABLE c LIKE a;
		CREATE TABLE d (id int PRIMARY KEY, v timestamp); CREATE TABLE e (id int PRIMARY KEY, v json);
		CREATE TABLE fine (id int PRIMARY KEY); INSERT INTO a VALUES (1, '0000-00-00')`)
	p.follow()
	const inserts = `SET sql_mode = 'ALLOW_INVALID_DATES'; INSERT INTO b VALUES (@, '2024-00-10 01:02:03.4');
		INSERT INTO c VALUES (@, '2023-02-31'); INSERT INTO d VALUES (@, 0);
		INSERT INTO e VALUES (@, JSON_ARRAY(REPEAT(x'00', 58))); INSERT INTO fine VALUES (@)`
	p.exec(strings.ReplaceAll(inserts, "@", "1"))
	for _, table := range []string{"a", "b", "c", "d"} {
		p.awaitState(table, objdef.SyncStopped, "--text-columns shop."+table+".v")
	}
	p.awaitEqual("fine", "e")

	p.start("--text-columns", "*.v")
	p.await("SELECT v FROM shop.a", "0000-00-00")
	p.exec(strings.ReplaceAll(inserts, "@", "2"))
	for table, want := range map[string]string{
		"b": "2024-00-10 01:02:03.4",
		"c": "2023-02-31",
		"d": "0000-00-00 00:00:00",
	} {
		p.await("SELECT v FROM shop."+table, want+" "+want)
	}
}

func TestMySQLDefinitions(t *testing.T) {
	p, _ := mysqlPair(t, `CREATE TABLE t (id int PRIMARY KEY, a varchar(5), b decimal(5,2), m enum('sad'), f float);
		INSERT INTO t VALUES (1, 'a', 1.5, 'sad', 0.1);
		CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id) (PARTITION p0 VALUES LESS THAN (10));
		INSERT INTO parts VALUES (1); CREATE DATABASE other`)
	p.follow()
	for _, statements := range []string{
		"ALTER TABLE t ADD c int NOT NULL DEFAULT -7 FIRST, ADD d char(4) DEFAULT 'ö ' AFTER id, " +
			"ADD e binary(3) NOT NULL, ADD g datetime(3) DEFAULT '2024-01-02 03:04:05.6'",
		"INSERT INTO t (id, e) VALUES (2, 'x'); ALTER TABLE t RENAME COLUMN c TO d, CHANGE d c char(6) AFTER b; " +
			"UPDATE t SET d = 3 WHERE id = 1",
		"/* why */ ALTER TABLE shop.t MODIFY id bigint, MODIFY a text, MODIFY b decimal(20,2), MODIFY m enum('sad', " +
			"'glad'), MODIFY f double; UPDATE t SET m = 'glad', b = 1e15",
		"ALTER TABLE t DROP e, ADD e int, ADD INDEX (d), COMMENT 'x', ALTER d SET DEFAULT 1; " +
			"CREATE INDEX i ON t (b); OPTIMIZE TABLE t; UPDATE t SET e = id",
		`SET NAMES latin1, sql_mode = 'ANSI_QUOTES'; ALTER TABLE "t" CHARSET latin1, ` +
			`ADD "größe" varchar(3) DEFAULT 'x'; INSERT INTO t (id) VALUES (3)`,
		"CREATE TRIGGER r BEFORE INSERT ON t FOR EACH ROW SET NEW.e = 9; USE other; CREATE TABLE t (p point); " +
			"DROP TABLE t; TRUNCATE shop.t; INSERT INTO shop.t (id) VALUES (4)",
		"ALTER TABLE parts ADD PARTITION (PARTITION p1 VALUES LESS THAN (20)); INSERT INTO parts VALUES (11)",
	} {
		p.awaitFollowed(statements, "t", "parts")
	}
	p.cli.Tarn(p.args("verify")...)

	p.awaitRecopied("ALTER TABLE t ADD at timestamp NULL DEFAULT CURRENT_TIMESTAMP", "t",
		`lacks the values of the new column "at"`)
	p.awaitRecopied("SET sql_mode = ''; ALTER TABLE t ADD twice enum('A', 'a') DEFAULT 'a'", "t", `new column "twice"`)
	p.awaitRecopied("SET sql_mode = ''; ALTER TABLE t ADD ignored text DEFAULT ''", "t", `new column "ignored"`)
	p.awaitRecopied("SET sql_mode = ''; ALTER TABLE t ADD clipped mediumint DEFAULT (9000000)", "t",
		"cannot be followed")
	p.awaitFollowed("SET sql_mode = ''; ALTER TABLE t DROP twice, DROP ignored, DROP clipped", "t")
	p.awaitRecopied("UPDATE t SET b = 1.25; ALTER TABLE t MODIFY b decimal(5,1)", "t", `change of column "b"`)
	p.awaitRecopied("ALTER TABLE t DROP PRIMARY KEY, ADD PRIMARY KEY (d, id)", "t", "key has changed")
	p.awaitRecopied("ALTER TABLE t ADD p point", "t", "cannot be followed")
	p.awaitRecopied("SET sql_mode = ''; UPDATE t SET b = -1; ALTER TABLE t MODIFY b decimal(5,1) UNSIGNED", "t",
		`change of column "b"`)
	p.awaitRecopied(
		"SET character_set_connection = latin1; ALTER TABLE t ADD j varchar(3) CHARSET utf8mb4 DEFAULT '日本'", "t",
		"cannot be followed")
	p.awaitRecopied("SET binlog_format = STATEMENT; CREATE TEMPORARY TABLE t (id int); TRUNCATE t", "t",
		"cannot be followed")
	p.awaitRecopied("ALTER TABLE parts TRUNCATE PARTITION p0", "parts", "a partition")
	p.awaitRecopied("SET sql_log_bin = 0; ALTER TABLE t RENAME COLUMN e TO x; SET sql_log_bin = 1; UPDATE t SET x = 1",
		"t", `the log has the column "x"`)
	p.awaitRecopied("DROP TRIGGER r; CREATE TABLE other.ghost LIKE t; INSERT INTO other.ghost (id) VALUES (5); "+
		"RENAME TABLE t TO other.old, other.ghost TO t", "t", "renamed or replaced")
	p.exec("DROP TABLE t")
	p.awaitState("t", objdef.SyncStopped, "dropped")
}

func TestMySQLRenamedTable(t *testing.T) {
	p, _ := mysqlPair(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	testRenamedTable(t, p)
}

func TestMySQLExcludedColumns(t *testing.T) {
	p, _ := mysqlPair(t, `CREATE TABLE t (id int PRIMARY KEY, card text, n int); INSERT INTO t VALUES (1, '4111', 2);
		CREATE TABLE games (id int PRIMARY KEY, card text); INSERT INTO games VALUES (1, 'ace')`)
	p.follow("--exclude-columns", "t.card*")
	p.await("SELECT * FROM shop.games", "1,ace")
	p.exec("CREATE TABLE ghost LIKE t; INSERT INTO ghost VALUES (2, '4222', 3); RENAME TABLE t TO old, ghost TO t")
	p.await("SELECT * FROM shop.old", "1,2")
	p.program.Await(`shop.old: column "card" is omitted`)
	p.await("SELECT * FROM shop.t", "2,3")

	// a new copy
	p.exec("ALTER TABLE t RENAME COLUMN card TO number, DROP PRIMARY KEY, ADD PRIMARY KEY (n); UPDATE t SET id = 4")
	p.await("SELECT * FROM shop.t", "4,3")
	p.exec("ALTER TABLE old RENAME TO moved, CHANGE card pan text FIRST")
	p.await("SELECT * FROM shop.moved", "1,2")
	p.start("--recopy", "moved")
	p.await("SELECT * FROM shop.moved", "4111,1,2")
}

// The check accepts a single-byte character set for a key exactly if the server converts its bytes to different
// characters.
func TestMySQLKeyCharsets(t *testing.T) {
	kit.Long(t)
	p, db := mysqlPair(t, "SELECT 1")
	bytes := make([]byte, 256)
	for i := range bytes {
		bytes[i] = byte(i)
	}
	isLossy := map[string]bool{"big5": true, "sjis": true, "utf16": false}
	for _, row := range db.rows("SELECT CHARACTER_SET_NAME FROM information_schema.CHARACTER_SETS WHERE MAXLEN = 1 " +
		"AND CHARACTER_SET_NAME NOT IN ('ascii', 'binary')") {
		characters := []rune(db.value(fmt.Sprintf("SELECT CONVERT(_%s x'%x' USING utf8mb4)", row[0], bytes)))
		slices.Sort(characters)
		isLossy[row[0]] = len(slices.Compact(characters)) < len(bytes)
	}
	for charset := range isLossy {
		p.exec(fmt.Sprintf("CREATE TABLE in_%s (k varchar(5) CHARSET %[1]s PRIMARY KEY)", charset))
	}
	out, _ := p.try(p.args("check")...) // it must fail
	for charset, want := range isLossy {
		if got := strings.Contains(out, "has the character set "+charset+","); got != want {
			t.Errorf("a key in %s is refused: %t; want %t", charset, got, want)
		}
	}
}

// A code without a character stops its table in the copy and in the log. Question marks and the second code of a
// character do not.
func TestMySQLUnassignedCodes(t *testing.T) {
	kit.Long(t)
	p, _ := mysqlPair(t, `CREATE TABLE fine (a char(3) CHARSET cp1251, b text CHARSET cp932,
			c text CHARSET gb18030, e enum('?', x'98') CHARSET cp1251, omitted text CHARSET cp1251);
		CREATE TABLE filled (id int PRIMARY KEY); INSERT INTO filled VALUES (1);
		CREATE TABLE unlogged (v text CHARSET cp1251); INSERT INTO unlogged VALUES ('?')`)
	const fine = "INSERT INTO fine VALUES ('я? ', x'87903f81e0', '\ufffd?', '?', x'98'), (NULL, '', NULL, NULL, NULL)"
	p.exec(fine)
	values := map[string]string{
		"char(3) CHARSET cp1251":         "x'3f98'",
		"text CHARSET ascii":             "x'c3a9'",
		"varchar(3) CHARSET sjis":        "x'81ad'",
		"text CHARSET gbk":               "x'a140'",
		"text CHARSET ujis":              "x'8ea0'",
		"text CHARSET gb18030":           "x'8431a530'",
		"text CHARSET big5":              "x'a15a'",
		"text CHARSET tis620":            "x'a0'",
		"enum(x'98') CHARSET cp1251":     "1",
		"set(x'98', 'a') CHARSET cp1251": "3",
		"text CHARSET ucs2":              "x'd800'",
	}
	var inserts string
	types := slices.Sorted(maps.Keys(values))
	for i, typ := range types {
		p.exec(fmt.Sprintf("CREATE TABLE copied%d (v %s); CREATE TABLE logged%[1]d LIKE copied%[1]d; "+
			"CREATE TEMPORARY TABLE raw SELECT %[3]s v; INSERT INTO copied%[1]d TABLE raw", i, typ, values[typ]))
		inserts += fmt.Sprintf("INSERT INTO logged%d TABLE copied%[1]d;", i)
	}
	p.follow("--exclude-columns", "fine.omitted")
	p.exec(inserts + fine)
	for i, typ := range types {
		want := "does not assign to a Unicode character; try: correct the value in the source"
		p.awaitState(fmt.Sprint("logged", i), objdef.SyncStopped, want)
		if strings.HasSuffix(typ, "ucs2") { // the copy receives the surrogate
			want = "UTF-8"
		}
		p.awaitState(fmt.Sprint("copied", i), objdef.SyncStopped, want)
	}
	p.await("SELECT a, b, c, e, count(*) FROM shop.fine WHERE a IS NOT NULL GROUP BY ALL", "я?,≒?≒,\ufffd?,?,2")

	p.exec("SET NAMES cp1251; ALTER TABLE filled ADD v char(1) CHARSET cp1251 DEFAULT '\x98'")
	p.awaitState("filled", objdef.SyncStopped, `column "v"`)

	p.exec("SET sql_log_bin = 0; UPDATE unlogged SET v = x'98'")
	out, status := p.try(p.args("verify", "--tables", "unlogged")...)
	if status == 0 || !strings.Contains(out, "does not assign") {
		t.Errorf("verify: %v: %s; want an error for the unassigned code", status, out)
	}
}

// Any session can change how its transactions are logged.
func TestMySQLSessionSettings(t *testing.T) {
	p, _ := mysqlPair(t, `CREATE TABLE t (id int PRIMARY KEY, n int, j json);
		INSERT INTO t VALUES (1, 0, JSON_OBJECT('a', 1, 'b', REPEAT('x', 200)));
		CREATE DATABASE other; CREATE VIEW other.v AS SELECT * FROM shop.t;
		CREATE TABLE other.plain (n int) ENGINE MyISAM`)
	p.follow()
	p.awaitFollowed("SET binlog_transaction_compression = ON, binlog_rows_query_log_events = ON; "+
		"INSERT INTO t SELECT i + 100, i, '[]' FROM "+series(5000), "t")
	p.awaitFollowed("SET gtid_next = 'AUTOMATIC:tag'; BEGIN; UPDATE t SET n = 1; SAVEPOINT s; DELETE FROM t; "+
		"ROLLBACK TO s; DELETE FROM t WHERE id > 102; COMMIT", "t")
	p.follow() // from a position with a tag
	p.awaitFollowed("SET GLOBAL binlog_checksum = NONE; UPDATE t SET n = 2; SET GLOBAL binlog_checksum = CRC32; "+
		"CREATE TABLE other.u SELECT * FROM t; UPDATE t SET n = 3", "t")

	p.awaitRecopied("SET binlog_row_value_options = PARTIAL_JSON; UPDATE t SET j = JSON_SET(j, '$.a', 2) WHERE id = 1",
		"t", "PARTIAL_JSON")
	p.awaitRecopied("SET binlog_row_image = MINIMAL; UPDATE t SET n = 4", "t", "binlog_row_image")
	p.awaitRecopied("SET binlog_format = STATEMENT; UPDATE other.v SET n = 5", "t", "binlog_format")
	p.exec("BEGIN; UPDATE t SET n = 6; SAVEPOINT s; DELETE FROM t; CREATE TEMPORARY TABLE x (n int); " +
		"ROLLBACK TO s; COMMIT")
	p.awaitEqual("t")

	p.exec("SET GLOBAL binlog_row_metadata = MINIMAL; UPDATE t SET n = 7")
	p.program.Await("SET PERSIST binlog_row_metadata = 'FULL'")
}

func TestMySQLPreparedTransactions(t *testing.T) {
	kit.Long(t)
	p, _ := mysqlPair(t, "CREATE TABLE t (n int); CREATE TABLE keyed (n int PRIMARY KEY)")
	p.follow()
	p.exec("XA START 'a'; INSERT INTO t VALUES (1); XA END 'a'; XA PREPARE 'a'")
	p.exec("XA START 'b'; INSERT INTO t VALUES (2); XA END 'b'; XA PREPARE 'b'")
	p.awaitFollowed("XA START 'c'; INSERT INTO t VALUES (3); XA END 'c'; XA COMMIT 'c' ONE PHASE", "t")
	p.follow()
	p.awaitFollowed("XA COMMIT 'a'; XA ROLLBACK 'b'; INSERT INTO t VALUES (4)", "t")

	p.exec("XA START 'd'; INSERT INTO keyed VALUES (1); XA END 'd'; XA PREPARE 'd'")
	p.start("--recopy", "keyed") // the snapshot has the first GTID, but not the row
	p.awaitState("keyed", objdef.SyncCatchingUp, "")
	p.exec("XA COMMIT 'd'")
	p.awaitEqual("keyed")

	p.exec("XA START 'e'; INSERT INTO keyed VALUES (2); XA END 'e'; XA PREPARE 'e'")
	p.follow("--recopy", "*") // the new log begins after the row
	p.awaitRecopied("XA COMMIT 'e'", "keyed", "prepared before the replication began")
}

// The application's transactions never fail because a copy begins, in whichever order they write the tables.
func TestMySQLSnapshotBesideWriters(t *testing.T) {
	kit.Long(t)
	p, db := mysqlPair(t, "CREATE TABLE a (n int); CREATE TABLE b (n int); CREATE TABLE keyed (n int PRIMARY KEY)")
	conn := kit.Must(db.connect())
	defer conn.Close()
	kit.Must(0, execAll(conn, "BEGIN; INSERT INTO keyed VALUES (1); INSERT INTO b VALUES (1)"))
	p.follow("--tables", "keyed")

	p.start()
	kit.Until(t, func() error {
		if db.value("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'LOCK TABLES%`b`%' AND "+
			"STATE LIKE 'Waiting%'") == "0" {
			return fmt.Errorf("the copy is not waiting for its lock")
		}
		return nil
	})
	if err := execAll(conn, "INSERT INTO a VALUES (1); COMMIT"); err != nil {
		t.Fatal(err)
	}
	p.awaitEqual("a", "b", "keyed")
}

func TestMySQLForeignKeys(t *testing.T) {
	kit.Long(t)
	p, db := mysqlPair(t, `CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1), (2);
		CREATE TABLE child (id int PRIMARY KEY, p int,
			FOREIGN KEY (p) REFERENCES parent (id) ON DELETE CASCADE ON UPDATE SET NULL);
		INSERT INTO child VALUES (1, 1), (2, 2)`)
	const warning = "shop.child has the cascading foreign key"
	if out := p.cli.Tarn(p.args("check")...); strings.Contains(out, warning) {
		t.Errorf("got a warning although the log has the rows: %s", out)
	}
	p.follow()
	p.awaitFollowed("DELETE FROM parent WHERE id = 1; UPDATE parent SET id = 3", "parent", "child")
	db.restart("--innodb-native-foreign-keys=ON")
	if out := p.cli.Tarn(p.args("check")...); !strings.Contains(out, warning) {
		t.Errorf("got no warning: %s", out)
	}
}

func TestMySQLLostLog(t *testing.T) {
	// the first position is the empty set
	p, db := mysqlPair(t, "SET sql_log_bin = 0; CREATE TABLE t (id int PRIMARY KEY)")
	p.follow()
	p.awaitFollowed("INSERT INTO t VALUES (1)", "t")
	p.program.Kill()
	p.exec("INSERT INTO t VALUES (2); FLUSH BINARY LOGS")
	kit.Until(t, func() error { // the old connection may still have the file open
		p.exec("PURGE BINARY LOGS TO '" + db.value("SHOW BINARY LOG STATUS") + "'")
		if len(db.rows("SHOW BINARY LOGS")) > 1 {
			return fmt.Errorf("the log is not purged")
		}
		return nil
	})
	p.refuse(p.args(""), "has purged the transactions", "--recopy '*'")
	p.follow("--recopy", "*")
	p.awaitEqual("t")

	// A server with another identity and the same transactions, as after a failover.
	db.Kill()
	kit.Must(0, os.Remove(filepath.Join(db.TempDir, "data", "auto.cnf")))
	db.restart()
	p.awaitFollowed("INSERT INTO t VALUES (3)", "t")

	p.program.Kill()
	p.exec("RESET BINARY LOGS AND GTIDS; CREATE DATABASE other")
	p.refuse(p.args(""), "the server lacks the transactions", "--recopy '*'")
	p.refuse([]string{"sync", strings.Replace(db.url(), "/shop", "/other", 1), "--into", "shop"},
		"points to a different database")
}

func TestMySQLCheck(t *testing.T) {
	p, db := mysqlPair(t, `CREATE TABLE t (id int PRIMARY KEY, card text);
		CREATE TABLE cache (id int) ENGINE MyISAM; INSERT INTO t VALUES (1, 'x');
		CREATE USER reader IDENTIFIED BY 'hunter2'; GRANT SELECT (id) ON t TO reader; GRANT SELECT ON cache TO reader`,
		"--gtid-mode=OFF", "--binlog-row-metadata=MINIMAL", "--binlog-row-image=NOBLOB", "--binlog-format=MIXED",
		"--binlog-expire-logs-seconds=3600", "--binlog-ignore-db=shop")
	p.refuse(p.args("check"), "omits the database shop")
	db.user = "reader"
	p.refuse(p.args("check"), "Access denied")
	p.cli.Env = append(p.cli.Env, "MYSQL_PWD=hunter2")
	p.refuse(p.args("check"), "gtid_mode is 'OFF'", "SET PERSIST binlog_row_metadata = 'FULL'", "binlog_row_image",
		"binlog_format", "warning: binlog_expire_logs_seconds",
		"GRANT REPLICATION SLAVE ON *.* TO 'reader'@'%'",
		"GRANT REPLICATION CLIENT", "GRANT SELECT ON `shop`.`t`", "GRANT LOCK TABLES ON `shop`.*",
		"shop.cache uses MyISAM")

	p.exec("GRANT SELECT ON t TO reader")
	p.cli.Tarn(p.args("", "--once")...)
	p.awaitEqual("t", "cache")

	authority := "ssl-ca=" + filepath.Join(db.TempDir, "data", "ca.pem")
	for _, parameters := range []string{"ssl-mode=DISABLED", "ssl-mode=REQUIRED", authority} {
		p.cli.Tarn("sync", "check", db.url()+"?"+parameters, "--into", "shop", "--once")
	}
	for parameters, want := range map[string]string{
		"ssl-mode=VERIFY_CA":                    "x509",
		"ssl-mode=VERIFY_IDENTITY&" + authority: "x509",
		"sslmode=require":                       `unknown parameter "sslmode"`,
	} {
		p.refuse([]string{"sync", "check", db.url() + "?" + parameters, "--into", "shop", "--once"}, want)
	}

	db.restart("--tls-version=")
	p.exec("GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO reader")
	p.follow("--tables", "t")
	p.awaitFollowed("UPDATE t SET card = 'y'", "t")
}
