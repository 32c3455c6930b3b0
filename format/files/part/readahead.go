package part

import (
	"sync/atomic"

	"github.com/tarnlake/tarn/format"
)

// Limits on how much of a file one scan renders.
const (
	fewBytes   = 2 << 20 // minimum read-ahead, because a request costs as much as rendering half of it
	mostPieces = 32      // maximum read-ahead of each column
)

// readAheadState is the read-ahead state of one column.
type readAheadState struct {
	next  int   // first piece that has not been rendered yet
	bytes int64 // size of the read-ahead window
}

// pieceWindow is a range of consecutive pieces in one column.
type pieceWindow struct {
	first   int
	entries []*cacheEntry // the entries to fill; nil for a piece that is cached already
}

// projectionPredictor predicts the columns that a query reads in its next file or block from the columns that it read
// recently. It is safe for concurrent use.
type projectionPredictor struct {
	scans   atomic.Int64
	expires []atomic.Int64 // the value of scans at which each column expires
}

// projectionScans is the number of scans after which an unread column leaves the projection.
const projectionScans = 8

func (p *projectionPredictor) add(column int) {
	if column != allColumns {
		p.expires[column].Store(p.scans.Load() + projectionScans)
	}
}

func (p *projectionPredictor) has(column int) bool { return p.scans.Load() < p.expires[column].Load() }

// projection returns the predictor that the file shares with similar files of its table.
func (f *sharedFile) projection() *projectionPredictor {
	if f.hasGaps {
		return &f.files.withGaps
	}
	return &f.files.withoutGaps
}

// reserve returns the cache entries for one scan to fill: e, which is for f.pieces[first], the following blocks of its
// column, and the same blocks of the predicted columns.
func (f *File) reserve(first int, e *cacheEntry) []pieceWindow {
	f.mu.Lock()
	defer f.mu.Unlock()
	windows := []pieceWindow{{first, f.takeAhead(first, e)}}
	if f.pieces[first].column == allColumns {
		return windows
	}

	defer f.projection().scans.Add(1)
	n := len(windows[0].entries)
	perColumn := len(f.pieces) / f.files.columns.NumFields()
	budget := f.cache.scanBytes() - f.bytesOf(first, n)
	for i := first % perColumn; i < len(f.pieces); i += perColumn {
		column := f.pieces[i].column
		// A decoded block may be larger than its pieces.
		cost := max(f.bytesOf(i, n), 8*min(f.part.Segment.Rows, format.BlockRows))
		if !f.projection().has(column) || f.streams[column].next > i || cost > budget {
			continue
		}
		if w, ok := f.takeWindow(i, n); ok {
			windows = append(windows, w)
			budget -= cost
			f.streams[column] = readAheadState{next: i + n, bytes: f.bytesOf(i, n)}
		}
	}
	return windows
}

// takeWindow reserves cache entries for n pieces, and reports whether it got any.
func (f *File) takeWindow(first, n int) (w pieceWindow, ok bool) {
	w = pieceWindow{first, make([]*cacheEntry, n)}
	for i := range n {
		w.entries[i] = f.cache.pieces.takeNew(f.key(first+i), f.pieces[first+i].size)
		ok = ok || w.entries[i] != nil
	}
	return w, ok
}

// bytesOf returns the size of n consecutive pieces of one column.
func (f *sharedFile) bytesOf(first, n int) (bytes int64) {
	for _, p := range f.pieces[first:][:n] {
		bytes += p.size
	}
	return bytes
}

// takeAhead reserves cache entries in one column, beginning with e. The read-ahead grows while a column is read
// sequentially. The caller holds f.mu.
func (f *File) takeAhead(first int, e *cacheEntry) []*cacheEntry {
	column := f.pieces[first].column
	s := f.streams[column]
	switch {
	case f.restOfColumn(first) <= fewBytes:
		s.bytes = fewBytes
	case s.next == first && s.bytes > 0:
		s.bytes *= 4
	default:
		s.bytes = e.bytes
	}
	s.bytes = min(s.bytes, f.cache.scanBytes())

	entries := []*cacheEntry{e}
	bytes := e.bytes
	for s.next = first + 1; s.next < len(f.pieces) && len(entries) < mostPieces; s.next++ {
		p := f.pieces[s.next]
		bytes += p.size
		if p.column != column || bytes > s.bytes {
			break
		}
		ahead := f.cache.pieces.takeNew(f.key(s.next), p.size)
		if ahead == nil {
			break
		}
		entries = append(entries, ahead)
	}
	f.streams[column] = s
	return entries
}

// restOfColumn returns the number of file bytes from the start of f.pieces[first] to the end of that column's data.
func (f *sharedFile) restOfColumn(first int) (bytes int64) {
	for _, p := range f.pieces[first:] {
		if p.column != f.pieces[first].column {
			break
		}
		bytes += p.size
	}
	return bytes
}
