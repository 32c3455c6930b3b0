package purge

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/zeebo/xxh3"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/service/matview"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/vault"
)

// backupRewrite replaces the segments with purged rows in the backups of a vault. Backups that share a segment share
// its successor.
type backupRewrite struct {
	*vaultWork
	finder     *finder
	found      found
	successors map[successorKey]*catalog.Rewritten
	hashes     map[catalog.SegmentID]string // of the new deletion files
	volume     *vault.Volume                // nil: none has begun
}

type successorKey struct {
	file catalog.FileHash
	rows string // purged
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
	backups, err := w.All(ctx)
	if err != nil {
		return err
	}

	r := &backupRewrite{
		vaultWork:  w,
		found:      found{},
		successors: map[successorKey]*catalog.Rewritten{},
		hashes:     map[catalog.SegmentID]string{},
	}
	r.finder, err = newFinder(w.view, &w.purge.Erasure, nil)
	tables := make([][]backedUp, len(backups))
	for i, b := range backups {
		if err == nil {
			tables[i], err = r.addTargets(b)
		}
	}
	for i, b := range backups {
		if err == nil {
			err = r.rewrite(ctx, b, tables[i])
		}
	}
	if err == nil && !w.purge.IsComplete() { // new backups refer to these segments
		err = fault.Errorf(fault.Conflict, "archived segments in other vaults have yet to be searched")
	}
	return err
}

// addTargets returns the targets in a backup that is older than the purge, and adds them to the finder.
func (r *backupRewrite) addTargets(b *backup.Backup) ([]backedUp, error) {
	if b.Purged[r.purge.UID] {
		return nil, nil
	}
	all, err := r.tablesInBackup(b, b.Targets(&r.purge.Erasure))
	for _, t := range all {
		r.finder.tables = append(r.finder.tables, t.table)
	}
	return all, err
}

// tablesInBackup returns the targets that a backup has.
func (w *vaultWork) tablesInBackup(b *backup.Backup, targets []catalog.Target) (all []backedUp, _ error) {
	for _, target := range targets {
		stored := b.TableByID(target.Table)
		if stored == nil {
			continue
		}
		old := *stored
		t, err := old.RestoredTable(old.ID)
		if err != nil {
			return nil, err
		}
		open := func(ctx context.Context, seg *catalog.Segment) (*format.Reader, io.Closer, error) {
			src, file, err := w.source(ctx, old.ID, old.SourceOf(seg))
			return src.reader, file, err
		}
		root := cmp.Or(old.Parent, old.ID)
		all = append(all, backedUp{table{target, t, slices.Values(old.Segments), open, root}, stored})
	}
	return all, nil
}

// rewrite writes the new files of a backup, and then its new manifest.
func (r *backupRewrite) rewrite(ctx context.Context, b *backup.Backup, tables []backedUp) (err error) {
	if tables == nil {
		return r.RemoveSuperseded(b)
	}
	_, isSearched := b.Purged[r.purge.UID]
	for _, t := range tables {
		switch {
		case err != nil:
		case t.Match != catalog.MatchView:
			err = r.rewriteTable(ctx, t, isSearched)
		default:
			t.stored.Segments = nil
			t.stored.Deleted = nil
			t.stored.Rows = 0
			t.stored.Positions = matview.WithoutRows(t.Options.View, t.stored.Positions)
		}
	}
	if r.volume != nil && err != nil {
		return errors.Join(err, r.volume.Abort())
	}
	if r.volume != nil {
		err = r.volume.Close()
		r.volume = nil
	}
	if err != nil {
		return err
	}

	before := b.Digest()
	b.Purged = maps.Collect(maps.All(b.Purged))
	b.Purged[r.purge.UID] = true
	if err := r.Replace(b, r.view.Keys.Active); err != nil || !r.view.Vaults.IsLastBackup(before) {
		return err
	}
	return r.Engine.Must(ctx, catalog.Command{Change: &catalog.NoteBackup{
		Vault:    r.at.ID,
		Digest:   b.Digest(),
		Replaces: before,
	}})
}

func (r *backupRewrite) rewriteTable(ctx context.Context, t backedUp, onlyArchived bool) error {
	var segments []*catalog.Segment
	for seg := range t.segments {
		next := seg
		if seg.IsArchived() || !onlyArchived {
			rows, err := r.found.rowsOf(ctx, r.finder, t.table, seg)
			if err == nil && !rows.IsEmpty() {
				next, err = r.successor(ctx, t, seg, rows)
			}
			if err != nil {
				return err
			}
		}
		t.stored.Rows -= seg.LiveRows() - cmp.Or(next, &catalog.Segment{}).LiveRows()
		if next != nil {
			segments = append(segments, next)
		}
	}
	t.stored.Segments = segments
	return nil
}

// successor returns the entry of a segment without some rows, or nil if no row is left. It writes the files that the
// vault lacks.
func (r *backupRewrite) successor(
	ctx context.Context, t backedUp, seg *catalog.Segment, rows *roaring.Bitmap,
) (*catalog.Segment, error) {
	from := t.stored.SourceOf(seg)
	src, file, err := r.source(ctx, t.ID, from)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	src.purged = rows
	if src.isGone() {
		return nil, nil
	}

	key := successorKey{from.File, rows.String()}
	if r.successors[key] == nil {
		var next *catalog.Segment
		stored, err := r.store(t, seg, func(to io.Writer, id catalog.SegmentID) (err error) {
			next, err = ingest.Rewrite(ctx, to, id, src.reader, rows)
			return err
		})
		if err != nil {
			return nil, err
		}
		next.Bytes = stored.Bytes
		next.Hash = stored.Hash
		r.successors[key] = &catalog.Rewritten{New: next}
	}
	return r.withDeleted(ctx, t, seg, src, *r.successors[key])
}

// withDeleted returns the successor of an entry, and writes its deletion file.
func (r *backupRewrite) withDeleted(
	ctx context.Context, t backedUp, seg *catalog.Segment, src source, to catalog.Rewritten,
) (*catalog.Segment, error) {
	var deleted catalog.Deleted
	var delta deletion.Delta
	var err error
	if seg.Deleted != nil {
		delta, deleted.Rows, err = src.deletedAfter(ctx, seg)
	}
	if err == nil && deleted.Rows > 0 && !seg.IsAllDeleted() {
		var stored catalog.Shard
		stored, err = r.store(t, seg, func(file io.Writer, id catalog.SegmentID) error {
			return deletion.Write(file, id, t.ID, map[catalog.SegmentID]deletion.Delta{to.New.ID: delta})
		})
		deleted.File = stored.Segment
		deleted.Bytes = stored.Bytes
		t.stored.Deleted = maps.Collect(maps.All(t.stored.Deleted))
		t.stored.Deleted[backup.BaseOf(stored.Segment)] = stored.Hash
	}
	to.Deletions = map[catalog.SegmentID]catalog.Deleted{seg.DeletedFile(): deleted}
	next, _ := to.Of(seg)
	return next, err
}

// store adds a new file to the current volume. It goes through a temporary file, because a tar header has the size and
// the hash.
func (r *backupRewrite) store(
	t backedUp, seg *catalog.Segment, write func(io.Writer, catalog.SegmentID) error,
) (file catalog.Shard, err error) {
	temp, err := os.CreateTemp(r.TempDir, "purge-")
	if err != nil {
		return file, err
	}
	defer temp.Close()
	id, err1 := r.Engine.Ingester().NewSegmentID()
	keys, err2 := r.Engine.Keys.Keys.WithActive(r.view.Keys.Active)
	if err := errors.Join(os.Remove(temp.Name()), err1, err2); err != nil {
		return file, err
	}

	hash := xxh3.New()
	content := keys.NewWriter(io.MultiWriter(temp, hash), crypt.Label{Table: int64(t.ID), Number: uint64(id)})
	if err := cmp.Or(write(content, id), content.Close()); err != nil {
		return file, err
	}
	file = catalog.Shard{Segment: id, Hash: tiering.HashText(hash.Sum128())}
	file.Bytes, err = temp.Seek(0, io.SeekCurrent)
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
