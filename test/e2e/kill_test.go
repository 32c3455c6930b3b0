package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestKill appends from several writers while the node is killed again and
// again. A row is acknowledged when Append returns without an error; rows of
// the one append that the kill cut off may be there or not, but all of its
// batch or none, and never twice.
func TestKill(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	n.Tarn("table", "create", "log", "--schema", "batch int64, line int64", "--partition-by", "bucket(2, line)",
		"--flush-interval", "5ms")
	var ledger ledger
	rng := rand.New(rand.NewPCG(7, 7))
	rounds := envInt(t, "TARN_KILL_ROUNDS", kit.Size(6, 200))
	for range rounds {
		before := ledger.ackedCount()
		ctx, cancel := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		for range 4 {
			writers.Go(func() { ledger.write(ctx, t, n.Addr) })
		}
		kit.Await(t, "an acknowledged append", func() bool { return ledger.ackedCount() > before })
		time.Sleep(time.Duration(rng.IntN(120)) * time.Millisecond) // chooses the moment, waits for nothing
		n.Kill()
		cancel()
		writers.Wait()
		n.Start()
	}
	ledger.check(t, n)
	n.Tarn("segment", "verify", "log")
	t.Logf("%d batches acknowledged, %d of unknown outcome", len(ledger.acked), len(ledger.unknown))
}

// ledger is what the writers know of their batches.
type ledger struct {
	mu      sync.Mutex
	next    int64
	acked   []int64
	unknown []int64
}

func (l *ledger) ackedCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

const rowsPerBatch = 7

func (l *ledger) write(ctx context.Context, t *testing.T, addr string) {
	c, err := rpc.Dial(ctx, addr)
	if err != nil {
		return // killed before this writer began
	}
	defer c.Close()
	for ctx.Err() == nil {
		l.mu.Lock()
		l.next++
		id := l.next
		l.mu.Unlock()
		_, err := c.Append(ctx, "log", logBatch(id))
		l.mu.Lock()
		if err == nil {
			l.acked = append(l.acked, id)
		} else {
			l.unknown = append(l.unknown, id)
		}
		l.mu.Unlock()
	}
}

func logBatch(id int64) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{
		{Name: "batch", Type: arrow.PrimitiveTypes.Int64}, {Name: "line", Type: arrow.PrimitiveTypes.Int64}}, nil))
	for part := range int64(rowsPerBatch) {
		b.Field(0).(*array.Int64Builder).Append(id)
		b.Field(1).(*array.Int64Builder).Append(part)
	}
	return b.NewRecordBatch()
}

func (l *ledger) check(t *testing.T, n *testproc.Node) {
	t.Helper()
	found := map[int64]bool{}
	for line := range strings.Lines(
		n.Query("SELECT batch, count(*), count(distinct line) FROM log GROUP BY batch") + "\n",
	) {
		var id, rows, distinct int64
		if _, err := fmt.Sscanf(line, "%d,%d,%d", &id, &rows, &distinct); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if rows != rowsPerBatch || distinct != rowsPerBatch {
			t.Errorf("batch %d: %d rows, %d distinct; want %d of each", id, rows, distinct, rowsPerBatch)
		}
		if !slices.Contains(l.acked, id) && !slices.Contains(l.unknown, id) {
			t.Errorf("batch %d was never sent", id)
		}
		found[id] = true
	}
	for _, id := range l.acked {
		if !found[id] {
			t.Errorf("batch %d was acknowledged and is missing", id)
		}
	}
}
