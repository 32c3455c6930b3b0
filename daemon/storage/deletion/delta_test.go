package deletion

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/format"
)

// TestChain deletes ever fewer rows, which gives the longest chain, and then three at a time.
func TestChain(t *testing.T) {
	stored := map[catalog.SegmentID][]byte{}
	cache := format.NewCache(8 << 20)
	files := Files{Open: func(_ context.Context, f *catalog.Segment) (*format.Reader, error) {
		return cache.Open(uint64(f.ID), bytes.NewReader(stored[f.ID]), int64(len(stored[f.ID])))
	}}
	seg := &catalog.Segment{ID: 1, Rows: 1 << 20}
	live := rand.Perm(1 << 20)
	want := roaring.New()
	written := int64(0)
	for step := range 200 {
		more := roaring.New()
		for range max(3, 1<<18>>(2*step)) {
			more.AddInt(live[0])
			live = live[1:]
		}
		want.Or(more)

		id := catalog.SegmentID(10 + step)
		var file bytes.Buffer
		d, err := files.Extend(t.Context(), seg, more)
		if err := cmp.Or(err, Write(&file, id, 1, map[catalog.SegmentID]Delta{seg.ID: d})); err != nil {
			t.Fatal(err)
		}
		stored[id] = file.Bytes()
		total := int64(want.GetCardinality())
		written += total - d.BaseRows
		seg.Deleted = &mvcc.Deleted{File: id, Rows: total, Base: baseFor(seg, total)}

		files = Files{Open: files.Open}
		chain, err := files.Chain(t.Context(), seg)
		if !chain.Contains(want.Minimum()) || !chain.Intersects(more) || chain.Contains(uint32(live[0])) {
			t.Fatalf("step %d: the chain has wrong rows, %v", step, err)
		}
		numbers, err := files.Rows(t.Context(), seg)
		if got, _ := numbers.Bitmap(); err != nil || !got.Equals(want) || len(seg.Files()) > 1+maxChain {
			t.Fatalf("step %d: %d rows in the files %v, %v; want %d",
				step, got.GetCardinality(), seg.Files(), err, total)
		}
	}
	if written > 3*seg.Deleted.Rows {
		t.Errorf("%d rows were written to delete %d", written, seg.Deleted.Rows)
	}
}
