package typed

import (
	"context"
	"encoding/hex"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/stream"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/schema"
)

// rejectAfterRejected rejects the rows with placeholders that follow a rejected record of their key. That record may have changed the value,
// so the value in the table is stale. A replay applies both records in order.
func (c *chunk) rejectAfterRejected(ctx context.Context) error {
	origins := c.origins()
	rejects, err := c.Lake.Engine.Catalog.ViewIn(ctx).Table(c.table.Name + wire.RejectsSuffix)
	if err != nil {
		return err
	}
	first, err := c.firstRejected(ctx, rejects, slices.DeleteFunc(slices.Collect(maps.Values(origins)), func(r int32) bool { return r == missing }))
	if err != nil {
		return err
	}
	for record := range c.rejects {
		first.note(c.keyOf(record), c.offsetOf(record))
	}

	for _, record := range slices.Sorted(maps.Keys(origins)) {
		const fix = "; fix the cause of that rejection, and run: tarn topic replay "
		switch origin := origins[record]; {
		case origin == missing && rejects.Commit.TotalRows+int64(len(c.rejects)) > 0:
			c.rejects[record] = "a field is a placeholder for an unchanged value, but a record that may have the previous key was rejected" + fix + c.table.Name
		case origin != missing && first.precedes(c.keyOf(origin), c.offsetOf(origin)):
			c.rejects[record] = "a field is a placeholder for an unchanged value, but an earlier record with this key was rejected" + fix + c.table.Name
		default:
			continue
		}
		first.note(c.keyOf(record), c.offsetOf(record))
	}
	return nil
}

// origins maps each record with placeholders to the record that has its row's previous Kafka key: itself or, after a change of the key, the
// delete of the old key. That delete is missing if it belongs to another commit.
func (c *chunk) origins() map[int32]int32 {
	origins := map[int32]int32{}
	for _, row := range slices.Concat(c.Unchanged...) {
		origins[c.RowRecords[row]] = c.RowRecords[row]
	}
	if c.OldKeys == nil {
		return origins
	}
	deletes := map[schema.RowHash]int32{}
	if c.Deletes != nil {
		for i, key := range schema.HashRows(c.Deletes.Columns()) {
			deletes[key] = c.DeleteRecords[i]
		}
	}
	for i, key := range schema.HashRows(c.OldKeys.Columns()) {
		record, ok := deletes[key]
		if !ok {
			record = missing
		}
		origins[c.RowRecords[c.OldKeyRows[i]]] = record
	}
	return origins
}

func (c *chunk) keyOf(record int32) string {
	return string(c.records.Column(keyColumn).(*array.Binary).Value(int(record)))
}

func (c *chunk) offsetOf(record int32) int64 {
	return stream.NumberAt(c.records.Column(offsetColumn), int(record))
}

// firstOffsets has the lowest offset for each Kafka key. All records of a key are in one partition.
type firstOffsets map[string]int64

func (f firstOffsets) note(key string, offset int64) {
	if earlier, ok := f[key]; key != "" && (!ok || offset < earlier) {
		f[key] = offset
	}
}

func (f firstOffsets) precedes(key string, offset int64) bool {
	first, ok := f[key]
	return ok && first < offset
}

// firstRejected looks up the keys of some records in t$rejects.
func (c *chunk) firstRejected(ctx context.Context, rejects *catalog.Snapshot, records []int32) (firstOffsets, error) {
	first := firstOffsets{}
	if rejects.Commit.TotalRows == 0 {
		return first, nil
	}
	for some := range slices.Chunk(records, keysPerQuery) {
		in := []*expr.Expr{expr.Col("key")}
		for _, record := range some {
			in = append(in, expr.Lit(expr.Bytes, hex.EncodeToString([]byte(c.keyOf(record)))))
		}
		for batch, err := range c.Lake.Rows(ctx, stream.Query(rejects, expr.New(expr.In, in...), expr.Col("key"), expr.Col("offset"))) {
			if err != nil {
				return nil, err
			}
			for row, offset := range batch.Column(1).(*array.Int64).Int64Values() {
				first.note(string(batch.Column(0).(*array.Binary).Value(row)), offset)
			}
		}
	}
	return first, nil
}

const keysPerQuery = 1000
