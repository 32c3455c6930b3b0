package group

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// TestRequestsFailAloneOnAUniqueKey commits groups of random requests, and compares each with a map from ids to values.
func TestRequestsFailAloneOnAUniqueKey(t *testing.T) {
	g, node := newQueue(t)
	table := node.Change(&catalog.CreateTable{CreateTable: wire.CreateTable{
		Name: "keyed",
		Fields: []schema.Field{
			{Name: "id", Type: arrow.PrimitiveTypes.Int64},
			{Name: "value", Type: arrow.PrimitiveTypes.Int64},
		},
		Options: wire.TableOptions{
			PrimaryKey: []string{"id"},
			Indexes:    []wire.Index{{IsUnique: true, Keys: []wire.IndexKey{{Column: "value"}}}},
		},
	}}).Table

	rng := rand.New(rand.NewPCG(3, 4))
	model := map[int64]int64{}
	for range 40 {
		var all []*Request
		var want []bool
		for i := range 12 {
			mode := "" // a group commit puts appends last
			if i < 8 {
				mode = []string{wire.ModeUpsert, wire.ModeUpsert, wire.ModeDelete}[rng.IntN(3)]
			}
			next := maps.Clone(model)
			rows := 1 + rng.IntN(3)
			b := array.NewRecordBuilder(memory.DefaultAllocator, table.Schema.Arrow())
			for range rows {
				id := rng.Int64N(6)
				next[id] = rng.Int64N(8)
				b.Field(0).(*array.Int64Builder).Append(id)
				b.Field(1).(*array.Int64Builder).Append(next[id])
				if mode == wire.ModeDelete {
					delete(next, id)
				}
			}

			isValid := hasDistinctValues(next) && (mode != "" || len(next) == len(model)+rows)
			if isValid {
				model = next
			}
			all = append(all, &Request{Batch: b.NewRecordBatch(), Mode: mode})
			want = append(want, isValid)
		}

		now := flushAll(&group{g: g, table: table.ID}, all)
		for i, r := range all {
			if err := r.Err(); want[i] != (err == nil) || (err != nil && !fault.IsCode(err, fault.KeyExists)) {
				t.Fatalf("request %d: %v; want success: %v", i, err, want[i])
			}
		}
		kit.WantEqual(t, "rows", now.Commit.TotalRows, int64(len(model)))
	}
}

func hasDistinctValues(rows map[int64]int64) bool {
	values := map[int64]bool{}
	for _, value := range rows {
		values[value] = true
	}
	return len(values) == len(rows)
}
