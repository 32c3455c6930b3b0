package node_test

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// ascendingRows yields rows whose column x goes from first in steps. The column noise takes 7 bytes in a segment.
func ascendingRows(first, step, rows int64) iter.Seq2[arrow.RecordBatch, error] {
	const batchRows = 10_000
	s := arrow.NewSchema([]arrow.Field{
		{Name: "x", Type: arrow.PrimitiveTypes.Int64},
		{Name: "kind", Type: arrow.PrimitiveTypes.Int64},
		{Name: "noise", Type: arrow.PrimitiveTypes.Int64},
	}, nil)
	return func(yield func(arrow.RecordBatch, error) bool) {
		random := rand.New(rand.NewPCG(uint64(first), 0))
		b := array.NewRecordBuilder(memory.DefaultAllocator, s)
		for i := range rows {
			b.Field(0).(*array.Int64Builder).Append(first + i*step)
			b.Field(1).(*array.Int64Builder).Append(i % 2)
			b.Field(2).(*array.Int64Builder).Append(random.Int64N(1 << 56))
			if (i+1)%batchRows == 0 && !yield(b.NewRecordBatch(), nil) {
				return
			}
		}
	}
}

// TestSortedLoadsAreWrittenOnce is the workload load-sorted at a small scale: enough files for a merge, each too small
// for a full segment. Only files that overlap are merged. With erasure coding, full stripes are copied once.
func TestSortedLoadsAreWrittenOnce(t *testing.T) {
	t.Parallel()
	const files = 8
	for name, c := range map[string]struct {
		create      wire.CreateTable
		rows        int64 // of a file
		overlap     bool
		disks       int
		width       int     // data shards of a stripe
		least, most float64 // bytes written for each byte of the table
	}{
		"plain": {rows: 80_000, disks: 1, width: 1, least: 1, most: 1},
		"keys": {
			create: wire.CreateTable{Options: wire.TableOptions{PrimaryKey: []string{"x"}, Lookup: []string{"noise"}}},
			rows:   80_000, disks: 1, width: 1, least: 1, most: 1,
		},
		"partitions": {
			create: wire.CreateTable{PartitionBy: []string{"kind"}},
			rows:   160_000, disks: 1, width: 1, least: 1, most: 1,
		},
		"stripes": {rows: 80_000, disks: 6, width: 4, least: 1.99, most: 2.01},
		"overlap": {rows: 80_000, overlap: true, disks: 1, width: 1, least: 1.5, most: 2.5},
	} {
		t.Run(name, func(t *testing.T) {
			r := testnode.StartMerging(t, c.disks, 2<<20)
			c.create.Name = "t"
			c.create.Fields = []schema.Field{field("x", "int64"), field("kind", "int64"), field("noise", "int64")}
			c.create.SortBy = []string{"x"}
			kit.Must(r.Client.CreateTable(t.Context(), c.create))

			loads := int64(files)
			if c.overlap {
				loads++ // the first one overlaps nothing
			}
			for file := range loads {
				rows := ascendingRows(file*c.rows, 1, c.rows)
				if c.overlap {
					rows = ascendingRows(file, loads, c.rows)
				}
				kit.Must(r.Client.Load(t.Context(), "t", "", rows))
			}
			untilMerged(r, c.width)

			var written int64
			for _, commit := range kit.Must(r.Client.History(t.Context(), "t")) {
				written += commit.Bytes
			}
			if ratio := float64(written) / float64(r.Table().Bytes()); ratio < c.least || ratio > c.most {
				t.Errorf("each byte was written %.2f times; want %v to %v", ratio, c.least, c.most)
			}
			n := loads * c.rows
			r.Want("SELECT count(*), sum(x) FROM t", fmt.Sprintf("%d|%d", n, n*(n-1)/2))
		})
	}
}

// TestMergesRunConcurrently holds each merge back until three are running. No two of them may share an input.
func TestMergesRunConcurrently(t *testing.T) {
	t.Parallel()
	const partitions, concurrency, commits = 5, 3, 8
	r := testnode.StartMerging(t, 1, 1) // for the node's own merger, all segments are full
	r.Queries("CREATE TABLE t (x BIGINT, kind BIGINT) PARTITION BY (kind)")
	for x := range commits {
		r.Queries(fmt.Sprintf("INSERT INTO t VALUES (%d, 0), (%[1]d, 1), (%[1]d, 2), (%[1]d, 3), (%[1]d, 4)", x))
	}

	var mu sync.Mutex
	opened := map[catalog.SegmentID]bool{}
	enough := make(chan struct{})
	cfg := r.Engine.MergeConfig(r.Engine.Ingester())
	cfg.Target = merge.DefaultTarget
	cfg.Concurrency = concurrency
	cfg.Open = func(ctx context.Context, s *catalog.Segment) (*format.Reader, error) {
		mu.Lock()
		if opened[s.ID] {
			t.Errorf("segment %s is merged twice", s.ID)
		}
		opened[s.ID] = true
		if len(opened) == concurrency {
			close(enough)
		}
		mu.Unlock()

		select {
		case <-enough:
		case <-ctx.Done():
		}
		return r.Engine.Readers.OpenSegment(ctx, s)
	}
	m := merge.New(cfg)
	m.Start()
	defer m.Close()

	kit.Await(t, "a merge of each partition", func() bool { return m.Totals().Merges == partitions })
	kit.WantEqual(t, "segments", r.Table().SegmentCount(), partitions)
	r.Want("SELECT count(*), sum(x) FROM t", "40|140")
}
