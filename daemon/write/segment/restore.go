package segment

import (
	"context"
	"io"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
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

// NewRestoreOutput returns an Output that stores its copies on a tier, or like new rows if tier is "".
func (w *Writer) NewRestoreOutput(tier string) *Output {
	return w.NewOutput(func(table catalog.TableID, id catalog.SegmentID) (*shards.Writer, error) {
		if tier == "" {
			return w.create(table, id, tiering.ForData)
		}
		return w.Shards.CreateCopies(w.Catalog.View(), shards.StorageClass{Tier: tier, IsRestored: true}, table, id)
	})
}

// Restore writes the next segment, and returns its catalog entry.
func (o *Output) Restore(ctx context.Context, c Restored) (catalog.Segment, error) {
	id, err := o.writer.NewID()
	if err != nil {
		return catalog.Segment{}, err
	}
	to, err := o.Create(c.Table.ID, id)
	if err != nil {
		return catalog.Segment{}, storeError(err)
	}
	summary, err := c.writeTo(ctx, to, id)
	if err != nil {
		return catalog.Segment{}, storeError(err)
	}
	file, err := o.Commit()
	return c.entry(file, summary), storeError(err)
}

func (c Restored) writeTo(ctx context.Context, to io.Writer, id catalog.SegmentID) (_ format.Summary, err error) {
	table := c.Table.PartitionedAs(c.Segment)
	origin := table.Origin(c.Segment.Partition, nil)
	origin.IsRestored = c.Replaces == 0
	if c.Replaces != 0 { // a recovery must not find its rows twice
		origin.Merged, err = mvcc.NewMerged(id, c.Segment.Rows, []mvcc.Input{{ID: c.Replaces}})
		if err != nil {
			return format.Summary{}, err
		}
	}
	if c.Segment.Tombstones {
		origin.Change = mvcc.ChangeDelete
	}
	return Copy(ctx, to, table, origin, id, c.Reader)
}

func (c Restored) entry(file topology.Shard, summary format.Summary) catalog.Segment {
	next := Entry(c.Table, c.Segment.Partition, file, summary)
	next.SchemaID = c.Segment.SchemaID
	next.Level = c.Segment.Level
	next.Tombstones = c.Segment.Tombstones
	return next
}
