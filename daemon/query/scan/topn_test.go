package scan

import (
	"math"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/query/sorting"
)

// TestZonesBoundFirst: ten blocks that are known to have a good value bound
// what the others may have, before any of them is read; blocks of which that
// is not known do not.
func TestZonesBoundFirst(t *testing.T) {
	var zones []rankedTask
	for i := range int64(30) {
		zones = append(zones, rankedTask{best: i, attained: i%2 == 0})
	}
	for window, want := range map[int]int64{1: 0, 3: 4, 15: 28, 16: math.MaxInt64} {
		bound := sorting.NewBound(window)
		lowerByZones(bound, zones)
		if got := bound.Cutoff(); got != want {
			t.Errorf("window %d: the bound is %d; want %d", window, got, want)
		}
	}
}

// TestTopFailsAlways: a filter that fails for a row fails the query, also where the
// row's block could not have had any of the result.
func TestTopFailsAlways(t *testing.T) {
	l := newLake(t, "name string", "s string")
	l.addJSON(t, `[{"name": "a", "s": "1"}]`)
	l.addJSON(t, `[{"name": "z", "s": "x"}]`)
	rows, err := l.query(parse(t, `SELECT name FROM t WHERE CAST(s AS BIGINT) > 0 ORDER BY name LIMIT 1`), Options{})
	if err == nil {
		t.Errorf("got %v; want an error for 'x'", rows)
	}
}

// TestInfiniteFloatSums: values that cancel each other out do so wherever they stand.
func TestInfiniteFloatSums(t *testing.T) {
	l := newLake(t, "x DOUBLE")
	l.addJSON(t, `[{"x":1e308},{"x":-1e308},{"x":0},{"x":0},{"x":1e308},{"x":-1e308},{"x":0},{"x":0}]`)
	rows, err := l.query(parse(t, `SELECT sum(x), avg(x) FROM t`), Options{})
	if err != nil || !slices.Equal(rows, []string{"0.0|0.0"}) {
		t.Errorf("got %v, %v; want zeros", rows, err)
	}
}

// TestTopWithNullsFirst checks that a block is skipped only after enough nulls that pass the filter and tie.
func TestTopWithNullsFirst(t *testing.T) {
	l := newLake(t, "id INTEGER", "x INTEGER")
	l.addJSON(t, `[{"id": 1, "x": 5}, {"id": 2}]`)
	l.addJSON(t, `[{"id": 3, "x": 9}]`)
	l.addJSON(t, `[{"id": 4}, {"id": 5}]`)
	for clauses, want := range map[string][]string{
		"ORDER BY x DESC NULLS FIRST LIMIT 1":               {"2"},
		"ORDER BY x DESC NULLS FIRST LIMIT 3 OFFSET 1":      {"4", "5", "3"},
		"ORDER BY x DESC NULLS FIRST, id DESC LIMIT 1":      {"5"},
		"WHERE id <> 2 ORDER BY x DESC NULLS FIRST LIMIT 1": {"4"},
	} {
		rows, err := l.query(parse(t, "SELECT id FROM t "+clauses), Options{})
		if err != nil || !slices.Equal(rows, want) {
			t.Errorf("%s: got %v, %v; want %v", clauses, rows, err, want)
		}
	}
}
