package postgres

import (
	"testing"
	"time"
)

// TestTimeTravelParameters: drivers such as pgx, asyncpg and JDBC describe a statement before they bind its version or
// time.
func TestTimeTravelParameters(t *testing.T) {
	c := startLake(t, nil).dial(t, "")
	run := func(statement string) {
		if _, err := c.Exec(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	run("CREATE TABLE t (x bigint)")
	run("INSERT INTO t VALUES (1)")
	then := time.Now()
	run("UPDATE t SET x = 2")

	for query, arguments := range map[string][]any{
		"SELECT x FROM t AS OF TIMESTAMP $1":                   {then},
		"SELECT x FROM t a AS OF VERSION $1 WHERE x < $2":      {2, 5},
		"SELECT x FROM t AT (TIMESTAMP => $2) a WHERE x <> $1": {5, then},
	} {
		var x int64
		if err := c.QueryRow(t.Context(), query, arguments...).Scan(&x); err != nil || x != 1 {
			t.Errorf("%s: got %d, %v; want 1", query, x, err)
		}
	}
}
