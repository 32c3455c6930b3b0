package segment

import (
	"context"
	"errors"
	"io"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/tiering"
)

// Restored is a segment from a vault that is written to the disks under a new id, with the same rows, encodings and
// schema.
type Restored struct {
	Table    *catalog.Snapshot
	Segment  *catalog.Segment
	Reader   *format.Reader
	Replaces catalog.SegmentID // the archived segment that the copy replaces; 0: none
}

// RestoreCopies writes a segment as copies on a tier, or like new rows if tier is "". Its stripe is durable but
// uncommitted.
func (w *Writer) RestoreCopies(
	ctx context.Context, c Restored, tier string,
) (next catalog.Segment, st catalog.NewStripe, _ error) {
	id, err := w.NewID()
	if err != nil {
		return next, st, err
	}
	var file *shards.Writer
	if tier == "" {
		file, err = w.create(c.Table.ID, id, tiering.ForData)
	} else {
		class := shards.StorageClass{Tier: tier, IsRestored: true}
		file, err = w.Shards.CreateCopies(w.Catalog.View(), class, c.Table.ID, id)
	}
	if err != nil {
		return next, st, storeError(err)
	}

	summary, err := c.writeTo(ctx, file, id)
	if err != nil {
		return next, st, errors.Join(storeError(err), file.Abort())
	}
	st, err = file.Commit()
	if err != nil {
		return next, st, storeError(err)
	}
	return c.entry(st.Data[0], summary), st, nil
}

// RestoreShard writes a segment as the next data shard of a stripe. After an error, the caller must abort the stripe.
func (w *Writer) RestoreShard(ctx context.Context, c Restored, to *shards.StripeWriter) (catalog.Segment, error) {
	id, err := w.NewID()
	if err != nil {
		return catalog.Segment{}, err
	}
	if err := to.Create(c.Table.ID, id); err != nil {
		return catalog.Segment{}, storeError(err)
	}
	summary, err := c.writeTo(ctx, to, id)
	if err != nil {
		return catalog.Segment{}, storeError(err)
	}
	file, err := to.Commit()
	return c.entry(file, summary), storeError(err)
}

func (c Restored) writeTo(ctx context.Context, to io.Writer, id catalog.SegmentID) (_ format.Summary, err error) {
	table := c.Table.PartitionedAs(c.Segment)
	origin := table.Origin(c.Segment.Partition, nil)
	origin.IsRestored = c.Replaces == 0
	if c.Replaces != 0 { // a recovery must not find its rows twice
		origin.Merged, err = catalog.NewMerged(id, c.Segment.Rows, []catalog.Input{{ID: c.Replaces}})
		if err != nil {
			return format.Summary{}, err
		}
	}
	if c.Segment.Tombstones {
		origin.Change = catalog.ChangeDelete
	}
	return Copy(ctx, to, table, origin, id, c.Reader)
}

func (c Restored) entry(file catalog.Shard, summary format.Summary) catalog.Segment {
	next := Entry(c.Table, c.Segment.Partition, file, summary)
	next.SchemaID = c.Segment.SchemaID
	next.Level = c.Segment.Level
	next.Tombstones = c.Segment.Tombstones
	return next
}
