package resultset

import (
	"context"
	"errors"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
)

func numbers(values ...int64) arrow.RecordBatch {
	columns := arrow.NewSchema([]arrow.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, columns)
	b.Field(0).(*array.Int64Builder).AppendValues(values, nil)
	return b.NewRecordBatch()
}

func TestBatchesAreNotCopied(t *testing.T) {
	sent := numbers(1, 2, 3)
	run := Runner(func(ctx context.Context, _ session.Session, _ transport.Forwarded, out Sink) error {
		return Send(ctx, out, sent.Schema(), sent)
	})
	rows := kit.Must(run.Start(t.Context(), session.Session{}, transport.Forwarded{}))
	defer rows.Close()

	var first *int64
	kit.NoError(t, rows.Each(func(batch arrow.RecordBatch) error {
		first = &batch.Column(0).(*array.Int64).Int64Values()[0]
		return nil
	}))
	if first != &sent.Column(0).(*array.Int64).Int64Values()[0] {
		t.Error("the reader has a copy of the batch")
	}
}

func TestErrorFollowsTheRows(t *testing.T) {
	broken := errors.New("broken")
	run := Runner(func(ctx context.Context, _ session.Session, _ transport.Forwarded, out Sink) error {
		return errors.Join(Send(ctx, out, numbers().Schema(), numbers(1, 2)), broken)
	})

	count := int64(0)
	_, err := Collect(t.Context(), session.Session{}, run, transport.Forwarded{}, func(batch arrow.RecordBatch) error {
		count += batch.NumRows()
		return nil
	})
	if count != 2 || !errors.Is(err, broken) {
		t.Errorf("got %d rows and %v; want 2 rows and the query's error", count, err)
	}
}

// TestEvictedQueryEnds checks that a query frees its memory although its reader takes nothing.
func TestEvictedQueryEnds(t *testing.T) {
	ended := make(chan error, 1)
	run := Runner(func(ctx context.Context, _ session.Session, _ transport.Forwarded, out Sink) error {
		ctx, evict := context.WithCancelCause(ctx)
		defer evict(nil)
		if err := out.Begin(ctx, 1, numbers().Schema()); err != nil {
			return err
		}
		evict(fault.Errorf(fault.LimitExceeded, "others need the memory"))
		ended <- out.Write(scan.Part{Batch: numbers(1)})
		return nil
	})
	defer kit.Must(run.Start(t.Context(), session.Session{}, transport.Forwarded{})).Close()

	if err := <-ended; !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("got %v; want the reason", err)
	}
}
