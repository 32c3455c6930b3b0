package filesizes

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
)

// TestMeasureColumn adds two batches to one block. Dictionary values count once.
func TestMeasureColumn(t *testing.T) {
	f := schema.Field{Name: "s", Type: arrow.BinaryTypes.String}
	for dictionary, want := range map[bool]wire.LeafSize{
		false: {Entries: 5, Values: 4, Bytes: 7},
		true:  {Entries: 5, Values: 4, Bytes: 7, Distinct: 3, DistinctBytes: 5},
	} {
		c := wire.ColumnLayout{Nulls: make([]int, 2), Leaves: make([][]wire.LeafSize, 2)}
		m := measureColumn(f, c, 1, dictionary)
		for _, batch := range []string{`["ab", null, "cde"]`, `["ab", ""]`} {
			a, _, err := array.FromJSON(memory.DefaultAllocator, f.Type, strings.NewReader(batch))
			if err != nil {
				t.Fatal(err)
			}
			m.add(a)
		}
		if c.Nulls[0] != 0 || c.Nulls[1] != 1 || c.Leaves[1][0] != want {
			t.Errorf("dictionary %v: nulls %v, sizes %+v; want 1 null and %+v in block 1",
				dictionary, c.Nulls, c.Leaves, want)
		}
	}
}
