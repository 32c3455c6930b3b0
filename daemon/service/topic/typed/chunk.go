package typed

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"github.com/tarnlake/tarn/daemon/write/constraint"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

var mem = memory.DefaultAllocator

// chunk is a batch of records with their decoded changes.
type chunk struct {
	*Writer
	decode.Changes
	table    *catalog.Snapshot
	records  arrow.RecordBatch
	rejects  map[int32]string // reasons, by record
	failures int              // of writes
}

func (c *chunk) apply(ctx context.Context) error {
	for _, r := range c.Rejects {
		c.rejects[r.Record] = r.Reason
	}
	for _, record := range c.Truncates {
		if c.table.Options.Topic.Partitions > 1 {
			c.rejects[record] = "a truncate event needs a topic with one partition, " +
				"because the order of several partitions is undefined"
		}
	}
	for _, step := range []func(context.Context) error{
		c.fillDefaults, c.fillUnchanged, c.checkConstraints, c.checkSequence, c.writeAll, c.writeRejects,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (c *chunk) isRejected(record int32) bool {
	_, is := c.rejects[record]
	return is
}

// checkConstraints rejects the rows that violate a CHECK constraint. If a condition fails, write finds the row.
func (c *chunk) checkConstraints(ctx context.Context) error {
	checks, err := constraint.Bind(ctx, c.table.Name, c.table.Schema, c.table.Options.Checks)
	if err == nil && c.Rows != nil {
		_ = checks.Violations(c.Rows.Columns(), func(row int, reason string) error {
			c.rejects[c.RowRecords[row]] = "the row " + reason
			return nil
		})
	}
	return err
}

// checkSequence rejects the rows without a sequence value, which an upsert requires.
func (c *chunk) checkSequence(context.Context) error {
	name := c.table.Options.SequenceBy
	if name == "" || c.Rows == nil {
		return nil
	}
	values := c.Rows.Column(c.table.Schema.Index(name))
	for row, record := range c.RowRecords {
		if values.IsNull(row) && !c.isRejected(record) {
			c.rejects[record] = fmt.Sprintf("the sequence column %q is missing or null", name)
		}
	}
	return nil
}

// isCausedByRecords reports whether a write would fail again with the same records, but may succeed with other records.
func isCausedByRecords(err error) bool {
	return err != nil && slices.Contains([]fault.Code{
		fault.InvalidArgument, fault.Unsupported, fault.SchemaMismatch, fault.NotNullViolation, fault.CheckViolation,
		fault.BadInput, fault.KeyExists, fault.Held, fault.Archived, fault.LimitExceeded,
	}, fault.FromError(err).Code)
}

func (c *chunk) writeAll(ctx context.Context) error {
	return c.isolate(ctx, 0, int32(c.records.NumRows()))
}

// maxFailures limits the search for the records that make a write fail. Beyond it, the neighbours of such a record are
// rejected with it, so that a legal hold on a busy table does not stall its topic.
const maxFailures = 64

// isolate writes the records from first to end-1. If the table refuses them, it writes each half separately.
func (c *chunk) isolate(ctx context.Context, first, end int32) error {
	err := c.Lake.Atomically(ctx, func(ctx context.Context, _ *catalog.State) error { return c.write(ctx, first, end) })
	if !isCausedByRecords(err) {
		return err
	}
	c.failures++
	if end-first > 1 && c.failures <= maxFailures {
		middle := first + (end-first)/2
		if err := c.isolate(ctx, first, middle); err != nil {
			return err
		}
		return c.isolate(ctx, middle, end)
	}

	reason := err.Error()
	if end-first > 1 { // the error may quote another record, whose purge would not erase this one
		reason = "this record or another record of the same commit was refused: " + fault.Redact(err)
	}
	for record := first; record < end; record++ {
		if !c.isRejected(record) {
			c.rejects[record] = reason
		}
	}
	return nil
}

// write applies the records from first to end-1. The last change of each key wins.
func (c *chunk) write(ctx context.Context, first, end int32) error {
	if truncates := c.accepted(c.Truncates, first, end); len(truncates) > 0 {
		first = c.Truncates[truncates[len(truncates)-1]]
		if err := c.truncate(ctx); err != nil {
			return err
		}
	}
	for first < end {
		next := c.endOfRun(first, end)
		if err := c.writeRun(ctx, first, next); err != nil {
			return err
		}
		first = next
	}
	return nil
}

// endOfRun returns the end of the records from first on whose deletes may follow all their rows. With a sequence
// column, a row after a delete of its key does not cancel the delete, because the row may be older.
func (c *chunk) endOfRun(first, end int32) int32 {
	if c.table.Options.SequenceBy == "" {
		return end
	}
	deletes := c.accepted(c.DeleteRecords, first, end)
	final := c.withoutLaterRows(slices.Clone(deletes), c.accepted(c.RowRecords, first, end))
	for i, d := range deletes {
		if i >= len(final) || final[i] != d {
			return c.DeleteRecords[d] + 1
		}
	}
	return end
}

func (c *chunk) writeRun(ctx context.Context, first, end int32) error {
	mode := wire.ModeAppend
	if len(c.table.Options.PrimaryKey) > 0 {
		mode = wire.ModeUpsert
	}
	rows := c.accepted(c.RowRecords, first, end)
	if err := c.change(ctx, c.table.Name, mode, c.Rows, rows); err != nil {
		return err
	}
	return c.delete(ctx, c.withoutLaterRows(c.accepted(c.DeleteRecords, first, end), rows))
}

// accepted returns the indexes in records of those from first to end-1 that are not rejected.
func (c *chunk) accepted(records []int32, first, end int32) (indexes []int32) {
	from, _ := slices.BinarySearch(records, first)
	to, _ := slices.BinarySearch(records, end)
	indexes = make([]int32, 0, to-from)
	for i := from; i < to; i++ {
		if len(c.rejects) == 0 || !c.isRejected(records[i]) {
			indexes = append(indexes, int32(i))
		}
	}
	return indexes
}

// withoutLaterRows returns the deletes whose key has no later row.
func (c *chunk) withoutLaterRows(deletes, rows []int32) []int32 {
	if len(deletes) == 0 || len(rows) == 0 {
		return deletes
	}
	last := map[schema.RowHash]int32{}
	keys := schema.HashRows(keyColumns(c.table, c.Rows))
	for _, row := range rows {
		last[keys[row]] = c.RowRecords[row]
	}
	keys = schema.HashRows(c.Deletes.Columns())
	return slices.DeleteFunc(deletes, func(d int32) bool { return last[keys[d]] > c.DeleteRecords[d] })
}

// keyColumns returns the primary key of rows, which have a column for each of its names.
func keyColumns(t *catalog.Snapshot, rows arrow.RecordBatch) (columns []arrow.Array) {
	for _, name := range t.Options.PrimaryKey {
		columns = append(columns, rows.Column(rows.Schema().FieldIndices(name)[0]))
	}
	return columns
}

// change writes some rows of a batch in a mode.
func (c *chunk) change(ctx context.Context, table, mode string, batch arrow.RecordBatch, rows []int32) (err error) {
	if len(rows) == 0 {
		return nil
	}
	batch, err = Take(batch, rows)
	if err == nil {
		_, err = c.Lake.Engine.Ingester().Change(ctx, transport.Put{Table: table, Mode: mode}, batch, wire.Sent{})
	}
	return err
}

// Take returns some rows of a batch, which are in ascending order and distinct.
func Take(batch arrow.RecordBatch, rows []int32) (_ arrow.RecordBatch, err error) {
	if len(rows) == int(batch.NumRows()) {
		return batch, nil
	}
	columns, err := schema.TakeColumns(batch.Columns(), rows)
	if err != nil {
		return nil, err
	}
	return array.NewRecordBatch(batch.Schema(), columns, int64(len(rows))), nil
}

func (c *chunk) truncate(ctx context.Context) error {
	load, _, err := c.Lake.Engine.Ingester().NewStatement(ctx, c.table.Name, wire.Sent{}, access.Changing(wire.Delete))
	if err != nil {
		return err
	}
	defer load.Abort()
	load.Overwrite(false)
	_, err = load.Commit()
	return err
}

func (c *chunk) writeRejects(ctx context.Context) error {
	if len(c.rejects) == 0 {
		return nil
	}
	records := slices.Sorted(maps.Keys(c.rejects))
	columns, err := schema.TakeColumns(c.records.Columns()[:recordColumns], records)
	if err != nil {
		return err
	}

	all := (&schema.Schema{Fields: naming.RejectFields()}).Arrow()
	own := array.NewRecordBuilder(mem, arrow.NewSchema(all.Fields()[recordColumns:], nil))
	now := arrow.Timestamp(c.Lake.Engine.Catalog.Now().UnixMicro())
	for _, record := range records {
		own.Field(0).(*array.StringBuilder).Append(fmt.Sprintf("%.1000s", string([]rune(c.rejects[record]))))
		own.Field(1).(*array.TimestampBuilder).Append(now)
	}
	rejects := array.NewRecordBatch(all, append(columns, own.NewRecordBatch().Columns()...), int64(len(records)))
	_, err = c.Lake.Engine.Ingester().Change(
		ctx, transport.Put{Table: c.table.Name + naming.RejectsSuffix, Mode: wire.ModeAppend}, rejects, wire.Sent{},
	)
	return err
}
