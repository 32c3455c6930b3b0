package group

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testwrite"
)

// holdRequests keeps all requests in their queues until proceed is called. hasQueued is closed by the first of them.
func holdRequests(t *testing.T, g *Queue) (hasQueued <-chan struct{}, proceed func()) {
	queued := make(chan struct{})
	held, proceed := context.WithCancel(t.Context())
	signal := sync.OnceFunc(func() { close(queued) })

	cfg := g.pipelineConfig()
	cfg.Pace = func(catalog.TableID) pipeline.Pace {
		signal()
		<-held.Done()
		return pipeline.Pace{}
	}
	g.commits = pipeline.New(g.ctx, cfg)
	return queued, proceed
}

// TestAppendEndsWithItsClient: rows whose client has left are not written, and their memory is
// free at once. A retry of the same batch that still waits gets its receipt.
func TestAppendEndsWithItsClient(t *testing.T) {
	for name, retry := range map[string]bool{"gone": false, "retried": true} {
		t.Run(name, func(t *testing.T) {
			g, node := newQueue(t)
			table := node.Table("t")
			hasQueued, proceed := holdRequests(t, g)
			batch := testwrite.Numbers(table.Schema, 10)
			id := wire.BatchID{Producer: "p", Seq: 1}
			answers := make(chan error, 2)
			send := func(ctx context.Context) {
				_, _, err := g.Commit(ctx, table, &Request{Batch: batch, ID: id})
				answers <- err
			}

			ctx, leave := context.WithCancel(t.Context())
			go send(ctx)
			<-hasQueued
			r := g.pending.byID[pendingID{table.ID, id}]
			if retry {
				go send(t.Context())
				for r.callers.Load() < 2 {
					time.Sleep(time.Millisecond)
				}
			}
			leave()
			if err := <-answers; err == nil {
				t.Error("a canceled append returned without an error")
			}

			if free := g.appends.Used() == 0; free == retry {
				t.Errorf("all memory is free: %v; want %v", free, !retry)
			}
			proceed()
			want := 0
			if retry {
				want = 1
				if err := <-answers; err != nil {
					t.Errorf("the retry: %v", err)
				}
			}
			g.commits.Close()
			kit.WantEqual(t, "pending batches", len(g.pending.byID), 0)
			kit.WantEqual(t, "segments", node.Table("t").SegmentCount(), want)
		})
	}
}

// TestWriteEndsWithItsClients: a group stops to write segments when nobody waits for them.
func TestWriteEndsWithItsClients(t *testing.T) {
	g, node := newQueue(t)
	table := node.Table("t")
	gr := &group{g: g, table: table.ID}
	r := &Request{Batch: testwrite.Numbers(table.Schema, 10)}
	next := &plannedCommit{
		requests: []*Request{r},
		parts:    map[string]*buffered{"": {batches: []arrow.RecordBatch{r.Batch}}},
		write:    g.committer.Begin(),
	}
	if err := gr.writeSegments(table, next); err != errGone {
		t.Errorf("without a client: %v; want %v", err, errGone)
	}
	r.callers.Store(1)
	if err := gr.writeSegments(table, next); err != nil || len(next.segments) != 1 {
		t.Errorf("with a client: %d segments, %v; want one", len(next.segments), err)
	}
}

// TestManyPartitionsHaveTheirOwnCommit, because a group commit splits all its rows at once.
func TestManyPartitionsHaveTheirOwnCommit(t *testing.T) {
	g, node := newQueue(t)
	create := &wire.CreateTable{
		Name:        "parts",
		PartitionBy: []string{"x"},
		Fields:      []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
	}
	r, err := g.catalog.Propose(auth.AsNode(t.Context()), catalog.Command{Change: &catalog.CreateTable{
		CreateTable: *create,
	}})
	if err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	table := node.Table("parts")
	gr := &group{g: g, table: table.ID}
	var all []*Request
	for _, rows := range []int{1, 2, 4946, 3} {
		all = append(all, &Request{Batch: distinct(table.Schema, rows)})
	}
	var commits []int
	for rest := slices.Clone(all); len(rest) > 0; {
		var fresh []fitting
		fresh, rest = gr.prepare(g.catalog.View(), table, rest)
		commits = append(commits, len(fresh))
	}
	if want := []int{2, 1, 1}; !slices.Equal(commits, want) {
		t.Errorf("commits have %v appends; want %v", commits, want)
	}

	if _, err := gr.cut(table, &Request{Batch: distinct(table.Schema, 5000)}); !NeedsLoad(err) {
		t.Errorf("an append that is too large alone: %v", err)
	}
}

// distinct returns n rows with different values.
func distinct(s *schema.Schema, n int) arrow.RecordBatch {
	b := array.NewInt64Builder(memory.DefaultAllocator)
	for i := range n {
		b.Append(int64(i))
	}
	return array.NewRecordBatch(s.Arrow(), []arrow.Array{b.NewArray()}, int64(n))
}
