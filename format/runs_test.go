package format

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/internal/schema"
)

// noiseBlock returns a block of random integers, with a column for each given bit width. A page has 8 KiB for each bit.
func noiseBlock(widths ...int) (*schema.Schema, arrow.RecordBatch) {
	s := &schema.Schema{ID: 1}
	var columns []arrow.Array
	random := rand.New(rand.NewPCG(1, 2))
	for i, width := range widths {
		name := string(rune('a' + i))
		s.Fields = append(s.Fields, schema.Field{ID: int32(i + 1), Name: name, Type: arrow.PrimitiveTypes.Int64})
		b := array.NewInt64Builder(memory.DefaultAllocator)
		for range BlockRows {
			b.Append(random.Int64N(1 << width))
		}
		columns = append(columns, b.NewArray())
	}
	return s, array.NewRecordBatch(s.Arrow(), columns, BlockRows)
}

// writeInRuns writes one block for each buffer limit.
func writeInRuns(t *testing.T, s *schema.Schema, block arrow.RecordBatch, goroutines int, limits []int64) []byte {
	t.Helper()
	var file bytes.Buffer
	w, err := NewWriter(&file, s, testInfo, Options{Profile: ProfileFast, Goroutines: goroutines, IndexRows: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	for _, limit := range limits {
		w.SetBuffer(limit)
		if err := w.Write(block); err != nil {
			t.Fatal(err)
		}
		if w.Buffered() > limit || w.Size() != int64(file.Len())+w.Buffered() {
			t.Fatalf("%d bytes written, %d buffered, size %d; the limit is %d",
				file.Len(), w.Buffered(), w.Size(), limit)
		}
	}
	if _, err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// countRuns returns the number of runs of each column.
func countRuns(t *testing.T, r *Reader) []int {
	t.Helper()
	metas, err := r.loadMetas(t.Context(), r.allPlaces())
	if err != nil {
		t.Fatal(err)
	}
	runs := make([]int, len(metas))
	for i, m := range metas {
		var end uint64
		for _, p := range m.pages {
			if int64(p.off) != alignUp(int64(end), pageAlign) {
				runs[i]++
			}
			end = p.end()
		}
	}
	return runs
}

// TestRuns: the buffer decides how long the runs are, and narrow columns get the fewest. Every layout is a valid file
// that does not depend on the number of goroutines.
func TestRuns(t *testing.T) {
	s, block := noiseBlock(16, 16, 16, 2) // 400 KiB
	const blocks = 24
	for _, c := range []struct {
		name   string
		limits []int64
		most   []int // runs of each column
	}{
		{"no buffer", slices.Repeat([]int64{0}, blocks), []int{24, 24, 24, 24}},
		{"four blocks", slices.Repeat([]int64{1600 << 10}, blocks), []int{5, 5, 5, 1}},
		{"whole file", slices.Repeat([]int64{1 << 30}, blocks), []int{1, 1, 1, 1}},
		{"changing", slices.Repeat([]int64{1 << 30, 1 << 30, 0, 1 << 19}, blocks/4), []int{18, 18, 18, 18}},
	} {
		t.Run(c.name, func(t *testing.T) {
			file := writeInRuns(t, s, block, 1, c.limits)
			if !bytes.Equal(file, writeInRuns(t, s, block, 3, c.limits)) {
				t.Error("the file depends on the number of goroutines")
			}
			r := open(t, file)
			if err := r.Verify(t.Context()); err != nil {
				t.Fatal(err)
			}
			for i, runs := range countRuns(t, r) {
				if runs > c.most[i] {
					t.Errorf("column %d lies in %d runs; want at most %d", i, runs, c.most[i])
				}
			}
		})
	}
}
