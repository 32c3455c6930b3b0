package keys

import (
	"context"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// Resolver has the distinct primary keys of a write, numbered from 0, and looks them up in versions of its table. It
// searches each segment only once, so a write that lost a conflict reads only the new segments. It is not safe for
// concurrent use.
//
// NewResolver takes the keys from batches in memory, and Written.Resolvers from segments.
type Resolver struct {
	search Search
	live   int     // the keys from this number on occur only in deleted rows; see WithDeleted
	newest *Newest // nil, except for NewestWins
}

// NewResolver returns a Resolver for batches, which are given as their key columns. numbers has the number of the key
// of each row, by batch. Keys are numbered in the order of their first rows.
func (c *Columns) NewResolver(open Opener, batches ...[]arrow.Array) (_ *Resolver, numbers [][]uint32) {
	rows := 0
	for _, cols := range batches {
		rows += cols[0].Len()
	}

	set := c.NewSet(rows)
	filter := c.NewFilter()
	var keys []Key
	for _, cols := range batches {
		filter.Add(cols)
		keys = c.Keys(keys[:0], cols)
		ofBatch := make([]uint32, len(keys))
		for row, key := range keys {
			n, _ := set.Add(key)
			ofBatch[row] = uint32(n)
		}
		numbers = append(numbers, ofBatch)
	}
	return &Resolver{search: Search{Open: open, Columns: c, Set: set, Filter: filter}, live: set.Len()}, numbers
}

// Set returns the keys. Do not modify it.
func (r *Resolver) Set() *Set { return r.search.Set }

// IsLive reports whether a key occurs in a row of the write that is not deleted.
func (r *Resolver) IsLive(key uint32) bool { return int(key) < r.live }

// Resolve looks the keys up in a table version. If tombstones is not nil, the result also has the sequence value of
// each key, and so skips late upserts; see Search.Sequences.
func (r *Resolver) Resolve(ctx context.Context, t *catalog.Snapshot, tombstones catalog.Walker) (*Resolution, error) {
	found, err := r.search.In(ctx, t)
	if err != nil {
		return nil, err
	}
	res := newResolution(r.search.Set.Len(), found)
	if tombstones == nil {
		return res, nil
	}
	res.sequences, err = r.search.Sequences(ctx, t, tombstones, found)
	if err != nil {
		return nil, err
	}
	return res, nil
}

// HighestTombstones returns the sequence value of each key's highest tombstone, or NULL. t gives the schema.
func (r *Resolver) HighestTombstones(
	ctx context.Context, t *catalog.Snapshot, tombstones catalog.Walker,
) ([]Sequence, error) {
	return r.search.Sequences(ctx, t, tombstones, nil)
}

// UpsertNewest upserts the newest row of each key into res. It needs a Resolver for NewestWins. The rows that are
// superseded or late are added to lost, which has an entry for each source; nil stands for no rows.
func (r *Resolver) UpsertNewest(res *Resolution, lost []*roaring.Bitmap) {
	lostOf := func(source int) *roaring.Bitmap {
		if lost[source] == nil {
			lost[source] = roaring.New()
		}
		return lost[source]
	}
	for source, rows := range r.newest.Lost {
		if rows != nil {
			lostOf(source).Or(rows)
		}
	}
	for key, place := range r.newest.places {
		if !res.put(uint32(key), r.newest.order[key], newRow(key)) {
			lostOf(int(place >> 32)).Add(uint32(place))
		}
	}
}
