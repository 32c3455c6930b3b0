package keys

import (
	"context"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/cpu"
)

// Opener opens segments. It is safe for concurrent use.
type Opener func(context.Context, *catalog.Segment) (*format.Reader, error)

// Match is a segment row that has one of the searched primary keys. Key is that key's index in the Set.
type Match struct {
	Row, Key uint32
	Sequence Sequence
}

// Search finds the rows of a table whose keys are in a set. Segments are immutable, so each is searched only once, even
// across table versions.
type Search struct {
	Open    Opener
	Columns *Columns
	Set     *Set
	Filter  *Filter // for all keys of the set; nil: not known

	// Skip lists segments that are known to contain none of the searched keys.
	Skip map[catalog.SegmentID]bool

	found  map[catalog.SegmentID][]Match // of all searched segments, also rows that are deleted
	sorted []int64                       // the keys, if they are a few integers
	probes func() []columnProbe          // caches Filter.probes
}

// In returns a table version's live rows that have a searched key, by segment position.
func (s *Search) In(ctx context.Context, t *catalog.Snapshot) (map[int][]Match, error) {
	if _, err := s.searchNew(ctx, t, t.Search(s.Columns.fields[0].ID).Walk); err != nil {
		return nil, err
	}

	files := deletion.Files{Open: s.Open}
	live := map[int][]Match{}
	for id, rows := range s.found {
		seg := t.Segment(id)
		if len(rows) == 0 || seg == nil {
			continue
		}
		chain, err := files.Chain(ctx, seg)
		if err != nil {
			return nil, err
		}
		if len(chain) > 0 {
			rows = slices.DeleteFunc(slices.Clone(rows), func(m Match) bool { return chain.Contains(m.Row) })
		}
		if len(rows) > 0 {
			live[t.IndexOf(seg)] = rows
		}
	}
	return live, nil
}

// Sequences returns the current sequence value of each searched primary key, indexed like the Set. live is the result
// of In. A key with a live row has that row's value. Any other key has its highest tombstone value, or NULL without a
// tombstone. Deleted rows are ignored, because a later statement may have assigned the key a lower value.
func (s *Search) Sequences(
	ctx context.Context, t *catalog.Snapshot, tombstones mvcc.Walker, live map[int][]Match,
) ([]Sequence, error) {
	segments, err := s.searchNew(ctx, t, tombstones)
	if err != nil {
		return nil, err
	}
	values := make([]Sequence, s.Set.Len())
	for _, seg := range segments {
		for _, m := range s.found[seg.ID] {
			if values[m.Key].Less(m.Sequence) {
				values[m.Key] = m.Sequence
			}
		}
	}
	for _, rows := range live {
		for _, m := range rows {
			values[m.Key] = m.Sequence
		}
	}
	return values, nil
}

// Numbers of blocks in one unit of parallel work.
const (
	blocksAtOnce           = 4
	blocksAtOnceForFewInts = 64 // most blocks are pruned, or take microseconds
)

// searchNew looks for the primary keys in the segments of walk that have no cached result yet. It returns all segments
// whose zone maps may have a key.
func (s *Search) searchNew(
	ctx context.Context, t *catalog.Snapshot, walk mvcc.Walker,
) ([]*catalog.Segment, error) {
	pred := s.prepare()
	candidates := s.candidates(t, walk, pred)
	return candidates, s.searchEach(ctx, t, candidates, pred)
}

// prepare readies a search, and returns the predicate that prunes it, or nil.
func (s *Search) prepare() *index.Pred {
	if s.found == nil {
		s.found = map[catalog.SegmentID][]Match{}
		s.sorted = s.Set.fewInts()
		s.probes = sync.OnceValue(s.Filter.probes)
	}
	if s.Filter == nil {
		return nil
	}
	return s.Filter.pred()
}

// candidates returns the segments of walk whose zone maps may have a key.
func (s *Search) candidates(t *catalog.Snapshot, walk mvcc.Walker, pred *index.Pred) (candidates []*catalog.Segment) {
	mayMatch := func(seg *catalog.Segment) bool {
		return index.Prune(s.predFor(t, seg, pred), seg.Zones.Of) != index.None
	}
	for seg := range walk(func(sub *mvcc.Tree) bool { return slices.ContainsFunc(sub.Bounds(), mayMatch) }) {
		if !s.Skip[seg.ID] && mayMatch(seg) {
			candidates = append(candidates, seg)
		}
	}
	return candidates
}

// searchEach searches segments in parallel, and records the results in s.found.
func (s *Search) searchEach(
	ctx context.Context, t *catalog.Snapshot, segments []*catalog.Segment, pred *index.Pred,
) error {
	g, ctx := contain.WithContext(ctx)
	g.SetLimit(cpu.Count())
	step := blocksAtOnce
	if s.sorted != nil {
		step = blocksAtOnceForFewInts
	}

	pieces := map[catalog.SegmentID][][]Match{}
	for _, seg := range segments {
		if _, known := s.found[seg.ID]; known {
			continue
		}
		s.found[seg.ID] = nil
		in, err := s.open(ctx, t, seg, s.predFor(t, seg, pred))
		if err != nil {
			g.Go(func() error { return err }) // cancels the running searches
			break
		}
		if in == nil {
			continue
		}

		own := make([][]Match, (in.r.Blocks()+step-1)/step)
		pieces[seg.ID] = own
		for n := range own {
			g.Go(func() (err error) {
				own[n], err = s.search(ctx, in, n*step, min((n+1)*step, in.r.Blocks()))
				return err
			})
		}
	}
	if err := g.Wait(); err != nil {
		s.found = nil
		return err
	}
	for id, rows := range pieces {
		s.found[id] = slices.Concat(rows...)
	}
	return nil
}

// searched is a segment opened for a primary key lookup, with the predicate and index hits that prune its blocks.
type searched struct {
	*Segment
	pred *index.Pred
	rows index.Probe // nil: pred is compared with zone maps only
}

// predFor returns pred, or nil if a key column has another type in the segment.
func (s *Search) predFor(t *catalog.Snapshot, seg *catalog.Segment, pred *index.Pred) *index.Pred {
	if seg.SchemaID == t.Schema.ID {
		return pred
	}
	for _, types := range s.Columns.typesIn(t, seg) {
		if len(types) > 1 {
			return nil
		}
	}
	return pred
}

// open opens a segment for a primary key lookup, or returns nil if it lacks a key column.
func (s *Search) open(
	ctx context.Context, t *catalog.Snapshot, seg *catalog.Segment, pred *index.Pred,
) (*searched, error) {
	in, err := s.Columns.Open(ctx, s.Open, t, seg)
	if in == nil || err != nil {
		return nil, err
	}
	out := &searched{Segment: in, pred: pred}
	switch {
	case pred == nil:
	case in.lacksColumns():
		out.pred = nil
	case s.Filter.isFew():
		out.rows, err = in.r.FindRows(ctx, pred)
	case int64(s.Set.Len())*rowsPerProbe <= seg.Rows:
		out.rows, err = s.locate(ctx, in)
	}
	return out, err
}

// locate searches the best lookup index that a segment has on a key column, or returns nil.
func (s *Search) locate(ctx context.Context, in *Segment) (index.Probe, error) {
	for _, p := range s.probes() {
		rows, err := in.r.Locate(ctx, p.field, p.hashes)
		if rows != nil || err != nil {
			return rows, err
		}
	}
	return nil, nil
}

// match uses zone maps and indexes to find the rows in a block that may have a searched key.
func (in *searched) match(block int, mask *index.Mask) (index.Match, error) {
	switch {
	case in.pred == nil:
		return index.Unknown, nil
	case in.rows != nil:
		return in.rows.Block(block, mask)
	}

	var failed error
	verdict := index.Prune(in.pred, func(field int32) (index.Zone, bool) {
		zone, err := in.r.Zone(field, block)
		if err != nil {
			failed = err
		}
		return zone, err == nil
	})
	if verdict == index.None {
		return index.NoRow, failed
	}
	return index.Unknown, failed
}

// search returns the rows with a searched key in blocks [from, end).
func (s *Search) search(ctx context.Context, in *searched, from, end int) (rows []Match, err error) {
	var mask index.Mask
	for b := from; b < end; b++ {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		match, err := in.match(b, &mask)
		if err != nil {
			return nil, err
		}

		before := len(rows)
		switch match {
		case index.NoRow:
			continue
		case index.Candidates, index.Exact:
			rows, err = s.some(ctx, in.Segment, b, mask.Rows(), rows)
		default:
			rows, err = s.block(ctx, in.Segment, b, rows)
		}
		if err == nil && s.Columns.Sequence != nil && len(rows) > before {
			err = in.addSequence(ctx, b, rows[before:])
		}
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// some reads only the candidate rows that an index found in a block, and appends those with a searched primary key to
// rows.
func (s *Search) some(ctx context.Context, in *Segment, b int, candidates []int32, rows []Match) ([]Match, error) {
	cols, err := eval.ReadRows(ctx, in.r, b, in.ids, candidates)
	if err != nil {
		return nil, err
	}
	for i, k := range s.Columns.Keys(nil, cols) {
		if n := s.Set.Find(k); n >= 0 {
			rows = append(rows, Match{Row: uint32(b)*format.BlockRows + uint32(candidates[i]), Key: uint32(n)})
		}
	}
	return rows, nil
}

// block scans a whole block, and appends the rows with a searched key.
func (s *Search) block(ctx context.Context, in *Segment, b int, rows []Match) ([]Match, error) {
	first := uint32(b) * format.BlockRows
	column, err := in.integers(ctx, b)
	if err != nil {
		return nil, err
	}
	if column != nil {
		return s.ints(column.Ints(), first, rows), nil
	}

	keys, err := in.Keys(ctx, b, nil)
	if err != nil {
		return nil, err
	}
	for i, k := range keys {
		if n := s.Set.Find(k); n >= 0 {
			rows = append(rows, Match{Row: first + uint32(i), Key: uint32(n)})
		}
	}
	return rows, nil
}
