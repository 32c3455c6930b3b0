package iceberg

import (
	"maps"
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/icebergfile"
)

// deleting refuses a caller with a row policy or mask, whose files have other positions and lack the hidden rows.
var deleting = access.Changing(wire.Select | wire.Delete)

// deleteRows deletes the rows of the removed data files, and the deleted positions of all data files but the new ones.
func (w *write) deleteRows(added []wire.IcebergFile) error {
	byURL := map[string]*roaring.Bitmap{}
	maps.Copy(byURL, w.positions.ByFile)
	for _, f := range added {
		delete(byURL, f.URL)
	}
	for _, url := range w.Removed {
		byURL[url] = nil
	}
	if len(byURL) == 0 {
		return nil
	}

	load, _, err := w.Engine.Ingester().NewStatement(w.ctx, w.table.Name, wire.Sent{}, deleting)
	if err != nil {
		return err
	}
	rows, err := w.bySegment(byURL)
	some := false
	if err == nil {
		some, err = load.DeleteOlder(rows)
	}
	if !some {
		load.Abort()
		return err
	}
	_, err = load.Commit()
	return err
}

// bySegment replaces the URLs of data files by segment entries. nil means all rows.
func (w *write) bySegment(byURL map[string]*roaring.Bitmap) (map[*catalog.Segment]*roaring.Bitmap, error) {
	all := map[*catalog.Segment]*roaring.Bitmap{}
	seen := map[catalog.SegmentID]bool{}
	for url, rows := range byURL {
		seg, err := w.segmentOf(url)
		if err != nil {
			return nil, err
		}
		if seen[seg.ID] { // a change of a column's type gives it another data file
			return nil, fault.Errorf(fault.Conflict, "table %q was altered concurrently", w.table.Name)
		}
		if err := icebergfile.CheckPositions(wire.IcebergFile{URL: url, Rows: seg.Rows}, rows); err != nil {
			return nil, err
		}
		seen[seg.ID] = true
		all[seg] = rows
	}
	return all, nil
}

// segmentOf returns the entry of a data file's segment in the parent version. If the segment was gone by then, it returns its first
// retained entry, so that all rows that the engine may have read count as live.
func (w *write) segmentOf(url string) (*catalog.Segment, error) {
	const idBytes = len("00000001-0000002a")
	name, isSegment := strings.CutPrefix(url, w.SegmentPrefix)
	if !isSegment || len(name) < idBytes || !slices.Contains(w.SegmentSuffixes, name[idBytes:]) {
		return nil, fault.Errorf(fault.BadInput, "the commit deletes rows of %.500s, which is not a data file of table %q", url, w.table.Name)
	}
	entries, err := w.Engine.Catalog.ViewIn(w.ctx).TableStore.EntriesOf(w.table, name[:idBytes])
	if err != nil {
		return nil, fault.Errorf(fault.Conflict, "write conflict in table %q: the data file %s has expired", w.table.Name, url).WithHint("run the statement again")
	}
	parent := catalog.Version(w.Parent)
	for _, seg := range entries {
		if seg.Since() <= parent && (seg.Removed == 0 || parent < seg.Removed) {
			return seg, nil
		}
	}
	return entries[0], nil
}
