package e2e

import (
	"testing"
)

// TestDriverDjango runs testdata/django_client.py, which uses a table through Django's ORM.
func TestDriverDjango(t *testing.T) {
	t.Parallel()
	runClient(t, installed(t, "TARN_PYTHON"), "testdata/django_client.py", startPostgresPort(t))
}

// TestDriverReflection runs testdata/reflection_client.py, in which SQLAlchemy, asyncpg and ADBC read the system
// catalogs.
func TestDriverReflection(t *testing.T) {
	t.Parallel()
	runClient(t, installed(t, "TARN_PYTHON"), "testdata/reflection_client.py", startPostgresPort(t))
}

var dumpedLake = []string{
	`CREATE SCHEMA shop`,
	`CREATE TABLE shop.orders (id bigint, "Line" int, status text NOT NULL DEFAULT 'it''s new',
		price numeric(10,2) DEFAULT 1.5 CHECK (price >= 0), placed timestamptz DEFAULT now(), token uuid DEFAULT uuid(),
		CONSTRAINT known CHECK (status LIKE '%\_%' OR length(status) > 2), PRIMARY KEY (id, "Line"))`,
	`COMMENT ON TABLE shop.orders IS 'all orders'`,
	`COMMENT ON COLUMN shop.orders.price IS 'in euros'`,
	`INSERT INTO shop.orders (id, "Line") VALUES (1, 1), (1, 2)`,
	`CREATE TABLE kinds (ok bool, i1 tinyint, i2 smallint, i4 int, i8 bigint, u1 utinyint, u8 ubigint,
		f4 real, f8 float, n numeric(38,10), s text, b bytea, d date, t time, ts timestamp, tz timestamptz,
		span interval, u uuid, j json, l int[], names text[], st struct(a int), m map(text, int))`,
	`INSERT INTO kinds VALUES (true, -128, -32768, -2147483648, -9223372036854775807, 255,
		18446744073709551615, 'NaN', 1e-300, -1234567890123456789012345678.0123456789,
		E'a\tb\n\\.\u00e9', '\x00ff', '0001-01-01', '23:59:59.999999', '2024-02-29 01:02:03.456789',
		'2024-05-06 07:08:09+02', '14 months -3 days 4 seconds', '00112233-4455-6677-8899-aabbccddeeff',
		'{"a": [1, "\\"]}', '{1,NULL}', '{"a,b","","NULL"}', {'a': 1}, MAP {'k': 1})`,
	`INSERT INTO kinds (s, l) VALUES ('', '{}')`,
	`CREATE VIEW matching AS SELECT i4, f4::float, i8::numeric FROM kinds WHERE s ~ '^a\s' AND s SIMILAR TO 'a%' AND ` +
		`b = '\x00ff' AND 1 = ANY(l)`,
	`CREATE VIEW a_count (n) AS SELECT count(*) FROM matching, shop.orders`,
	`CREATE ROLE analyst; CREATE ROLE keeper; ALTER TABLE kinds OWNER TO keeper; GRANT USAGE ON SCHEMA shop TO analyst`,
	`GRANT SELECT, INSERT ON kinds TO analyst; GRANT SELECT (id) ON shop.orders TO analyst; ` +
		`GRANT SELECT ON a_count TO PUBLIC`,
	`CREATE POLICY own ON shop.orders FOR SELECT TO analyst, keeper USING (status = current_user); ` +
		`CREATE POLICY small ON shop.orders AS RESTRICTIVE WITH CHECK (id < 9)`,
}

// TestDriverPgDump restores a dump of a lake into PostgreSQL, and compares the rows and the definitions.
func TestDriverPgDump(t *testing.T) {
	t.Parallel()
	postgres := startPostgreSQL(t)
	tarn := startPostgresPort(t)
	original := connectTo(t, tarn, dumpedLake...)

	connectTo(t, postgres, "CREATE ROLE admin SUPERUSER; CREATE ROLE analyst; CREATE ROLE keeper")
	restoreDump(t, tarn, postgres)

	restored := connectTo(t, postgres)
	for _, query := range []string{
		`SELECT * FROM kinds ORDER BY s`,
		`SELECT * FROM shop.orders ORDER BY "Line"`,
		`SELECT * FROM matching`,
		`SELECT n FROM a_count`,
		`SELECT table_name, column_name, data_type, is_nullable, column_default IS NULL FROM information_schema.columns
			WHERE table_name IN ('orders', 'kinds') ORDER BY 1, 2`,
		`SELECT conname, contype, conkey FROM pg_constraint WHERE conrelid = 'shop.orders'::regclass ORDER BY 1`,
		`SELECT obj_description('shop.orders'::regclass, 'pg_class'), col_description('shop.orders'::regclass, 4)`,
		`SELECT tablename, tableowner, rowsecurity FROM pg_tables WHERE tablename IN ('orders', 'kinds') ORDER BY 1`,
		`SELECT policyname, permissive, roles, cmd, qual IS NULL, with_check FROM pg_policies ORDER BY 1`,
		`SELECT grantor, grantee, table_name, privilege_type FROM information_schema.table_privileges WHERE ` +
			`table_schema = 'public' AND grantee <> grantor ORDER BY 3, 4`,
		`SELECT attname, attacl FROM pg_attribute WHERE attrelid = 'shop.orders'::regclass AND attacl IS NOT NULL`,
		`SELECT nspacl FROM pg_namespace WHERE nspname = 'shop'`,
		`INSERT INTO shop.orders (id, "Line", status) VALUES (2, 1, '_') RETURNING price, placed IS NULL, ` +
			`token IS NULL`,
	} {
		if got, want := textAnswer(t, restored, query), textAnswer(t, original, query); got != want || got == "" {
			t.Errorf("%s\nPostgreSQL:\n%s\nTarn:\n%s", query, got, want)
		}
	}
}
