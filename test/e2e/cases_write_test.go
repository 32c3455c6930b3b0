package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestWriteCases shares one node among the writes that need more than a SQL script.
func TestWriteCases(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	c := n.Dial()
	for name, test := range map[string]func(writeCase){
		"assignment": testAssignment, "overwrite": testConcurrentOverwrites, "bulk": testBulkValues,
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
	c   *rpc.Client
	ctx context.Context
}

// rowsOf returns a result's values, with | between columns.
func (w writeCase) rowsOf(r *rpc.Result, err error) (rows []string, _ error) {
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

// testAssignment stores the same values with every kind of statement. PostgreSQL 15 has the same numbers and times.
func testAssignment(w writeCase) {
	w.ctx = rpc.WithTimeZone(w.ctx, "Europe/Berlin")
	cases := []struct{ typ, value, want string }{
		{"DECIMAL(10,2)", "19.995", "20.00"},
		{"DECIMAL(10,2)", "'-0.005'", "-0.01"},
		{"DECIMAL(10,2)", "1.005e0", "1.01"},
		{"DECIMAL(10,2)", "round(10 / 3, 2)", "3.33"},
		{"DECIMAL(10,2)", "$1", "19.99"},
		{"INT", "2.5", "3"},
		{"INT", "2.5::DOUBLE", "2"},
		{"BIGINT", "9007199254740993", "9007199254740993"},
		{"REAL", "0.1e0", "0.1"},
		{"BOOLEAN", "'yes'", "true"},
		{"BLOB", "X'41'", "41"},
		{"BLOB", `'\x00a'`, "0061"},
		{"TIMESTAMP_MS", "TIMESTAMP '2024-01-01 00:00:00.9995'", "2024-01-01 00:00:01"},
		{"TIMESTAMP_NS", "TIMESTAMP '2024-01-01 00:00:00.123456789'", "2024-01-01 00:00:00.123456789"},
		{"TIMESTAMP", "TIMESTAMPTZ '2024-06-30 23:30:00Z'", "2024-07-01 01:30:00"},
		{"DATE", "$2::TIMESTAMPTZ", "2024-07-01"},
		{"VARCHAR", "TIMESTAMPTZ '2024-10-27 02:30:00'", "2024-10-27 02:30:00+01"},
		{"VARCHAR", "[1e3, NULL]", "[1000.0, NULL]"},
		{"VARCHAR", "1.50", "1.50"},
		{"INT[]", "[1.5, NULL]", "[2,null]"},
		{"INT[]", "'[1, 2.5]'", "[1,3]"},
		{"SMALLINT[]", "$3", "[7,8]"},
		{"STRUCT(a INT, b DATE[])", "{'B': ['2024-1-2']}", `{"a":null,"b":["2024-01-02"]}`},
		{"STRUCT(a INT, b VARCHAR)", "(1.5, 'x, y')", `{"a":2,"b":"x, y"}`},
		{"MAP(VARCHAR, INT)", "MAP {'k': 0.5}", `{"k":1}`},
		{"INTERVAL", "'1.5 days'", "1 day 12:00:00"},
		{"JSON", "{'a': [1.50, NULL]}", `{"a":[1.50,null]}`},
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

	fill := strings.NewReplacer("<values>", strings.Join(values, ", "), "<set>", strings.Join(set, ", "), "<excluded>",
		strings.Join(excluded, ", "))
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

func testConcurrentOverwrites(w writeCase) {
	w.run("CREATE TABLE daily (id INT PRIMARY KEY, day INT) WITH (partition_by = 'day')")
	w.run("INSERT INTO daily VALUES (1, 2)")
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
}

// testBulkValues inserts as ORMs do: with the most parameters that PostgreSQL allows, or with an expression in each
// row.
func testBulkValues(w writeCase) {
	w.run("CREATE TABLE bulk (id BIGINT, price DECIMAL(10,2), name VARCHAR, at TIMESTAMP)")
	const count = wire.MaxParameters / 3
	var values []any
	for i := range count {
		values = append(values, i, 0.005, "x")
	}
	w.want("INSERT INTO bulk VALUES "+strings.Repeat("(?, ?, ?, now()), ", count-1)+"(?, ?, ?::VARCHAR, now())",
		fmt.Sprint(count), values...)
	w.want("SELECT count(DISTINCT id), sum(price), count(DISTINCT at) FROM bulk", "21845|218.45|1")

	w.want("INSERT OVERWRITE bulk (name) VALUES "+strings.Repeat("(uuid()), ", 2500)+"(1)", "2501")
	w.want("SELECT count(DISTINCT name) FROM bulk", "2501")
}
