package typed

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/sql/statement"
	"github.com/tarnlake/tarn/internal/schema"
)

// fillDefaults gives the cells of absent fields the defaults of their columns.
func (c *chunk) fillDefaults(ctx context.Context) error {
	for column, rows := range c.Absent {
		if len(rows) == 0 {
			continue
		}
		defaults, err := c.Lake.Engine.Ingester().Sequences(ctx).Defaults(
			mem, c.table.Schema.Fields[column], len(rows), c.Lake.Engine.Catalog.Now().UTC(),
		)
		if err != nil && c.table.Schema.Fields[column].HasSequence() { // the records are not at fault
			return err
		}
		if err != nil {
			c.rejectRows(rows, err.Error())
			continue
		}
		sources := c.identity()
		for i, row := range rows {
			sources[row] = int32(len(sources) + i)
		}
		if err := c.rebuild(column, defaults, sources); err != nil {
			return err
		}
	}
	return nil
}

func (c *chunk) rejectRows(rows []int32, reason string) {
	for _, row := range rows {
		c.rejects[c.RowRecords[row]] = reason
	}
}

// identity returns the numbers of all rows.
func (c *chunk) identity() []int32 { return firstNumbers(len(c.RowRecords)) }

// firstNumbers returns 0 to n-1.
func firstNumbers(n int) []int32 {
	all := make([]int32, n)
	for i := range all {
		all[i] = int32(i)
	}
	return all
}

// rebuild replaces a column of Rows. sources has for each row an index into the old column followed by more, which may
// be nil.
func (c *chunk) rebuild(column int, more arrow.Array, sources []int32) (err error) {
	columns := slices.Clone(c.Rows.Columns())
	columns[column], err = schema.TakeEither(mem, columns[column], more, sources)
	if err == nil {
		c.Rows = array.NewRecordBatch(c.Rows.Schema(), columns, c.Rows.NumRows())
	}
	return err
}

// missing is the predecessor of a row whose key is neither in the table nor in an earlier record.
const missing = -1

// fillUnchanged replaces Debezium's placeholders by the values that the key had before, in an earlier record or else in
// the table.
func (c *chunk) fillUnchanged(ctx context.Context) error {
	if c.Unchanged == nil {
		return nil
	}
	if err := c.rejectAfterRejected(ctx); err != nil {
		return err
	}
	predecessors, stored, err := c.predecessors(ctx)
	if err != nil {
		return err
	}

	for column, rows := range c.Unchanged {
		if len(rows) == 0 {
			continue
		}
		sources := c.identity()
		for _, row := range rows {
			sources[row] = predecessors[row]
			if before := sources[row]; before != missing && int(before) < len(sources) {
				sources[row] = sources[before]
			}
			if sources[row] == missing {
				c.rejects[c.RowRecords[row]] = fmt.Sprintf("field %q is a placeholder for an unchanged value, "+
					"but the table has no previous row; "+
					"set REPLICA IDENTITY FULL on the source table", c.table.Schema.Fields[column].Name)
			}
		}
		var more arrow.Array
		if stored != nil {
			more = stored.Column(column)
		}
		if err := c.rebuild(column, more, sources); err != nil {
			return err
		}
	}
	return nil
}

// predecessors returns for each row with placeholders the previous version of the row: an index into Rows followed by
// stored, or missing. stored has rows of the table, or is nil.
func (c *chunk) predecessors(ctx context.Context) (_ map[int32]int32, stored arrow.RecordBatch, _ error) {
	found := map[int32]int32{}
	for _, row := range slices.Concat(c.Unchanged...) {
		found[row] = missing
	}
	if len(c.table.Options.PrimaryKey) == 0 {
		return found, nil, nil
	}
	before, err := c.previousKeys()
	if err != nil {
		return nil, nil, err
	}

	last := map[schema.RowHash]int32{}
	previous := schema.HashRows(before)
	var unknown []int32
	for row, key := range schema.HashRows(keyColumns(c.table, c.Rows)) {
		earlier, isInChunk := last[previous[row]]
		if _, isNeeded := found[int32(row)]; isNeeded && isInChunk {
			found[int32(row)] = earlier
		} else if isNeeded {
			unknown = append(unknown, int32(row))
		}
		last[key] = int32(row)
	}

	stored, indexes, err := c.lookUp(ctx, before, unknown)
	for row, i := range indexes {
		found[row] = int32(len(c.RowRecords)) + i
	}
	return found, stored, err
}

// previousKeys returns the primary key that each row had before its record.
func (c *chunk) previousKeys() ([]arrow.Array, error) {
	keys := keyColumns(c.table, c.Rows)
	if c.OldKeys == nil {
		return keys, nil
	}
	sources := c.identity()
	for i, row := range c.OldKeyRows {
		sources[row] = int32(len(sources) + i)
	}
	for i := range keys {
		var err error
		keys[i], err = schema.TakeEither(mem, keys[i], c.OldKeys.Column(i), sources)
		if err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// lookUp reads the table's rows for some rows of key columns. stored is nil if no key exists, and indexes maps the rows
// whose key exists to rows of stored.
func (c *chunk) lookUp(
	ctx context.Context, keys []arrow.Array, rows []int32,
) (stored arrow.RecordBatch, indexes map[int32]int32, _ error) {
	if len(rows) == 0 {
		return nil, nil, nil
	}
	t, err := c.Lake.Engine.Catalog.ViewIn(ctx).TableByID(c.table.ID)
	if err != nil {
		return nil, nil, err
	}
	keys, err = schema.TakeColumns(keys, rows)
	if err != nil {
		return nil, nil, err
	}
	ids, err := c.Lake.Engine.Ingester().FindRows(ctx, t, keys)
	if err != nil {
		return nil, nil, err
	}

	byKey := map[schema.RowHash]int32{}
	var existing []int64
	indexes = map[int32]int32{}
	for i, key := range schema.HashRows(keys) {
		if ids[i] >= 0 {
			byKey[key] = int32(len(existing))
			existing = append(existing, ids[i])
		}
		if index, exists := byKey[key]; exists {
			indexes[rows[i]] = index
		}
	}
	if len(existing) == 0 {
		return nil, nil, nil
	}
	columns, err := statement.Fetch(ctx, c.Lake.Rows, t, existing)
	if err != nil {
		return nil, nil, err
	}
	return array.NewRecordBatch(t.Schema.Arrow(), columns, int64(len(existing))), indexes, nil
}
