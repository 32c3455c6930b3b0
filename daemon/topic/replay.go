package topic

import (
	"context"
	"math"

	"github.com/RoaringBitmap/roaring/v2/roaring64"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/stream"
	"github.com/tarnlake/tarn/daemon/topic/typed"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// Replay handles wire.ActionReplay. It applies the rejected records in several commits, each of which also removes its records from
// t$rejects. A record that fails again gets its new reason.
func (s *Service) Replay(ctx context.Context, req wire.Replay) (total wire.Replayed, _ error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return total, err
	}
	table, err := access.Resolve(ctx, view, req.Topic, expr.At{}, access.Write)
	switch {
	case err != nil:
		return total, err
	case !table.Options.IsTypedTopic():
		return total, fault.Errorf(fault.InvalidArgument, "table %q is not a typed topic, so it has no rejected records", req.Topic)
	case replica.TransactionOf(ctx) != nil:
		return total, fault.Errorf(fault.Unsupported, "records cannot be replayed in a transaction")
	}
	t, err := of(view, table)
	if err != nil {
		return total, err
	}

	ctx = access.Trusted(ctx)
	rows, err := s.Numbers(ctx, byPartition(t.Rejects(), nil, expr.New(expr.Min, offsetColumn), expr.New(expr.Max, offsetColumn)))
	for _, row := range rows {
		r := &replay{Service: s, partition: int32(row[0]), next: row[1], end: row[2] + 1, total: &total}
		for r.next < r.end && err == nil {
			err = r.step(ctx, table.ID)
		}
	}
	return total, err
}

// Rejects returns the table with a typed topic's rejected records, or nil for another topic.
func (t *Topic) Rejects() (rejects *catalog.Snapshot) {
	if t.IsTyped() {
		rejects, _ = t.view.Table(t.Source.Name + wire.RejectsSuffix)
	}
	return rejects
}

// Rejected counts a topic's rejected records by partition.
func (s *Service) Rejected(ctx context.Context, t *Topic) (map[int32]int64, error) {
	if t.Rejects() == nil || t.Rejects().Commit.TotalRows == 0 {
		return nil, nil
	}
	counts := map[int32]int64{}
	rows, err := s.Numbers(ctx, byPartition(t.Rejects(), nil, expr.New(expr.Count, offsetColumn)))
	for _, row := range rows {
		counts[int32(row[0])] = row[1]
	}
	return counts, err
}

// replay replays the rejected records of a partition.
type replay struct {
	*Service
	partition int32
	next, end int64
	total     *wire.Replayed
}

func (r *replay) step(ctx context.Context, table catalog.TableID) error {
	if err := r.CheckSpace(); err != nil {
		return err
	}
	c := r.lockConverter(table)
	defer c.Unlock()
	var counts wire.Replayed
	next := r.next
	err := c.Atomically(ctx, func(ctx context.Context, view *catalog.State, table *catalog.Snapshot) error {
		t, err := of(view, table)
		if err != nil {
			return err
		}
		var records arrow.RecordBatch
		counts = wire.Replayed{}
		records, next, err = r.readRecords(ctx, t.Rejects(), r.partition, r.next, r.end)
		if err != nil || records == nil {
			return err
		}
		counts, err = r.apply(ctx, c, t, records, next)
		return err
	})
	if err == nil {
		r.next = next
		r.total.Applied += counts.Applied
		r.total.Superseded += counts.Superseded
		r.total.Rejected += counts.Rejected
	}
	return err
}

// apply replays the records before next. A record stays rejected if the log no longer shows whether a later record has replaced it.
func (r *replay) apply(ctx context.Context, c *converter, t *Topic, records arrow.RecordBatch, next int64) (counts wire.Replayed, err error) {
	superseded := make([]bool, records.NumRows())
	first := r.next
	if typed.DependsOnOrder(t.Source) {
		first = max(first, t.Start(r.partition)-1)
		superseded, err = r.superseded(ctx, c, t, records)
	}
	if err == nil {
		err = r.Delete(ctx, t.Rejects(), between(r.partition, first, next), nil, nil)
	}
	if err != nil {
		return counts, err
	}

	var rows []int32
	for row, offset := range records.Column(1).(*array.Int64).Int64Values() {
		switch {
		case offset < first:
			counts.Rejected++
		case superseded[row]:
			counts.Superseded++
		default:
			rows = append(rows, int32(row))
		}
	}
	records, err = typed.Take(records, rows)
	if err != nil {
		return counts, err
	}
	rejected, err := c.Apply(ctx, t.view, t.Source, records)
	counts.Rejected += int64(rejected)
	counts.Applied = int64(len(rows) - rejected)
	return counts, err
}

func (r *replay) superseded(ctx context.Context, c *converter, t *Topic, records arrow.RecordBatch) ([]bool, error) {
	rejected := roaring64.New()
	for batch, err := range r.Rows(ctx, stream.Query(t.Rejects(), between(r.partition, r.next, math.MaxInt64), offsetColumn)) {
		if err != nil {
			return nil, err
		}
		for _, offset := range batch.Column(0).(*array.Int64).Int64Values() {
			rejected.Add(uint64(offset))
		}
	}
	later := r.Rows(ctx, stream.Query(t.Table, between(r.partition, r.next, t.applied(r.partition)), recordColumns...))
	return c.Superseded(t.view, t.Source, records, later, func(offset int64) bool { return !rejected.Contains(uint64(offset)) })
}

// concatenate joins batches with the same columns, and returns nil for no batches.
func concatenate(parts []arrow.RecordBatch) (_ arrow.RecordBatch, err error) {
	if len(parts) == 0 {
		return nil, nil
	}
	columns := make([]arrow.Array, parts[0].NumCols())
	for i := range columns {
		var all []arrow.Array
		for _, part := range parts {
			all = append(all, part.Column(i))
		}
		columns[i], err = array.Concatenate(all, memory.DefaultAllocator)
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(parts[0].Schema(), columns, int64(columns[0].Len())), nil
}
