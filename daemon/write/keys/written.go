package keys

import (
	"context"
	"iter"
	"unsafe"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// Rule says which rows of a write's segments count, and what a repeated key means.
type Rule int

const (
	// Unique takes the live rows. A repeated or null key is fault.KeyExists.
	Unique Rule = iota

	// WithDeleted is Unique, and adds the keys of deleted rows, such as tombstones; see Resolver.IsLive.
	WithDeleted

	// NewestWins takes the newest row of each key; see Resolver.UpsertNewest. The segments must have the column
	// catalog.ArrivalField, and no deleted rows.
	NewestWins
)

// Written is the primary keys of a write whose rows are already in segments. They may exceed memory. Set the exported
// fields before the first use. It is not safe for concurrent use.
type Written struct {
	Open    Opener // for the table's segments
	Columns *Columns
	Sources []Source
	Rows    int64   // in Sources; an upper bound for the number of keys
	Filter  *Filter // for all keys; nil: not known
	Rule    Rule

	whole *Resolver                  // nil until all keys have fit in one
	skip  map[catalog.SegmentID]bool // segments of the table that have none of the keys
}

// Bytes returns the memory for resolving all keys at once.
func (w *Written) Bytes() int64 {
	const foundBytes = int64(unsafe.Sizeof(noRow) + unsafe.Sizeof(Match{})) // the table may have every key
	const tombstoneBytes = 2 * int64(unsafe.Sizeof(Sequence{}))             // before and after concurrent commits
	switch w.Rule {
	case NewestWins:
		return NewestBytes(w.Rows) + foundBytes*w.Rows
	case WithDeleted:
		return SetBytes(w.Rows) + (foundBytes+tombstoneBytes)*w.Rows
	}
	return SetBytes(w.Rows) + foundBytes*w.Rows
}

// KeptBytes returns the memory that stays in use between calls of Resolvers with the same limit.
func (w *Written) KeptBytes(memory int64) int64 {
	if w.Bytes() >= memory {
		return 0
	}
	return w.Bytes()
}

// Resolvers yields a Resolver for each hash partition of the keys, with so many partitions that each needs less than
// about memory bytes. A single Resolver is kept for later calls. Of several, only the segments without any key are
// remembered. Either way a later attempt to commit is short, or steady commits of other nodes would starve it.
func (w *Written) Resolvers(ctx context.Context, memory int64) iter.Seq2[*Resolver, error] {
	return func(yield func(*Resolver, error) bool) {
		if w.whole != nil {
			yield(w.whole, nil)
			return
		}

		parts := int(w.Bytes()/memory) + 1
		misses := map[catalog.SegmentID]int{} // partitions that have searched a segment in vain
		for n := range parts {
			r, err := w.collect(ctx, Part{Number: n, Of: parts})
			if err != nil {
				yield(nil, err)
				return
			}
			if parts == 1 {
				w.whole = r
			}
			if !yield(r, nil) || parts == 1 {
				return
			}
			for id, rows := range r.search.found {
				if len(rows) == 0 {
					misses[id]++
				}
			}
		}
		w.skipMissed(misses, parts)
	}
}

func (w *Written) skipMissed(misses map[catalog.SegmentID]int, parts int) {
	if w.skip == nil {
		w.skip = map[catalog.SegmentID]bool{}
	}
	for id, n := range misses {
		if n == parts {
			w.skip[id] = true
		}
	}
}

// collect reads one partition of the keys.
func (w *Written) collect(ctx context.Context, part Part) (*Resolver, error) {
	most := int(w.Rows)
	if part.Of > 1 {
		const morePercent = 16 // because the partitions are not equally large
		most = int(w.Rows/int64(part.Of)*(100+morePercent)/100) + 1000
	}

	r := &Resolver{search: Search{Open: w.Open, Columns: w.Columns, Filter: w.Filter, Skip: w.skip}}
	if w.Rule == NewestWins {
		r.newest = w.Columns.NewNewest(most, len(w.Sources))
		r.search.Set = r.newest.Set
		if err := r.newest.Collect(ctx, part, w.Sources, catalog.ArrivalField); err != nil {
			return nil, err
		}
		r.live = r.Set().Len()
		return r, nil
	}

	r.search.Set = w.Columns.NewSet(most)
	if err := w.Columns.Collect(ctx, r.Set(), part, w.Sources); err != nil {
		return nil, err
	}
	r.live = r.Set().Len()
	if w.Rule == WithDeleted {
		return r, collectAll(ctx, r.Set(), part, w.Sources)
	}
	return r, nil
}
