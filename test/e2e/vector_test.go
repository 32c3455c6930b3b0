package e2e

import (
	"fmt"
	"strings"
	"testing"
)

const createItems = `CREATE TABLE items (id INTEGER PRIMARY KEY, kind TEXT, v FLOAT[3]);
	INSERT INTO items
		VALUES (1, 'a', [1, 0, 0]), (2, 'a', '[3, 4, 0]'), (3, 'b', [0, 0, -2]), (4, 'b', [0, 0, 0]), (5, 'b', NULL)`

// TestSearchVectors runs the distance functions in the engine and below DuckDB.
func TestSearchVectors(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--postgres", ":0")
	pg := connectTo(t, "postgres://ana@"+n.Announced("PostgreSQL")+"/lake", createItems,
		"CREATE TABLE copied AS SELECT id, reverse(kind), v FROM items", "UPDATE copied SET v = [0, 9, 0] WHERE id = 5")

	const top = "(SELECT id, kind, approx_distance(v, [3, 4, 0]) AS d FROM items ORDER BY d LIMIT 2)"
	for _, test := range []struct{ query, want string }{
		{"SELECT id FROM items ORDER BY approx_cosine_distance(v, [1, 0.1, 0]) LIMIT 9", "1\n2\n3\n4\n5"},
		{"SELECT id FROM items WHERE kind = 'b' ORDER BY approx_distance('[0, 0, -3]', v) LIMIT 1", "3"},
		{"SELECT id FROM items ORDER BY approx_negative_inner_product(v, ARRAY[1, 0, 0]::FLOAT[3]) LIMIT 1", "2"},
		{"SELECT id FROM items ORDER BY approx_distance(v, (SELECT v FROM items WHERE id = 3)) LIMIT 2", "3\n4"},
		{"SELECT id FROM items ORDER BY array_distance(v, (SELECT v FROM items WHERE id = 3)) LIMIT 2", "3\n4"},
		{
			"SELECT reverse(kind), id FROM items " +
				"ORDER BY approx_distance(v, (SELECT v FROM items WHERE id = 3)) LIMIT 1",
			"b,3",
		},
		{"SELECT id, rank() OVER (ORDER BY d) FROM " + top + " q ORDER BY 2", "2,1\n1,2"},
		{"SELECT id FROM copied ORDER BY approx_cosine_distance(v, [0, 1, 0]) LIMIT 1", "5"},
		{"SELECT count(*) FROM items a, items b WHERE array_distance(a.v, b.v) = 5", "2"},
		{"SELECT count(*) FROM items a, items b WHERE approx_distance(a.v, b.v) = 5", "2"},
		{"SELECT id FROM items WHERE approx_distance(v, [3, 4, 0]) = 0", "2"},
		{"SELECT id FROM items WHERE md5(kind) <> '' ORDER BY approx_cosine_distance(v, '[3,4,0]') LIMIT 1", "2"},
		{
			"SELECT id FROM items WHERE id IN (SELECT id FROM copied WHERE id <> 2) " +
				"ORDER BY approx_distance(v, '[3,4,0]') LIMIT 1",
			"1",
		},
		{
			"SELECT id FROM items i FULL JOIN copied USING (id) " +
				"ORDER BY approx_negative_inner_product(i.v, '[1,0,0]') LIMIT 1",
			"2",
		},
		{"SELECT typeof(v), v[2]::INTEGER FROM items WHERE id = 2", "FLOAT[3],4"},
		{
			"SELECT count(*) FROM items " +
				"WHERE array_cosine_similarity(v, [1, 0, 0]::FLOAT[3]) BETWEEN 0.5 AND 1 AND id > 1",
			"1",
		},
	} {
		if got := n.Try("query", test.query, "--output", "csv"); !strings.HasSuffix(got.Stdout, "\n"+test.want+"\n") {
			t.Errorf("%s: got %+v; want %q", test.query, got, test.want)
		} else if got := textAnswer(t, pg, test.query); strings.ReplaceAll(got, "|", ",") != test.want {
			t.Errorf("PostgreSQL: %s: got %q; want %q", test.query, got, test.want)
		}
	}

	for _, function := range []string{
		"distance", "cosine_distance", "cosine_similarity", "inner_product", "negative_inner_product",
	} {
		query := "SELECT array_" + function + "(v, [0.5, -2, 1]::FLOAT[3]) FROM items"
		inDuckDB := n.Try("query", query+" ORDER BY reverse(id::VARCHAR)", "--output", "csv")
		if got := n.Try("query", query+" ORDER BY id", "--output", "csv"); got != inDuckDB || got.Stderr != "" {
			t.Errorf("%s: got %+v; DuckDB has %+v", query, got, inDuckDB)
		}
	}

	for cast, parameter := range map[string]any{
		"":           "[3, 4, 1]",
		"::FLOAT[]":  []float32{3, 4, 1},
		"::DOUBLE[]": []float64{3, 4, 1},
		"::FLOAT[3]": []float32{3, 4, 1},
	} {
		var v []float32
		var d float32
		err := pg.QueryRow(t.Context(), "SELECT v, approx_distance(v, $1"+cast+") AS d FROM items ORDER BY d LIMIT 1",
			parameter).Scan(&v, &d)
		if err != nil || d != 1 || len(v) != 3 {
			t.Errorf("$1%s: got %v, %v, %v", cast, v, d, err)
		}
	}

	for query, want := range map[string]string{
		"SELECT id FROM items ORDER BY approx_distance(v, [1, 2]) LIMIT 1":        "expected 3 dimensions, not 2",
		"SELECT id FROM items ORDER BY approx_distance(v, '[1, 2, nan]') LIMIT 1": "cannot contain NaN",
		"SELECT id FROM items ORDER BY approx_distance(kind, [1, 2, 3]) LIMIT 1": "needs a column " +
			"of type FLOAT[n]",
		"INSERT INTO items VALUES (6, 'c', [1, 2])":       "expected 3 dimensions, not 2",
		"INSERT INTO items VALUES (6, 'c', [1, 2, NULL])": "cannot contain NULL",
		"UPDATE items SET v = [1, 2, 'nan'::FLOAT]":       "cannot contain NaN",
		"ALTER TABLE items ALTER v TYPE FLOAT[4]":         "cannot be converted from FLOAT[3] to FLOAT[4]",
		"CREATE TABLE d (w FLOAT[2] DEFAULT '[1]')":       "expected 2 dimensions, not 1",
		"SELECT v::FLOAT[4] FROM items": "array of size 3 " +
			"to array of size 4",
		"CREATE TABLE nested (s STRUCT(v FLOAT[3]))": "outside other types",
		"MERGE INTO items USING (SELECT 1 AS k) s ON id = k " +
			"WHEN MATCHED THEN UPDATE SET v = [1]": "expected 3 dimensions, not 1",
	} {
		if got := n.Try("query", query).Stderr; !strings.Contains(got, want) {
			t.Errorf("%s: got %q; want %q", query, got, want)
		}
	}
}

// TestSearchWithVectorIndex compares approximate and exact searches of a restricted user. The nearest rows are far
// nearer than all other rows.
func TestSearchWithVectorIndex(t *testing.T) {
	t.Parallel()
	lake := startSecuredLake(t)
	admin := lake.connectAs(t, "admin",
		`CREATE TABLE items AS SELECT id, id % 100 AS kind, id % 2 AS team,
			CASE WHEN id % 100 < 99
				THEN list_transform(range(64), lambda i: sin(id % 991 * (i + 1)) + id / 1e6)::FLOAT[64] END AS v
			FROM range(9000) r(id)`,
		"CREATE USER ana; GRANT SELECT ON items TO ana; CREATE POLICY own ON items TO ana USING (team = 1)")
	ana := lake.connectAs(t, "ana")
	const query = "SELECT id FROM items %s ORDER BY %s_distance(v, (SELECT v FROM items WHERE id = 7)), id LIMIT 4"
	plan := textAnswer(t, admin,
		"EXPLAIN SELECT id FROM items ORDER BY approx_distance(v, '["+strings.Repeat("1,", 63)+"1]') LIMIT 4")
	if !strings.Contains(plan, "vector index of v") {
		t.Error(plan)
	}
	for _, change := range []string{
		"SELECT 1", "DELETE FROM items WHERE id = 1989", "UPDATE items SET kind = 0 WHERE id = 3971",
		"ALTER TABLE items RENAME kind TO k; ALTER TABLE items RENAME k TO kind",
	} {
		textAnswer(t, admin, change)
		for _, where := range []string{"", "WHERE id > 100", "WHERE kind = 99 OR id < 4", "WHERE id = 5"} {
			want := textAnswer(t, ana, fmt.Sprintf(query, where, "array"))
			got := textAnswer(t, ana, fmt.Sprintf(query, where, "approx"))
			if got != want || strings.Trim(got, "0123456789\n") != "" {
				t.Errorf("%s after %s: got %q; want %q", where, change, got, want)
			}
		}
	}
}
