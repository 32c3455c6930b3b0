package feed

import (
	"maps"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"pgregory.net/rapid"
)

type row struct{ key, value int64 }

func batchesOf(rows []row) batches {
	columns := arrow.NewSchema(
		[]arrow.Field{
			{Name: "key", Type: arrow.PrimitiveTypes.Int64},
			{Name: "value", Type: arrow.PrimitiveTypes.Int64},
		},
		nil,
	)
	return func(yield func(arrow.RecordBatch, error) bool) {
		for part := range slices.Chunk(rows, 3) {
			b := array.NewRecordBuilder(memory.DefaultAllocator, columns)
			for _, r := range part {
				b.Field(0).(*array.Int64Builder).Append(r.key)
				b.Field(1).(*array.Int64Builder).Append(r.value)
			}
			if !yield(b.NewRecordBatch(), nil) {
				return
			}
		}
	}
}

// netChange is the model: how often each row was added, minus how often it was removed.
func netChange(added, removed []row) map[row]int {
	net := map[row]int{}
	for _, r := range added {
		net[r]++
	}
	for _, r := range removed {
		net[r]--
	}
	maps.DeleteFunc(net, func(_ row, n int) bool { return n == 0 })
	return net
}

func TestDiffAgreesWithItsModel(t *testing.T) {
	anyRow := rapid.Custom(func(t *rapid.T) row {
		return row{rapid.Int64Range(0, 9).Draw(t, "key"), rapid.Int64Range(0, 2).Draw(t, "value")}
	})
	rapid.Check(t, func(t *rapid.T) {
		isKeyed := rapid.Bool().Draw(t, "keyed")
		isUnique := isKeyed && rapid.Bool().Draw(t, "unique")
		rows := rapid.SliceOf(anyRow)
		if isUnique {
			rows = rapid.SliceOfDistinct(anyRow, func(r row) int64 { return r.key })
		}
		added := rows.Draw(t, "added")
		removed := rows.Draw(t, "removed")

		var gained, lost []row
		kinds := map[int64]string{} // by offset
		offsetsOfKeys := map[int64]map[int64]bool{}
		d := &diff{
			added:   cached(batchesOf(added)),
			removed: batchesOf(removed),
			emit: func(batch arrow.RecordBatch, changes []change) error {
				for _, c := range changes {
					r := row{
						batch.Column(0).(*array.Int64).Value(int(c.row)),
						batch.Column(1).(*array.Int64).Value(int(c.row)),
					}
					if c.kind == wire.ChangeInsert || c.kind == wire.ChangePostimage {
						gained = append(gained, r)
					} else {
						lost = append(lost, r)
					}
					kinds[c.offset] += c.kind
					if offsetsOfKeys[r.key] == nil {
						offsetsOfKeys[r.key] = map[int64]bool{}
					}
					offsetsOfKeys[r.key][c.offset] = true
				}
				return nil
			},
		}
		if isKeyed {
			d.key = []int{0}
		}
		if err := d.withPairs(rapid.Uint64Range(1, 4).Draw(t, "passes")); err != nil {
			t.Fatal(err)
		}

		want := netChange(added, removed)
		got := netChange(gained, lost)
		if !maps.Equal(got, want) || slices.ContainsFunc(gained, func(r row) bool { return slices.Contains(lost, r) }) {
			t.Fatalf("gained %v and lost %v; want %v", gained, lost, want)
		}
		for offset := range d.next {
			kind := kinds[offset]
			isUpdate := kind == wire.ChangePreimage+wire.ChangePostimage
			if kind == "" || (isUpdate && !isKeyed) ||
				(isUnique && !isUpdate && kind != wire.ChangeInsert && kind != wire.ChangeDelete) {
				t.Fatalf("offset %d has %q", offset, kind)
			}
			if offset > 0 && kinds[offset-1] == wire.ChangeInsert && kind != wire.ChangeInsert {
				t.Fatalf("an insert precedes a %s", kind)
			}
		}
		for key, offsets := range offsetsOfKeys {
			if isUnique && len(offsets) > 1 {
				t.Fatalf("key %d has the changes %v", key, offsets)
			}
		}
	})
}
