package tables

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// appendLatency times one writer's acknowledged appends of 100 rows, alternating with a plain fsync on the same disk as
// the baseline.
func appendLatency(ctx context.Context, b *harness.Bench) error {
	n, err := startLog(ctx, b, filepath.Join(b.Dir, "lake"))
	if err != nil {
		return err
	}
	defer n.Close()

	var appends, fsyncs harness.Timings
	batch := hundredRows()
	for range harness.Size(b, 10, 300) {
		if err := fsyncs.Add(func() error { return oneFsync(b.Dir) }); err != nil {
			return err
		}
		err := appends.Add(func() error {
			_, err := n.Client.Append(ctx, "log", batch)
			return err
		})
		if err != nil {
			return err
		}
	}
	b.Note("The flush interval is %s", flushInterval)
	for name, times := range map[string]harness.Timings{result.Tarn: appends, "one fsync": fsyncs} {
		b.Record("median", "ms", name, kit.Median(times))
		b.Record("p99", "ms", name, kit.Percentile(times, 0.99))
	}
	return nil
}

const flushInterval = 5 * time.Millisecond

// startLog starts a node in a new data directory, and creates the empty table "log" for the append benchmark.
func startLog(ctx context.Context, b *harness.Bench, lake string) (*engine.Node, error) {
	n, err := b.StartNode(ctx, lake)
	if err != nil {
		return nil, err
	}
	_, err = n.Client.CreateTable(ctx, wire.CreateTable{
		Name:    "log",
		Fields:  []schema.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64, Nullable: true}},
		Options: wire.TableOptions{FlushInterval: flushInterval},
	})
	if err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

func oneFsync(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, "fsync"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(make([]byte, 4096)); err != nil {
		return err
	}
	return f.Sync()
}

func hundredRows() arrow.RecordBatch {
	b := array.NewRecordBuilder(
		memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64}}, nil),
	)
	for i := range int64(100) {
		b.Field(0).(*array.Int64Builder).Append(i)
	}
	return b.NewRecordBatch()
}
