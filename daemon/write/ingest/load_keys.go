package ingest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// loadKeys looks up a load's primary keys in the table, reading them from the load's durable segments. If the keys
// exceed the load's memory, it takes several passes, one per hash partition.
type loadKeys struct {
	l       *Load
	columns *keys.Columns
	new     []keys.Source // the segments of the load
	files   []shards.File
	filter  *keys.Filter
	rows    int64
	without map[catalog.SegmentID]bool // segments of the table that have none of the keys
	whole   *keyPart                   // all keys; nil: there are several parts

	lost map[catalog.SegmentID]*roaring.Bitmap // rows of the load that its later rows supersede
	late map[catalog.SegmentID]*roaring.Bitmap // rows of the load that are older than the table's rows
}

// keyPart holds the subset of a load's primary keys that is looked up in one pass.
type keyPart struct {
	search *keys.Search
	newest *keys.Newest // nil: each key is there once
}

// newLoadKeys opens a load's new segments for the primary key lookup. The caller must call close.
func (l *Load) newLoadKeys(ctx context.Context) (*loadKeys, error) {
	columns := keys.Of(l.table)
	columns.Sequence = l.sequence
	k := &loadKeys{l: l, columns: columns, without: map[catalog.SegmentID]bool{}}
	for _, s := range l.written {
		in, err := k.columns.Open(ctx, k.open(s), l.table, &s.Segment)
		if err != nil {
			k.close()
			return nil, err
		}
		k.new = append(k.new, keys.Source{Segment: in})
		k.rows += s.Rows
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
	if k.columns.NeedsValues(k.rows, k.l.table.Commit.TotalRows) {
		k.filter, err = k.columns.FilterOf(ctx, k.new)
		return err
	}

	k.filter = k.columns.NewFilter()
	for _, s := range k.l.written {
		var zones []index.Zone
		for _, name := range k.l.table.Options.PrimaryKey {
			zone, _ := s.Zones.Of(k.l.table.Schema.Fields[k.l.table.Schema.Index(name)].ID)
			zones = append(zones, zone)
		}
		k.filter.AddZones(zones)
	}
	return nil
}

// open returns a function that opens an uncommitted segment on the first disk that has it.
func (k *loadKeys) open(s newSegment) keys.Opener {
	return func(ctx context.Context, _ *catalog.Segment) (*format.Reader, error) {
		var errs []error
		for _, disk := range s.stripe.Placed {
			if disk == "" {
				continue
			}
			f, err := k.l.g.Shards.OpenOn(ctx, disk, catalog.SegmentFile(s.ID), s.Bytes)
			if err == nil {
				k.files = append(k.files, f)
				return shards.OpenReader(k.l.g.Shards.Keys, s.ID, f, f.Size())
			}
			errs = append(errs, err)
		}
		return nil, fmt.Errorf("reading the keys of segment %s: %w", s.ID, errors.Join(errs...))
	}
}

func (k *loadKeys) close() {
	for _, f := range k.files {
		_ = f.Close() // it was only read
	}
}

// find looks up a load's primary keys in a table version. In upsert and delete mode it adds the matching rows to
// deleted. Otherwise a match that is not already deleted is fault.KeyExists.
func (k *loadKeys) find(ctx context.Context, t *catalog.Snapshot, deleted *deletedRows) error {
	memory := k.l.g.loadMemory() / 2
	parts := int(keys.NewestBytes(k.rows)/memory) + 1
	matched := map[catalog.SegmentID]bool{}
	k.late = map[catalog.SegmentID]*roaring.Bitmap{}
	for n := range parts {
		part, err := k.part(ctx, keys.Part{Number: n, Of: parts})
		if err != nil {
			return err
		}
		found, err := part.search.In(ctx, t)
		if err == nil && k.l.sequence != nil {
			err = k.dropLate(ctx, t, part, found)
		}
		if err != nil {
			return err
		}
		for _, at := range slices.Sorted(maps.Keys(found)) {
			if err := k.take(ctx, t, at, found[at], deleted, memory); err != nil {
				return err
			}
		}
		if part == k.whole { // its search remembers the segments
			return nil
		}
		for seg := range t.All() {
			matched[seg.ID] = matched[seg.ID] || part.search.Matched(seg.ID)
		}
	}
	for seg := range t.All() {
		k.without[seg.ID] = !matched[seg.ID]
	}
	return nil
}

// take handles an existing segment's rows that have one of the load's primary keys. Upserts and deletes add them to
// deleted; other modes return a duplicate key error, unless the rows are deleted anyway.
func (k *loadKeys) take(
	ctx context.Context, t *catalog.Snapshot, segment int, rows []keys.Match, deleted *deletedRows, memory int64,
) error {
	if k.l.lastWins() && k.l.mode != wire.ModeReplace {
		if err := deleted.enter(t, segment, memory); err != nil {
			return err
		}
		for _, m := range rows {
			deleted.by[segment].Add(m.Row)
		}
		return nil
	}

	gone, some := deleted.by[segment]
	for _, m := range rows {
		if some && (gone == nil || gone.Contains(m.Row)) {
			continue
		}
		in, err := k.columns.Open(ctx, k.l.g.Open, t, t.SegmentAt(segment))
		if err != nil {
			return err
		}
		return in.Exists(ctx, m.Row)
	}
	return nil
}

// part collects one hash partition of the load's primary keys, and finds the rows that later rows with the same key
// supersede.
func (k *loadKeys) part(ctx context.Context, part keys.Part) (*keyPart, error) {
	if k.whole != nil {
		return k.whole, nil
	}

	const more = 16 // percent, because the parts are not equally large
	most := int(k.rows/int64(part.Of)*(100+more)/100) + 1000
	search := &keys.Search{Open: k.l.g.Open, Columns: k.columns, Filter: k.filter, Skip: k.without}
	out := &keyPart{search: search}
	if k.l.lastWins() {
		newest := k.columns.NewNewest(most, len(k.new))
		if err := newest.Collect(ctx, part, k.new, catalog.ArrivalField); err != nil {
			return nil, err
		}
		search.Set = newest.Set
		out.newest = newest
		k.keepLost(newest.Lost)
	} else {
		search.Set = k.columns.NewSet(most)
		if err := k.columns.Collect(ctx, search.Set, part, k.new); err != nil {
			return nil, err
		}
	}
	if part.Of == 1 {
		k.whole = out
	}
	return out, nil
}

// keepLost records the load's rows that later rows with the same key supersede.
func (k *loadKeys) keepLost(lost []*roaring.Bitmap) {
	if k.lost == nil {
		k.lost = map[catalog.SegmentID]*roaring.Bitmap{}
	}
	for i, rows := range lost {
		id := k.l.written[i].ID
		switch {
		case rows == nil:
		case k.lost[id] == nil:
			k.lost[id] = rows
		default:
			k.lost[id].Or(rows)
		}
	}
}

// notAdded returns the load's rows that never become visible, because a later row or a higher sequence value supersedes
// their primary key.
func (k *loadKeys) notAdded() map[catalog.SegmentID]*roaring.Bitmap {
	all := maps.Clone(k.lost)
	for id, rows := range k.late {
		if all[id] == nil {
			all[id] = rows
		} else {
			all[id] = roaring.Or(all[id], rows)
		}
	}
	return all
}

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
	all, err := columns.Sources(ctx, g.Open, t)
	if err != nil {
		return err
	}
	rows := t.Commit.TotalRows
	parts := int(keys.SetBytes(rows)/(g.loadMemory()/2)) + 1
	for n := range parts {
		set := columns.NewSet(int(rows/int64(parts)*5/4) + 1000)
		if err := columns.Collect(ctx, set, keys.Part{Number: n, Of: parts}, all); err != nil {
			return err
		}
	}
	return nil
}
