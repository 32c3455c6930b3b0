package group

import (
	"context"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/test/kit/testwrite"
)

// repeated returns a batch that has one text for n rows.
func repeated(text string, n int) arrow.RecordBatch {
	texts := array.NewStringBuilder(memory.DefaultAllocator)
	texts.Append(text)
	codes := array.NewInt32Builder(memory.DefaultAllocator)
	codes.AppendValues(make([]int32, n), nil)
	typ := &arrow.DictionaryType{IndexType: arrow.PrimitiveTypes.Int32, ValueType: arrow.BinaryTypes.String}
	col := array.NewDictionaryArray(typ, codes.NewArray(), texts.NewArray())
	return array.NewRecordBatch(
		arrow.NewSchema([]arrow.Field{{Name: "s", Type: typ, Nullable: true}}, nil), []arrow.Array{col}, int64(n),
	)
}

// TestAppendReservesItsSizeInTheTable, which for a dictionary is much more than was sent.
func TestAppendReservesItsSizeInTheTable(t *testing.T) {
	g, _ := newQueue(t)
	table := &catalog.Snapshot{Schema: testwrite.Schema(t, "s string")}
	const text = 10_000
	bytes, release, err := g.reserveAppend(t.Context(), table, repeated(strings.Repeat("x", text), 700))
	if err != nil || bytes < 700*text {
		t.Fatalf("reserved %d bytes, %v; want at least %d", bytes, err, 700*text)
	}
	if g.appends.Used() < 700*text {
		t.Error("the memory of the rows is free")
	}
	release()
	if g.appends.Used() > 0 {
		t.Error("not all memory is free in the end")
	}

	_, _, err = g.reserveAppend(t.Context(), table, repeated(strings.Repeat("x", text), conform.MaxAppendBytes/text+1))
	if !fault.IsCode(err, fault.LimitExceeded) || fault.FromError(err).Hint == "" {
		t.Errorf("an append above the limit: %v; want %s with a hint", err, fault.LimitExceeded)
	}
}

// newQueue returns the Queue of a node with one disk and the table t.
func newQueue(t *testing.T) (*Queue, *testwrite.Node) {
	n := testwrite.Start(t)
	ctx, stop := context.WithCancel(auth.AsNode(context.Background()))
	committer := commit.New(ctx, commit.Config{
		Catalog: n.Catalog,
		Segments: segment.NewWriter(ctx, segment.Config{
			Catalog: n.Catalog,
			Shards:  n.Shards,
			Epoch:   n.Epoch,
			Logger:  n.Logger,
		}),
		Forwarder: &owner.Forwarder{View: n.Catalog.View, Reserve: conform.NewMemory(16 << 20).Reserve},
		Logger:    n.Logger,
		Open:      n.Open,
	})
	g := NewQueue(ctx, committer, 32<<20)
	t.Cleanup(func() {
		stop()
		g.Close()
	})
	return g, n
}
