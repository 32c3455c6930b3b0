package postgres

import (
	"testing"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func TestChangeTag(t *testing.T) {
	for text, want := range map[string]string{
		"INSERT INTO t VALUES (1)":     "INSERT 0 7",
		"DELETE FROM t":                "DELETE 7",
		"truncate t":                   "TRUNCATE TABLE",
		"create table t (a int)":       "CREATE TABLE",
		"DROP TABLE IF EXISTS t":       "DROP TABLE",
		"CREATE TABLE t AS SELECT 1 a": "CREATE TABLE",
	} {
		if got := changeTag(syntax.Split(text)[0], "7"); got != want {
			t.Errorf("%s: got %s; want %s", text, got, want)
		}
	}
}
