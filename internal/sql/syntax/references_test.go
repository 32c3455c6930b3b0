package syntax

import (
	"strings"
	"testing"
)

// TestTables covers the statements for which DuckDB has no syntax tree. TestSyntaxTree in cmd/tarn-sqld/duck compares
// queries with DuckDB.
func TestTables(t *testing.T) {
	for text, want := range map[string]string{
		`FROM db.shop."Or""ders" AS o (a), x: 't'`: `db.shop.Or"ders=o t=x`,
		"FROM a AS OF VERSION 42 o JOIN b n AS OF TIMESTAMP $1 ON true, c": "a=o@VERSION:42 " +
			"b=n@TIMESTAMP:$1 c",
		"FROM a x(i) AT (TIMESTAMP => now() - (1)), b AS OF TIMESTAMP DATE '1' y": "a=x@TIMESTAMP:now() - " +
			"(1) b=y@TIMESTAMP:DATE '1'",
		"DESCRIBE a AS OF VERSION ?::BIGINT": "a@VERSION:$1::BIGINT",
		"FROM a at, b":                       "a=at b",
		"FROM query_table(['a', 's.b']), histogram(s.c, x), query_table('d' || 'e')":        "a s.b s.c",
		"SELECT histogram(x), (y) update FROM a":                                            "a",
		"PIVOT a x JOIN b USING (i) ON j, k USING sum(l), max(m)":                           "a=x b",
		"UNPIVOT a ON i, j INTO NAME k VALUE l":                                             "a",
		"WITH a AS (FROM b) UPDATE a x SET i = 1, j = 2 FROM a, c RETURNING i, j":           "b a=x c",
		"EXPLAIN UPDATE a SET i = 1":                                                        "a",
		"DELETE FROM a USING b, c JOIN d USING (i) WHERE i IN (TABLE e)":                    "a b c d e",
		"MERGE INTO a USING b ON true WHEN MATCHED THEN UPDATE SET i = 1, j = 2":            "a b",
		"INSERT OR REPLACE INTO a (i) FROM b ON CONFLICT DO UPDATE SET i = 1, j = 2":        "a b",
		"INSERT INTO a VALUES (i), (j)":                                                     "a",
		"INSERT OVERWRITE a TABLE b":                                                        "a b",
		"INSERT OVERWRITE TABLE a FROM b":                                                   "a b",
		"CREATE OR REPLACE TEMP TABLE a WITH (sort_by = 'i') AS WITH c AS (FROM b) TABLE c": "b",
		"CREATE INDEX i ON a (j)":                                                           "a",
		"COMMENT ON COLUMN s.a.i IS 'x'":                                                    "s.a",
		"DROP VIEW IF EXISTS a, b":                                                          "a b",
		"ALTER TABLE a ADD i INT, ADD view INT":                                             "a",
		"SHOW CREATE TABLE a":                                                               "a",
		"CREATE TABLE IF NOT EXISTS s.clone CLONE a":                                        "a",
		"CREATE TABLE clone CLONE a AS OF VERSION 2":                                        "a@VERSION:2",
		"CREATE TABLE b AS SELECT clone c FROM a":                                           "a",
		"DESCRIBE HISTORY a LIMIT 1":                                                        "a",
		"DESCRIBE history AS OF VERSION 2":                                                  "history@VERSION:2",
		"RESTORE a TO VERSION 2":                                                            "a",
		"RESTORE TABLE a TO VERSION 2":                                                      "a",
		"SHOW TABLES FROM s":                                                                "",
		"COPY (FROM a) TO STDOUT":                                                           "a",
		"FROM query_table(ARRAY['a']), query_table(list_value('b'))":                        "a b",
		"FROM histogram(col_name := x, source := a)":                                        "a",
		"SELECT {'i': (FROM a)}, [i FOR i IN (FROM b)], j[(FROM c):]":                       "a b c",
		"WITH RECURSIVE a AS (FROM a x UNION FROM a y), b AS (FROM b) FROM a, b":            "a=x b",
		"GRANT SELECT (i) ON TABLE a, s.b TO c":                                             "a s.b",
		"FROM a AT (VERSION =>":                                                             "a",
	} {
		var got []string
		for _, table := range Tables(First(text).Tree()) {
			name := strings.Join(Names(table.Path), ".")
			if table.Alias.Name != "" {
				name += "=" + table.Alias.Name
			}
			if at := table.AsOf; at != nil {
				name += "@" + at.Unit + ":" + Format(at.Value)
			}
			got = append(got, name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q; want %s", text, got, want)
		}
	}
}
