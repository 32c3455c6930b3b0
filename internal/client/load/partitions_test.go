package load

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestPartitionWarning estimates partitions from the first batch of a file.
func TestPartitionWarning(t *testing.T) {
	const rows = 50_000
	for _, c := range []struct {
		name  string
		by    string
		day   func(i int) int
		scale float64
		want  string // in the warning; "" is none
	}{
		{"80 months in any order", "month(d)", func(i int) int { return i * 7919 % 2400 }, 1000, ""},
		{"a small file with few partitions", "day(d)", func(i int) int { return i % 900 }, 1, ""},
		{
			"thousands of days with few rows", "day(d)", func(i int) int { return i * 7919 % 5000 }, 2,
			"5000 partitions of 20 rows each, which are slow to load and to scan; " +
				"a coarser partition, such as month(d)",
		},
		{"thousands of days with enough rows", "day(d)", func(i int) int { return i * 7919 % 5000 }, 10_000, ""},
		{
			"sorted, 200 days in the first batch", "day(d)", func(i int) int { return i / 250 }, 50,
			"10000 partitions of 250 rows each",
		},
		{
			"one partition a row", "d", func(i int) int { return i }, 1,
			"50000 partitions of 1 row each, which are slow to load and to scan; a coarser partition, such as month(d)",
		},
	} {
		s := &schema.Schema{
			ID:     1,
			Fields: []schema.Field{{ID: 1, Name: "d", Type: arrow.FixedWidthTypes.Date32, Nullable: true}},
		}
		by, err := schema.ParseTransform(s, c.by)
		if err != nil {
			t.Fatal(err)
		}
		b := array.NewDate32Builder(memory.DefaultAllocator)
		for i := range rows {
			b.Append(arrow.Date32(c.day(i)))
		}
		batch := array.NewRecordBatch(s.Arrow(), []arrow.Array{b.NewArray()}, rows)

		got := partitionWarning(
			wire.TableInfo{Schema: wire.SchemaInfo{ID: 1, Fields: s.Fields}, PartitionBy: []schema.Transform{by}},
			batch,
			c.scale,
		)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q; want %q", c.name, got, c.want)
		}
	}
}
