package e2e

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/schema"
)

// TestWriteCases shares one node among the cases of statements that write.
func TestWriteCases(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	c := n.Dial()
	for name, test := range map[string]func(writeCase){
		"assignment": testAssignment, "common type": testNoCommonType, "once": testEvaluatedOnce, "expressions": testEveryExpression,
		"merge": testMergeClauses, "upsert": testUpsertClauses, "overwrite": testOverwrite, "defaults": testDefaultKeyword,
		"errors": testWriteErrors, "bulk": testBulkValues,
	} {
		t.Run(name, func(t *testing.T) { test(writeCase{t, c, t.Context()}) })
	}

	n.Query("CREATE TABLE people (id INT PRIMARY KEY, name VARCHAR NOT NULL)")
	n.Query("INSERT INTO people VALUES (1, 'Ada'), (2, 'Ben')")
	keys := t.TempDir() + "/keys.csv"
	if err := os.WriteFile(keys, []byte("id\n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.Tarn("ingest", "people", keys, "--mode", "delete")
	n.WantQuery("SELECT name FROM people", "Ben")
}

// writeCase runs the statements of one case.
type writeCase struct {
	*testing.T
	c   *client.Client
	ctx context.Context
}

// rowsOf returns a result's values, with | between columns.
func (w writeCase) rowsOf(r *client.Result, err error) (rows []string, _ error) {
	if err != nil {
		return nil, err
	}
	for batch, err := range r.Batches() {
		if err != nil {
			return nil, err
		}
		for i := range int(batch.NumRows()) {
			cells := make([]string, batch.NumCols())
			for k, column := range batch.Columns() {
				cells[k] = "NULL"
				if column.IsValid(i) {
					cells[k] = string(schema.CellOf(column)(nil, i))
				}
			}
			rows = append(rows, strings.Join(cells, "|"))
		}
	}
	return rows, nil
}

func (w writeCase) run(statement string, values ...any) string {
	w.Helper()
	rows, err := w.rowsOf(w.c.SQL(w.ctx, statement, values...))
	if err != nil {
		w.Fatalf("%.300s\n %v", statement, err)
	}
	return strings.Join(rows, ", ")
}

func (w writeCase) want(statement, want string, values ...any) {
	w.Helper()
	if got := w.run(statement, values...); got != want {
		w.Errorf("%.300s\n got %s\nwant %s", statement, got, want)
	}
}

func (w writeCase) wantError(statement, want string) {
	w.Helper()
	_, err := w.rowsOf(w.c.SQL(w.ctx, statement))
	text := fmt.Sprintf("%+v", err)
	showsGenerated := slices.ContainsFunc([]string{"tarn.", "target table", "returned rows", "struct_pack", "LINE "}, func(s string) bool { return strings.Contains(text, s) })
	if err == nil || !strings.Contains(text, want) || showsGenerated {
		w.Errorf("%s\n got %v\nwant an error with %q, and without generated SQL", statement, err, want)
	}
}

// testAssignment stores the same values with every kind of statement. PostgreSQL 15 has the same numbers and times.
func testAssignment(w writeCase) {
	w.ctx = client.WithTimeZone(w.ctx, "Europe/Berlin")
	cases := []struct{ typ, value, want string }{
		{"DECIMAL(10,2)", "19.995", "20.00"}, {"DECIMAL(10,2)", "'-0.005'", "-0.01"}, {"DECIMAL(10,2)", "1.005e0", "1.01"},
		{"DECIMAL(10,2)", "round(10 / 3, 2)", "3.33"}, {"DECIMAL(10,2)", "$1", "19.99"},
		{"INT", "2.5", "3"}, {"INT", "2.5::DOUBLE", "2"}, {"BIGINT", "9007199254740993", "9007199254740993"}, {"REAL", "0.1e0", "0.1"},
		{"BOOLEAN", "'yes'", "true"}, {"BLOB", "X'41'", "41"}, {"BLOB", `'\x00a'`, "0061"},
		{"TIMESTAMP_MS", "TIMESTAMP '2024-01-01 00:00:00.9995'", "2024-01-01 00:00:01"},
		{"TIMESTAMP_NS", "TIMESTAMP '2024-01-01 00:00:00.123456789'", "2024-01-01 00:00:00.123456789"},
		{"TIMESTAMP", "TIMESTAMPTZ '2024-06-30 23:30:00Z'", "2024-07-01 01:30:00"}, {"DATE", "$2", "2024-07-01"},
		{"VARCHAR", "TIMESTAMPTZ '2024-10-27 02:30:00'", "2024-10-27 02:30:00+01"}, {"VARCHAR", "[1e3, NULL]", "[1000.0, NULL]"}, {"VARCHAR", "1.50", "1.50"},
		{"INT[]", "[1.5, NULL]", "[2,null]"}, {"INT[]", "'[1, 2.5]'", "[1,3]"}, {"SMALLINT[]", "$3", "[7,8]"},
		{"STRUCT(a INT, b DATE[])", "{'B': ['2024-1-2']}", `{"a":null,"b":["2024-01-02"]}`}, {"STRUCT(a INT, b VARCHAR)", "(1.5, 'x, y')", `{"a":2,"b":"x, y"}`},
		{"MAP(VARCHAR, INT)", "MAP {'k': 0.5}", `{"k":1}`},
		{"INTERVAL", "'1.5 days'", "1 day 12:00:00"}, {"JSON", "{'a': [1.50, NULL]}", `{"a":[1.50,null]}`},
	}
	var columns, values, set, excluded, wants []string
	for i, c := range cases {
		columns = append(columns, fmt.Sprintf("c%d %s", i, c.typ))
		values = append(values, c.value)
		set = append(set, fmt.Sprintf("c%d = %s", i, c.value))
		excluded = append(excluded, fmt.Sprintf("c%d = excluded.c%d", i, i))
		wants = append(wants, c.want)
	}
	w.run("CREATE TABLE assigned (id INT PRIMARY KEY, " + strings.Join(columns, ", ") + ")")
	w.run("INSERT INTO assigned (id) SELECT * FROM range(10, 20)")

	fill := strings.NewReplacer("<values>", strings.Join(values, ", "), "<set>", strings.Join(set, ", "), "<excluded>", strings.Join(excluded, ", "))
	for id, statement := range map[int]string{
		1:  "INSERT INTO assigned VALUES (1, <values>)",
		2:  "INSERT INTO assigned SELECT 2, <values>",
		3:  "MERGE INTO assigned USING (SELECT 1) ON false WHEN NOT MATCHED THEN INSERT VALUES (3, <values>)",
		4:  "INSERT OR IGNORE INTO assigned (VALUES (4, <values>))",
		10: "UPDATE assigned SET <set> WHERE id = 10",
		11: "MERGE INTO assigned USING (SELECT 11 AS id) s USING (id) WHEN MATCHED THEN UPDATE SET <set>",
		12: "INSERT INTO assigned (id) VALUES (12) ON CONFLICT DO UPDATE SET <set>",
		13: "INSERT INTO assigned VALUES (13, <values>) ON CONFLICT DO UPDATE SET <excluded> WHERE excluded.c5 = 3",
	} {
		w.run(fill.Replace(statement), 19.99, time.Date(2024, 6, 30, 23, 30, 0, 0, time.UTC), []int64{7, 8})
		got := strings.Split(w.run("SELECT * FROM assigned WHERE id = ?", id), "|")[1:]
		for i, want := range wants {
			if got[i] != want {
				w.Errorf("%s\n stores %s as %s %s; want %s", statement, cases[i].value, cases[i].typ, got[i], want)
			}
		}
	}
}

func testNoCommonType(w writeCase) {
	w.run("CREATE TABLE prices (price DECIMAL(10,2), at TIMESTAMP, n BIGINT)")
	w.want("INSERT INTO prices VALUES (5, now(), 1e0 + 1), ('19.99', now(), 9007199254740992 + 1) RETURNING price, n", "5.00|2, 19.99|9007199254740993")
	w.want("WITH x AS (SELECT 7 AS v) INSERT INTO prices (price) VALUES ((SELECT v FROM x)), (reverse('5.0')) RETURNING price", "7.00, 0.50")
	w.want("INSERT INTO prices VALUES (abs(1), TIMESTAMP '2024-01-01 01:00:00+02:00', 0) RETURNING at", "2023-12-31 23:00:00")
	w.want(`MERGE INTO prices USING (SELECT 9007199254740993 AS big, 1.5e0 AS small) s ON n = 2
		WHEN MATCHED AND price = 0 THEN UPDATE SET n = small WHEN MATCHED THEN UPDATE SET n = big RETURNING n`, "9007199254740993")
	w.want("UPDATE prices SET price = round(price / 3, 2) WHERE price > 19 RETURNING price", "6.66")
}

func testEvaluatedOnce(w writeCase) {
	w.run("CREATE TABLE coins (id INT PRIMARY KEY, v INT, other VARCHAR, at TIMESTAMPTZ, again TIMESTAMPTZ)")
	w.run("INSERT INTO coins (id, v, other) SELECT i, 0, 'x' FROM range(2000) r(i)")
	changed := w.run("MERGE INTO coins USING range(2000) s(i) ON id = i WHEN MATCHED AND random() < 0.5 THEN UPDATE SET v = 1")
	w.want("SELECT sum(v), sum(v) BETWEEN 800 AND 1200, count(v), count(other), count(DISTINCT id) FROM coins", changed+"|true|2000|2000|2000")

	w.want("MERGE INTO coins USING range(2000) s(i) ON id = i AND random() < 0.5 WHEN MATCHED THEN UPDATE SET v = 2 WHEN NOT MATCHED THEN INSERT (id) VALUES (i + 2000)", "2000")
	changed = w.run("INSERT INTO coins (id) SELECT * FROM range(2000) ON CONFLICT DO UPDATE SET v = 3, other = uuid() WHERE random() < 0.5")
	w.want("SELECT count(*), count(DISTINCT other) FROM coins WHERE v = 3", changed+"|"+changed)

	returned := w.run("UPDATE coins SET v = random() * 1e9 WHERE id = 1 RETURNING v + 0")
	w.want("SELECT v FROM coins WHERE id = 1", returned)
	w.want("INSERT INTO coins (id, at) VALUES (1, now()) ON CONFLICT DO UPDATE SET at = excluded.at, again = coalesce(NULL, current_timestamp) RETURNING at = again, at = now()", "true|true")
	w.run(`CREATE TABLE dated AS SELECT DATE '2001-01-01' AS "current_date"`)
	w.want("SELECT count(*) FROM dated WHERE current_date < '2010-01-01'", "1")
	w.wantError("DELETE FROM dated WHERE current_date > '2010-01-01'", "current_date is ambiguous")
	w.run("CREATE VIEW clock AS SELECT now() AS t, current_date -- the last column has no alias")
	w.want(`UPDATE coins SET at = now(), again = (SELECT t FROM clock WHERE "current_date" = today()) WHERE id = 1 RETURNING at = again`, "true")
	w.want("MERGE INTO coins USING (SELECT 1 AS i, 'x' AS s) ON id = i WHEN MATCHED AND s <> 'x' THEN UPDATE SET v = s::INT, at = 'never' WHEN MATCHED THEN DELETE", "1")
}

func testEveryExpression(w writeCase) {
	w.run("CREATE SCHEMA shop")
	w.run("CREATE TABLE shop.things (id INT, st STRUCT(a INT), l INT[], s VARCHAR)")
	w.run("INSERT INTO shop.things VALUES (1, NULL, [1, 2, 3], ''), (2, NULL, [], '')")
	w.want(`UPDATE shop.things SET st = {'a': 5}, s = E'a\'\t' || $$, WHERE $$, l = [x * 2 for x in l if x > 1] WHERE l @> [2] RETURNING *`, "1|{\"a\":5}|[4,6]|a'\t, WHERE ")
	w.want("UPDATE shop.things SET l = list_transform(l, lambda x: x + 1) /* WHERE */ WHERE shop.things.id = 1 -- )\n RETURNING shop.things.l", "[5,7]")
	w.want("WITH n AS (SELECT 2 AS id) DELETE FROM shop.things WHERE id = (SELECT max(id) FILTER (id > 0) FROM n) RETURNING id IN (FROM n), s ISNULL", "true|false")
}

func testMergeClauses(w writeCase) {
	w.run("CREATE TABLE pairs (a INT, b INT)")
	w.want("MERGE INTO pairs USING (SELECT 1 AS b, 2 AS a) ON false WHEN NOT MATCHED THEN INSERT RETURNING *", "1|2")
	w.want("MERGE INTO pairs USING (SELECT 3 AS b, 4 AS a) ON false WHEN NOT MATCHED THEN INSERT BY NAME RETURNING *", "4|3")
	w.want(`MERGE INTO pairs p USING (VALUES (1, 0), (5, 6)) s(a, b) ON p.a = s.a WHEN MATCHED THEN DELETE WHEN NOT MATCHED AND b > 0 THEN INSERT VALUES (a, b)
		WHEN NOT MATCHED BY SOURCE AND a = 4 THEN UPDATE SET b = b + 1`, "3")
	w.want("SELECT * FROM pairs ORDER BY a", "4|4, 5|6")
	w.want("MERGE INTO pairs USING (SELECT 4 AS a) USING (a) WHEN MATCHED THEN DELETE RETURNING merge_action, *", "DELETE|4|4")
	w.want("MERGE INTO pairs USING pairs s ON true WHEN MATCHED THEN DO NOTHING", "0")
	w.wantError("MERGE INTO pairs USING pairs s ON true WHEN MATCHED THEN ERROR 'row ' || s.a", "row 5")
	w.wantError("MERGE INTO pairs USING pairs s ON false WHEN NOT MATCHED THEN INSERT VALUES (pairs.a, 1)", "pairs")
}

func testUpsertClauses(w writeCase) {
	w.run("CREATE TABLE stock (id INT PRIMARY KEY, n DECIMAL(5,1), excluded BOOLEAN)")
	w.run("INSERT INTO stock VALUES (2, 1, true), (4, 1, false)")
	w.want("INSERT INTO stock (id, n) VALUES (4.4, 0.26), (3, 0), ('2', '0.26') ON CONFLICT ON CONSTRAINT stock_pkey DO UPDATE SET n = n + 10 * excluded.n RETURNING *",
		"4|4.0|false, 3|0.0|NULL, 2|4.0|true")
	w.want("INSERT INTO stock (id) SELECT i % 7 FROM range(3000) r(i) ON CONFLICT DO NOTHING RETURNING id", "0, 1, 5, 6")
	w.want("INSERT INTO stock (id) VALUES (2), (4) ON CONFLICT DO UPDATE SET n = (SELECT count(*) FROM stock) WHERE excluded RETURNING id, n", "2|7.0")
	w.wantError("INSERT INTO stock (id) VALUES (99) ON CONFLICT DO UPDATE SET n = excluded.nosuch + 1", "excluded.nosuch")
}

func testOverwrite(w writeCase) {
	w.run("CREATE TABLE daily (id INT PRIMARY KEY, day INT) WITH (partition_by = 'day')")
	w.want("INSERT OVERWRITE daily VALUES (1, 1), (2, 2), (3, 3)", "3")
	w.want("INSERT OVERWRITE TABLE daily SELECT id, day + 1 FROM daily WHERE id = 1 RETURNING *", "1|2")
	w.wantError("INSERT OVERWRITE INTO daily (id) VALUES (5), (5)", "primary key")
	w.want("SELECT * FROM daily", "1|2")

	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			if _, err := w.rowsOf(w.c.SQL(w.ctx, "INSERT OVERWRITE daily SELECT id + 1, day FROM daily")); err != nil {
				w.Error(err)
			}
		})
	}
	writers.Wait()
	w.want("SELECT * FROM daily", "5|2")

	tx, err := w.c.Begin(w.ctx)
	if err != nil {
		w.Fatal(err)
	}
	inside := writeCase{w.T, w.c, tx.In(w.ctx)}
	inside.run("INSERT INTO daily VALUES (6, 6)")
	inside.want("INSERT OVERWRITE daily SELECT id, 0 FROM daily UNION ALL SELECT 7, 7", "3")
	w.want("SELECT * FROM daily", "5|2")
	if err := tx.Commit(w.ctx); err != nil {
		w.Fatal(err)
	}
	w.want("SELECT * FROM daily ORDER BY id", "5|0, 6|0, 7|7")

	for range 2 {
		rows, err := w.rowsOf(w.c.Execute(w.ctx, wire.Statement{ID: "overwrite", SQL: "INSERT OVERWRITE daily SELECT max(id) + 1, 1 FROM daily"}))
		if !slices.Equal(rows, []string{"1"}) {
			w.Errorf("under the same id: %v, %v; want 1 row", rows, err)
		}
	}
	w.want("SELECT * FROM daily", "8|1")
	w.want("INSERT OVERWRITE daily SELECT * FROM daily WHERE false", "0")
	w.want("SELECT count(*) FROM daily", "0")
}

func testDefaultKeyword(w writeCase) {
	w.run("CREATE TABLE tickets (id INT DEFAULT 1 PRIMARY KEY, state VARCHAR DEFAULT 'new', token UUID DEFAULT uuid(), at TIMESTAMPTZ DEFAULT now())")
	token := w.run("INSERT INTO tickets DEFAULT VALUES RETURNING token")
	w.want("SELECT id, state, token FROM tickets", "1|new|"+token)
	w.want("INSERT INTO tickets (id, state) VALUES (2, DEFAULT), (3, NULL), (4, upper('x')) RETURNING state, at = now()", "new|true, NULL|true, X|true")
	w.want("UPDATE tickets SET state = DEFAULT WHERE id = 3 RETURNING state", "new")
	w.want("INSERT INTO tickets (id) VALUES (4) ON CONFLICT DO UPDATE SET state = state || excluded.state RETURNING state", "Xnew")
	w.want("MERGE INTO tickets USING range(4, 7) s(i) ON id = i WHEN MATCHED THEN UPDATE SET state = DEFAULT WHEN NOT MATCHED THEN INSERT (id, token) VALUES (i, DEFAULT)", "3")
	w.want("SELECT count(DISTINCT token), count(at), min(state), max(state) FROM tickets", "6|6|new|new")
}

func testWriteErrors(w writeCase) {
	w.run("CREATE TABLE small (id TINYINT PRIMARY KEY, d DECIMAL(3,1))")
	w.run("INSERT INTO small VALUES (1, 99.9)")
	for statement, want := range map[string]string{
		"INSERT INTO small VALUES (127.5, 0)":  `column "id": "127.5" is out of range for type TINYINT`,
		"UPDATE small SET d = d + 0.05":        `"99.95" is out of range for type DECIMAL(3,1)`,
		"UPDATE small SET d = abs(tarn_rowid)": "tarn_rowid",
		"UPDATE small SET d = small.tarn":      "tarn",
		"UPDATE small SET d = sum(d)":          "aggregate functions are not allowed",
		"UPDATE small SET d = d d":             "syntax error",
		"DELETE FROM small RETURNING max(d)":   "aggregate functions are not allowed",
		"DELETE FROM small WHERE nosuch.d = 1": "nosuch",

		"INSERT INTO small VALUES (count(*), 1)":                                                "aggregate",
		"INSERT INTO small VALUES (1, 1) ON CONFLICT DO UPDATE SET d = rowz + 1":                "rowz",
		"MERGE INTO small USING small s ON true WHEN MATCHED THEN UPDATE SET d = tarnrow":       "tarnrow",
		"MERGE INTO small USING small s ON false WHEN NOT MATCHED THEN INSERT (d) VALUES (x.y)": `"x"`,
		"MERGE INTO small USING (SELECT 1) ON true WHEN MATCHED THEN UPDATE":                    "1 value for 2 columns",
	} {
		w.wantError(statement, want)
	}
	w.want("SELECT * FROM small", "1|99.9")
}

// testBulkValues inserts as ORMs do: with the most parameters that PostgreSQL allows, or with an expression in each row.
func testBulkValues(w writeCase) {
	w.run("CREATE TABLE bulk (id BIGINT, price DECIMAL(10,2), name VARCHAR, at TIMESTAMP)")
	const count = wire.MaxParameters / 3
	var values []any
	for i := range count {
		values = append(values, i, 0.005, "x")
	}
	w.want("INSERT INTO bulk VALUES "+strings.Repeat("(?, ?, ?, now()), ", count-1)+"(?, ?, ?::VARCHAR, now())", fmt.Sprint(count), values...)
	w.want("SELECT count(DISTINCT id), sum(price), count(DISTINCT at) FROM bulk", "21845|218.45|1")

	w.want("INSERT OVERWRITE bulk (name) VALUES "+strings.Repeat("(uuid()), ", 2500)+"(1)", "2501")
	w.want("SELECT count(DISTINCT name) FROM bulk", "2501")
}
