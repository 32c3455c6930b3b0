package lifecycle

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// windowPause is the idle time for each window without work.
const windowPause = 15 * time.Second

// SmallTables returns the tables that a background job may list at once. A Sweep visits the others.
func SmallTables(view *catalog.State) []*catalog.Snapshot {
	return slices.DeleteFunc(view.Tables(), (*catalog.Snapshot).IsLarge)
}

// Sweep cycles through the segments of large tables, one window at a time. It is not safe for concurrent use.
type Sweep struct {
	Tables   func(*catalog.Snapshot) bool // nil: all large tables
	Segments func(mvcc.Totals) bool       // see Snapshot.Where; nil: all

	cursors map[catalog.TableID]*sweepCursor
	listed  time.Time // when cursors was last updated
}

// sweepCursor is the position of a Sweep in one table.
type sweepCursor struct {
	first   *catalog.Segment // where the next window begins
	due     time.Time        // when the next window is visited
	storage [4]string        // the table's storage options; see isDue
}

func storageOf(t *catalog.Snapshot) [4]string {
	return [...]string{t.Options.Tier, t.Options.Scheme, t.Options.StoragePolicy, strconv.Itoa(t.Layout.Since)}
}

// Step visits one window of each table that is due. If visit reports work, so does Step, and the same window is due
// again at once.
func (s *Sweep) Step(
	newest func() *catalog.State, now time.Time, visit func(*catalog.State, *catalog.Snapshot) bool,
) (busy bool) {
	if now.Sub(s.listed) >= windowPause {
		s.listTables(newest(), now)
	}
	for id, c := range s.cursors {
		view := newest()
		t, err := view.TableByID(id)
		if err != nil || !t.IsLarge() || !c.isDue(t, now) {
			continue
		}
		window, next := t.Window(c.first, s.Segments)
		if visit(view, window) {
			busy = true
		} else {
			c.first = next
			c.due = now.Add(time.Duration(len(s.cursors)) * windowPause)
		}
	}
	return busy
}

// listTables gives each large table a cursor. It starts at a random segment, so that frequent restarts starve no part
// of a table.
func (s *Sweep) listTables(view *catalog.State, now time.Time) {
	cursors := map[catalog.TableID]*sweepCursor{}
	for _, t := range view.Tables() {
		switch {
		case !t.IsLarge() || (s.Tables != nil && !s.Tables(t)):
		case s.cursors[t.ID] != nil:
			cursors[t.ID] = s.cursors[t.ID]
		default:
			due := now.Add(time.Duration(len(cursors)+1) * windowPause)
			first := t.SegmentAt(rand.IntN(t.SegmentCount()))
			cursors[t.ID] = &sweepCursor{first: first, due: due, storage: storageOf(t)}
		}
	}
	s.cursors = cursors
	s.listed = now
}

// isDue reports whether the pause has ended. New storage options end it, and rewind the cursor to the oldest segments.
func (c *sweepCursor) isDue(t *catalog.Snapshot, now time.Time) bool {
	if c.storage != storageOf(t) {
		*c = sweepCursor{storage: storageOf(t)}
	}
	return !now.Before(c.due)
}
