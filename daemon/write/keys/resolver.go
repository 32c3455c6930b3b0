package keys

import (
	"context"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// resolver has the distinct keys of a Lookup that are in memory together, numbered from 0.
type resolver struct {
	search  Search
	sources []Source // of the keys; nil for batches
	live    int      // the keys from this number on occur only in deleted rows; see WithDeleted
	newest  *Newest  // nil, except for NewestWins
}

// resolve looks the keys up in a table version; see Target.
func (r *resolver) resolve(ctx context.Context, t *catalog.Snapshot, tombstones mvcc.Walker) (*Resolution, error) {
	if r.search.Set.Len() == 0 { // as in a column of nulls, whose range would prune nothing
		return &Resolution{keys: r, table: t}, nil
	}
	found, err := r.search.In(ctx, t)
	if err != nil {
		return nil, err
	}
	res := newResolution(r.search.Set.Len(), found)
	res.keys = r
	res.table = t
	if tombstones == nil {
		return res, nil
	}
	res.sequences, err = r.search.Sequences(ctx, t, tombstones, found)
	if err != nil {
		return nil, err
	}
	return res, nil
}

// Set returns the keys. Do not modify it.
func (r *Resolution) Set() *Set { return r.keys.search.Set }

// IsLive reports whether a key occurs in a row of the write that is not deleted.
func (r *Resolution) IsLive(key uint32) bool { return int(key) < r.keys.live }

// In resolves the same keys in another version, without sequence values of tombstones.
func (r *Resolution) In(ctx context.Context, t *catalog.Snapshot) (*Resolution, error) {
	return r.keys.resolve(ctx, t, nil)
}

// HighestTombstones returns the sequence value of each key's highest tombstone, or NULL. t gives the schema.
func (r *Resolution) HighestTombstones(
	ctx context.Context, t *catalog.Snapshot, tombstones mvcc.Walker,
) ([]Sequence, error) {
	return r.keys.search.Sequences(ctx, t, tombstones, nil)
}

// CheckAbsent returns fault.KeyExists if a row of the table still has one of the keys.
func (r *Resolution) CheckAbsent(ctx context.Context) error {
	search := &r.keys.search
	for segment, m := range r.Remaining {
		in, err := search.Columns.Open(ctx, search.Open, r.table, r.table.SegmentAt(segment))
		if err != nil {
			return err
		}
		return in.Exists(ctx, m.Row)
	}
	return nil
}

// UpsertNewest upserts the newest row of each key. It needs the rule NewestWins. The written rows that are superseded
// or late are added to lost.
func (r *Resolution) UpsertNewest(lost map[catalog.SegmentID]*roaring.Bitmap) {
	lostOf := func(source int) *roaring.Bitmap {
		id := r.keys.sources[source].id
		if lost[id] == nil {
			lost[id] = roaring.New()
		}
		return lost[id]
	}

	newest := r.keys.newest
	for source, rows := range newest.Lost {
		if rows != nil {
			lostOf(source).Or(rows)
		}
	}
	for key, place := range newest.places {
		if !r.put(uint32(key), newest.order[key], newRow(key)) {
			lostOf(int(place >> 32)).Add(uint32(place))
		}
	}
}
