package segment

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testwrite"
)

func newWriter(t *testing.T) *Writer {
	n := testwrite.Start(t)
	return NewWriter(t.Context(), Config{
		Catalog:    n.Catalog,
		Shards:     n.Shards,
		Epoch:      n.Epoch,
		Logger:     n.Logger,
		CacheBytes: 1 << 20,
	})
}

// collector has the segments of a PartitionWriter.
type collector struct {
	mu      sync.Mutex
	written []Durable
}

func (c *collector) add(s *Durable) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.written = append(c.written, *s)
	return nil
}

func newPartitionWriter(
	t *testing.T, memory int64, table *catalog.Snapshot, written func(*Durable) error,
) *PartitionWriter {
	return newWriter(t).NewPartitionWriter(t.Context(), PartitionOptions{
		Table:   table,
		Target:  256 << 20,
		Memory:  func() int64 { return memory },
		Written: written,
	})
}

// written is a segment of a load.
type written struct{ rows, bytes int64 }

// TestPartitionWriterIsBounded writes more partitions than segments may be open, with
// little and with much memory. Memory stays within its limit, no row is lost, and the
// same rows give the same segments.
func TestPartitionWriterIsBounded(t *testing.T) {
	table := &catalog.Snapshot{Schema: testwrite.Schema(t, "x int64 not null")}
	for _, c := range []struct {
		memory      int64
		rows, times int
	}{{64 << 20, format.BlockRows, 3}, {4 << 20, format.BlockRows, 2}, {4 << 20, 20_000, 4}} {
		var before []written
		for range 2 {
			var mu sync.Mutex
			var all []written
			f := newPartitionWriter(t, c.memory, table, func(s *Durable) error {
				mu.Lock()
				defer mu.Unlock()
				all = append(all, written{s.Rows, s.Bytes})
				return nil
			})
			f.maxOpen = 3
			f.maxTasks = 2
			batch := testwrite.Numbers(table.Schema, c.rows)
			for range c.times {
				for part := range 7 {
					if err := f.Add(fmt.Sprint(part), nil, batch); err != nil {
						t.Fatal(err)
					}
					if f.open > f.maxOpen || f.held+f.taskBytes > f.memoryShare() || f.held < 0 || f.taskBytes < 0 ||
						len(f.tasks) > smallTasks || (len(f.tasks) > f.maxTasks && f.taskBytes > smallTaskBytes) {
						t.Fatalf("%+v: %d segments are open, %d bytes held, %d by %d tasks; may be %d, %d, %d",
							c, f.open, f.held, f.taskBytes, len(f.tasks), f.maxOpen, f.memoryShare(), smallTasks)
					}
				}
			}
			if err := f.Finish(); err != nil {
				t.Fatal(err)
			}
			rows := int64(0)
			for _, s := range all {
				rows += s.rows
			}
			slices.SortFunc(all, func(a, b written) int {
				return cmp.Or(cmp.Compare(a.rows, b.rows), cmp.Compare(a.bytes, b.bytes))
			})
			if want := int64(7 * c.times * c.rows); rows != want || (before != nil && !slices.Equal(all, before)) {
				t.Errorf("%+v: segments of %v rows, together %d, before %v; want %d, and the same",
					c, all, rows, before, want)
			}
			before = all
		}
	}
}

// TestClusteredInput: a partition is closed when the input moves on, unless it is small or the input has returned to a
// closed one.
func TestClusteredInput(t *testing.T) {
	table := &catalog.Snapshot{Schema: testwrite.Schema(t, "x int64 not null")}
	for _, c := range []struct {
		keys           string
		rows           int
		open, segments int // before and after finish
	}{
		{"aabbc", format.BlockRows, 1, 3},
		{"abcabcabc", format.BlockRows, 3, 6},
		{"aabbc", minClusteredRows, 3, 3},
	} {
		var segments atomic.Int64
		f := newPartitionWriter(t, 64<<20, table, func(*Durable) error {
			segments.Add(1)
			return nil
		})
		for _, key := range c.keys {
			if err := f.AddClustered(string(key), nil, testwrite.Numbers(table.Schema, c.rows)); err != nil {
				t.Fatal(err)
			}
		}

		open := len(f.parts)
		if err := f.Finish(); err != nil || open != c.open || segments.Load() != int64(c.segments) {
			t.Errorf("%+v: %d open partitions, %d segments, %v", c, open, segments.Load(), err)
		}
	}
}

// writeSorted adds each slice of keys as a batch to a table that is sorted by them, and returns the keys of each
// segment. It fails the test if the load exceeds its memory, a segment is not sorted, or rows are lost.
func writeSorted(t *testing.T, memoryBytes int64, batches [][]int64) (segments [][]int64) {
	t.Helper()
	table := &catalog.Snapshot{Schema: testwrite.Schema(t, "x int64 not null")}
	table.SortBy = []schema.SortKey{{FieldID: 1}}
	l := &collector{}
	f := newPartitionWriter(t, memoryBytes, table, l.add)
	for _, keys := range batches {
		b := array.NewInt64Builder(memory.DefaultAllocator)
		b.AppendValues(keys, nil)
		batch := array.NewRecordBatch(table.Schema.Arrow(), []arrow.Array{b.NewArray()}, int64(len(keys)))
		kit.NoError(t, f.Add("", nil, batch))
		if f.held < 0 || f.held+f.taskBytes > f.memoryShare() || f.open > 1 {
			t.Fatalf("%d bytes are held, %d by tasks, and %d segments are open", f.held, f.taskBytes, f.open)
		}
	}
	kit.NoError(t, f.Finish())

	files := f.writer.Reopen(l.written)
	defer files.Close()
	for _, s := range files.Entries {
		r := kit.Must(files.Open(t.Context(), s))
		var keys []int64
		for block := range r.Blocks() {
			cols := kit.Must(r.ReadBlock(t.Context(), memory.DefaultAllocator, block, []int32{1}))
			keys = append(keys, cols[0].(*array.Int64).Int64Values()...)
		}
		if !slices.IsSorted(keys) {
			t.Fatalf("segment %s is not sorted", s.ID)
		}
		segments = append(segments, keys)
	}

	got, want := slices.Concat(segments...), slices.Concat(batches...)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Fatalf("the segments have %d rows, which are not the %d of the input", len(got), len(want))
	}
	return segments
}

// ascending returns batches of keys from 0 on. Each key has three rows, so some batches begin with the last key.
func ascending(batches, rows int) [][]int64 {
	keys := make([]int64, batches*rows)
	for i := range keys {
		keys[i] = int64(i / 3)
	}
	return slices.Collect(slices.Chunk(keys, rows))
}

// TestRowsInOrderShareASegment loads more rows than may be gathered.
func TestRowsInOrderShareASegment(t *testing.T) {
	const rows = 50_000
	pastTheTrial := gatheredBytes/(8*rows) + 4
	for _, c := range []struct {
		name     string
		memory   int64
		batches  [][]int64
		segments int
	}{
		{"little memory", 4 << 20, ascending(30, rows), 1},
		{"much memory", 128 << 20, ascending(pastTheTrial, rows), 1},
		{"a second ascent", 4 << 20, slices.Concat(ascending(15, rows), ascending(15, rows)), 2},
		{"a late row at the end", 4 << 20, append(ascending(15, rows), []int64{7}), 2},
		{"short ascents", 128 << 20, slices.Repeat(ascending(2, rows), 5), 1},
	} {
		kit.WantEqual(t, "segments with "+c.name, len(writeSorted(t, c.memory, c.batches)), c.segments)
	}
}

// TestSegmentsAreSortedInSpiteOfLateRows moves a few rows of a sorted input to random places, often between batches.
func TestSegmentsAreSortedInSpiteOfLateRows(t *testing.T) {
	for seed := range uint64(kit.Size(8, 200)) {
		r := rand.New(rand.NewPCG(seed, 0))
		rows := []int{10_000, format.BlockRows / 2, format.BlockRows}[r.IntN(3)]
		batches := ascending(600_000/rows, rows)
		for range 1 + r.IntN(3) {
			row := []int{0, rows - 1, r.IntN(rows)}[r.IntN(3)]
			batches[r.IntN(len(batches))][row] = r.Int64N(200_000)
		}
		writeSorted(t, 2<<20, batches)
	}
}

// TestWideRowsInOrderShareASegment loads two blocks, each with more bytes than are sorted at a time.
func TestWideRowsInOrderShareASegment(t *testing.T) {
	kit.Long(t)
	table := &catalog.Snapshot{Schema: testwrite.Schema(t, "x int64 not null", "text string")}
	table.SortBy = []schema.SortKey{{FieldID: 1}}
	l := &collector{}
	f := newPartitionWriter(t, 512<<20, table, l.add)
	text := strings.Repeat("x", 5*gatheredBytes/format.BlockRows/4)
	b := array.NewRecordBuilder(memory.DefaultAllocator, table.Schema.Arrow())
	for _, keys := range ascending(32, format.BlockRows/16) {
		b.Field(0).(*array.Int64Builder).AppendValues(keys, nil)
		b.Field(1).(*array.StringBuilder).AppendValues(slices.Repeat([]string{text}, len(keys)), nil)
		kit.NoError(t, f.Add("", nil, b.NewRecordBatch()))
	}
	kit.NoError(t, f.Finish())
	kit.WantEqual(t, "segments", len(l.written), 1)
}

// TestWideSegmentsHaveWholeVectors loads rows of which only 400 fit into gatheredBytes.
func TestWideSegmentsHaveWholeVectors(t *testing.T) {
	const columns, batchRows, batches = 10_000, 300, 4
	names := make([]string, columns)
	for i := range names {
		names[i] = fmt.Sprint("c", i, " int64")
	}
	table := &catalog.Snapshot{Schema: testwrite.Schema(t, names...)}
	values := testwrite.Numbers(testwrite.Schema(t, "x int64"), batchRows).Columns()
	batch := array.NewRecordBatch(table.Schema.Arrow(), slices.Repeat(values, columns), batchRows)

	var c collector
	f := newPartitionWriter(t, 128<<20, table, c.add)
	for range batches {
		kit.NoError(t, f.Add("", nil, batch))
	}
	kit.NoError(t, f.Finish())

	var rows []int64
	for _, s := range c.written {
		rows = append(rows, s.Rows)
	}
	slices.Sort(rows)
	kit.WantEqual(t, "rows of the segments", fmt.Sprint(rows), "[176 1024]")
}
