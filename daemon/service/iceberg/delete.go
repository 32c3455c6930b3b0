package iceberg

import (
	"slices"
	"strings"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/RoaringBitmap/roaring/v2/roaring64"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/format/files/icebergfile"
	"github.com/tarnlake/tarn/internal/naming"
)

// deleting refuses a caller with a row policy or mask, whose files have other positions and lack the hidden rows.
var deleting = access.Changing(wire.Select | wire.Delete)

// truncate deletes all rows for a replacement. As in SQL, that cannot drop a tagged column, whose values would return
// in another column without their mask.
func (w *write) truncate() error {
	before, err := replica.TransactionOf(w.ctx).Base().TableByID(w.table.ID)
	if err != nil {
		return err
	}
	for _, f := range before.Schema.Fields {
		isOnField := func(tag wire.Tag) bool { return tag.Field == f.ID || tag.Field == f.Identity() }
		isTagged := before.Rules != nil && slices.ContainsFunc(before.Rules.Tags, isOnField)
		if isTagged && w.table.Schema.ByID(f.ID) < 0 {
			return fault.Errorf(fault.InvalidArgument, "table %q cannot be replaced without its tagged column %q",
				before.Name, f.Name).
				WithHint("keep the column, with exactly this name, or drop it first")
		}
	}

	load, _, err := w.Engine.Ingester().NewStatement(w.ctx, w.table.Name, wire.Sent{}, deleting)
	if err != nil {
		return err
	}
	defer load.Abort()
	load.Truncate()
	_, err = load.Commit()
	return err
}

// deleteRows deletes the rows of the removed data files, and applies position deletes to existing data files. It
// returns the uploads of earlier snapshots that must be loaded again.
func (w *write) deleteRows(added []wire.IcebergFile) (again []wire.IcebergFile, _ error) {
	for _, url := range w.Removed {
		delete(w.positions.ByFile, url)
	}
	byURL := w.earlier.addPositions(w.positions.ByFile)
	for _, f := range added {
		delete(byURL, f.URL)
	}
	for _, url := range w.Removed {
		byURL[url] = nil
	}
	if len(byURL) == 0 {
		return nil, nil
	}

	load, _, err := w.Engine.Ingester().NewStatement(w.ctx, w.table.Name, wire.Sent{}, deleting)
	if err != nil {
		return nil, err
	}
	defer load.Abort()
	undone, again := w.earlier.undoLoads(byURL)
	rows, err := w.bySegment(byURL)
	if err != nil {
		return nil, err
	}
	for _, seg := range undone {
		rows[seg] = nil
	}
	some, err := load.DeleteOlder(rows)
	if !some {
		return again, err
	}
	_, err = load.Commit()
	return again, err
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
		if earlier := w.earlier.deleted[url]; rows == nil && earlier != nil {
			rows = roaring.Flip(earlier, 0, uint64(seg.Rows))
		}
		seen[seg.ID] = true
		all[seg] = rows
	}
	return all, nil
}

// segmentOf returns the entry of a data file's segment in the parent version, or its last entry if a merge had replaced
// it by then.
func (w *write) segmentOf(url string) (*catalog.Segment, error) {
	const idBytes = len("00000001-0000002a")
	name, isSegment := strings.CutPrefix(url, w.SegmentPrefix)
	if !isSegment || len(name) < idBytes || !slices.Contains(w.SegmentSuffixes, name[idBytes:]) {
		return nil, fault.Errorf(fault.BadInput,
			"the commit deletes rows of %.500s, which is not a data file of table %q", url, w.table.Name)
	}
	entries, err := w.Engine.Catalog.ViewIn(w.ctx).TableStore.EntriesOf(w.table, name[:idBytes])
	if err != nil {
		return nil, fault.Errorf(fault.Conflict, "write conflict in table %q: the data file %s has expired",
			w.table.Name, url).
			WithHint("run the statement again")
	}
	for _, seg := range slices.Backward(entries) {
		if seg.Since() <= catalog.Version(w.Parent) {
			return seg, nil
		}
	}
	return entries[0], nil
}

// checkUnseenRows rejects an overwrite whose parent lacks rows that were added before the engine began to upload, as
// after a table was loaded long ago. Later rows are concurrent with the overwrite, and count as added after it.
func (w *write) checkUnseenRows() error {
	view := w.Engine.Catalog.ViewIn(w.ctx)
	parent, err := view.Snapshot(w.table.Name, expr.At{Version: w.Parent})
	everAdded := func(t *catalog.Snapshot) int64 { return t.Commit.TotalRows + t.Commit.TotalDeleted }
	if err == nil && everAdded(parent) == everAdded(w.table) {
		return nil
	}
	if began := w.began(); err == nil {
		then, err := view.Snapshot(w.table.Name, expr.At{Time: began})
		if !began.After(parent.Commit.Time) || (err == nil && everAdded(then) <= everAdded(parent)) {
			return nil
		}
	}
	return fault.Errorf(fault.Conflict,
		"write conflict in table %q: branch main has changed, because rows were added after the table was loaded",
		w.table.Name)
}

// began returns the time of the oldest manifest, or of a data or delete file if that is older.
func (w *write) began() time.Time {
	if len(w.Files) == 0 {
		return w.Began
	}
	key, _ := uploadKey(w.ctx, w.location, w.Files[0].URL) // reading the file reports errors
	o, err := w.Buckets.Open(inUploads(w.ctx), naming.UploadsBucket, wire.ObjectVersion{Key: key})
	if err != nil {
		return w.Began
	}
	defer o.Close()
	if o.Refusal == "" && o.Object.Modified.Before(w.Began) {
		return o.Object.Modified
	}
	return w.Began
}

// deleteKeys applies equality deletes. Like DELETE, they ignore the table's sequence column.
func (w *write) deleteKeys(files []wire.IcebergFile) error {
	load, _, err := w.Engine.Ingester().NewStatement(w.ctx, w.table.Name, wire.Sent{}, deleting)
	if err != nil {
		return err
	}
	defer load.Abort()
	deleted := roaring64.New()
	for _, f := range files {
		if err := w.markKeys(load, f, deleted); err != nil {
			return err
		}
	}
	_, err = load.Commit()
	return err
}

// markKeys passes the rows with the keys of a file to a load, unless they are in deleted, which it extends.
func (w *write) markKeys(load *ingest.Load, f wire.IcebergFile, deleted *roaring64.Bitmap) error {
	key := w.table.Options.PrimaryKey
	ids := slices.SortedFunc(slices.Values(f.EqualityIDs), func(a, b int32) int {
		return slices.Index(key, w.Columns[a]) - slices.Index(key, w.Columns[b])
	})
	columns, ok := w.columns().Only(ids)
	if !ok || !slices.Equal(columns.Want.Names(), key) {
		return fault.Errorf(fault.Unsupported, "%s: equality deletes must compare exactly the primary key of table %q",
			f.URL, w.table.Name).
			WithHint("ALTER TABLE %s ADD PRIMARY KEY (…), and use its columns as the equality fields",
				naming.SQLName(w.table.Name))
	}

	for batch, err := range w.reader.Rows(w.ctx, f, columns, nil) {
		var rows []int64
		if err == nil {
			rows, err = w.Engine.Ingester().FindRows(w.ctx, load.Table(), batch.Columns())
		}
		if err == nil {
			err = load.Delete(slices.DeleteFunc(rows, func(id int64) bool {
				return id < 0 || !deleted.CheckedAdd(uint64(id))
			}))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
