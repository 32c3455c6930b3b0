package iceberg

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/format/files/icebergfile"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/zeebo/xxh3"
)

// keyOf returns the idempotency key of a write. It is a hash of the file list, because a restarted job commits them
// with another snapshot id.
func keyOf(w *wire.IcebergWrite) string {
	var files []string
	for _, f := range w.Files {
		files = append(files, fmt.Sprintf("%q %d %d", f.URL, f.Bytes, f.Offset))
	}
	if files == nil {
		return fmt.Sprint("iceberg snapshot ", w.Snapshot.ID)
	}
	slices.Sort(files)
	return fmt.Sprintf("iceberg files %x", xxh3.HashString128(fmt.Sprint(files)).Bytes())
}

// write applies a snapshot to a table, within a transaction.
type write struct {
	*Service
	*wire.IcebergWrite
	ctx       context.Context
	sess      session.Session
	table     *catalog.Snapshot // before the rows change
	location  string            // id of the table whose location has the uploads
	earlier   *earlierWrites
	reader    icebergfile.Reader
	positions icebergfile.Positions
}

func (s *Service) write(
	ctx context.Context, sess session.Session, c wire.IcebergChange, one *wire.IcebergWrite, e *earlierWrites,
) error {
	t, err := resolveForWrite(ctx, s.Engine.Catalog.ViewIn(ctx), c.Name, "")
	if err != nil {
		return err
	}
	snapshot := &catalog.NewSnapshot{IcebergSnapshot: one.Snapshot}
	if one.IsOrdered {
		snapshot.After = catalog.Version(one.Parent)
	}
	if err := snapshot.Check(t); err != nil {
		return err
	}
	if err := t.Check(tablekind.CommitIceberg); err != nil {
		return err
	}

	if e.deleted == nil {
		*e = earlierWrites{rowsBefore: t.Commit.TotalRows, deleted: map[string]*roaring.Bitmap{}}
	}
	w := &write{Service: s, IcebergWrite: one, ctx: ctx, sess: sess, table: t, earlier: e}
	w.location = cmp.Or(c.Table, fmt.Sprint(t.ID))
	if w.IsOrdered && w.Checkpoint == nil && w.Parent != 0 {
		if err := w.checkUnseenRows(); err != nil {
			return err
		}
	}
	if w.Snapshot.IsRoot && c.Create == nil {
		if err := w.truncate(); err != nil {
			return err
		}
	}
	if !w.Snapshot.IsCompaction && len(w.Files)+len(w.Removed)+len(w.Undeleted) > 0 {
		if err := w.changeRows(); err != nil {
			return err
		}
	}
	return w.record(snapshot)
}

// record ends the snapshot with a commit that has its id, its idempotency key and its checkpoint.
func (w *write) record(snapshot *catalog.NewSnapshot) error {
	moves, err := w.checkpointMoves()
	if err != nil {
		return err
	}
	d := w.Engine.Committer().NewDraft(w.table, "")
	d.Key = keyOf(w.IcebergWrite)
	d.Content = fmt.Sprint(snapshot.ID)
	d.Snapshot = snapshot
	d.Positions = moves
	if view := w.Engine.Catalog.ViewIn(w.ctx); w.mayCopyRows() && view.TableStore.HasLoadIDs(w.table) {
		d.Positions = append(moves, view.MarkLoads(w.table, catalog.CopiedLoads, w.Engine.Catalog.View())...)
	}
	r, err := w.Engine.Committer().Propose(w.ctx, d.Command())
	if err == nil && r.Duplicate {
		return fault.Errorf(fault.InvalidArgument, "table %q: the files of snapshot %d were already committed",
			w.table.Name, snapshot.ID).
			WithHint("write new files")
	}
	return err
}

// mayCopyRows reports whether the snapshot may write rows of the table again, as a copy-on-write delete or an update
// does. The copies have no load ids.
func (w *write) mayCopyRows() bool {
	isData := func(f wire.IcebergFile) bool { return f.Content == wire.IcebergData }
	isDelete := func(f wire.IcebergFile) bool { return !isData(f) }
	removes := w.Snapshot.IsRoot || len(w.Removed) > 0 || slices.ContainsFunc(w.Files, isDelete)
	replaces := removes && slices.ContainsFunc(w.Files, isData) && !w.Snapshot.IsCompaction
	return replaces || len(w.Undeleted) > 0
}

func (w *write) changeRows() error {
	uploads, err := w.OpenBucket(inUploads(w.ctx), w.sess, naming.UploadsBucket)
	if err != nil {
		return err
	}
	defer uploads.Close()
	w.reader = icebergfile.Reader{Memory: uploads.Memory(), Open: func(url string) (source.File, error) {
		key, err := uploadKey(w.ctx, w.location, url)
		if err != nil {
			return nil, err
		}
		return uploads.Open(key, url)
	}}

	return uploads.Explain(w.applyFiles())
}

// applyFiles follows the order of Iceberg's sequence numbers: equality deletes affect only older data files.
func (w *write) applyFiles() error {
	files, err := w.readPositions()
	if err != nil {
		return err
	}
	again, err := w.deleteRows(files)
	if err != nil {
		return err
	}
	if err := w.admitRows(files); err != nil {
		return err
	}
	deletions := &deletion.Files{Open: w.Engine.Committer().Open}
	for _, url := range w.Undeleted {
		if err := w.restoreRows(url, deletions); err != nil {
			return err
		}
	}

	files = append(files, again...)
	slices.SortStableFunc(files, func(a, b wire.IcebergFile) int {
		return cmp.Or(cmp.Compare(a.Sequence, b.Sequence), cmp.Compare(b.Content, a.Content))
	})
	for len(files) > 0 {
		n := 1
		for n < len(files) && files[n].Content == files[0].Content {
			n++
		}
		apply := w.deleteKeys
		if files[0].Content == wire.IcebergData {
			apply = w.loadFiles
		}
		if err := apply(files[:n]); err != nil {
			return err
		}
		files = files[n:]
	}
	return nil
}

// admitRows runs after deleteRows. A write that adds fewer rows than it has deleted is a copy-on-write delete, and is
// allowed on full disks. The reader verifies the row count of each file.
func (w *write) admitRows(files []wire.IcebergFile) error {
	now, err := w.Engine.Catalog.ViewIn(w.ctx).TableByID(w.table.ID)
	if err != nil {
		return err
	}
	if len(w.Undeleted) > 0 {
		return w.CheckSpace()
	}

	deleted := w.earlier.rowsBefore - now.Commit.TotalRows
	for _, f := range files {
		if f.Content != wire.IcebergData {
			continue
		}
		if f.Rows < 0 || f.Rows >= deleted {
			return w.CheckSpace()
		}
		deleted -= f.Rows
	}
	w.ctx = ingest.AsCleanup(w.ctx)
	return nil
}

// readPositions reads the position deletes, and returns the other files.
func (w *write) readPositions() (others []wire.IcebergFile, _ error) {
	for _, f := range w.Files {
		if f.Content != wire.IcebergPositionDeletes {
			others = append(others, f)
		} else if err := w.reader.ReadPositions(w.ctx, f, &w.positions); err != nil {
			return nil, err
		}
	}
	return others, nil
}

func (w *write) columns() icebergfile.Columns {
	return icebergfile.Columns{Want: w.table.Schema, Names: w.Columns}
}

// rowsOf yields the rows of data files, without their deleted positions.
func (w *write) rowsOf(files []wire.IcebergFile) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for _, f := range files {
			for batch, err := range w.reader.Rows(w.ctx, f, w.columns(), w.earlier.deleted[f.URL]) {
				if !yield(batch, err) {
					return
				}
			}
		}
	}
}

func (w *write) load(rows iter.Seq2[arrow.RecordBatch, error]) error {
	load, _, err := w.Engine.Ingester().NewLoad(w.ctx, w.table.Name, "")
	if err != nil {
		return err
	}
	defer load.Abort()
	for batch, err := range rows {
		if err == nil {
			err = load.Write(w.ctx, batch, 0)
		}
		if err != nil {
			return err
		}
	}
	_, err = load.Commit()
	return err
}
