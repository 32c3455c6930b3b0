package segment

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit/testwrite"
)

func TestSplitKeepsEveryRowOnceAndInOrder(t *testing.T) {
	s := testwrite.Schema(t, "id int64", "country string", "tags list<string>")
	by := []schema.Transform{{Kind: schema.Identity, FieldID: 2}, {Kind: schema.Bucket, FieldID: 1, N: 3}}
	rng := rand.New(rand.NewPCG(1, 2))
	const n = 5000
	cols := randomRows(rng, s, n)
	parts, err := Split(s, by, cols, n)
	if err != nil {
		t.Fatal(err)
	}
	if len(parts) != 4*3 { // three countries and null, three buckets
		t.Errorf("%d partitions; want 12", len(parts))
	}
	seen := map[int64]bool{}
	for _, p := range parts {
		if err := p.Take(); err != nil {
			t.Fatal(err)
		}
		last := int64(-1)
		for row := range p.Rows {
			id := p.Cols[0].(*array.Int64).Value(row)
			if seen[id] || id <= last {
				t.Fatalf("row %d comes twice or out of order", id)
			}
			seen[id] = true
			last = id
			for c := range cols {
				got := p.Cols[c].ValueStr(row)
				want := cols[c].ValueStr(int(id))
				if got != want {
					t.Fatalf("row %d column %d: got %s; want %s", id, c, got, want)
				}
			}
			if got := country(p.Cols[1], row); got != p.Values[0] {
				t.Fatalf("row %d of %v is in partition %v", id, got, p.Values[0])
			}
		}
	}
	if len(seen) != n {
		t.Errorf("%d rows came out of %d", len(seen), n)
	}
}

func TestSplitTellsNullFromEmpty(t *testing.T) {
	s := testwrite.Schema(t, "id int64", "country string")
	cols := []arrow.Array{nil, nil}
	b := array.NewInt64Builder(memory.DefaultAllocator)
	b.AppendValues([]int64{0, 1}, nil)
	cols[0] = b.NewArray()
	sb := array.NewStringBuilder(memory.DefaultAllocator)
	sb.Append("")
	sb.AppendNull()
	cols[1] = sb.NewArray()
	parts, err := Split(s, []schema.Transform{{Kind: schema.Identity, FieldID: 2}}, cols, 2)
	if err != nil || len(parts) != 2 {
		t.Errorf("%d partitions, %v; want one for the empty string and one for null", len(parts), err)
	}
}

func randomRows(rng *rand.Rand, s *schema.Schema, n int) []arrow.Array {
	b := array.NewRecordBuilder(memory.DefaultAllocator, s.Arrow())
	for id := range n {
		b.Field(0).(*array.Int64Builder).Append(int64(id))
		if c := rng.IntN(4); c == 3 {
			b.Field(1).AppendNull()
		} else {
			b.Field(1).(*array.StringBuilder).Append(strings.Repeat("x", c))
		}
		list := b.Field(2).(*array.ListBuilder)
		list.Append(true)
		for i := range rng.IntN(3) {
			list.ValueBuilder().(*array.StringBuilder).Append(fmt.Sprint(id, i))
		}
	}
	return b.NewRecordBatch().Columns()
}

func country(col arrow.Array, row int) schema.PartitionValue {
	if col.IsNull(row) {
		return schema.PartitionValue{Null: true}
	}
	return schema.PartitionValue{Text: col.(*array.String).Value(row)}
}
