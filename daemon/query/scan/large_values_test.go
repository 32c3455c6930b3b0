package scan

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/test/kit"
)

// TestLargeValues checks the tasks of a block with large values, and the results. A worker may read 4 MiB without a
// reservation.
func TestLargeValues(t *testing.T) {
	const mib = 1 << 20
	l := newLake(t, "id int64", "blob binary", "text string", "same string")
	b := array.NewRecordBuilder(eval.Mem, l.snap.Schema.Arrow())
	for id, size := range []int{mib, mib, 9 * mib, 0, mib, mib} {
		b.Field(0).(*array.Int64Builder).Append(int64(id))
		b.Field(1).(*array.BinaryBuilder).Append(bytes.Repeat([]byte{1, 2, 3, byte(id)}, size/4))
		b.Field(2).(*array.StringBuilder).Append(strings.Repeat(fmt.Sprint(id), mib))
		b.Field(3).(*array.StringBuilder).Append(strings.Repeat("x", mib))
	}
	rows := b.NewRecordBatch()
	l.addPlain(t, rows)

	opts := Options{Pool: NewPool(1<<30, 2).Suspects()}
	for query, want := range map[string]string{ // rows of each task, and the MiB that it reserves
		"SELECT id FROM t":                       "6:0",
		"SELECT blob FROM t":                     "2:0 1:27 3:0",
		"SELECT max(blob) FROM t":                "2:0 1:27 3:0",
		"SELECT text FROM t":                     "6:18",
		"SELECT text || text FROM t":             "6:42",
		"SELECT length(text) FROM t":             "6:18",
		"SELECT same FROM t":                     "3:12 3:12",
		"SELECT id FROM t WHERE same LIKE '%y%'": "6:0",
	} {
		var got []string
		for task, err := range mustPlan(t, l, query, opts).tasks(t.Context(), l, 0) {
			kit.NoError(t, err)
			got = append(got, fmt.Sprintf("%d:%d", task.count(), task.reserves/mib))
		}
		kit.WantEqual(t, query, strings.Join(got, " "), want)
	}

	for query, first := range map[string]int{
		"SELECT * FROM t":                                  0,
		"SELECT * FROM t WHERE id >= 2":                    2,
		"SELECT * FROM t WHERE id > 0 ORDER BY id LIMIT 9": 1,
	} {
		at := int64(first)
		for batch, err := range mustPlan(t, l, query, opts).Run(t.Context(), l) {
			kit.NoError(t, err)
			want := rows.NewSlice(at, at+batch.NumRows())
			if !slices.EqualFunc(batch.Columns(), want.Columns(), array.Equal) {
				t.Errorf("%s: the rows from %d differ", query, at)
			}
			at += batch.NumRows()
		}
		kit.WantEqual(t, query, at, rows.NumRows())
		kit.WantEqual(t, "held bytes", opts.Pool.Held(), 0)
	}
}

// TestPlanDropsUnusedZoneMaps checks that a plan over many wide segments keeps only the zone maps of its filter.
func TestPlanDropsUnusedZoneMaps(t *testing.T) {
	l := newLake(t, "a int64", "b int64", "c int64")
	seg := l.addJSON(t, `[{"a": 1, "b": 2, "c": 3}]`)
	for query, want := range map[string]int{
		"SELECT * FROM t":                    0,
		"SELECT * FROM t WHERE c > 0":        1,
		"SELECT max(a) FROM t WHERE c > 0":   2,
		"SELECT c FROM t ORDER BY b LIMIT 1": 1,
	} {
		d := descent{p: mustPlan(t, l, query, Options{})}
		kit.WantEqual(t, "the entry of a small plan", d.trimmed(seg), seg)
		d.zones = maxWholeZones
		kit.WantEqual(t, query, len(d.trimmed(seg).Zones), want)
	}
}
