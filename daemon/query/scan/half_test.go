package scan

import (
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestSmallHalves finds float16 values below 2^-14, whose index keys are those of other numbers.
func TestSmallHalves(t *testing.T) {
	l := newLake(t, "x float16")
	b := array.NewFloat16Builder(memory.DefaultAllocator)
	for i := range 3 * format.BlockRows / 2 {
		half, _ := schema.ToHalf(float64(i%1000) * 0x1p-24)
		b.Append(half)
	}
	rows := array.NewRecordBatch(l.snap.Schema.Arrow(), []arrow.Array{b.NewArray()}, int64(3*format.BlockRows/2))
	l.addAll(t, slices.Values([]arrow.RecordBatch{rows}), format.Options{})

	for query, want := range map[string]string{
		"SELECT count(*) FROM t WHERE x > 0.00001":               "81672", // 168 to 999 of 1,000
		"SELECT count(*) FROM t WHERE x = 0.000030517578125":     "98",    // 512
		"SELECT count(*) FROM t WHERE x < 0.0000001":             "198",   // 0 and 1
		"SELECT min(x) * 16777216, max(x) * 16777216 FROM t":     "0.0|999.0",
		"SELECT x * 16777216 FROM t ORDER BY x DESC LIMIT 1":     "999.0",
		"SELECT count(DISTINCT x), count(*) FROM t WHERE x >= 0": "1000|98304",
	} {
		got, err := l.query(parse(t, query), Options{})
		if err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("%s: got %q, %v; want %q", query, got, err, want)
		}
	}
}
