package sql

import (
	"reflect"
	"testing"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func TestIsDeterministic(t *testing.T) {
	for text, want := range map[string]bool{
		"SELECT age, today, 'now()', id::UUID, sample FROM t ORDER BY (a) DESC": true,
		"WITH c AS (FROM t) SELECT * FROM c":                                    true,
		"SELECT a AS user FROM t AS stats (a)":                                  true,
		"VALUES (1)":                                                            true,

		"SELECT * FROM t WHERE at > now /* */ ()": false,
		`SELECT "NOW"()`:                   false,
		"SELECT main.random()":             false,
		"SELECT d.age() FROM t":            false,
		"SELECT current_date":              false,
		`SELECT "localtimestamp"`:          false,
		"FROM t USING SAMPLE 5":            false,
		"FROM t TABLESAMPLE 5%":            false,
		"FROM t WHERE who = CURRENT_USER":  false,
		"SELECT {a: random()}":             false,
		"SELECT current_date.year()":       false,
		"SELECT 1 FROM":                    false,
		"SELECT user":                      false,
		"FROM duckdb_tables()":             false,
		"SHOW TABLES":                      false,
		"FROM (DESC)":                      false,
		"WITH c AS (FROM t) SHOW ALL":      false,
		"EXPLAIN ANALYZE FROM t":           false,
		"WITH c AS (FROM t) DELETE FROM t": false,
		"SET TimeZone = 'UTC'":             false,
		"":                                 false,
	} {
		if got := IsDeterministic(syntax.First(text).Tree()); got != want {
			t.Errorf("%s: got %v; want %v", text, got, want)
		}
	}
}

func TestParsePing(t *testing.T) {
	for text, want := range map[string]*Ping{
		"select 1;":           {"1", int32(1)},
		`SELECT 0 AS "a b"`:   {"a b", int32(0)},
		"SELECT 'keep alive'": {"'keep alive'", "keep alive"},
		"SELECT '' AS Ok":     {"Ok", ""},
		"SELECT 01":           nil,
		"SELECT 1.0":          nil,
		"SELECT 2147483648":   nil,
		"SELECT E'a'":         nil,
		"SELECT 'it''s'":      nil,
		"SELECT a":            nil,
		"SELECT 1, 2":         nil,
		"SELECT 1 FROM t":     nil,
	} {
		if got := ParsePing(syntax.First(text)); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v; want %v", text, got, want)
		}
	}
}
