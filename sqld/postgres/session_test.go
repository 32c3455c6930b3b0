package postgres

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// runScript sends each line before " -> " as one Query message. After the arrow it expects the last result (its rows, or else its
// command tag) or a SQLSTATE, and then the transaction status in brackets, unless it is idle.
func runScript(t *testing.T, c *pgconn.PgConn, script string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		text, want, _ := strings.Cut(strings.TrimSpace(line), " -> ")
		results, err := c.Exec(t.Context(), text).ReadAll()
		got := codeOf(err)
		if err == nil {
			last := results[len(results)-1]
			got = cmp.Or(strings.Trim(fmt.Sprintf("%s", last.Rows), "[]"), last.CommandTag.String())
		}
		if c.TxStatus() != idle {
			got += fmt.Sprintf(" [%c]", c.TxStatus())
		}
		if got != want {
			t.Errorf("%s: got %s, %v; want %s", text, got, err, want)
		}
	}
}

func TestSessions(t *testing.T) {
	l := startLake(t, nil)
	for name, script := range map[string]string{
		"blocks": `
			BEGIN; SAVEPOINT a -> SAVEPOINT [T]
			SELECT * FROM nowhere -> 42P01 [E]
			SELECT 1 -> 25P02 [E]
			ROLLBACK TO b -> 3B001 [E]
			ROLLBACK TO a; SELECT 1 -> 1 [T]
			SET TRANSACTION ISOLATION LEVEL READ COMMITTED -> 25001 [E]
			COMMIT -> ROLLBACK
			START TRANSACTION READ ONLY, ISOLATION LEVEL SERIALIZABLE DEFERRABLE -> START TRANSACTION [T]
			COMMIT AND CHAIN; SHOW TRANSACTION ISOLATION LEVEL -> serializable [T]
			END WORK; SHOW transaction_read_only -> off
			BEGIN ISOLATION LEVEL SERIALIZABLE; DELETE FROM orders -> 0A000 [E]
			ABORT -> ROLLBACK
			BEGIN IMMEDIATE -> 0A000
			COMMIT PREPARED 'x' -> 0A000
			SET TRANSACTION SNAPSHOT '1' -> 0A000`,
		"implicit transactions": `
			CREATE TABLE i (id BIGINT); INSERT INTO i VALUES (1); SELECT * FROM nowhere -> 42P01
			SELECT * FROM i -> 42P01
			CREATE TABLE i (id BIGINT); INSERT INTO i VALUES (1) -> INSERT 0 1
			INSERT INTO i VALUES (2); COMMIT; INSERT INTO i VALUES (4); SELECT * FROM nowhere -> 42P01
			INSERT INTO i VALUES (8); BEGIN; INSERT INTO i VALUES (16) -> INSERT 0 1 [T]
			ROLLBACK -> ROLLBACK
			INSERT INTO i VALUES (32); ROLLBACK; INSERT INTO i VALUES (64) -> INSERT 0 1
			INSERT INTO i VALUES (128); SAVEPOINT a -> 25P01
			SELECT sum(id) FROM i -> 67
			DECLARE c CURSOR FOR SELECT max(id) FROM i; FETCH c -> 64
			FETCH c -> 34000`,
		"scopes of settings": `
			BEGIN; SET LOCAL search_path = other; SHOW search_path -> other [T]
			COMMIT; SHOW search_path -> "$user", public
			BEGIN; SET app.x = 1; SET LOCAL app.x = 2; COMMIT; SHOW app.x -> 1
			BEGIN; SET app.x = 3; SAVEPOINT a; SET app.x = 4; ROLLBACK TO a; SHOW app.x -> 3 [T]
			ROLLBACK; SHOW app.x -> 1
			SET app.x = 5; SELECT * FROM nowhere -> 42P01
			SET LOCAL app.x = 6 -> SET
			SELECT current_setting('app.x'), pg_catalog.set_config('app.x', '7', false) -> 1 7
			SELECT set_config('app.x', '8', true), current_setting('app.x') -> 8 8
			SHOW app.x -> 7
			SELECT set_config('app.x', relname, false) FROM pg_class -> 22023
			SELECT set_config(name, 'x', false) FROM pg_settings WHERE name = 'nosuch' -> SELECT 0
			SELECT current_setting('nosuch') -> 42704
			SELECT current_setting('app.y', true) IS NULL, current_setting('app.' || 'x') -> t 7
			SET statement_timeout = 120000; SHOW statement_timeout -> 2min
			RESET ALL; SHOW statement_timeout -> 0`,
		"time zones": `
			SET TimeZone = 'europe/berlin'; SHOW TIME ZONE -> Europe/Berlin
			SELECT placed FROM orders WHERE id = 1 -> 1970-01-01 01:00:01+01
			SELECT hour(TIMESTAMPTZ '2024-07-01 00:00:00Z') -> 2
			SET TimeZone = 'Mars/Olympus' -> 22023
			SET TIME ZONE -7; SHOW timezone -> <-07>+07
			SELECT TIMESTAMPTZ '2024-07-01 00:00:00' -> 2024-07-01 00:00:00-07
			SET TIME ZONE 'GMT-05:30'; SELECT TIMESTAMPTZ '2024-07-01 00:00:00' -> 2024-07-01 00:00:00+05:30
			SELECT placed FROM orders WHERE id = 0 -> 1970-01-01 05:30:00+05:30
			SET TIME ZONE INTERVAL '+02:00' HOUR TO MINUTE; SHOW timezone -> <+02>-02
			SET TIME ZONE LOCAL; SHOW timezone -> UTC`,
		"PREPARE and EXECUTE": `
			PREPARE p (bigint) AS SELECT id + $1 FROM orders WHERE id = $1; EXECUTE p('7') -> 14
			PREPARE p AS SELECT 1 -> 42P05
			EXECUTE p -> 0A000
			EXECUTE p(random()) -> 0A000
			PREPARE q AS SELECT $1 -> 0A000
			PREPARE q AS EXECUTE q -> 0A000
			PREPARE -> 0A000
			DEALLOCATE p; EXECUTE p(1) -> 26000`,
		"honored or refused": `
			SET client_encoding = '''utf-8'''; SET DateStyle = ISO, DMY; SHOW datestyle -> ISO, DMY
			SET intervalstyle = iso_8601; SELECT INTERVAL '14 months 90 minutes' -> P1Y2MT1H30M
			SET extra_float_digits = 0; SELECT 0.1::DOUBLE + 0.2::DOUBLE -> 0.3
			SET work_mem = '1GB'; SET ROLE admin; SET SESSION AUTHORIZATION DEFAULT; RESET ROLE -> RESET
			SET DateStyle = 'German' -> 0A000
			SET IntervalStyle = sql_standard -> 0A000
			SET bytea_output = escape -> 0A000
			SET standard_conforming_strings = off -> 0A000
			SET ROLE ana -> 0A000
			SET nosuch = 1 -> 42704
			RESET nosuch -> 42704
			SET server_version = 16 -> 55P02
			SET statement_timeout = 'soon' -> 22023
			ANALYZE orders (id), orders -> ANALYZE
			ANALYZE nowhere -> 42P01
			VACUUM FULL -> 0A000
			DISCARD NOTHING -> 0A000
			LOCK TABLE public.orders IN ACCESS SHARE MODE -> LOCK TABLE
			LOCK orders -> 0A000
			DECLARE c SCROLL CURSOR WITH HOLD FOR SELECT 1 -> 0A000
			DECLARE c CURSOR WITH HOLD FOR DELETE FROM orders RETURNING id -> 42601
			DELETE FROM orders WHERE id < 0; DECLARE c CURSOR WITH HOLD FOR SELECT 1 -> 0A000
			DECLARE c CURSOR WITH HOLD FOR SELECT 1; ROLLBACK; FETCH c -> 34000
			SELECT $1 -> 42P02`,
		"tags and errors": `
			CREATE OR REPLACE TABLE e AS SELECT id FROM orders WHERE id < 3 -> SELECT 3
			TRUNCATE e -> TRUNCATE TABLE
			DROP TABLE e -> DROP TABLE
			SELECT 1 // 0 -> 22012
			SELECT 300::TINYINT -> 22003
			SELECT 'x'::INTEGER -> 22P02
			SELECT nosuch(1) -> 42883`,
	} {
		t.Run(name, func(t *testing.T) { runScript(t, l.dial(t, "").PgConn(), script) })
	}

	t.Run("startup", func(t *testing.T) {
		c := l.dial(t, `TimeZone=Asia/Tokyo&options=-c%20app.x%3Da%5C%20b%20--statement-timeout%3D5s`).PgConn()
		runScript(t, c, `
			SELECT current_setting('app.x'), current_setting('statement_timeout') -> a b 5s
			SET TIME ZONE UTC; RESET timezone; SHOW timezone -> Asia/Tokyo
			SET TIME ZONE 'America/Lima' -> SET`)
		if got := c.ParameterStatus("TimeZone"); got != "America/Lima" {
			t.Errorf("the client knows the time zone as %s", got)
		}
		if _, err := pgconn.Connect(t.Context(), l.url("TimeZone=Mars/Olympus")); codeOf(err) != invalidParameter {
			t.Errorf("an unknown time zone: got %v", err)
		}
	})

	t.Run("idle timeout", func(t *testing.T) {
		c := l.dial(t, "idle_in_transaction_session_timeout=1").PgConn()
		runScript(t, c, "BEGIN -> BEGIN [T]")
		if _, err := c.ReceiveMessage(t.Context()); codeOf(err) != "25P03" {
			t.Errorf("got %v", err)
		}
	})

	t.Run("batch", func(t *testing.T) {
		c := l.dial(t, "").PgConn()
		runScript(t, c, "CREATE TABLE b (id BIGINT PRIMARY KEY) -> CREATE TABLE")
		for ids, want := range map[string]string{"1 2": "", "4 8 4": "23505", "16 x": "22P02"} {
			var batch pgconn.Batch
			for id := range strings.FieldsSeq(ids) {
				batch.ExecParams("INSERT INTO b VALUES ($1)", [][]byte{[]byte(id)}, nil, nil, nil)
			}
			if _, err := c.ExecBatch(t.Context(), &batch).ReadAll(); codeOf(err) != want {
				t.Errorf("%s: got %v; want %q", ids, err, want)
			}
		}
		runScript(t, c, "SELECT sum(id) FROM b -> 3")
	})
}

// TestQueryAfterError: after an error in the extended protocol, a Query is discarded until the next Sync.
func TestQueryAfterError(t *testing.T) {
	c := startLake(t, nil).dial(t, "").PgConn()
	c.Frontend().Send(&pgproto3.Execute{Portal: "missing"})
	c.Frontend().Send(&pgproto3.Query{String: "SELECT 1"})
	c.Frontend().Send(&pgproto3.Sync{})
	if err := c.Frontend().Flush(); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"*pgproto3.ErrorResponse", "*pgproto3.ReadyForQuery"} {
		if m, err := c.ReceiveMessage(t.Context()); err != nil || fmt.Sprintf("%T", m) != want {
			t.Fatalf("got %T, %v; want %s", m, err, want)
		}
	}
}
