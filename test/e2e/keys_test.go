package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// A keyOperation upserts, deletes or reads a key.
type keyOperation struct {
	kind  string
	key   int64
	value int64 // of an upsert
}

// keyModel is a key as clients see it: a value, or 0 if there is no row. Each operation has its effect at one moment
// between its call and its answer.
var keyModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[int64][]porcupine.Operation{}
		for _, op := range history {
			key := op.Input.(keyOperation).key
			byKey[key] = append(byKey[key], op)
		}
		var parts [][]porcupine.Operation
		for _, ops := range byKey {
			parts = append(parts, ops)
		}
		return parts
	},
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		now := state.(int64)
		op := input.(keyOperation)
		switch op.kind {
		case "upsert":
			return output.(int64) == min(now, 1), op.value // whether it has replaced a row
		case "delete":
			return output.(int64) == min(now, 1), int64(0)
		}
		return output.(int64) == now, now
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%+v: %v", input, output) },
}

// TestUpsertsAreLinearizable lets 20 clients upsert, delete and read the same keys, several of them at once, and has
// porcupine find an order of all calls that explains their answers.
func TestUpsertsAreLinearizable(t *testing.T) {
	t.Parallel()
	keys := kit.Size[int64](20, 1000)
	calls := kit.Size[int64](15, 1000) // of each client
	n := testproc.Start(t)
	c := n.Dial()
	if _, err := c.SQL(t.Context(), "CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT)"); err != nil {
		t.Fatal(err)
	}

	began := time.Now()
	var mu sync.Mutex
	var history []porcupine.Operation
	var clients sync.WaitGroup
	for who := range 20 {
		clients.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(who), 5))
			for call := int64(1); call <= calls; call++ {
				op := keyOperation{
					[]string{"upsert", "upsert", "delete", "read"}[rng.IntN(4)], rng.Int64N(keys),
					call*100 + int64(who),
				}
				at := int64(time.Since(began))
				got, err := op.run(t.Context(), c)
				if err != nil {
					t.Errorf("%+v: %v", op, err)
					return
				}
				mu.Lock()
				history = append(history, porcupine.Operation{
					ClientId: who,
					Input:    op,
					Call:     at,
					Output:   got,
					Return:   int64(time.Since(began)),
				})
				mu.Unlock()
			}
		})
	}
	clients.Wait()
	t.Logf("%d operations", len(history))
	if !porcupine.CheckOperations(keyModel, history) {
		t.Error("no order of the operations explains their answers")
	}
}

// run returns the value that a read has found, and for changes 1 if the key had a row.
func (op keyOperation) run(ctx context.Context, c *rpc.Client) (int64, error) {
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(
		[]arrow.Field{
			{Name: "id", Type: arrow.PrimitiveTypes.Int64},
			{Name: "value", Type: arrow.PrimitiveTypes.Int64},
		},
		nil,
	))
	defer b.Release()
	b.Field(0).(*array.Int64Builder).Append(op.key)
	b.Field(1).(*array.Int64Builder).Append(op.value)
	switch op.kind {
	case "upsert":
		r, err := c.Upsert(ctx, "t", b.NewRecordBatch())
		return r.Replaced, err
	case "delete":
		r, err := c.Delete(ctx, "t", b.NewRecordBatch())
		return r.Deleted, err
	}

	rows, err := c.SQL(ctx, fmt.Sprintf("SELECT value FROM t WHERE id = %d", op.key))
	if err != nil {
		return 0, err
	}
	value := int64(0)
	for batch, err := range rows.Batches() {
		if err != nil {
			return 0, err
		}
		for _, v := range batch.Column(0).(*array.Int64).Int64Values() {
			if value != 0 {
				return 0, fmt.Errorf("key %d has two rows", op.key)
			}
			value = v
		}
	}
	return value, nil
}
