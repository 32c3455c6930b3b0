package scan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// TestPeriods compares time functions that are computed once per period with those computed for each row. The segments
// have sorted and unsorted times, before 1970, and around a change of the zones' offsets.
func TestPeriods(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 1))
	l := newLake(t, "ts TIMESTAMP", "tz TIMESTAMPTZ_MS", "id BIGINT")
	for i, start := range []int64{-86_400, 1_704_060_000, 1_729_900_000} {
		b := array.NewRecordBuilder(eval.Mem, l.snap.Schema.Arrow())
		for row := range int64(3000) {
			millis := 1000*start + []int64{row * 60_000, rng.Int64N(200_000_000), row*60_000 - 1}[i]
			b.Field(0).(*array.TimestampBuilder).Append(arrow.Timestamp(1000 * millis))
			b.Field(1).(*array.TimestampBuilder).AppendValues(
				[]arrow.Timestamp{arrow.Timestamp(millis)}, []bool{row%50 != 7},
			)
			b.Field(2).(*array.Int64Builder).Append(row)
		}
		l.add(t, b.NewRecordBatch())
	}

	for _, key := range []string{
		"year(%s)", "isodow(%s) * 24 + hour(%[1]s)", "CAST(%s AS DATE)", "date_trunc('week', %s)",
		"date_trunc('hour', %s)", "pg_date_trunc('hour', %s)",
		"time_bucket(INTERVAL 35 MINUTE, %s)", "strftime(%s, '%%d %%H')", "floor(epoch(%s) / 420) * 420",
		"hour(%s) + floor(epoch(%[1]s) / 3600)",
	} {
		for _, use := range [][2]string{{"ts", "UTC"}, {"tz", "Europe/Berlin"}, {"tz", "Asia/Kathmandu"}} {
			run := func(column string) []string {
				q := parse(t, "SELECT "+fmt.Sprintf(key, column)+", count(*), sum(id) FROM t GROUP BY 1")
				q.TimeZone = use[1]
				rows, err := l.query(q, Options{})
				if err != nil {
					t.Fatal(err)
				}
				return rows
			}
			got := run(use[0])
			if want := run("if(id >= 0, " + use[0] + ", NULL)"); !slices.Equal(got, want) {
				t.Errorf("%s of %v:\n got %q\nwant %q", key, use, clip(got), clip(want))
			}
		}
	}
}
