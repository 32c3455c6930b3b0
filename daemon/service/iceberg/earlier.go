package iceberg

import (
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// earlierWrites has what the snapshots of a commit have done to a table so far. The next snapshot refers to their
// uploads, because the engine has not seen the segments yet.
type earlierWrites struct {
	rowsBefore int64                      // of the table, before the first snapshot
	deleted    map[string]*roaring.Bitmap // positions by the URL of their data file
	loads      []earlierLoad
}

// earlierLoad has uploads, and the segments that were written from them.
type earlierLoad struct {
	files    []wire.IcebergFile
	segments []*catalog.Segment
}

// addPositions records position deletes, and returns those that are new. A deletion vector repeats its predecessor.
func (e *earlierWrites) addPositions(byURL map[string]*roaring.Bitmap) map[string]*roaring.Bitmap {
	added := map[string]*roaring.Bitmap{}
	for url, rows := range byURL {
		added[url] = rows
		if earlier := e.deleted[url]; earlier != nil {
			added[url] = roaring.AndNot(rows, earlier)
			rows = roaring.Or(rows, earlier)
		}
		e.deleted[url] = rows
	}
	return added
}

// undoLoads takes the deletions from uploads out of byURL, in which nil stands for a whole file. A load reorders rows,
// so it returns all segments of the affected loads, and their remaining files.
func (e *earlierWrites) undoLoads(
	byURL map[string]*roaring.Bitmap,
) (segments []*catalog.Segment, remaining []wire.IcebergFile) {
	isChanged := func(f wire.IcebergFile) bool {
		_, found := byURL[f.URL]
		return found
	}
	var unchanged []earlierLoad
	for _, l := range e.loads {
		if !slices.ContainsFunc(l.files, isChanged) {
			unchanged = append(unchanged, l)
			continue
		}
		segments = append(segments, l.segments...)
		for _, f := range l.files {
			if !isChanged(f) || byURL[f.URL] != nil {
				remaining = append(remaining, f)
			}
			delete(byURL, f.URL)
		}
	}
	e.loads = unchanged
	return segments, remaining
}

// loadFiles adds the rows of data files, and records their segments.
func (w *write) loadFiles(files []wire.IcebergFile) error {
	before, err := w.Engine.Catalog.ViewIn(w.ctx).TableByID(w.table.ID)
	if err != nil {
		return err
	}
	if err := w.load(w.rowsOf(files)); err != nil {
		return err
	}
	after, err := w.Engine.Catalog.ViewIn(w.ctx).TableByID(w.table.ID)
	if err != nil {
		return err
	}
	segments, _, _ := after.ChangesSince(before.Version)
	w.earlier.loads = append(w.earlier.loads, earlierLoad{files, segments})
	return nil
}
