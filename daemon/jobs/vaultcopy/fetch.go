package vaultcopy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/zeebo/xxh3"
)

// Fetcher restores segments from a vault to the cluster's disks, for one commit:
//
//	f := vaultcopy.NewFetcher(e, v, t)
//	next, err := f.Fetch(ctx, seg)      // for each segment
//	res, err := f.Commit(ctx, cmd)      // with the other fields of cmd
//
// After an error, call Discard.
type Fetcher struct {
	Bytes int64 // read from the vault

	ingest *ingest.Ingester
	keys   *keystore.Store
	vault  *vault.Vault
	table  *catalog.Snapshot

	segments []catalog.Segment
	stripes  []catalog.NewStripe
	gone     map[catalog.SegmentID]*roaring.Bitmap // deleted rows, by local segment id
	files    deletion.Files
	hashes   map[catalog.SegmentID]string // of files with deleted rows
}

// NewFetcher returns a Fetcher that restores segments from vault v into table t, in one commit.
func NewFetcher(e *engine.Engine, v *vault.Vault, t *catalog.Snapshot) *Fetcher {
	f := &Fetcher{ingest: e.Ingester(), keys: e.Keys, vault: v, table: t, gone: map[catalog.SegmentID]*roaring.Bitmap{}, hashes: map[catalog.SegmentID]string{}}
	f.files.Open = f.openDeleted
	return f
}

// Source is a segment in a vault.
type Source struct {
	Segment *catalog.Segment // its entry in a table
	File    catalog.FileHash
	Deleted []catalog.FileHash // its deletion files, the newest first

	Replaces catalog.SegmentID // the entry in the same table that the copy replaces; 0: none
}

// SourceOf returns the vault files of an archived segment.
func SourceOf(seg *catalog.Segment) Source {
	return Source{Segment: seg, File: catalog.FileHash{File: seg.Archived.File, Hash: seg.Archived.Hash}, Deleted: seg.Archived.DeletionFiles()}
}

// Fetch writes a segment to the cluster's disks under a new id. The caller may change the result before the next call.
// fault.Corrupt means that the vault has no intact copy; the Fetcher remains usable.
func (f *Fetcher) Fetch(ctx context.Context, s Source) (*catalog.Segment, error) {
	src, err := f.open(s.File)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	from, err := f.reader(ctx, s.File.File, src, src.Size())
	if err != nil {
		return nil, damagedFile(s.File.File, err)
	}
	gone, err := f.deletedRows(ctx, s)
	if err != nil {
		return nil, err
	}
	next, stripe, err := f.ingest.Restore(ctx, f.table, s.Segment, from, s.Replaces)
	if err != nil {
		return nil, damagedFile(s.File.File, err)
	}
	if err := src.verify(); err != nil {
		f.ingest.Discard([]catalog.NewStripe{stripe})
		return nil, damagedFile(s.File.File, err)
	}
	f.segments = append(f.segments, next)
	f.stripes = append(f.stripes, stripe)
	if gone != nil {
		f.gone[next.ID] = gone
	}
	return &f.segments[len(f.segments)-1], nil
}

// Add is Fetch, except that an archived segment stays in its vaults.
func (f *Fetcher) Add(ctx context.Context, s Source) (*catalog.Segment, error) {
	if !s.Segment.IsArchived() {
		return f.Fetch(ctx, s)
	}
	id, err := f.ingest.NewSegmentID()
	next := *s.Segment
	next.ID = id
	next.Added = 0
	next.From = 0
	next.Removed = 0
	f.segments = append(f.segments, next)
	return &f.segments[len(f.segments)-1], err
}

// FetchDeleted fetches only the deleted rows of a segment, for its earlier copy with the id local.
func (f *Fetcher) FetchDeleted(ctx context.Context, s Source, local catalog.SegmentID) error {
	gone, err := f.deletedRows(ctx, s)
	if gone != nil {
		f.gone[local] = gone
	}
	return err
}

// deletedRows returns the deleted rows of a segment, or nil if it has none.
func (f *Fetcher) deletedRows(ctx context.Context, s Source) (*roaring.Bitmap, error) {
	if s.Segment.IsAllDeleted() {
		return roaring.Flip(roaring.New(), 0, uint64(s.Segment.Rows)), nil
	}
	if len(s.Deleted) == 0 {
		return nil, nil
	}
	for _, d := range s.Deleted {
		f.hashes[d.File] = d.Hash
	}
	entry := &catalog.Segment{ID: s.File.File, Rows: s.Segment.Rows, Deleted: &catalog.Deleted{File: s.Deleted[0].File, Rows: s.Segment.Rows - s.Segment.LiveRows()}}
	rows, err := f.files.Rows(ctx, entry)
	if err != nil {
		return nil, damagedFile(s.Deleted[0].File, err)
	}
	gone, err := rows.Bitmap()
	return gone, damagedFile(s.Deleted[0].File, err)
}

// openDeleted opens a file with deleted rows. It is small, so it is read into memory.
func (f *Fetcher) openDeleted(ctx context.Context, seg *catalog.Segment) (*format.Reader, error) {
	hash, listed := f.hashes[seg.ID]
	if !listed {
		return nil, fault.Errorf(fault.Corrupt, "the hash of deletion file %s is unknown", seg.ID).WithHint("%s", TryAnother)
	}
	src, err := f.open(catalog.FileHash{File: seg.ID, Hash: hash})
	if err != nil {
		return nil, err
	}
	defer src.Close()
	text, err := io.ReadAll(io.NewSectionReader(src, 0, src.Size()))
	if err == nil {
		err = src.verify()
	}
	if err != nil {
		return nil, err
	}
	return f.reader(ctx, seg.ID, bytes.NewReader(text), int64(len(text)))
}

// reader opens a segment of the vault, which may be encrypted with the keys of any lake.
func (f *Fetcher) reader(ctx context.Context, id catalog.SegmentID, stored io.ReaderAt, size int64) (*format.Reader, error) {
	keys, err := f.keys.KeysFor(ctx, f.vault, stored)
	if err != nil {
		return nil, err
	}
	return shards.OpenReader(keys, id, stored, size)
}

func (f *Fetcher) open(file catalog.FileHash) (*hashedSource, error) {
	ref := RefOf(file.File, file.Hash)
	src, err := f.vault.File(ref)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fault.Errorf(fault.Corrupt, "the vault has no intact file %s", ref.Base).WithHint("%s", TryAnother)
	}
	if err != nil {
		return nil, err
	}
	f.Bytes += src.Size()
	return &hashedSource{Source: src, want: file.Hash, hash: xxh3.New()}, nil
}

// TryAnother is the hint for a damaged vault.
const TryAnother = "tarn backup verify VAULT; then restore another backup, or from another vault"

// damagedFile explains an error that comes from a damaged file of the vault.
func damagedFile(id catalog.SegmentID, err error) error {
	if !errors.Is(err, format.ErrCorrupt) {
		return err
	}
	return fault.Errorf(fault.Corrupt, "file %s in the vault is damaged: %w", catalog.SegmentFile(id), err).WithHint("%s", TryAnother)
}

// AddTo adds the fetched segments and deleted rows to cmd, whose proposer then owns their files. After an error they are discarded.
func (f *Fetcher) AddTo(ctx context.Context, cmd *catalog.CommitSegments) error {
	cmd.Segments = append(cmd.Segments, f.segments...)
	cmd.Stripes = append(cmd.Stripes, f.stripes...)
	err := f.ingest.DeleteNew(ctx, cmd, f.table, f.gone)
	if err != nil {
		f.Discard()
	}
	return err
}

// Commit adds the fetched segments to cmd and commits it.
func (f *Fetcher) Commit(ctx context.Context, cmd catalog.CommitSegments) (catalog.Result, error) {
	if err := f.AddTo(ctx, &cmd); err != nil {
		return catalog.Result{}, err
	}
	return f.ingest.Commit(ctx, cmd)
}

// Discard deletes the segments that were fetched from the vault but not committed.
func (f *Fetcher) Discard() { f.ingest.Discard(f.stripes) }
