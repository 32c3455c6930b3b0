package sql

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// preparedStatements maps statements to whether they are parsed only once.
var preparedStatements = map[string]bool{
	"SELECT * FROM t WHERE id = ?": true,
	"SELECT $1, -$2, t.a.b FROM t WHERE a IN ($1, 2) AND b BETWEEN $2 AND $1::INT ORDER BY a + $1 DESC LIMIT 3;": true,
	"SELECT a, sum(b) FILTER (WHERE c = $1) FROM t GROUP BY a, b + $2 HAVING min(b) > $2":                        true,
	"SELECT DISTINCT a FROM t AS OF TIMESTAMP '2024-05-06 07:08:09' WHERE b = $1":                                true,
	"EXPLAIN SELECT a FROM t WHERE b = $1":                                                                       true,
	"SELECT * FROM t JOIN u USING (id) WHERE a = $1":                                                             true,
	"SELECT 1": true,

	"SELECT $1 FROM t, u":                              false,
	"SELECT a FROM t WHERE a LIKE $1":                  false,
	"SELECT a FROM t WHERE a LIKE 'x' ESCAPE $1":       false,
	"SELECT a FROM t WHERE a IN $1":                    false,
	"SELECT a FROM t LIMIT $1 OFFSET $2":               false,
	"SELECT a FROM t AS OF VERSION $1":                 false,
	"SELECT a FROM t AS OF TIMESTAMP $1":               false,
	"SELECT a FROM t ORDER BY $1":                      false,
	"SELECT a || $1 FROM t GROUP BY 1":                 false,
	"SELECT CASE $1 WHEN 1 THEN 2 ELSE 3 END FROM t":   false,
	"INSERT INTO t VALUES (?, ?)":                      false,
	"UPDATE t SET a = $1 WHERE id = $2 RETURNING a, b": false,
	"SET TimeZone = $1":                                false,
	"SHOW result_cache":                                false,
	"SHOW CREATE TABLE t":                              false,
}

// TestBindMatchesParseStatement executes each statement concurrently, with several values and settings.
func TestBindMatchesParseStatement(t *testing.T) {
	value := func(as arrow.DataType, text string) arrow.Array {
		a, _, err := array.FromJSON(memory.DefaultAllocator, as, strings.NewReader("["+text+"]"))
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	integer := arrow.PrimitiveTypes.Int64
	text := arrow.BinaryTypes.String
	values := wire.Parameters{
		value(integer, "7"), value(integer, "null"), value(text, `"2024-05-06"`), value(text, `"Asia/Tokyo"`),
		value(text, `"%"`), array.NewNull(1), value(arrow.ListOf(integer), "[1, 2]"), value(integer, "8"),
		value(integer, "9"), value(integer, "10"),
	}

	cache := NewCache()
	var group sync.WaitGroup
	for statement := range preparedStatements {
		count := syntax.First(statement).Parameters()
		for first := range len(values) - 2 {
			for _, source := range []wire.Statement{
				{}, {TimeZone: "europe/berlin", Session: true, NoResultCache: true, ID: "s1"}, {TimeZone: "Nowhere"},
				{Repeat: 2},
			} {
				source.SQL = statement
				for _, n := range []int{count, count + 1} {
					source.Parameters = values[first:][:n]
					own := source
					group.Go(func() { compareBind(t, cache, own) })
				}
			}
		}
	}
	group.Wait()
}

func compareBind(t *testing.T, cache *Cache, source wire.Statement) {
	p, err := cache.Prepare(source)
	if err != nil {
		t.Error(err)
		return
	}
	got, err := p.Bind(source)
	want, wantErr := ParseStatement(source)
	if fmt.Sprint(err) != fmt.Sprint(wantErr) || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v:\ngot  %+v, %v\nwant %+v, %v", source, got, err, want, wantErr)
	}
	if got != nil && got.Query != nil { // callers change these fields
		got.Query.At.Version++
		got.Query = nil
	}
}

func TestQueriesAreParsedOnce(t *testing.T) {
	cache := NewCache()
	prepare := func(text string) *Prepared {
		p, err := cache.Prepare(wire.Statement{SQL: text})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	for text, want := range preparedStatements {
		p := prepare(text)
		if got := p.generic() != nil; got != want || prepare(text) != p {
			t.Errorf("%s: generic: %v, cached: %v; want %v, true", text, got, prepare(text) == p, want)
		}
	}

	first := prepare("SELECT 1")
	long := "SELECT 1" + strings.Repeat(", 1", maxPreparedBytes/tokenBytes)
	if p := prepare(long); prepare(long) == p || prepare("SELECT 1") != first {
		t.Error("a long statement was cached")
	}
	for i := range cacheBytes / preparedOverhead {
		prepare(fmt.Sprint("SELECT -", i))
	}
	if prepare("SELECT 1") == first {
		t.Error("the cache has exceeded its size")
	}
}
