package purge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/service/matview"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/zeebo/xxh3"
)

// backupRewrite replaces the segments with purged rows in the backups of a vault. Backups that share a segment share
// its successor.
type backupRewrite struct {
	*vaultWork
	pages      *backup.Rewriter
	finder     *finder
	clean      map[catalog.TableID]vault.Set // the searched segments without purged rows
	found      found                         // the other searched segments
	successors map[successorKey]*catalog.Rewritten
	volume     *vault.Volume // nil: none has begun
}

type successorKey struct {
	segment catalog.SegmentID // a kept version may have the file of an archived segment under its first id
	file    mvcc.FileHash
	rows    string // purged
}

// backedUp is a target of a purge in a backup.
type backedUp struct {
	table
	stored *backup.Table
}

// rewriteBackups stores the keyed hashes in the vault, and rewrites the backups that are older than the purge.
func (w *vaultWork) rewriteBackups(ctx context.Context) error {
	if _, err := keystore.SaveToVault(w.Vault.Vault, w.view.Keys); err != nil {
		return err
	}
	if err := w.SaveErasure(w.purge.Erasure, w.view.Keys.Active); err != nil {
		return err
	}
	f, err := newFinder(w.view, &w.purge.Erasure, nil)
	if err != nil {
		return err
	}
	pages, err := w.NewRewriter(w.view.Keys.Active)
	if err != nil {
		return err
	}
	r := &backupRewrite{
		vaultWork:  w,
		pages:      pages,
		finder:     f,
		clean:      map[catalog.TableID]vault.Set{},
		found:      found{},
		successors: map[successorKey]*catalog.Rewritten{},
	}
	defer r.close()

	if err := r.addBucketTables(ctx); err != nil {
		return err
	}
	if err := f.collectRenamed(ctx); err != nil { // the cluster may no longer have these objects
		return err
	}
	if err := w.EachBackup(ctx, func(b *backup.Backup) error { return r.rewrite(ctx, b) }); err != nil {
		return err
	}
	if !w.purge.IsComplete() { // new backups refer to these segments
		return fault.Errorf(fault.Conflict, "archived segments in other vaults have yet to be searched")
	}
	return nil
}

// close discards the files and pages that no manifest refers to.
func (r *backupRewrite) close() {
	r.pages.Close()
	if r.volume != nil {
		_ = r.volume.Abort() // the next exclusive lock holder removes leftovers
	}
}

// addBucketTables gives the finder the targets of the backups with buckets, because content stays while an object in
// any of them uses it, and because uploads belong to their tables.
func (r *backupRewrite) addBucketTables(ctx context.Context) error {
	hasContent := func(t backedUp) bool {
		return t.Match == purges.MatchParts || t.Match == purges.MatchChunks || t.Match == purges.MatchUploads
	}
	return r.EachBackup(ctx, func(b *backup.Backup) error {
		targets, err := r.targetsIn(b)
		if err != nil || !slices.ContainsFunc(targets, hasContent) {
			return err
		}
		for _, t := range targets {
			t.stored.Loads = catalog.Loads{} // the iterator would keep them in memory
			t.segments = segmentsOf(t.stored.Entries(ctx, 0))
			r.finder.tables = append(r.finder.tables, t.table)
		}
		return nil
	})
}

// targetsIn returns the targets in a backup, unless it reflects the purge already.
func (r *backupRewrite) targetsIn(b *backup.Backup) ([]backedUp, error) {
	if b.Purged[r.purge.UID] {
		return nil, nil
	}
	return r.tablesInBackup(b, b.Targets(&r.purge.Erasure))
}

// tablesInBackup returns the targets that a backup has, without table.segments.
func (w *vaultWork) tablesInBackup(b *backup.Backup, targets []purges.Target) (all []backedUp, _ error) {
	for _, target := range targets {
		stored := b.TableByID(target.Table)
		if stored == nil {
			continue
		}
		t, err := stored.RestoredTable(stored.ID)
		if err != nil {
			return nil, err
		}
		root := cmp.Or(stored.Parent, stored.ID)
		all = append(all, backedUp{table{Target: target, Snapshot: t, open: w.openSegment, root: root}, stored})
	}
	return all, nil
}

// openSegment is the opener for the segments of backups.
func (w *vaultWork) openSegment(ctx context.Context, seg *catalog.Segment) (*format.Reader, io.Closer, error) {
	r, err := w.readerOf(ctx, seg)
	if err != nil {
		return nil, nil, err
	}
	if seg.IsArchived() {
		return r.Open(ctx, vaultcopy.SourceOf(seg).File)
	}
	return r.Open(ctx, mvcc.FileHash{File: seg.ID, Hash: seg.Hash})
}

func segmentsOf(entries iter.Seq2[backup.Entry, error]) iter.Seq2[*catalog.Segment, error] {
	return func(yield func(*catalog.Segment, error) bool) {
		entries(func(e backup.Entry, err error) bool { return yield(e.Segment, err) })
	}
}

// rewrite writes the new files and pages of a backup, and then its new manifest.
func (r *backupRewrite) rewrite(ctx context.Context, b *backup.Backup) error {
	tables, err := r.targetsIn(b)
	if err != nil {
		return err
	}
	if tables == nil {
		return r.RemoveSuperseded(b)
	}
	_, isSearched := b.Purged[r.purge.UID]
	for _, t := range tables {
		if err := r.rewriteTable(ctx, t, isSearched); err != nil {
			return err
		}
	}
	if err := r.endVolume(); err != nil {
		return err
	}

	b.Purged = maps.Collect(maps.All(b.Purged))
	b.Purged[r.purge.UID] = true
	digest, err := r.pages.Replace(ctx, b)
	if err != nil || !r.view.Vaults.IsLastBackup(b.Digest()) {
		return err
	}
	note := &catalog.NoteBackup{Vault: r.at.ID, Digest: digest, Replaces: b.Digest()}
	return r.Engine.Must(ctx, catalog.Command{Change: note})
}

func (r *backupRewrite) endVolume() error {
	if r.volume == nil {
		return nil
	}
	volume := r.volume
	r.volume = nil
	return volume.Close()
}

func (r *backupRewrite) rewriteTable(ctx context.Context, t backedUp, onlyArchived bool) error {
	if t.Match == purges.MatchView {
		t.stored.Positions = matview.WithoutRows(t.Options.View, t.stored.Positions)
	}
	if r.clean[t.ID] == nil {
		r.clean[t.ID] = vault.Set{}
	}
	variant := fmt.Sprint(t.Target, onlyArchived)
	return r.pages.Rewrite(ctx, t.stored, variant, func(e backup.Entry) (backup.Entry, error) {
		switch {
		case t.Match == purges.MatchView:
			return backup.Entry{}, nil
		case onlyArchived && !e.Segment.IsArchived():
			return e, nil
		}
		next, err := r.rewriteEntry(ctx, t, e)
		return next, r.readers[""].NoteDamage(e.File, err)
	})
}

// rewriteEntry searches a segment once, however many pages refer to it.
func (r *backupRewrite) rewriteEntry(ctx context.Context, t backedUp, e backup.Entry) (_ backup.Entry, err error) {
	file := vaultcopy.RefOf(e.File.File, e.File.Hash)
	if r.clean[t.ID].Has(file) {
		return e, nil
	}
	key := foundKey{t.ID, e.File}
	rows := r.found[key]
	if rows == nil {
		rows, err = r.finder.rowsOf(ctx, t.table, e.Segment)
		if err != nil {
			return e, err
		}
	}
	if rows.IsEmpty() {
		r.clean[t.ID].Add(file)
		return e, nil
	}
	r.found[key] = rows
	return r.successor(ctx, t, e, rows)
}

// successor returns the entry of a segment without some rows, or the zero value if no row is left. It writes the files
// that the vault lacks.
func (r *backupRewrite) successor(
	ctx context.Context, t backedUp, from backup.Entry, rows *roaring.Bitmap,
) (backup.Entry, error) {
	src, file, err := r.source(ctx, t.ID, from)
	if err != nil {
		return from, err
	}
	defer file.Close()
	src.purged = rows
	if src.isGone() {
		return backup.Entry{}, nil
	}

	key := successorKey{from.Segment.ID, from.File, rows.String()}
	if r.successors[key] == nil {
		var next *catalog.Segment
		stored, err := r.store(t, from.Segment, func(to io.Writer, id catalog.SegmentID) (err error) {
			next, err = segment.Rewrite(ctx, to, id, src.reader, rows)
			return err
		})
		if err != nil {
			return from, err
		}
		next.Bytes = stored.Bytes
		next.Hash = stored.Hash
		r.successors[key] = &catalog.Rewritten{New: next}
	}
	return r.withDeleted(ctx, t, from, src, *r.successors[key])
}

// withDeleted returns the successor of an entry, and writes its deletion file.
func (r *backupRewrite) withDeleted(
	ctx context.Context, t backedUp, from backup.Entry, src source, to catalog.Rewritten,
) (backup.Entry, error) {
	seg := from.Segment
	next := backup.Entry{File: mvcc.FileHash{File: to.New.ID, Hash: to.New.Hash}, Stored: from.Stored}
	var deleted mvcc.Deleted
	var delta deletion.Delta
	var err error
	if seg.Deleted != nil {
		delta, deleted.Rows, err = src.deletedAfter(ctx, seg)
	}
	if err == nil && deleted.Rows > 0 && !seg.IsAllDeleted() {
		var stored topology.Shard
		stored, err = r.store(t, seg, func(file io.Writer, id catalog.SegmentID) error {
			return deletion.Write(file, id, t.ID, map[catalog.SegmentID]deletion.Delta{to.New.ID: delta})
		})
		deleted.File = stored.Segment
		deleted.Bytes = stored.Bytes
		next.Deleted = []mvcc.FileHash{{File: stored.Segment, Hash: stored.Hash}}
	}
	to.Deletions = map[catalog.SegmentID]mvcc.Deleted{seg.DeletedFile(): deleted}
	next.Segment, _ = to.Of(seg)
	return next, err
}

// store adds a new file to the current volume. It goes through a temporary file, because a tar header has the size and
// the hash.
func (r *backupRewrite) store(
	t backedUp, seg *catalog.Segment, write func(io.Writer, catalog.SegmentID) error,
) (file topology.Shard, err error) {
	temp, err := os.CreateTemp(r.TempDir, "purge-")
	if err != nil {
		return file, err
	}
	defer temp.Close()
	id, err1 := r.Engine.Segments().NewID()
	keys, err2 := r.Engine.Keys.Keys.WithActive(r.view.Keys.Active)
	if err := errors.Join(os.Remove(temp.Name()), err1, err2); err != nil {
		return file, err
	}

	hash := xxh3.New()
	content := keys.NewWriter(io.MultiWriter(temp, hash), crypt.Label{Table: int64(t.ID), Number: uint64(id)})
	if err := cmp.Or(write(content, id), content.Close()); err != nil {
		return file, err
	}
	file = topology.Shard{Segment: id, Hash: tiering.HashText(hash.Sum128())}
	file.Bytes, err = temp.Seek(0, io.SeekCurrent)
	if err == nil && r.volume != nil && r.volume.IsFull() {
		err = r.endVolume()
	}
	if err == nil && r.volume == nil {
		r.volume, err = r.Vault.Begin(false)
	}
	if err != nil {
		return file, err
	}
	name := path.Join(vaultcopy.FolderOf(r.view, t.Snapshot, seg), backup.BaseOf(id))
	return file, r.volume.Add(
		vault.File{Name: name, Size: file.Bytes, Hash: file.Hash}, io.NewSectionReader(temp, 0, file.Bytes),
	)
}
