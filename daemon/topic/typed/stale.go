package typed

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/stream"
	"github.com/tarnlake/tarn/expr"
)

// recordKey is the Kafka key of a record, with its partition.
type recordKey struct {
	partition int32
	key       string
}

func (c *chunk) keyOf(record int32) recordKey {
	return recordKey{c.records.Column(partitionColumn).(*array.Int32).Value(int(record)), c.records.Column(keyColumn).(*array.Binary).ValueString(int(record))}
}

// rejectAfterRejected rejects the rows with placeholders that follow a rejected record of their key. That record may have changed the value,
// so the value in the table is stale. A replay applies both records in order.
func (c *chunk) rejectAfterRejected(ctx context.Context) error {
	hasPlaceholder := map[int32]bool{}
	for _, row := range slices.Concat(c.Unchanged...) {
		hasPlaceholder[c.RowRecords[row]] = true
	}
	isStale, err := c.rejectedEarlier(ctx, hasPlaceholder)
	if err != nil {
		return err
	}
	for record := range int32(c.records.NumRows()) {
		key := c.keyOf(record)
		if hasPlaceholder[record] && isStale[key] && key.key != "" {
			c.rejects[record] = "a field is a placeholder for an unchanged value, but an earlier record with this key was rejected; " +
				"fix the cause of that rejection, and run: tarn topic replay " + c.table.Name
		}
		isStale[key] = c.isRejected(record)
	}
	return nil
}

// rejectedEarlier reports for the keys of some records whether t$rejects has the key at a lower offset.
func (c *chunk) rejectedEarlier(ctx context.Context, records map[int32]bool) (map[recordKey]bool, error) {
	found := map[recordKey]bool{}
	rejects, err := c.Lake.Engine.Catalog.ViewIn(ctx).Table(c.table.Name + wire.RejectsSuffix)
	if err != nil || rejects.Commit.TotalRows == 0 {
		return found, err
	}
	last := map[recordKey]int64{}
	for record := range records {
		key := c.keyOf(record)
		last[key] = max(last[key], stream.NumberAt(c.records.Column(offsetColumn), int(record)))
	}

	for batch, err := range c.Lake.Rows(ctx, stream.Query(rejects, nil, expr.Col("partition"), expr.Col("offset"), expr.Col("key"))) {
		if err != nil {
			return nil, err
		}
		partitions := batch.Column(0).(*array.Int32)
		keys := batch.Column(2).(*array.Binary)
		for row, offset := range batch.Column(1).(*array.Int64).Int64Values() {
			if offset < last[recordKey{partitions.Value(row), keys.ValueString(row)}] {
				found[recordKey{partitions.Value(row), string(keys.Value(row))}] = true
			}
		}
	}
	return found, nil
}
