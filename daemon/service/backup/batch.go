package backup

import (
	"context"
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/tiering/vault"
)

// batch is the part of a restore that one node copies, and commits with one command.
type batch struct {
	Attempt catalog.RestoreAttempt `json:"attempt"`
	Stripes []stripeTask           `json:"stripes"`
	Bytes   int64                  `json:"bytes"`

	// AllowsCopies is set if there is space to store the segments of a stripe as copies while one of its disks is away.
	AllowsCopies bool `json:"allows_copies,omitempty"`

	rows         int64
	segments     int
	commandBytes int   // estimated
	bitmapBytes  int64 // of deleted rows, at most
}

// The limits of a batch bound its memory, and the work that a killed node loses.
const (
	minBatchSegments     = 8
	maxBatchSegments     = 1024
	maxBatchBytes        = 256 << 20
	maxBatchCommandBytes = 1 << 20
	maxBatchBitmapBytes  = 32 << 20
)

func (b *batch) add(st stripeTask) {
	const entryBytes, useBytes = 400, 32
	size := st.size()
	b.Stripes = append(b.Stripes, st)
	b.Bytes += size.bytes
	b.rows += size.rows
	b.segments += len(st.Segments)
	for _, task := range st.Segments {
		b.commandBytes += task.zoneBytes + entryBytes*(1+len(task.Variants))
		for _, use := range task.Uses {
			b.commandBytes += useBytes + 3*len(use.Variants)
		}
		for _, e := range task.Deletions {
			b.bitmapBytes += e.Segment.Rows / 8
		}
	}
}

func (b *batch) isFull(segments int) bool {
	fillsMemory := b.commandBytes >= maxBatchCommandBytes || b.bitmapBytes >= maxBatchBitmapBytes
	return fillsMemory || b.segments >= segments || b.Bytes >= maxBatchBytes
}

// tableError is an error that concerns the files of one table.
type tableError struct {
	table string
	cause error
}

func (e *tableError) Error() string { return fmt.Sprintf("table %q: %v", e.table, e.cause) }

func (e *tableError) Unwrap() error { return e.cause }

// batchWriter writes the files of a batch.
type batchWriter struct {
	engine    *engine.Engine
	fetcher   *vaultcopy.Fetcher
	deletions []*deletionFile
}

// deletionFile is a deletion file that is yet to be written. It has at most one variant of each segment.
type deletionFile struct {
	table   catalog.TableID
	rows    map[catalog.SegmentID]deletion.Delta
	entries []*mvcc.Deleted
}

// run copies and commits the batch on this node, and returns the bytes that it has read from the vault. It changes the
// batch's tasks.
func (b *batch) run(ctx context.Context, e *engine.Engine, v *vault.Vault) (readBytes int64, _ error) {
	w := &batchWriter{engine: e, fetcher: vaultcopy.NewFetcher(e, v)}
	defer w.fetcher.Write.End()

	cmd, err := w.write(ctx, b)
	if err != nil {
		return 0, err
	}
	_, err = w.fetcher.Write.Propose(ctx, catalog.Command{Change: &cmd})
	return w.fetcher.Bytes, err
}

func (w *batchWriter) write(ctx context.Context, b *batch) (catalog.StageSegments, error) {
	cmd := catalog.StageSegments{Attempt: b.Attempt, Epoch: w.engine.Segments().Epoch, Bytes: b.Bytes}
	if _, err := w.engine.Catalog.Read(ctx); err != nil { // this node must know the staged tables
		return cmd, err
	}
	for _, st := range b.Stripes {
		t := w.engine.Catalog.View().TableStore.Staged(st.Segments[0].Table)
		if t == nil {
			return cmd, catalog.ErrRestoreChanged
		}
		if err := w.writeSegments(ctx, t, st, b.AllowsCopies); err != nil {
			return cmd, &tableError{t.Name, err}
		}
		for _, task := range st.Segments {
			if err := w.readDeletions(ctx, task); err != nil {
				return cmd, &tableError{t.Name, err}
			}
			cmd.Segments = append(cmd.Segments, task.StagedSegment)
		}
	}

	for _, file := range w.deletions {
		st, err := w.engine.Segments().WriteDeletions(file.table, file.rows)
		if err != nil {
			return cmd, err
		}
		w.fetcher.Write.Adopt(st)
		w.fetcher.Stripes = append(w.fetcher.Stripes, st)
		cmd.Deletions = append(cmd.Deletions, st.Data[0])
		for _, d := range file.entries {
			d.File = st.ID
			d.Bytes = max(1, st.Data[0].Bytes/int64(len(file.entries)))
		}
	}
	cmd.Stripes = w.fetcher.Stripes
	return cmd, nil
}

// writeSegments gives the tasks their new segments. An archived segment stays in its vaults.
func (w *batchWriter) writeSegments(ctx context.Context, t *catalog.Snapshot, st stripeTask, allowsCopies bool) error {
	first := st.Segments[0]
	if first.File == nil {
		return nil
	}
	if !first.copiesRows() {
		id, err := w.engine.Segments().NewID()
		next := *first.File.Segment
		next.ID = id
		first.setNew(next)
		return err
	}

	var files []Entry
	for _, task := range st.Segments {
		files = append(files, *task.File)
	}
	written, err := w.fetcher.FetchStripe(ctx, t, files, st.Class, allowsCopies)
	if err != nil {
		return err
	}
	for i, task := range st.Segments {
		task.setNew(written[i])
	}
	return nil
}

func (t *segmentTask) setNew(next catalog.Segment) {
	next.Added = t.File.Segment.Added
	next.Source = new(sourceOf(*t.File))
	t.ID = next.ID
	t.New = &next
}

// readDeletions adds the deleted rows of a task to the batch's deletion files.
func (w *batchWriter) readDeletions(ctx context.Context, task *segmentTask) error {
	for n, entry := range task.Deletions {
		deleted, err := w.fetcher.DeletedRows(ctx, entry)
		if err != nil {
			return err
		}
		if deleted == nil {
			return fault.Errorf(fault.Corrupt, "segment %s has deleted rows, but no deletion file", entry.Segment.ID)
		}
		rows, err := index.NewRowNumbers(nil, deleted)
		if err != nil {
			return err
		}
		task.Variants[n].Deleted = &mvcc.Deleted{Rows: int64(deleted.GetCardinality())}
		file := w.deletionFileFor(task)
		file.rows[task.ID] = deletion.Delta{Rows: rows}
		file.entries = append(file.entries, task.Variants[n].Deleted)
	}
	return nil
}

func (w *batchWriter) deletionFileFor(task *segmentTask) *deletionFile {
	for _, file := range w.deletions {
		if _, hasSegment := file.rows[task.ID]; file.table == task.Table && !hasSegment {
			return file
		}
	}
	file := &deletionFile{table: task.Table, rows: map[catalog.SegmentID]deletion.Delta{}}
	w.deletions = append(w.deletions, file)
	return file
}
