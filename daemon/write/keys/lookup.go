package keys

import (
	"context"
	"iter"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// Rule says which rows of a write's segments count, and what a repeated key means.
type Rule int

const (
	// Unique takes the live rows. A repeated key, or a null in a primary key, is fault.KeyExists.
	Unique Rule = iota

	// WithDeleted is Unique, and adds the keys of deleted rows, such as tombstones; see Resolution.IsLive.
	WithDeleted

	// NewestWins takes the newest row of each key; see Resolution.UpsertNewest. The segments must have the column
	// catalog.ArrivalField, and no deleted rows.
	NewestWins
)

// Lookup has one write's values of a key, and resolves them in versions of its table. It searches each segment of the
// table only once, so a write that has lost a conflict reads only the new segments. It is not safe for concurrent use.
type Lookup struct {
	open    Opener // for the table's segments
	columns *Columns

	// Keys that are in segments may exceed memory, and are then read again for each hash partition.
	written *catalog.Snapshot // has these segments
	sources []Source
	rows    int64 // an upper bound for the number of keys
	rule    Rule
	filter  *Filter // for all keys; nil before the first Resolve

	whole *resolver                  // nil until all keys have fit in one
	skip  map[catalog.SegmentID]bool // segments of the table that have none of the keys
}

// InBatches returns the Lookup for rows in memory, which are given as the key columns of batches. numbers has the
// number of the key of each row, by batch, or NoKey. Keys are numbered in the order of their first rows.
func (c *Columns) InBatches(open Opener, batches ...[]arrow.Array) (_ *Lookup, numbers [][]uint32) {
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
			if key == nullKey {
				ofBatch[row] = NoKey
				continue
			}
			n, _ := set.Add(key)
			ofBatch[row] = uint32(n)
		}
		numbers = append(numbers, ofBatch)
	}
	search := Search{Open: open, Columns: c, Set: set, Filter: filter}
	return &Lookup{open: open, columns: c, whole: &resolver{search: search, live: set.Len()}}, numbers
}

// InSegments returns the Lookup for rows that are already written. written is the table with only their segments, which
// openWritten opens at once.
func (c *Columns) InSegments(
	ctx context.Context, open Opener, written *catalog.Snapshot, openWritten Opener, rule Rule,
) (*Lookup, error) {
	sources, err := c.Sources(ctx, openWritten, written)
	if err != nil {
		return nil, err
	}

	l := &Lookup{open: open, columns: c, written: written, sources: sources, rule: rule}
	for seg := range written.All() {
		if rule == Unique {
			l.rows += seg.LiveRows()
		} else {
			l.rows += seg.Rows
		}
	}
	return l, nil
}

// Without makes a Lookup from InSegments ignore some written rows, instead of those of the previous call. The caller
// must not change the bitmaps afterwards.
func (l *Lookup) Without(lost map[catalog.SegmentID]*roaring.Bitmap) {
	for i, s := range l.sources {
		rows := lost[s.id]
		if rows == s.lost || (rows != nil && s.lost != nil && rows.Equals(s.lost)) {
			continue
		}
		l.sources[i].lost = rows
		l.whole = nil
		l.skip = nil
	}
}

// KeepWithin frees the keys of a Lookup from InSegments if they take more than some memory. The next Resolve reads them
// again, but skips the segments that have none of them.
func (l *Lookup) KeepWithin(memory int64) {
	if l.whole == nil || l.bytes() < memory {
		return
	}
	misses := map[catalog.SegmentID]int{}
	l.whole.countMisses(misses)
	l.skipMissed(misses, 1)
	l.whole = nil
}

// Target is the table version in which a write resolves its keys.
type Target struct {
	Table *catalog.Snapshot

	// Tombstones, if not nil, gives each key its sequence value, so that late upserts are skipped.
	Tombstones mvcc.Walker

	// Deleted has the rows that the write deletes in any case, so that their keys are free; see Resolution.DeleteRows.
	Deleted map[int]*roaring.Bitmap

	MemoryBytes int64 // for keys that are in segments
}

// Resolve finds the rows of a table version that have the keys, and calls apply, which applies the changes of the
// write. Keys from InSegments may need a call for each of several hash partitions; keys from InBatches get one call.
func (l *Lookup) Resolve(ctx context.Context, in Target, apply func(*Resolution) error) error {
	if err := l.summarize(ctx); err != nil {
		return err
	}
	for part, err := range l.partitions(ctx, in.MemoryBytes) {
		if err != nil {
			return err
		}
		found, err := part.resolve(ctx, in.Table, in.Tombstones)
		if err != nil {
			return err
		}
		found.DeleteRows(in.Deleted)
		if err := apply(found); err != nil {
			return err
		}
	}
	return nil
}

// CheckUnique returns fault.KeyExists if the segments break the rule Unique. It needs no table.
func (l *Lookup) CheckUnique(ctx context.Context, memoryBytes int64) error {
	for _, err := range l.partitions(ctx, memoryBytes) {
		if err != nil {
			return err
		}
	}
	return nil
}

// summarize makes the filter that prunes the table's segments and blocks: from the exact values if they help, and
// otherwise from the zone maps.
func (l *Lookup) summarize(ctx context.Context) (err error) {
	if l.filter != nil || l.whole != nil {
		return nil
	}
	if !l.columns.needsValues(l.rows, l.written.Commit.TotalRows) {
		l.filter = l.columns.filterOfZones(l.written)
	}
	if l.filter == nil {
		l.filter, err = l.columns.FilterOf(ctx, l.sources)
	}
	return err
}

// bytes returns the memory for resolving all keys at once.
func (l *Lookup) bytes() int64 {
	const foundBytes = int64(unsafe.Sizeof(noRow) + unsafe.Sizeof(Match{})) // the table may have every key
	const tombstoneBytes = 2 * int64(unsafe.Sizeof(Sequence{}))             // before and after concurrent commits
	switch l.rule {
	case NewestWins:
		return NewestBytes(l.rows) + foundBytes*l.rows
	case WithDeleted:
		return SetBytes(l.rows) + (foundBytes+tombstoneBytes)*l.rows
	}
	return SetBytes(l.rows) + foundBytes*l.rows
}

// KeptBytes returns the memory that stays in use between calls of Resolve with the same limit.
func (l *Lookup) KeptBytes(memory int64) int64 {
	if l.bytes() >= memory {
		return 0
	}
	return l.bytes()
}

// partitions yields a resolver for each hash partition of the keys, with so many partitions that each needs less than
// about memory bytes. A single resolver is kept for later calls. Of several, only the segments without any key are
// remembered. Either way a later attempt to commit is short, or steady commits of other nodes would starve it.
func (l *Lookup) partitions(ctx context.Context, memory int64) iter.Seq2[*resolver, error] {
	return func(yield func(*resolver, error) bool) {
		if l.whole != nil {
			yield(l.whole, nil)
			return
		}

		parts := int(l.bytes()/memory) + 1
		misses := map[catalog.SegmentID]int{} // partitions that have searched a segment in vain
		for n := range parts {
			r, err := l.collect(ctx, Part{Number: n, Of: parts})
			if err != nil {
				yield(nil, err)
				return
			}
			if parts == 1 {
				l.whole = r
			}
			if !yield(r, nil) || parts == 1 {
				return
			}
			r.countMisses(misses)
		}
		l.skipMissed(misses, parts)
	}
}

// countMisses counts the segments that the resolver has searched in vain.
func (r *resolver) countMisses(misses map[catalog.SegmentID]int) {
	for id, rows := range r.search.found {
		if len(rows) == 0 {
			misses[id]++
		}
	}
}

func (l *Lookup) skipMissed(misses map[catalog.SegmentID]int, parts int) {
	if l.skip == nil {
		l.skip = map[catalog.SegmentID]bool{}
	}
	for id, n := range misses {
		if n == parts {
			l.skip[id] = true
		}
	}
}

// collect reads one partition of the keys.
func (l *Lookup) collect(ctx context.Context, part Part) (*resolver, error) {
	most := int(l.rows)
	if part.Of > 1 {
		const morePercent = 16 // because the partitions are not equally large
		most = int(l.rows/int64(part.Of)*(100+morePercent)/100) + 1000
	}

	r := &resolver{
		search:  Search{Open: l.open, Columns: l.columns, Filter: l.filter, Skip: l.skip},
		sources: l.sources,
	}
	if l.rule == NewestWins {
		r.newest = l.columns.NewNewest(most, len(l.sources))
		r.search.Set = r.newest.Set
		if err := r.newest.Collect(ctx, part, l.sources, catalog.ArrivalField); err != nil {
			return nil, err
		}
		r.live = r.search.Set.Len()
		return r, nil
	}

	r.search.Set = l.columns.NewSet(most)
	if err := l.columns.Collect(ctx, r.search.Set, part, l.sources); err != nil {
		return nil, err
	}
	r.live = r.search.Set.Len()
	if l.rule == WithDeleted {
		return r, collectAll(ctx, r.search.Set, part, l.sources)
	}
	return r, nil
}
