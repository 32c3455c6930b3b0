package loads

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/transport"
)

// Append adds records to the history, which must exist, in the transaction of ctx. The history's primary key rejects
// the second of two transactions that record the same URL.
func (h *History) Append(ctx context.Context, records []Record) error {
	batch, err := h.batchOf(ctx, records)
	if err != nil {
		return err
	}
	return h.write(ctx, batch)
}

func (h *History) write(ctx context.Context, batch arrow.RecordBatch) error {
	put := transport.Put{Table: h.files.Name, Mode: wire.ModeAppend}
	_, err := h.s.Engine.Ingester().Change(access.Trusted(ctx), put, batch, wire.Sent{})
	return err
}

// batchOf returns the rows for new records. It gives each its number, the time, the key and the caller.
func (h *History) batchOf(ctx context.Context, records []Record) (arrow.RecordBatch, error) {
	numbers, err := h.lastNumbers(ctx, urlsOf(records))
	if err != nil {
		return nil, err
	}

	now := h.s.Engine.Catalog.Now()
	stamped := make([]Record, len(records))
	for i, r := range records {
		numbers[r.URL]++
		r.Number = numbers[r.URL]
		r.Time = now
		r.Key = h.key
		r.By = h.by
		r.isPrivate = h.isPrivate
		stamped[i] = r
	}
	return h.encode(stamped), nil
}

func (h *History) encode(records []Record) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, h.files.Schema.Arrow())
	for _, r := range records {
		for i, f := range h.files.Schema.Fields {
			value := reflect.ValueOf(r.field(f.Name)).Elem()
			if f.Nullable && value.IsZero() {
				b.Field(i).AppendNull()
			} else {
				appendValue(b.Field(i), value.Interface())
			}
		}
	}
	return b.NewRecordBatch()
}

func urlsOf(records []Record) []string {
	urls := make([]string, len(records))
	for i, r := range records {
		urls[i] = r.URL
	}
	return urls
}

// lastNumbers returns the highest number of each URL, also among the records that the caller does not see.
func (h *History) lastNumbers(ctx context.Context, urls []string) (map[string]int64, error) {
	numbers := map[string]int64{}
	url := expr.Col("url")
	for some := range slices.Chunk(urls, maxListed) {
		q := stream.Query(h.files, isIn("url", some, expr.Str), url, expr.New(expr.Max, expr.Col("load_number")))
		q.GroupBy = []*expr.Expr{url}
		for batch, err := range h.s.Rows(access.Trusted(ctx), q) {
			if err != nil {
				return nil, err
			}
			for row := range int(batch.NumRows()) {
				numbers[strings.Clone(batch.Column(0).ValueStr(row))] = stream.NumberAt(batch.Column(1), row)
			}
		}
	}
	return numbers, nil
}

func appendValue(b array.Builder, value any) {
	switch value := value.(type) {
	case string:
		b.(*array.StringBuilder).Append(strings.ToValidUTF8(value, "\uFFFD"))
	case int64:
		b.(*array.Int64Builder).Append(value)
	case bool:
		b.(*array.BooleanBuilder).Append(value)
	case time.Time:
		b.(*array.TimestampBuilder).Append(arrow.Timestamp(value.UnixMicro()))
	case []source.Reject:
		list := b.(*array.ListBuilder)
		list.Append(true)
		rejects := list.ValueBuilder().(*array.StructBuilder)
		for _, r := range value {
			rejects.Append(true)
			for i, field := range []any{r.Line, r.Column, r.Reason} {
				appendValue(rejects.FieldBuilder(i), field)
			}
		}
	}
}
