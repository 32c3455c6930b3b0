package scan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// manySegments returns 1,100 segments of four rows, a tree of three levels. id ascends; near overlaps between segments,
// and has ties and nulls. Some rows are deleted. Halfway, near becomes a decimal, and the column late is added.
func manySegments(t *testing.T) *lake {
	l := newLake(t, "id int64", "near int32", "name string")
	r := rand.New(rand.NewPCG(1, 2))
	for n := range 1100 {
		if n == 555 {
			fields := slices.Clone(l.snap.Schema.Fields)
			fields[1].Type = &arrow.Decimal128Type{Precision: 12, Scale: 2}
			l.evolve(append(fields, schema.Field{
				ID:       4,
				Name:     "late",
				Type:     arrow.PrimitiveTypes.Int64,
				Nullable: true,
			})...)
		}
		var rows []string
		for id := 4 * n; id < 4*n+4; id++ {
			near := fmt.Sprint(id/10 + r.IntN(5))
			if r.IntN(40) == 0 {
				near = "null"
			}
			rows = append(
				rows, fmt.Sprintf(`{"id": %d, "near": %s, "name": "name %05d", "late": %d}`, id, near, id, id%7),
			)
		}
		seg := l.addJSON(t, "["+strings.Join(rows, ",")+"]")
		if n%157 == 0 {
			l.delete(t, seg, 0, 1, 3)
		}
	}
	return l
}

func TestSegmentTree(t *testing.T) {
	l := manySegments(t)
	t.Run("results equal those without pruning", func(t *testing.T) { compareWithoutPruning(t, l) })

	for text, most := range map[string]struct{ planned, opened int }{
		"SELECT * FROM t WHERE id = 2000":                           {1, 1},
		"SELECT count(*) FROM t":                                    {4, 0},
		"SELECT count(*) FROM t WHERE id > 1001":                    {64, 1},
		"SELECT * FROM t ORDER BY id DESC LIMIT 10":                 {4, 5},
		"SELECT * FROM t WHERE id < 2000 ORDER BY id DESC LIMIT 10": {3, 3},
		"SELECT * FROM t WHERE late = 3 ORDER BY id DESC LIMIT 3":   {545, 100},
		"SELECT * FROM t LIMIT 3":                                   {32, 33},
	} {
		clear(l.opened)
		p, err := New(t.Context(), l.snap, parse(t, text), Options{Pool: NewPool(1<<30, 1)})
		if err == nil {
			_, err = rowsOf(p, l)
		}
		if err != nil || len(p.segments) > most.planned || len(l.opened) > most.opened {
			t.Errorf("%s: planned %d segments and opened %d files, %v; want at most %+v",
				text, len(p.segments), len(l.opened), err, most)
		}
	}
}

func compareWithoutPruning(t *testing.T, l *lake) {
	for _, where := range []string{
		"", "WHERE id BETWEEN 901 AND 3801", "WHERE near < 300", "WHERE late IS NULL", "WHERE late = 3 OR id = 5",
	} {
		for _, form := range []string{
			"SELECT count(*) FROM t %s", "SELECT count(near), min(near), max(name), max(id), count(late) FROM t %s",
			"SELECT id FROM t %s LIMIT 5 OFFSET 124", "SELECT id FROM t %s ORDER BY id DESC LIMIT 4",
			"SELECT id FROM t %s ORDER BY id LIMIT 3 OFFSET 200",
			"SELECT id FROM t %s ORDER BY near DESC LIMIT 90",
			"SELECT id FROM t %s ORDER BY near NULLS FIRST, id DESC LIMIT 150",
			"SELECT id FROM t %s ORDER BY name DESC LIMIT 7", "SELECT id FROM t %s ORDER BY late DESC LIMIT 9",
		} {
			text := fmt.Sprintf(form, where)
			got, err := l.query(parse(t, text), Options{})
			want, failed := l.query(parse(t, text), Options{NoPrune: true})
			if err != nil || failed != nil || !slices.Equal(got, want) {
				t.Errorf("%s:\n got %v, %v\nwant %v, %v", text, got, err, want, failed)
			}
		}
	}
}
