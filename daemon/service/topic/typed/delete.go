package typed

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
)

// delete applies some of the deletes.
func (c *chunk) delete(ctx context.Context, deletes []int32) error {
	switch {
	case len(deletes) == 0 || c.table.Options.SequenceBy == "":
		return c.change(ctx, c.table.Name, wire.ModeDelete, c.Deletes, deletes)
	case c.Sequences == nil:
		return c.deleteStored(ctx, deletes)
	}
	return c.deleteInSequence(ctx, deletes)
}

// deleteStored applies deletes without a sequence value. Each takes the value of the row that it deletes.
func (c *chunk) deleteStored(ctx context.Context, deletes []int32) error {
	stored, _, err := c.lookUp(ctx, c.Deletes.Columns(), deletes)
	if err != nil || stored == nil {
		return err
	}
	_, err = c.Lake.Engine.Ingester().Change(
		ctx, transport.Put{Table: c.table.Name, Mode: wire.ModeDelete}, stored, wire.Sent{},
	)
	return err
}

// deleteInSequence applies Debezium's deletes. A tombstone deletes nothing, because it repeats a delete event, which
// may have been late.
func (c *chunk) deleteInSequence(ctx context.Context, deletes []int32) error {
	var known, unknown, tombstones []int32
	for _, d := range deletes {
		switch {
		case c.records.Column(valueColumn).IsNull(int(c.DeleteRecords[d])):
			tombstones = append(tombstones, d)
		case c.Sequences.Column(0).IsNull(int(d)):
			unknown = append(unknown, d)
		default:
			known = append(known, d)
		}
	}

	fields := arrow.NewSchema(append(c.Deletes.Schema().Fields(), c.Sequences.Schema().Field(0)), nil)
	sequenced := array.NewRecordBatch(
		fields, slices.Concat(c.Deletes.Columns(), c.Sequences.Columns()), c.Deletes.NumRows(),
	)
	if err := c.change(ctx, c.table.Name, wire.ModeDelete, sequenced, known); err != nil {
		return err
	}
	if err := c.deleteStored(ctx, unknown); err != nil {
		return err
	}
	return c.rejectIneffective(ctx, slices.Concat(known, tombstones))
}

// rejectIneffective rejects the deletes whose row still exists. They are not dropped like late upserts, because a
// source that does not log old rows sends the column's default, which looks the same.
func (c *chunk) rejectIneffective(ctx context.Context, deletes []int32) error {
	_, remaining, err := c.lookUp(ctx, c.Deletes.Columns(), deletes)
	for d := range remaining {
		c.rejects[c.DeleteRecords[d]] = fmt.Sprintf("the row was not deleted, "+
			"because the record has a lower value for the sequence column %q, or is a tombstone; "+
			"unless the delete is late, set REPLICA IDENTITY FULL on the source table", c.table.Options.SequenceBy)
	}
	return err
}
