package sql

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// TestParseChange compares statements with their meaning as JSON.
func TestParseChange(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{
			"CREATE TABLE t (id BIGINT NOT NULL, price DECIMAL(10,2), tags VARCHAR[], " +
				"at TIMESTAMP) WITH (partition_by = 'month(at), bucket(4, id)', sort_by = 'at')",
			`"fields":[{"name":"id","type":"BIGINT","nullable":false},{"name":"price","type":"DECIMAL(10,2)",` +
				`"nullable":true},{"name":"tags","type":"VARCHAR[]","nullable":true},{"name":"at","type":"TIMESTAMP",` +
				`"nullable":true}],"partition_by":["month(at)","bucket(4, id)"],"sort_by":["at"]`,
		},
		{
			"create table if not exists \"a.b\" (x double precision null);",
			`"name":"a.b","fields":[{"name":"x","type":"DOUBLE","nullable":true}],"if_not_exists":true`,
		},
		{"CREATE TABLE t (s STRUCT(a INT, \"B c\" VARCHAR[])[] NOT NULL, m MAP(VARCHAR, STRUCT(d DECIMAL(10,2))))",
			`"fields":[{"name":"s","type":"STRUCT(a INTEGER, \"B c\" ` +
				`VARCHAR[])[]","nullable":false},{"name":"m","type":"MAP(VARCHAR, ` +
				`STRUCT(d DECIMAL(10,2)))","nullable":true}]`},
		{
			"CREATE TABLE t (a INT PRIMARY KEY, b INT)",
			`{"name":"b","type":"INTEGER","nullable":true}],"options":{"primary_key":["a"]}`,
		},
		{"CREATE TABLE t (a INT, b INT, PRIMARY KEY (b, \"a\"))", `"options":{"primary_key":["b","a"]}`},
		{"CREATE OR REPLACE TABLE t (a INT, b INT,)", `{"name":"b","type":"INTEGER","nullable":true}],"replace":true`},
		{"CREATE TABLE t AS SELECT $$x$$, a || b FROM u;", `"Query":"SELECT $$x$$, a || b FROM u"`},
		{"CREATE TABLE t WITH (sort_by = 'a') AS FROM u", `"sort_by":["a"]},"Query":"FROM u"`},
		{"ALTER TABLE t ADD COLUMN c INTEGER", `"add":{"name":"c","type":"INTEGER","nullable":true}`},
		{"ALTER TABLE t DROP c", `"drop":"c"`},
		{"ALTER TABLE t RENAME COLUMN a TO b", `"rename":{"from":"a","to":"b"}`},
		{"ALTER TABLE t ALTER COLUMN a SET DATA TYPE BIGINT", `"widen":{"column":"a","type":"BIGINT"}`},
		{"ALTER TABLE t ALTER a TYPE DECIMAL(12,2);", `"widen":{"column":"a","type":"DECIMAL(12,2)"}`},
		{"DROP TABLE IF EXISTS t", `"Names":["t"],"View":false,"Materialized":false,"IfExists":true`},
		{"DROP TABLE shop.t, u", `"Names":["shop.t","u"]`},
		{"CREATE TABLE shop.t (a INT)", `"name":"shop.t"`},
		{"CREATE TABLE public.t (a INT)", `"name":"t"`},
		{"CREATE TABLE shop.t (a INT)", `"Schema":"shop"`},
		{"CREATE TABLE \"shop.t\" (a INT)", `"Schema":""`},
		{"ALTER TABLE t RENAME TO u", `"rename_to":"u"`},
		{"ALTER TABLE shop.t RENAME TO u", `"rename_to":"shop.u"`},
		{"ALTER TABLE shop.t SET SCHEMA public", `"rename_to":"t"`},
		{
			"CREATE VIEW v AS SELECT a::DATE FROM t;",
			`"CreateView":{"name":"v","query":"SELECT a::DATE FROM t","dependencies":["t"]}`,
		},
		{
			"CREATE VIEW v AS WITH c AS (FROM s.b) FROM c, public.a, a; -- z",
			`"query":"WITH c AS (FROM s.b) FROM c, public.a, a","dependencies":["a","s.b"]}`,
		},
		{
			"create or replace view shop.v (a, \"B\") as from t",
			`"CreateView":{"name":"shop.v","columns":["a","B"],"query":"from t","dependencies":["t"],"replace":true}`,
		},
		{"ALTER VIEW shop.v RENAME TO w", `"rename_to":"shop.w"`},
		{"DROP TABLE t CASCADE", `"Cascade":true,"Restrict":false`},
		{
			"DROP VIEW IF EXISTS v RESTRICT",
			`"Names":["v"],"View":true,"Materialized":false,"IfExists":true,"Cascade":false,"Restrict":true`,
		},
		{"CREATE SCHEMA IF NOT EXISTS shop", `"CreateSchema":{"name":"shop","if_not_exists":true}`},
		{"DROP SCHEMA shop CASCADE", `"DropSchema":{"name":"shop","cascade":true}`},
		{"ALTER TABLE t ADD PRIMARY KEY (id, \"B\")", `"options":{"primary_key":["id","B"]}`},
		{
			"ALTER TABLE ONLY s.t ADD CONSTRAINT t_pkey PRIMARY KEY (id);",
			`"options":{"primary_key":["id"],"primary_key_name":"t_pkey"}`,
		},
		{"CREATE INDEX ix_sales_index ON shop.sales (\"index\")", `"keys":[{"column":"index"}]`},
		{"CREATE INDEX IF NOT EXISTS i ON t USING btree (a, b DESC);", `{"column":"b","desc":true,`},
		{"CREATE INDEX ON t (a)", `"add_index":{"keys":[{"column":"a"}]}`},
		{"DROP INDEX IF EXISTS shop.i", `"DropIndex":{"Names":["shop.i"],"IfExists":true`},
		{"BEGIN TRANSACTION READ ONLY;", `"Transaction":"BEGIN"`},
		{"start transaction", `"Transaction":"BEGIN"`},
		{"END", `"Transaction":"COMMIT"`},
		{"SELECT 1", "null"},
	} {
		got, err := parseChange(c.text)
		if err != nil {
			t.Errorf("%s: %v", c.text, err)
			continue
		}
		text, err := json.Marshal(got)
		plain := strings.NewReplacer(`"id":0,`, "", `\u003c`, "<", `\u003e`, ">").Replace(string(text))
		if err != nil || !strings.Contains(plain, c.want) {
			t.Errorf("%s\n got %s, %v\nwant %s", c.text, plain, err, c.want)
		}
	}
}

func TestRefusedChanges(t *testing.T) {
	for _, c := range []struct {
		text string
		code fault.Code
		want string
	}{
		{"CREATE TABLE t", fault.InvalidArgument, "unexpected end"},
		{"CREATE TABLE t (a INT REFERENCES u ON DELETE NOTHING)", fault.InvalidArgument, "NOTHING"},
		{"CREATE TABLE t (a INT PRIMARY KEY, b INT PRIMARY KEY)", fault.InvalidArgument, "only one primary key"},
		{"CREATE TABLE t (a NOSUCH)", fault.InvalidArgument, "NOSUCH"},
		{"CREATE TABLE t (a STRUCT(b))", fault.InvalidArgument, "expected a type"},
		{"CREATE TABLE t (a STRUCT(b INT, b INT))", fault.InvalidArgument, "b"},
		{"CREATE TABLE t (a MAP(INT))", fault.InvalidArgument, `expected ","`},
		{"CREATE TABLE t (a INT" + strings.Repeat("[]", 100_000) + ")", fault.InvalidArgument, "levels deep"},
		{"CREATE TABLE t (a INT) WITH (sorted = 'a')", fault.InvalidArgument, `unknown table option "sorted"`},
		{"CREATE TABLE t (a INT) WITH (sort_by = a desc)", fault.InvalidArgument, "single quotes"},
		{"CREATE TABLE t (a INT) AS SELECT 1", fault.Unsupported, "before AS"},
		{"CREATE TABLE a.b.c (a INT)", fault.InvalidArgument, "syntax error"},
		{"CREATE TABLE pg_catalog.t (a INT)", fault.Unsupported, "pg_catalog"},
		{"CREATE VIEW v (a) SELECT 1", fault.InvalidArgument, "syntax error"},
		{"ALTER VIEW v SET (security_barrier = true)", fault.Unsupported, "OR REPLACE"},
		{`WITH "@Target Table" AS (SELECT 1) DELETE FROM t`, fault.InvalidArgument, "reserved in WITH"},
		{
			`WITH a AS (SELECT 1), '@target table' AS (SELECT 1) UPDATE t SET a = 1`, fault.InvalidArgument,
			"reserved in WITH",
		},
		{"CREATE VIEW v AS", fault.InvalidArgument, "unexpected end"},
		{"CREATE OR REPLACE MACRO f() AS 1", fault.Unsupported, "CREATE MACRO"},
		{"CREATE OR REPLACE TABLE IF NOT EXISTS t (a INT)", fault.InvalidArgument, "exclude each other"},
		{"DROP SCHEMA a, b", fault.InvalidArgument, "syntax error"},
		{"INSERT INTO t", fault.InvalidArgument, "unexpected end"},
		{"INSERT t VALUES (1)", fault.InvalidArgument, "syntax error"},
		{"INSERT INTO t (a) BY NAME SELECT 1 AS a", fault.InvalidArgument, "a column list"},
		{"DROP TABLE t; DROP TABLE u", fault.InvalidArgument, "2 statements"},
		{"DROP TABLE 't", fault.InvalidArgument, "unterminated"},
		{"UPDATE t SET", fault.InvalidArgument, "unexpected end"},
		{"UPDATE t SET a = WHERE b", fault.InvalidArgument, "syntax error"},
		{"DELETE FROM t WHERE a = 1 LIMIT 1", fault.InvalidArgument, "LIMIT is not allowed"},
		{"DELETE FROM t WHERE a = 1 UNION SELECT 1", fault.InvalidArgument, "UNION is not allowed"},
		{"DELETE FROM t USING u ORDER BY a", fault.InvalidArgument, "ORDER is not allowed"},
		{"DELETE FROM t USING u OFFSET 1", fault.InvalidArgument, "OFFSET is not allowed"},
		{"UPDATE t SET a = 1 EXCEPT SELECT 1", fault.InvalidArgument, "EXCEPT is not allowed"},
		{"UPDATE t SET a = 1 END WHERE a", fault.InvalidArgument, "syntax error"},
		{"MERGE INTO t USING u USING (a) CROSS JOIN v WHEN MATCHED THEN DELETE", fault.InvalidArgument, `at "CROSS"`},
		{"MERGE INTO t USING u CROSS JOIN v ON a WHEN MATCHED THEN DELETE", fault.Unsupported, "use a subquery"},
		{"INSERT INTO t SELECT * FROM u JOIN v", fault.InvalidArgument, "unexpected end"},
		{
			"MERGE INTO t USING u ON true WHEN MATCHED THEN DELETE RETURNING merge_action(), *", fault.Unsupported,
			"merge_action()",
		},
		{"ALTER TABLE t ADD CONSTRAINT c UNIQUE (a) INCLUDE (b)", fault.Unsupported, "INCLUDE"},
		{"INSERT INTO t VALUES (1) RETURNING", fault.InvalidArgument, "unexpected end"},
		{"INSERT INTO t VALUES (1) RETURNING a LIMIT 1", fault.InvalidArgument, "LIMIT is not allowed"},
		{"UPDATE t SET (a, b) = (SELECT 1, 2)", fault.Unsupported, "for several columns"},
		{"UPDATE t SET (a, b) = (1)", fault.InvalidArgument, "1 value for 2 columns"},
		{"WITH x AS (SELECT 1) DROP TABLE t", fault.InvalidArgument, "syntax error"},
		{"DELETE FROM t; DELETE FROM u", fault.InvalidArgument, "2 statements"},
		{"MERGE INTO t USING u ON true", fault.InvalidArgument, "unexpected end"},
		{"MERGE INTO t USING u ON true WHEN MATCHED THEN INSERT", fault.InvalidArgument, "syntax error"},
	} {
		got, err := parseChange(c.text)
		if !fault.IsCode(err, c.code) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\n got %+v, %v\nwant %s, %q", c.text, got, err, c.code, c.want)
		}
	}
}

// parseChange parses a statement without parameters. It returns nil for a query.
func parseChange(text string) (*Change, error) {
	s, err := ParseStatement(wire.Statement{SQL: text})
	if err != nil {
		return nil, err
	}
	return s.Change, nil
}
