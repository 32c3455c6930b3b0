package ingest

import (
	"context"
	"fmt"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// loadKeys has the primary keys of a load, which it reads from the load's durable segments.
type loadKeys struct {
	l       *Load
	written keys.Written
	files   []shards.File

	// notAdded has the load's rows that never become visible, because a later row or a higher sequence value supersedes
	// their primary key. find sets it.
	notAdded map[catalog.SegmentID]*roaring.Bitmap
}

// newLoadKeys opens a load's new segments for the primary key lookup. The caller must call close.
func (l *Load) newLoadKeys(ctx context.Context) (*loadKeys, error) {
	columns := keys.Of(l.table)
	columns.Sequence = l.sequence
	k := &loadKeys{l: l, written: keys.Written{Open: l.g.Commits.Open, Columns: columns, Rule: keys.Unique}}
	if l.lastWins() {
		k.written.Rule = keys.NewestWins
	}
	for _, s := range l.written {
		in, err := columns.Open(ctx, k.open(s), l.table, &s.Segment)
		if err != nil {
			k.close()
			return nil, err
		}
		k.written.Sources = append(k.written.Sources, keys.Source{Segment: in})
		k.written.Rows += s.Rows
	}
	if err := k.addFilter(ctx); err != nil {
		k.close()
		return nil, err
	}
	return k, nil
}

// addFilter summarizes the load's primary keys as exact values or ranges, so that the lookup can prune the table's
// segments and blocks.
func (k *loadKeys) addFilter(ctx context.Context) (err error) {
	w := &k.written
	if w.Columns.NeedsValues(w.Rows, k.l.table.Commit.TotalRows) {
		w.Filter, err = w.Columns.FilterOf(ctx, w.Sources)
		return err
	}

	w.Filter = w.Columns.NewFilter()
	for _, s := range k.l.written {
		var zones []index.Zone
		for _, name := range k.l.table.Options.PrimaryKey {
			zone, _ := s.Zones.Of(k.l.table.Schema.Fields[k.l.table.Schema.Index(name)].ID)
			zones = append(zones, zone)
		}
		w.Filter.AddZones(zones)
	}
	return nil
}

func (k *loadKeys) close() {
	for _, f := range k.files {
		_ = f.Close() // it was only read
	}
}

// find looks up a load's primary keys in a table version. In upsert and delete mode it adds the matching rows to
// deleted. Otherwise a match that is not already deleted is fault.KeyExists.
func (k *loadKeys) find(ctx context.Context, t *catalog.Snapshot, deleted *deletedRows) error {
	var tombstones catalog.Walker
	if k.l.sequence != nil {
		tombstones = k.l.g.Catalog.ViewIn(ctx).TableStore.Tombstones(t.ID)
	}

	lost := make([]*roaring.Bitmap, len(k.l.written)) // by source
	for resolver, err := range k.written.Resolvers(ctx, k.l.g.keyMemory()) {
		if err != nil {
			return err
		}
		found, err := resolver.Resolve(ctx, t, tombstones)
		if err != nil {
			return err
		}

		switch {
		case k.l.mode == wire.ModeUpsert || k.l.mode == wire.ModeDelete:
			resolver.UpsertNewest(found, lost)
			err = k.deleteDisplaced(t, found, deleted)
		case k.l.lastWins(): // a replacement, whose rows supersede only each other
			err = k.checkAbsent(ctx, t, found, deleted)
			resolver.UpsertNewest(found, lost)
		default:
			err = k.checkAbsent(ctx, t, found, deleted)
		}
		if err != nil {
			return err
		}
	}

	k.notAdded = map[catalog.SegmentID]*roaring.Bitmap{}
	for source, rows := range lost {
		if rows != nil {
			k.notAdded[k.l.written[source].ID] = rows
		}
	}
	return nil
}

// deleteDisplaced adds the rows of t that have lost their keys to deleted.
func (k *loadKeys) deleteDisplaced(t *catalog.Snapshot, found *keys.Resolution, deleted *deletedRows) error {
	for segment, rows := range found.Displaced {
		if err := deleted.enter(t, segment, k.l.g.keyMemory()); err != nil {
			return err
		}
		deleted.by[segment].Or(rows)
	}
	return nil
}

// checkAbsent returns fault.KeyExists if a row of t that the load does not delete has one of its keys.
func (k *loadKeys) checkAbsent(
	ctx context.Context, t *catalog.Snapshot, found *keys.Resolution, deleted *deletedRows,
) error {
	found.DeleteRows(deleted.by)
	for segment, m := range found.Remaining {
		in, err := k.written.Columns.Open(ctx, k.l.g.Commits.Open, t, t.SegmentAt(segment))
		if err != nil {
			return err
		}
		return in.Exists(ctx, m.Row)
	}
	return nil
}

// keyMemory is the part of a load's memory for its primary keys, in bytes.
func (g *Ingester) keyMemory() int64 { return g.loadMemory() / 2 }

// staged returns t with the schema for the segments of an upsert or delete load: it adds a hidden column with each
// row's input position, and for deletes makes the non-key columns nullable.
func staged(t *catalog.Snapshot, mode string) *catalog.Snapshot {
	fields := slices.Clone(t.Schema.Fields)
	if mode == wire.ModeDelete { // its rows only have a key
		for i, f := range fields {
			fields[i].Nullable = !slices.Contains(t.Options.PrimaryKey, f.Name)
		}
	}
	next := *t
	next.Schema = &schema.Schema{
		ID: t.Schema.ID,
		Fields: append(fields, schema.Field{
			ID:   catalog.ArrivalField,
			Name: wire.Arrival,
			Type: arrow.PrimitiveTypes.Int64,
		}),
	}
	return &next
}

// CheckKey returns fault.KeyExists if the given columns of a table contain duplicates or nulls.
func (g *Ingester) CheckKey(ctx context.Context, t *catalog.Snapshot, names []string) error {
	slot, err := g.enterLoad(ctx)
	if err != nil {
		return err
	}
	defer slot.Close()
	g.loads.Add(1)
	defer g.loads.Add(-1)

	columns := keys.New(t, names)
	all, err := columns.Sources(ctx, g.Commits.Open, t)
	if err != nil {
		return err
	}
	written := keys.Written{Columns: columns, Sources: all, Rows: t.Commit.TotalRows, Rule: keys.Unique}
	for _, err := range written.Resolvers(ctx, g.keyMemory()) {
		if err != nil {
			return err
		}
	}
	return nil
}

// open returns a function that opens an uncommitted segment.
func (k *loadKeys) open(s segment.Durable) keys.Opener {
	return func(ctx context.Context, _ *catalog.Segment) (*format.Reader, error) {
		f, err := k.l.g.Segments.Open(ctx, s)
		if err != nil {
			return nil, fmt.Errorf("reading the keys of segment %s: %w", s.ID, err)
		}
		k.files = append(k.files, f)
		return shards.OpenReader(k.l.g.Shards.Keys, s.ID, f, f.Size())
	}
}
