package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/test/kit"
)

// TestCatalogColumns reads each system relation of the PostgreSQL port, and compares its columns with PostgreSQL 15's.
func TestCatalogColumns(t *testing.T) {
	t.Parallel()
	postgres := connectTo(t, startPostgreSQL(t))
	if version := postgres.PgConn().ParameterStatus("server_version"); !strings.HasPrefix(version, "15.") {
		t.Skipf("needs PostgreSQL 15, not %s", version)
	}
	tarn := connectTo(t, startPostgresPort(t), "CREATE TABLE t (id int PRIMARY KEY)", "CREATE VIEW v AS TABLE t")
	columns := func(c *pgx.Conn, query string) (names []string) {
		rows := c.PgConn().ExecParams(t.Context(), query, nil, nil, nil, nil)
		for _, f := range rows.FieldDescriptions() {
			if f.Name != "conenforced" { // of PostgreSQL 18
				names = append(names, f.Name)
			}
		}
		if _, err := rows.Close(); err != nil && !strings.Contains(query, "pg_prepared_statements") {
			t.Errorf("%s: %v", query, err)
		}
		return names
	}

	relations := kit.Must(os.ReadFile("../../cmd/tarn-sqld/postgres/catalog/relations.txt"))
	for line := range strings.Lines(string(relations)) {
		name := strings.Replace(strings.Fields(line)[0], "information_schema_", "information_schema.", 1)
		query := "SELECT * FROM " + name
		if got, want := columns(tarn, query),
			columns(postgres, query+" LIMIT 0"); got != nil && !slices.Equal(got, want) {
			t.Errorf("%s\n got %s\nwant %s", name, got, want)
		}
	}
}

// wantSameAnswers compares the results of scripts, which must succeed in PostgreSQL.
func wantSameAnswers(t *testing.T, tested, postgres *pgx.Conn, scripts ...string) {
	t.Helper()
	for _, script := range scripts {
		want := textAnswer(t, postgres, script)
		if got := textAnswer(t, tested, script); got != want || strings.Contains(want, "SQLSTATE") {
			t.Errorf("%s\n got %s\nwant %s", script, got, want)
		}
	}
}

func TestCatalogRows(t *testing.T) {
	t.Parallel()
	setup := []string{
		`CREATE SCHEMA shop`,
		`CREATE TABLE shop.t (id int PRIMARY KEY, a smallint DEFAULT 1, b bigint NOT NULL, c real, d float8,
			e numeric(10,2), f numeric, g text, h varchar(5), i char(2), j date, k time, l timestamp(3), m timestamptz,
			n interval, o bool, p bytea, q uuid, r json, s int[])`,
		`CREATE VIEW shop.v AS SELECT DISTINCT id, e FROM shop.t`,
		`CREATE TABLE sql_parts (id int)`,
		`CREATE TABLE numbered (id int GENERATED ALWAYS AS IDENTITY (START 5))`,
		`CREATE TEMP TABLE scratch (id int)`,
		`CREATE ROLE analyst; GRANT SELECT (id) ON shop.t TO analyst; GRANT SELECT ON shop.v TO analyst`,
	}
	postgres := connectTo(t, startPostgreSQL(t), setup...)
	database := textAnswer(t, postgres, "SELECT current_database()")
	tarn := connectTo(t, strings.Replace(startPostgresPort(t), "/lake", "/"+database, 1), setup...)
	wantSameAnswers(t, tarn, postgres,
		`SELECT * FROM information_schema.columns WHERE table_schema = 'shop' ORDER BY table_name, ordinal_position`,
		`SELECT * FROM information_schema.columns WHERE table_schema = 'shop' AND table_name IN ('v', 'T', '', 'a.b')
			ORDER BY ordinal_position`,
		`SELECT * FROM information_schema.columns WHERE table_schema = 'public' AND table_name = 'sql_parts'`,
		`SELECT * FROM information_schema.columns WHERE table_schema = 'public' AND table_name = 'numbered'`,
		`SELECT columns.column_name FROM INFORMATION_SCHEMA.COLUMNS WHERE table_name IN ('v', 'x') ORDER BY 1`,
		`SELECT count(*) FROM information_schema.columns WHERE table_name = 'v' OR column_name = 'q'`,
		`SELECT * FROM information_schema.tables WHERE information_schema.tables.table_schema = 'shop' ORDER BY 3`,
		`SELECT * FROM information_schema.element_types WHERE object_schema = 'shop'`,
		`SELECT * FROM information_schema.view_table_usage WHERE view_schema = 'shop'`,
		`SELECT * FROM information_schema.constraint_table_usage WHERE table_schema = 'shop'`,
		`SELECT table_name, column_name FROM information_schema.column_privileges WHERE grantee = 'analyst' `+
			`ORDER BY 1, 2`,
		`SELECT count(*) FROM information_schema.enabled_roles WHERE role_name = current_user`,
		`TABLE information_schema.information_schema_catalog_name`,
		`SELECT schemaname, relname, indexrelname FROM pg_stat_user_indexes`,
		`SELECT relname FROM pg_statio_user_tables WHERE schemaname = 'shop'`,
		`SELECT relname FROM pg_statio_user_sequences`,
		`SELECT grolist FROM pg_group WHERE groname = 'analyst'`,
		`SELECT utc_offset, is_dst FROM pg_timezone_names WHERE name = 'Asia/Tokyo'`,

		// The values of the catalogs are computed and formatted like others.
		`SELECT conkey::text, concat(convalidated, conkey), conname || conkey::text, conkey[-1], conkey || 7::int2
			FROM pg_constraint WHERE conrelid = 'shop.t'::regclass`,
		`SELECT indkey::text, concat(indisprimary), (indnatts * 1e15::float8)::text FROM pg_index
			WHERE indrelid = 'shop.t'::regclass`,
		`SELECT n::text || '' FROM (SELECT array_agg(relname ORDER BY relname) AS n FROM pg_class
			WHERE relnamespace = 'shop'::regnamespace AND relkind IN ('r', 'v')) q`,
		`SELECT typname FROM pg_type WHERE typinput = 'array_in(cstring,oid,integer)'::regprocedure AND typelem = 23
			AND typname LIKE '\_%'`,
		`SELECT * FROM information_schema.tables
			JOIN (VALUES (1, 'sql_parts', 'public')) v (n, table_name, table_schema) USING (table_name, table_schema)`,

		// Temporary tables, as Ibis and SQLAlchemy find them.
		`SELECT table_name FROM information_schema.tables WHERE table_type = 'LOCAL TEMPORARY'`,
		`SELECT relname, relpersistence, pg_table_is_visible(oid), oid = 'scratch'::regclass, current_schema(),
			pg_is_other_temp_schema(relnamespace) FROM pg_class WHERE relnamespace = pg_my_temp_schema()`,

		// Power BI and pgAdmin, when they connect.
		`SELECT character_set_name FROM information_schema.character_sets`,
		`SELECT CASE WHEN (SELECT count(extname) FROM pg_catalog.pg_extension WHERE extname = 'bdr') > 0 THEN 'pgd'
			WHEN (SELECT count(*) FROM pg_replication_slots) > 0 THEN 'log' END`,
		`SELECT set_config('bytea_output', 'hex', false) FROM pg_show_all_settings() WHERE name = 'bytea_output'`,
		`SELECT 'analyst' = ANY(ARRAY(WITH RECURSIVE c AS (SELECT oid, rolname FROM pg_roles WHERE oid = r.oid UNION ALL
			SELECT g.oid, g.rolname FROM c JOIN pg_auth_members m ON m.member = c.oid JOIN pg_roles g ON g.oid = roleid)
			SELECT rolname FROM c)) FROM pg_roles r WHERE rolname = 'analyst'`,
		`SELECT gss_authenticated, encrypted FROM pg_catalog.pg_stat_gssapi WHERE pid = pg_backend_pid()`,
		`SELECT CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END`,
	)

	// A cached plan sees new columns and settings.
	for i := range 4 {
		wantSameAnswers(t, tarn, postgres,
			fmt.Sprintf(`ALTER TABLE sql_parts ADD c%d int; SET application_name = 'run %[1]d'`, i),
			`SELECT setting FROM pg_settings WHERE name = 'application_name'`,
			`SELECT column_name FROM information_schema.columns
				WHERE table_schema = 'public' AND table_name = 'sql_parts' ORDER BY 1`)
	}

	for _, missing := range []string{
		"information_schema.sql_parts", "pg_prepared_statements", "pg_am WHERE txid_current() > 0",
		"pg_type WHERE typinput = 'missing'::regproc",
	} {
		if got := textAnswer(t, tarn, "SELECT count(*) FROM "+missing); !strings.Contains(got, "SQLSTATE") {
			t.Errorf("%s: got %s; want an error", missing, got)
		}
	}
}

// TestPostgresFDW runs statements in PostgreSQL on foreign tables in a lake, and on local tables with the same rows.
func TestPostgresFDW(t *testing.T) {
	t.Parallel()
	server := startPostgreSQL(t)
	var flags []string
	if os.Geteuid() == 0 {
		flags = []string{"--allow-users", "nobody"} // PostgreSQL does not run as root
	}
	host, port := serveClients(t, startSQLNode(t, flags...), "PostgreSQL", flags...)
	setup := []string{
		`CREATE TABLE t (id int PRIMARY KEY, qty int, price numeric(10,2), s varchar(9), c char(5), d date,
			tz timestamptz, l int[], b bytea)`,
		`INSERT INTO t SELECT i, nullif(5 * i, 10), i * 1.01, 'a' || i, 'abc', '2024-01-01', '2024-01-01 10:00+02',
			ARRAY[i], '\x00ff'::bytea FROM generate_series(1, 250) g(i)`,
		`CREATE VIEW v AS SELECT id, s FROM t`,
	}
	connectTo(t, fmt.Sprintf("postgres://ana@%s:%s/lake", host, port), setup...)
	foreign := connectTo(t, server,
		`CREATE EXTENSION postgres_fdw`,
		fmt.Sprintf(`CREATE SERVER lake FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '%s', port '%s')`, host, port),
		`CREATE USER MAPPING FOR CURRENT_USER SERVER lake`,
		`CREATE SCHEMA lake; IMPORT FOREIGN SCHEMA public FROM SERVER lake INTO lake; SET search_path = lake`)
	wantSameAnswers(t, foreign, connectTo(t, server, setup...),
		`SELECT attname, format_type(atttypid, atttypmod), attnotnull FROM pg_attribute
			WHERE attrelid = 't'::regclass AND attnum > 0 ORDER BY attnum`,
		`SELECT * FROM t WHERE qty / 10 = 2 ORDER BY id`,
		`SELECT id FROM t ORDER BY qty DESC LIMIT 2`,
		`SELECT count(*), round(avg(price), 2), sum(qty) FROM t WHERE s LIKE 'a1%' AND c = 'abc' AND d > '2020-01-01'`,
		`SELECT qty % 2, max(tz) FROM t WHERE id IN (1, 2, 4) AND b = '\x00ff' GROUP BY 1 ORDER BY 1`,
		`SELECT t.id, v.s FROM t LEFT JOIN v ON v.id = t.qty ORDER BY 1`,
		`SELECT g, (SELECT s FROM t WHERE id = g) FROM generate_series(1, 3) g`,
		`INSERT INTO t (id, price, s) VALUES (1000, 1.5, 'it''s') RETURNING *`,
		`INSERT INTO t (id) VALUES (1), (1001) ON CONFLICT DO NOTHING RETURNING id`,
		`UPDATE t SET qty = qty / 2 WHERE id = 5 RETURNING qty`,
		`DELETE FROM t WHERE id BETWEEN 200 AND 1000`,
		`BEGIN; DELETE FROM t WHERE id = 1; SAVEPOINT a; DELETE FROM t; ROLLBACK TO a; COMMIT`,
		`ANALYZE t; SELECT reltuples FROM pg_class WHERE oid = 't'::regclass`,
		`SELECT * FROM t ORDER BY id`,
	)
}
