package syntax

import "testing"

func TestIsWrite(t *testing.T) {
	for text, want := range map[string]bool{
		"INSERT INTO t VALUES (1)":             true,
		"insert\tinto t":                       true,
		" -- note\n/* why */ Create TABLE t":   true,
		";BEGIN":                               true,
		"COMMIT;":                              true,
		"SELECT 1":                             false,
		"":                                     false,
		"WITH x AS (SELECT 1) SELECT * FROM x": false,
		"-- INSERT":                            false,
		"/* INSERT":                            false,
		"inserted":                             false,
		"create_x":                             false,
		"WITH x(a) AS (SELECT ')'), /* ) */ delete AS MATERIALIZED (SELECT (1)) SELECT 1": false,
		"with recursive x AS (SELECT 1)\nDelete FROM t":                                   true,
		"WITH x AS (":                              false,
		"/* /* */ DELETE FROM t -- */ SELECT 1":    false,
		"/* /* */ SELECT 1 -- */ DELETE FROM t":    true,
		"\u00a0DELETE\u00a0FROM t":                 true,
		"WITH x AS (SELECT $a$)$a$) DELETE FROM t": true,
	} {
		if got := First(text).IsWrite(); got != want {
			t.Errorf("IsWrite(%q) = %v; want %v", text, got, want)
		}
	}
}

func TestReturnsRows(t *testing.T) {
	for text, want := range map[string]bool{
		"DELETE FROM t RETURNING *":                               true,
		"WITH x AS (SELECT 1) INSERT INTO t FROM x\nreturning(a)": true,
		"DELETE FROM t":                false,
		"SELECT 1":                     true,
		"UPDATE t SET a = s.returning": false,
		"DELETE FROM t WHERE a = 'returning' OR \"returning\" -- returning": false,
	} {
		if got := First(text).ReturnsRows(); got != want {
			t.Errorf("ReturnsRows(%q) = %v; want %v", text, got, want)
		}
	}
}
