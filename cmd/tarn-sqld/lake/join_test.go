package lake

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

// TestMatches reads joins out of plans of DuckDB. It fails if a new version writes them in another way.
//
// "a.id<b.a" means that only those rows of a are needed whose id is a value of b.a.
func TestMatches(t *testing.T) {
	db, err := duck.Open(duck.Options{MemoryBytes: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	columns := []string{"id", "a", "b"}
	tables := []string{"a", "b", "c"}
	for _, test := range []struct{ statement, want string }{
		{"SELECT a.b FROM a JOIN b ON a.id = b.a", "a.id<b.a b.a<a.id"},
		{"SELECT a.b FROM a JOIN b ON a.id = b.a AND a.a < b.b", "a.id<b.a b.a<a.id"},
		{"SELECT a.b FROM a JOIN b ON a.id = b.a + 1", ""},
		{"SELECT a.b, b.b FROM a LEFT JOIN b ON a.id = b.a", "b.a<a.id"},
		{"SELECT a.b, b.b FROM a RIGHT JOIN b ON a.id = b.a", "a.id<b.a"},
		{"SELECT a.b, b.b FROM a FULL JOIN b ON a.id = b.a", ""},
		{"SELECT b FROM a WHERE id IN (SELECT a FROM b)", "a.id<b.a b.a<a.id"},
		{"SELECT b FROM a WHERE id NOT IN (SELECT a FROM b)", ""},
		{"SELECT b FROM a WHERE id IN (SELECT a FROM b) OR b = 1", ""},
		{"SELECT id IN (SELECT a FROM b) FROM a", ""},
		{
			"SELECT b FROM a WHERE id IN (SELECT a FROM b) AND b < (SELECT sum(c.b) FROM c WHERE c.id = a.a AND " +
				"c.a = a.b)", "a.id<b.a b.a<a.id c.a<a.b c.id<a.a",
		},
		{"SELECT b FROM a WHERE EXISTS (FROM b WHERE b.a = a.id)", "a.id<b.a b.a<a.id"},
		{"SELECT b FROM a ANTI JOIN b ON a.id = b.a", "b.a<a.id"},
		{"SELECT a.b FROM a, b, c WHERE a.id = b.a AND b.b = c.id", "a.id<b.a b.a<a.id b.b<c.id c.id<b.b"},
		{"SELECT * FROM (SELECT a, count(*) FROM a GROUP BY a) x JOIN b ON x.a = b.id", "a.a<b.id b.id<a.a"},
		{"SELECT * FROM (SELECT count(*) AS n, b FROM a GROUP BY b) x JOIN b ON x.n = b.id", ""},
		{"SELECT * FROM (SELECT a, sum(b) OVER (ORDER BY id) FROM a) x JOIN b ON x.a = b.id", "b.id<a.a"},
		{"SELECT * FROM (SELECT a FROM a ORDER BY id LIMIT 5) x JOIN b ON x.a = b.id", "b.id<a.a"},
		{"SELECT * FROM (SELECT a FROM a UNION ALL SELECT b FROM c) x JOIN b ON x.a = b.id", ""},
		{"SELECT * FROM a JOIN b ON a.id = b.a JOIN b c2 ON a.id = c2.id", ""},
		{
			"SELECT * FROM a, b WHERE a.id = b.a AND a.b < (SELECT avg(c.b) FROM c WHERE c.id = a.id)",
			"a.id<b.a a.id<c.id b.a<a.id c.id<a.id",
		},
		{"SELECT * FROM a LEFT JOIN b ON a.id = b.a JOIN c ON b.id IS NOT DISTINCT FROM c.id", "b.a<a.id"},
	} {
		conn, err := db.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		names := map[int64]string{}
		for i, name := range tables {
			var fields []arrow.Field
			for _, column := range columns {
				fields = append(fields, arrow.Field{Name: column, Type: arrow.PrimitiveTypes.Int64, Nullable: true})
			}
			number, err := conn.AddTable(name, duck.Table{
				Schema: arrow.NewSchema(fields, nil),
				Rows:   func() int64 { return int64(1000 * (i + 1)) },
				Scan:   func([]int) iter.Seq2[arrow.RecordBatch, error] { return nil },
			})
			if err != nil {
				t.Fatal(err)
			}
			names[number] = name
		}
		if err := conn.Begin(); err != nil {
			t.Fatal(err)
		}

		var found []string
		for _, m := range matches(parsePlan(conn.Plan(test.statement))) {
			found = append(found, fmt.Sprintf(
				"%s.%s<%s.%s", names[m.rows.table], columns[m.rows.column], names[m.keys.table], columns[m.keys.column],
			))
		}
		slices.Sort(found)
		if got := strings.Join(slices.Compact(found), " "); got != test.want {
			t.Errorf("%s: got %s; want %s", test.statement, got, test.want)
		}
		conn.Close()
	}
}
