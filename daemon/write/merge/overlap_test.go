package merge

import (
	"io"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// TestInOrderAgainstRows compares the verdict of the zone maps with the order of the rows.
func TestInOrderAgainstRows(t *testing.T) {
	proven := 0
	for seed := range uint64(3000) {
		w := newWorld(t, seed)
		if len(w.sortBy) == 0 {
			continue
		}
		var batches []arrow.RecordBatch
		var segments []*catalog.Segment
		for range 2 + w.IntN(2) {
			b := w.inOrder(t, w.now, w.batch(w.now, 1+w.IntN(2)))
			batches = append(batches, b)
			segments = append(segments, w.entryOf(t, b))
		}
		if !areInOrder(w.now, w.sortBy, segments) {
			continue
		}
		proven++
		if !index.NewOrder(w.now, w.sortBy).IsSorted(batches) {
			t.Fatalf("seed %d: the segments are not sorted by %v: %v", seed, w.sortBy, batches)
		}
	}
	if proven < 50 {
		t.Errorf("only %d cases were in order", proven)
	}
}

func (w *world) entryOf(t *testing.T, b arrow.RecordBatch) *catalog.Segment {
	out, err := format.NewWriter(io.Discard, w.now, format.Info{}, format.Options{})
	if err == nil {
		err = out.Write(b)
	}
	if err != nil {
		t.Fatal(err)
	}
	summary, err := out.Close()
	if err != nil {
		t.Fatal(err)
	}
	return new(segment.Entry(&catalog.Snapshot{Schema: w.now}, nil, topology.Shard{}, summary))
}
