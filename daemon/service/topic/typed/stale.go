package typed

import (
	"context"
	"encoding/hex"
	"iter"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// rejectAfterRejected rejects the rows with placeholders that follow a rejected record of their key. That record may
// have changed the value, so the value in the table is stale. A replay applies both records in order.
func (c *chunk) rejectAfterRejected(ctx context.Context) error {
	rejects, err := c.Lake.Engine.Catalog.ViewIn(ctx).Table(c.table.Name + naming.RejectsSuffix)
	if err != nil {
		return err
	}
	rows := slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.Unchanged...))))
	first, err := c.firstRejected(ctx, rejects, rows)
	if err != nil {
		return err
	}
	changes, err := c.keyChanges(ctx, rejects)
	if err != nil {
		return err
	}

	for _, row := range rows {
		switch record := c.RowRecords[row]; {
		case changes.isStale(row):
			c.rejects[record] = "a field is a placeholder for an unchanged value, " +
				"but a record with the previous key was rejected; " +
				"set REPLICA IDENTITY FULL on the source table"
		case first.precedes(c.keyOf(record), c.offsetOf(record)):
			c.rejects[record] = "a field is a placeholder for an unchanged value, " +
				"but an earlier record with this key was rejected; " +
				"fix the cause of that rejection, and run: tarn topic replay " + fault.ShellWord(c.table.Name)
		default:
			continue
		}
		first.note(c.keyOf(c.RowRecords[row]), c.offsetOf(c.RowRecords[row]))
		changes.reject(row)
	}
	return nil
}

// keyChanges finds the rows whose previous primary key has a rejected record. It compares decoded keys, because that
// record may be in another partition, and the delete event with its Kafka key in another commit. The zero value has no
// key changes.
type keyChanges struct {
	previous map[int32]schema.RowHash // by row
	current  []schema.RowHash
	rejected map[schema.RowHash]bool
}

func (k keyChanges) isStale(row int32) bool {
	key, isChanged := k.previous[row]
	return isChanged && k.rejected[key]
}

func (k keyChanges) reject(row int32) {
	if k.rejected != nil {
		k.rejected[k.current[row]] = true
	}
}

// keyChanges reads all keys of t$rejects, but only if a row with placeholders has a new primary key.
func (c *chunk) keyChanges(ctx context.Context, rejects *catalog.Snapshot) (k keyChanges, _ error) {
	if c.OldKeys == nil {
		return k, nil
	}
	k = keyChanges{
		previous: map[int32]schema.RowHash{},
		current:  schema.HashRows(keyColumns(c.table, c.Rows)),
		rejected: map[schema.RowHash]bool{},
	}
	for i, key := range schema.HashRows(c.OldKeys.Columns()) {
		k.previous[c.OldKeyRows[i]] = key
	}

	add := func(keys arrow.Array, rows iter.Seq[int32]) {
		var tombstones []decode.Record
		for row := range rows {
			tombstones = append(tombstones, decode.Record{Key: bytesAt(keys.(*array.Binary), int(row))})
		}
		if deletes := c.decoder.Decode(tombstones).Deletes; deletes != nil {
			for _, key := range schema.HashRows(deletes.Columns()) {
				k.rejected[key] = true
			}
		}
	}
	add(c.records.Column(keyColumn), maps.Keys(c.rejects))
	for batch, err := range c.Lake.Rows(ctx, stream.Query(rejects, nil, expr.Col("key"))) {
		if err != nil {
			return k, err
		}
		add(batch.Column(0), slices.Values(firstNumbers(int(batch.NumRows()))))
	}
	return k, nil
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

// firstRejected returns the rejected records of the chunk, and those in t$rejects that have the Kafka keys of some
// rows.
func (c *chunk) firstRejected(ctx context.Context, rejects *catalog.Snapshot, rows []int32) (firstOffsets, error) {
	first := firstOffsets{}
	for record := range c.rejects {
		first.note(c.keyOf(record), c.offsetOf(record))
	}
	if rejects.Commit.TotalRows == 0 {
		return first, nil
	}
	for some := range slices.Chunk(rows, keysPerQuery) {
		in := []*expr.Expr{expr.Col("key")}
		for _, row := range some {
			in = append(in, expr.Lit(expr.Bytes, hex.EncodeToString([]byte(c.keyOf(c.RowRecords[row])))))
		}
		for batch, err := range c.Lake.Rows(
			ctx, stream.Query(rejects, expr.New(expr.In, in...), expr.Col("key"), expr.Col("offset")),
		) {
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
