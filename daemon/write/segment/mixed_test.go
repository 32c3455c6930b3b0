package segment

import (
	"fmt"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func TestThinlySpreadRowsAreDividedOnceInGroups(t *testing.T) {
	const columns, partitions, batches = 100, 1000, 3
	s := &schema.Schema{ID: 1}
	for i := range columns {
		s.Fields = append(
			s.Fields,
			schema.Field{ID: int32(i + 1), Name: fmt.Sprint("c", i), Type: arrow.PrimitiveTypes.Int64},
		)
	}
	m := NewMixedRows(
		&catalog.Snapshot{Schema: s, PartitionBy: []schema.Transform{{Kind: schema.Identity, FieldID: 1}}},
	)

	for batch := range int64(batches) {
		cols := make([]arrow.Array, columns)
		for i := range cols {
			b := array.NewInt64Builder(memAllocator)
			for row := range int64(partitions) {
				b.Append(row*7%partitions + int64(i)*batch)
			}
			cols[i] = b.NewArray()
		}
		kit.Must(m.Add(cols))
		if m.IsFull(128 << 20) {
			t.Fatalf("full after %d rows for each partition", batch+1)
		}
	}

	found := 0
	for _, group := range kit.Must(m.Groups(s.Arrow())) {
		if bytes := int64(len(group.Parts)) * group.partBytes(); bytes > mixedBytes {
			t.Errorf("the arrays of a group take %d bytes", bytes)
		}
		for i, rows := range kit.Must(group.Divide(s.Arrow())) {
			key := rows.Column(0).(*array.Int64).Value(0)
			got := fmt.Sprint(group.Parts[i].Values[0].Text, rows.Column(0), rows.Column(1))
			kit.WantEqual(t, "a partition", got, fmt.Sprintf("%d[%[1]d %[1]d %[1]d] [%[1]d %d %d]", key, key+1, key+2))
			found++
		}
	}
	kit.WantEqual(t, "partitions", found, partitions)
}
