package part

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
)

// A small file costs two requests, which take longer than its rendering. So while a reader opens such files in the
// order of their listing, the next ones are opened in batches, with two requests for all of them.
const (
	firstBatch = 8

	// nearParts is how far ahead an open may be, and still continue the previous ones. Readers have many threads.
	nearParts = 16
)

// errNotInBatch makes a reader open its file alone, so that it meets only the errors of that file.
var errNotInBatch = errors.New("the batch did not deliver the file")

// batchPredictor decides how many files to open ahead. It is safe for concurrent use.
type batchPredictor struct {
	mu       sync.Mutex
	expected []string // the keys of the parts that a sequential reader misses next
	size     int
}

// plannedFile is a part, and the cache entry that is reserved for its plan.
type plannedFile struct {
	part  Part
	entry *cacheEntry
}

// openFollowing notes that a part was not cached. If it continues a sequence, the small files after it are opened in
// the background.
func (f *Files) openFollowing(lake Lake, p Part, cache *Cache) {
	if p.Following == nil || p.Restriction != "" || !f.isSmall(p) {
		return
	}

	b := &f.batches
	b.mu.Lock()
	defer b.mu.Unlock()
	if slices.Contains(b.expected, p.Key) {
		b.size = min(max(4*b.size, firstBatch), wire.MaxLayoutBatch)
	} else {
		b.size = 0
	}

	following, at := p.Following(b.size + nearParts)
	batch, taken := f.reserveBatch(following[:min(b.size, len(following))], cache)
	b.expected = nil
	for _, next := range following[taken:min(taken+nearParts, len(following))] {
		b.expected = append(b.expected, next.Key)
	}
	if len(batch) > 0 {
		go f.openBatch(lake, at, batch, cache)
	}
}

// isSmall reports whether a file is certainly rendered when it is opened.
func (f *Files) isSmall(p Part) bool {
	size, known := f.Size(p.Segment)
	return known && size <= smallFile && p.Segment.Blocks == 1
}

// reserveBatch reserves the plans of the small files that are not cached, among as many parts as one scan may read. It
// returns them by segment id, and the number of these parts.
func (f *Files) reserveBatch(parts []Part, cache *Cache) (batch map[string]plannedFile, taken int) {
	batch = map[string]plannedFile{}
	budget := cache.scanBytes()
	for i, p := range parts {
		if !f.isSmall(p) {
			continue
		}
		size, _ := f.Size(p.Segment)
		budget -= max(size, 8*p.Segment.Rows*int64(f.columns.NumFields())) // decoded rows may be larger
		if budget < 0 {
			return batch, i
		}
		if e := cache.plans.takeNew(f.planKey(p), f.planBytes(p)); e != nil {
			batch[p.Segment.ID] = plannedFile{p, e}
		}
	}
	return batch, len(parts)
}

// openBatch fills the entries of all files in a batch.
func (f *Files) openBatch(lake Lake, at expr.At, batch map[string]plannedFile, cache *Cache) {
	for _, fetched := range f.fetchBatch(cache.work, lake, at, batch) {
		file := batch[fetched.Segment]
		delete(batch, fetched.Segment)
		file.part.At = func(context.Context) expr.At { return at }
		opened, err := f.openContained(cache.work, fetched, file.part, cache)
		if err != nil {
			err = errNotInBatch
		}
		cache.plans.fill(file.entry, opened, err)
		release(fetched.rows)
	}
	for _, file := range batch {
		cache.plans.fill(file.entry, nil, errNotInBatch)
	}
}

// fetchBatch returns the layouts and rows of all files in a batch, or of none. Only their number assigns rows to a
// segment, so nothing is returned before the total is confirmed.
func (f *Files) fetchBatch(ctx context.Context, lake Lake, at expr.At, batch map[string]plannedFile) []*fetchedSegment {
	ids := slices.Collect(maps.Keys(batch))
	table := batch[ids[0]].part.Table
	layouts, err := lake.Layout(ctx, wire.GetLayout{
		Table:   table,
		At:      at,
		Segment: ids[0],
		Text:    f.format.isText(),
		Batch:   strings.Join(ids, " "),
	})
	if err != nil || len(layouts.Batch) != len(batch) {
		return nil
	}

	var segments []*fetchedSegment
	for _, l := range layouts.Batch {
		if len(l.Layout.Rows) != 1 || batch[l.Segment].entry == nil {
			return nil
		}
		segments = append(segments, &fetchedSegment{SegmentLayout: l, missing: int64(l.Layout.Rows[0])})
	}
	q := &expr.Query{Table: table, At: at, Segments: ids, RestrictionID: new("")}
	if !distribute(lake.Scan(f.withDecoding(ctx), q), segments) {
		return nil
	}
	return segments
}

// distribute gives each segment its rows of a scan, and reports whether the scan had exactly these.
func distribute(scan iter.Seq2[arrow.RecordBatch, error], segments []*fetchedSegment) bool {
	for rows, err := range scan {
		if err != nil {
			return false
		}
		for from := int64(0); from < rows.NumRows(); {
			if len(segments) == 0 {
				return false
			}
			s := segments[0]
			n := min(rows.NumRows()-from, s.missing)
			s.rows = append(s.rows, rows.NewSlice(from, from+n))
			s.missing -= n
			from += n
			if s.missing == 0 {
				segments = segments[1:]
			}
		}
	}
	return len(segments) == 0
}

// fetchedSegment is a Lake with a single segment, whose layout and rows have arrived in a batch.
type fetchedSegment struct {
	wire.SegmentLayout
	rows    []arrow.RecordBatch
	missing int64
}

// Layout implements Lake.
func (s *fetchedSegment) Layout(context.Context, wire.GetLayout) (wire.Layout, error) {
	return s.SegmentLayout.Layout, nil
}

// Scan implements Lake, for the query that renders a whole file.
func (s *fetchedSegment) Scan(context.Context, *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for _, rows := range s.rows {
			if !yield(rows, nil) {
				return
			}
		}
	}
}
