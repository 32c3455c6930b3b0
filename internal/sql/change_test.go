package sql

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// TestParseChange compares statements with their meaning as JSON.
func TestparseChange(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"CREATE TABLE t (id BIGINT NOT NULL, price DECIMAL(10,2), tags VARCHAR[], at TIMESTAMP) WITH (partition_by = 'month(at), bucket(4, id)', sort_by = 'at')",
			`"fields":[{"name":"id","type":"BIGINT","nullable":false},{"name":"price","type":"DECIMAL(10,2)","nullable":true},{"name":"tags","type":"VARCHAR[]","nullable":true},{"name":"at","type":"TIMESTAMP","nullable":true}],"partition_by":["month(at)","bucket(4, id)"],"sort_by":["at"]`},
		{"create table if not exists \"a.b\" (x double precision null);", `"name":"a.b","fields":[{"name":"x","type":"DOUBLE","nullable":true}],"if_not_exists":true`},
		{"CREATE TABLE t (s STRUCT(a INT, \"B c\" VARCHAR[])[] NOT NULL, m MAP(VARCHAR, STRUCT(d DECIMAL(10,2))))",
			`"fields":[{"name":"s","type":"STRUCT(a INTEGER, \"B c\" VARCHAR[])[]","nullable":false},{"name":"m","type":"MAP(VARCHAR, STRUCT(d DECIMAL(10,2)))","nullable":true}]`},
		{"CREATE TABLE t (a INT PRIMARY KEY, b INT)", `{"name":"b","type":"INTEGER","nullable":true}],"options":{"primary_key":["a"]}`},
		{"CREATE TABLE t (a INT, b INT, PRIMARY KEY (b, \"a\"))", `"options":{"primary_key":["b","a"]}`},
		{"CREATE OR REPLACE TABLE t (a INT, b INT,)", `{"name":"b","type":"INTEGER","nullable":true}],"replace":true`},
		{"CREATE TABLE t AS SELECT $$x$$, a || b FROM u;", `"Query":"SELECT $$x$$, a || b FROM u"`},
		{"CREATE TABLE t WITH (sort_by = 'a') AS FROM u", `"sort_by":["a"]},"Query":"FROM u"`},
		{"-- why\nINSERT INTO t VALUES (1, 'a;b', NULL), (-2.50, 'it''s', TRUE)", `"Rows":[[{"kind":"number","text":"1"},{"kind":"string","text":"a;b"},{"kind":"null"}],[{"kind":"number","text":"-2.50"},{"kind":"string","text":"it's"},{"kind":"bool","text":"true"}]],"Query":""`},
		{"INSERT INTO t (b, \"A\") VALUES (DATE '2024-05-06', X'00ff');", `"Columns":["b","A"],"Rows":[[{"kind":"date","text":"2024-05-06"},{"kind":"bytes","text":"00ff"}]]`},
		{"INSERT INTO t VALUES (now(), [1, 2])", `"Rows":null,"Query":"VALUES (now(), [1, 2])"`},
		{"INSERT INTO t (SELECT 1)", `"Columns":null,"Rows":null,"Query":"(SELECT 1)"`},
		{"INSERT INTO t (a) WITH x AS (SELECT 1) SELECT * FROM x", `"Columns":["a"],"Rows":null,"Query":"WITH x AS (SELECT 1) SELECT * FROM x"`},
		{"INSERT INTO t BY NAME SELECT 1 AS b", `"ByName":true,"Rows":null,"Query":"SELECT 1 AS b"`},
		{"ALTER TABLE t ADD COLUMN c INTEGER", `"add":{"name":"c","type":"INTEGER","nullable":true}`},
		{"ALTER TABLE t DROP c", `"drop":"c"`},
		{"ALTER TABLE t RENAME COLUMN a TO b", `"rename":{"from":"a","to":"b"}`},
		{"ALTER TABLE t ALTER COLUMN a SET DATA TYPE BIGINT", `"widen":{"column":"a","type":"BIGINT"}`},
		{"ALTER TABLE t ALTER a TYPE DECIMAL(12,2);", `"widen":{"column":"a","type":"DECIMAL(12,2)"}`},
		{"DROP TABLE IF EXISTS t", `{"Table":"t","IfExists":true}`},
		{"DROP TABLE shop.t", `{"Table":"shop.t","IfExists":false}`},
		{"CREATE TABLE shop.t (a INT)", `"name":"shop.t"`},
		{"CREATE TABLE public.t (a INT)", `"name":"t"`},
		{"CREATE TABLE shop.t (a INT)", `"Schema":"shop"`},
		{"CREATE TABLE \"shop.t\" (a INT)", `"Schema":""`},
		{"ALTER TABLE t RENAME TO u", `"name":"t","rename_to":"u"`},
		{"ALTER TABLE shop.t RENAME TO u", `"name":"shop.t","rename_to":"shop.u"`},
		{"ALTER TABLE shop.t SET SCHEMA public", `"name":"shop.t","rename_to":"t"`},
		{"CREATE VIEW v AS SELECT a::DATE FROM t;", `"CreateView":{"name":"v","query":"SELECT a::DATE FROM t","dependencies":["t"]}`},
		{"CREATE VIEW v AS WITH c AS (FROM s.b) FROM c, public.a, a; -- z", `"query":"WITH c AS (FROM s.b) FROM c, public.a, a","dependencies":["a","s.b"]}`},
		{"create or replace view if not exists shop.v (a, \"B\") as from t", `"CreateView":{"name":"shop.v","columns":["a","B"],"query":"from t","dependencies":["t"],"replace":true,"if_not_exists":true}`},
		{"ALTER VIEW shop.v RENAME TO w", `"name":"shop.v","rename_to":"shop.w"`},
		{"DROP TABLE t CASCADE", `{"Table":"t","IfExists":false}`},
		{"DROP VIEW IF EXISTS v RESTRICT", `"DropView":{"name":"v","if_exists":true}`},
		{"CREATE SCHEMA IF NOT EXISTS shop", `"CreateSchema":{"name":"shop","if_not_exists":true}`},
		{"DROP SCHEMA shop CASCADE", `"DropSchema":{"name":"shop","cascade":true}`},
		{"DELETE FROM shop.t WHERE t.a IN (1, 2) AND b = ';' ;", `"Table":"shop.t","Alias":"t","Set":null,"Others":"","Where":"t.a IN (1, 2) AND b = ';'"`},
		{"DELETE FROM t USING u, (SELECT 1) AS v WHERE t.a = u.a", `"Others":"u, (SELECT 1) AS v","Where":"t.a = u.a"`},
		{"UPDATE t SET a = u.a FROM u", `"Set":[{"Column":"a","Value":"u.a"}],"Others":"u","Where":""`},
		{"MERGE INTO t USING shop.news n ON t.a = n.a WHEN MATCHED AND n.b THEN DELETE WHEN MATCHED THEN UPDATE SET a = n.a, b = 1 WHEN NOT MATCHED THEN INSERT (a) VALUES (f(n.a, 1))",
			`"Source":"shop.news","As":"n","On":"ON (t.a = n.a)","Cases":[{"Rows":0,"If":"n.b","Action":3,"Set":null},{"Rows":0,"If":"","Action":1,"Set":[{"Column":"a","Value":"n.a"},{"Column":"b","Value":"1"}]},{"Rows":1,"If":"","Action":2,"Set":[{"Column":"a","Value":"f(n.a, 1)"}]}]`},
		{"MERGE INTO t AS x USING (SELECT 1 AS a) AS s USING (a) WHEN NOT MATCHED BY SOURCE THEN DO NOTHING WHEN NOT MATCHED THEN INSERT *", `"Source":"(SELECT 1 AS a)","As":"s","On":"USING (a)","Cases":[{"Rows":2,"If":"","Action":0,"Set":null},{"Rows":1,"If":"","Action":2,"Set":null}]`},
		{"MERGE INTO t USING (VALUES (1, 2)) s(a, b) ON t.a = s.a WHEN MATCHED THEN DELETE", `"Source":"(SELECT * FROM (VALUES (1, 2)) AS \"s\"(a, b))","As":"s"`},
		{"MERGE INTO t USING range(4) AS r USING (a) WHEN MATCHED THEN DELETE", `"Source":"range(4)","As":"r","On":"USING (a)"`},
		{"delete from t", `{"Table":"t","Alias":"t","Set":null,"Others":"","Where":""}`},
		{"UPDATE t AS x SET a = x.a + greatest(1, 2), \"B\" = CASE WHEN a THEN 1 END WHERE a > 1", `{"Table":"t","Alias":"x","Set":[{"Column":"a","Value":"x.a + greatest(1, 2)"},{"Column":"B","Value":"CASE WHEN a THEN 1 END"}],"Others":"","Where":"a > 1"}`},
		{"UPDATE t SET a = b IS DISTINCT FROM c, \"B\" = t.from, offset = offset + 1 WHERE t.limit = 1", `{"Column":"a","Value":"b IS DISTINCT FROM c"},{"Column":"B","Value":"t.from"},{"Column":"offset","Value":"offset + 1"}],"Others":"","Where":"t.limit = 1"`},
		{"MERGE INTO t USING u ON CASE WHEN t.a THEN true END WHEN MATCHED AND CASE WHEN u.a THEN u.end END THEN UPDATE SET a = CASE WHEN u.a THEN 1 END, b = 2 WHEN MATCHED THEN DELETE",
			`"On":"ON (CASE WHEN t.a THEN true END)","Cases":[{"Rows":0,"If":"CASE WHEN u.a THEN u.end END","Action":1,"Set":[{"Column":"a","Value":"CASE WHEN u.a THEN 1 END"},{"Column":"b","Value":"2"}]},{"Rows":0,"If":"","Action":3,"Set":null}]`},
		{"UPDATE t SET (a, b) = (DEFAULT, f(1, 2)), c = default WHERE a", `"Set":[{"Column":"a","Value":"NULL"},{"Column":"b","Value":"f(1, 2)"},{"Column":"c","Value":"NULL"}],"Others":"","Where":"a"`},
		{"WITH x(a) AS (SELECT 1), y AS (SELECT 2) DELETE FROM t USING x", `{"With":"WITH x(a) AS (SELECT 1), y AS (SELECT 2) ","Table":"t"`},
		{"WITH x AS (SELECT 1) INSERT INTO t WITH y AS (SELECT 2) SELECT * FROM x, y", `"Query":"WITH x AS (SELECT 1) (WITH y AS (SELECT 2) SELECT * FROM x, y)"`},
		{"INSERT INTO t DEFAULT VALUES", `"Columns":[],"Rows":[[]]`},
		{"INSERT INTO t VALUES (DEFAULT, 'DEFAULT'), (1, DEFAULT)", `"Rows":[[{"kind":"null"},{"kind":"string","text":"DEFAULT"}],[{"kind":"number","text":"1"},{"kind":"null"}]]`},
		{"INSERT INTO t VALUES (DEFAULT, now())", `"Query":"VALUES (NULL   , now())"`},
		{"MERGE INTO t USING u ON true WHEN NOT MATCHED THEN INSERT VALUES (u.a, DEFAULT) WHEN MATCHED THEN ERROR 'twice'",
			`"Action":2,"Set":null,"Values":["u.a","NULL"],"Message":""},{"Rows":0,"If":"","Action":4,"Set":null,"Values":null,"Message":"twice"}`},
		{"INSERT INTO t AS x VALUES (1) RETURNING x.*, \"A\" AS b, a c, a + 1", `"Returning":{"Table":"t","Alias":"x","List":[{"Column":"*","As":"","Text":"x.*"},{"Column":"A","As":"b","Text":"\"A\" AS b"},{"Column":"a","As":"c","Text":"a c"},{"Column":"","As":"","Text":"a + 1"}]}`},
		{"INSERT INTO t SELECT 1 RETURNING *;", `"Query":"SELECT 1"`},
		{"DELETE FROM shop.t WHERE a RETURNING greatest(a, b) AS m, t.a", `"Where":"a"},"Merge":null,"Alter":null,"Index":null,"Drop":null,"Transaction":"","CreateView":null,"DropView":null,"CreateSchema":null,"DropSchema":null,"Returning":{"Table":"shop.t","Alias":"t","List":[{"Column":"","As":"","Text":"greatest(a, b) AS m"},{"Column":"a","As":"","Text":"t.a"}]}`},
		{"MERGE INTO t USING t AS OF VERSION 2 o ON true WHEN MATCHED THEN DELETE", `"Source":"t AS OF VERSION 2","As":"o"`},
		{"MERGE INTO t USING s.t AS o AT (VERSION => 2) ON true WHEN MATCHED THEN DELETE", `"Source":"s.t AT (VERSION => 2)","As":"o"`},
		{"MERGE INTO t USING t AS OF TIMESTAMP '2024-05-06' ON true WHEN MATCHED THEN DELETE", `"Source":"t AS OF TIMESTAMP '2024-05-06'","As":"t"`},
		{"ALTER TABLE t ADD PRIMARY KEY (id, \"B\")", `"options":{"primary_key":["id","B"]}`},
		{"ALTER TABLE ONLY s.t ADD CONSTRAINT t_pkey PRIMARY KEY (id);", `"Alter":{"name":"s.t","options":{"primary_key":["id"]}}`},
		{"CREATE INDEX ix_sales_index ON shop.sales (\"index\")", `"Index":{"Table":"shop.sales","Columns":["index"]}`},
		{"CREATE INDEX IF NOT EXISTS i ON t USING btree (a, b DESC);", `"Index":{"Table":"t","Columns":["a","b"]}`},
		{"CREATE INDEX ON t (a)", `"Index":{"Table":"t","Columns":["a"]}`},
		{"DROP INDEX IF EXISTS shop.i", `"Index":{"Table":"","Columns":null}`},
		{"TRUNCATE TABLE t", `{"Table":"t","Alias":"t","Set":null,"Others":"","Where":""}`},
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
		plain := strings.NewReplacer(`"id":0,`, "", `"ByName":false,`, "", `"With":"",`, "", `,"Values":null,"Message":""`, "", `\u003c`, "<", `\u003e`, ">").Replace(string(text))
		if err != nil || !strings.Contains(plain, c.want) {
			t.Errorf("%s\n got %s, %v\nwant %s", c.text, plain, err, c.want)
		}
	}
}

// TestUnreadValues: VALUES that are not only literals are left to DuckDB, with the reason.
func TestUnreadValues(t *testing.T) {
	for text, want := range map[string]string{
		"INSERT INTO t VALUES (1 + 1)": "not a literal",
	} {
		c, err := parseChange(text)
		if err != nil || c.Insert.Rows != nil || c.Insert.Refusal == nil || !strings.Contains(c.Insert.Refusal.Error(), want) {
			t.Errorf("%s: got %+v, %v; want the refusal %q", text, c, err, want)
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
		{"CREATE TABLE t (a INT UNIQUE)", fault.Unsupported, "UNIQUE"},
		{"CREATE TABLE t (a INT PRIMARY KEY, b INT PRIMARY KEY)", fault.InvalidArgument, "only one primary key"},
		{"ALTER TABLE t ADD a INT PRIMARY KEY", fault.Unsupported, "PRIMARY"},
		{"CREATE TABLE t (a INT DEFAULT 5)", fault.Unsupported, "DEFAULT"},
		{"CREATE TABLE t (a NOSUCH)", fault.InvalidArgument, "NOSUCH"},
		{"CREATE TABLE t (a STRUCT(b))", fault.InvalidArgument, "expected a type"},
		{"CREATE TABLE t (a STRUCT(b INT, b INT))", fault.InvalidArgument, "b"},
		{"CREATE TABLE t (a MAP(INT))", fault.InvalidArgument, `expected ","`},
		{"CREATE TABLE t (a INT" + strings.Repeat("[]", 100_000) + ")", fault.InvalidArgument, "levels deep"},
		{"CREATE TABLE t (a INT) WITH (sorted = 'a')", fault.InvalidArgument, `unknown table option "sorted"`},
		{"CREATE TABLE t (a INT) WITH (sort_by = a)", fault.InvalidArgument, "single quotes"},
		{"CREATE TABLE t (a INT) AS SELECT 1", fault.Unsupported, "before AS"},
		{"CREATE TABLE a.b.c (a INT)", fault.InvalidArgument, "syntax error"},
		{"CREATE TABLE pg_catalog.t (a INT)", fault.Unsupported, "pg_catalog"},
		{"CREATE VIEW v (a) SELECT 1", fault.InvalidArgument, "syntax error"},
		{"ALTER VIEW v SET SCHEMA s", fault.Unsupported, "OR REPLACE"},
		{"CREATE VIEW v AS", fault.InvalidArgument, "unexpected end"},
		{"CREATE OR REPLACE MACRO f() AS 1", fault.Unsupported, "CREATE OR"},
		{"CREATE OR REPLACE TABLE IF NOT EXISTS t (a INT)", fault.InvalidArgument, "syntax error"},
		{"DROP SCHEMA a, b", fault.InvalidArgument, "syntax error"},
		{"INSERT INTO t", fault.InvalidArgument, "unexpected end"},
		{"INSERT t VALUES (1)", fault.InvalidArgument, "syntax error"},
		{"INSERT INTO t (a) BY NAME SELECT 1 AS a", fault.InvalidArgument, "a column list"},
		{"ALTER TABLE t ADD a INT, ADD b INT", fault.Unsupported, "one change"},
		{"ALTER TABLE t ALTER a SET NOT NULL", fault.Unsupported, "type"},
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
		{"MERGE INTO t USING u USING (a) CROSS JOIN v WHEN MATCHED THEN DELETE", fault.Unsupported, "JOIN"},
		{"DELETE FROM t RETURNING a IN (SELECT 1)", fault.Unsupported, "a subquery in RETURNING"},
		{"DELETE FROM t RETURNING row_number() OVER ()", fault.Unsupported, "a window function in RETURNING"},
		{"MERGE INTO t USING u ON true WHEN MATCHED THEN DELETE RETURNING merge_action(), *", fault.Unsupported, "merge_action()"},
		{"ALTER TABLE t ADD CONSTRAINT c UNIQUE (a)", fault.Unsupported, "CONSTRAINT"},
		{"INSERT INTO t VALUES (1) RETURNING", fault.InvalidArgument, "unexpected end"},
		{"INSERT INTO t VALUES (1) RETURNING a LIMIT 1", fault.InvalidArgument, "LIMIT is not allowed"},
		{"UPDATE t SET (a, b) = (SELECT 1, 2)", fault.Unsupported, "for several columns"},
		{"UPDATE t SET (a, b) = (1)", fault.InvalidArgument, "syntax error"},
		{"WITH x AS (SELECT 1) DROP TABLE t", fault.InvalidArgument, "syntax error"},
		{"DELETE FROM t; DELETE FROM u", fault.InvalidArgument, "2 statements"},
		{"MERGE INTO t USING u ON true", fault.InvalidArgument, "unexpected end"},
		{"MERGE INTO t USING (SELECT 1) ON true WHEN MATCHED THEN DELETE", fault.InvalidArgument, "needs an alias"},
		{"MERGE INTO t USING u ON true WHEN MATCHED THEN INSERT", fault.InvalidArgument, "syntax error"},
	} {
		got, err := parseChange(c.text)
		if !fault.IsCode(err, c.code) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\n got %+v, %v\nwant %s, %q", c.text, got, err, c.code, c.want)
		}
	}
}

func TestOnConflict(t *testing.T) {
	for text, want := range map[string]string{
		"INSERT OR REPLACE INTO t VALUES (1)":                                          `{"Key":null,"Replace":true,"Set":null,"If":""}`,
		"INSERT OR IGNORE INTO t SELECT 1":                                             `{"Key":null,"Replace":false,"Set":null,"If":""}`,
		"INSERT INTO t VALUES (1) ON CONFLICT (a, \"B\") DO NOTHING":                   `{"Key":["a","B"],"Replace":false,"Set":null,"If":""}`,
		"INSERT INTO t SELECT * FROM u JOIN v ON conflict = b ON CONFLICT DO NOTHING;": `{"Key":null,"Replace":false,"Set":null,"If":""}`,
		"INSERT INTO t VALUES (now()) ON CONFLICT DO UPDATE SET a = excluded.a, b = DEFAULT WHERE t.a < 5 RETURNING a": `{"Key":null,"Replace":false,` +
			`"Set":[{"Column":"a","Value":"excluded.a"},{"Column":"b","Value":"NULL"}],"If":"t.a \u003c 5"}`,
	} {
		c, err := parseChange(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if got, _ := json.Marshal(c.Insert.Conflict); string(got) != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
		if strings.Contains(c.Insert.Query, "CONFLICT") {
			t.Errorf("%s: its query is %s", text, c.Insert.Query)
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
