package mvcc

import "cmp"

// WindowSize is the number of segments of a large table that a background job reads at once.
const WindowSize = 4096

// IsLarge reports whether the snapshot has too many segments for a background job to list them.
func (t *Snapshot) IsLarge() bool { return t.SegmentCount() > 4*WindowSize }

// Subset is like WithSegments for some of the snapshot's own segments. Whole returns the original snapshot.
func (t *Snapshot) Subset(segments []*Segment) *Snapshot {
	next := t.WithSegments(segments)
	next.whole = t.Whole()
	return next
}

// Whole returns the snapshot of which t is a Subset, or else t.
func (t *Snapshot) Whole() *Snapshot { return cmp.Or(t.whole, t) }

// Window returns a Subset with up to WindowSize segments in table order, and the first segment of the next window, or
// nil. first may be from another version; nil is the start of the table. holds is a monotonic predicate (see Where), or
// nil.
func (t *Snapshot) Window(first *Segment, holds func(Totals) bool) (window *Snapshot, next *Segment) {
	matches := func(sum Totals) bool {
		reachesFirst := first == nil || CompareSegments(sum.last, first) >= 0
		return reachesFirst && (holds == nil || holds(sum))
	}

	var segments []*Segment
	for seg := range t.Where(matches) {
		if len(segments) == WindowSize {
			return t.Subset(segments), seg
		}
		segments = append(segments, seg)
	}
	return t.Subset(segments), nil
}

// Windows yields all windows of a large table, or a small table itself.
func (t *Snapshot) Windows(yield func(*Snapshot) bool) {
	if !t.IsLarge() {
		yield(t)
		return
	}
	window, next := t.Window(nil, nil)
	for yield(window) && next != nil {
		window, next = t.Window(next, nil)
	}
}
