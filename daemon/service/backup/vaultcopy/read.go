package vaultcopy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/zeebo/xxh3"
)

// Reader reads segments and their deleted rows from a vault. It is not safe for concurrent use.
type Reader struct {
	Bytes int64 // read from the vault

	keys   *keystore.Store
	vault  *vault.Vault
	files  deletion.Files
	hashes map[catalog.SegmentID]string // of files with deleted rows
}

// NewReader returns a Reader for a vault.
func NewReader(keys *keystore.Store, v *vault.Vault) *Reader {
	r := &Reader{keys: keys, vault: v, hashes: map[catalog.SegmentID]string{}}
	r.files.Open = r.openDeleted
	return r
}

// Open opens a segment. The caller must close file.
func (r *Reader) Open(ctx context.Context, at mvcc.FileHash) (_ *format.Reader, file io.Closer, _ error) {
	src, err := r.open(at)
	if err != nil {
		return nil, nil, err
	}
	segment, err := r.reader(ctx, at.File, src.Source, src.Size())
	if err != nil {
		return nil, nil, errors.Join(r.NoteDamage(at, err), src.Close())
	}
	return segment, src, nil
}

// DeletedRows returns the deleted rows of a segment, or nil if it has none.
func (r *Reader) DeletedRows(ctx context.Context, s Source) (*roaring.Bitmap, error) {
	if s.Segment.IsAllDeleted() {
		return roaring.Flip(roaring.New(), 0, uint64(s.Segment.Rows)), nil
	}
	if len(s.Deleted) == 0 {
		return nil, nil
	}
	for _, d := range s.Deleted {
		r.hashes[d.File] = d.Hash
	}
	entry := &catalog.Segment{
		ID:      s.File.File,
		Rows:    s.Segment.Rows,
		Deleted: &mvcc.Deleted{File: s.Deleted[0].File, Rows: s.Segment.Rows - s.Segment.LiveRows()},
	}
	rows, err := r.files.Rows(ctx, entry)
	if err != nil {
		return nil, r.NoteDamage(s.Deleted[0], err)
	}
	gone, err := rows.Bitmap()
	return gone, r.NoteDamage(s.Deleted[0], err)
}

// openDeleted opens a file with deleted rows. It is small, so it is read into memory.
func (r *Reader) openDeleted(ctx context.Context, seg *catalog.Segment) (*format.Reader, error) {
	hash, listed := r.hashes[seg.ID]
	if !listed {
		return nil, fault.Errorf(fault.Corrupt, "the hash of deletion file %s is unknown", seg.ID).
			WithHint("%s", TryAnother)
	}
	file := mvcc.FileHash{File: seg.ID, Hash: hash}
	src, err := r.open(file)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	text, err := io.ReadAll(io.NewSectionReader(src, 0, src.Size()))
	if err == nil {
		err = src.verify()
	}
	if err != nil {
		return nil, r.NoteDamage(file, err)
	}
	return r.reader(ctx, seg.ID, bytes.NewReader(text), int64(len(text)))
}

// reader opens a segment of the vault, which may be encrypted with the keys of any lake.
func (r *Reader) reader(
	ctx context.Context, id catalog.SegmentID, stored io.ReaderAt, size int64,
) (*format.Reader, error) {
	keys, err := r.keys.KeysFor(ctx, r.vault, stored)
	if err != nil {
		return nil, err
	}
	return shards.OpenReader(keys, id, stored, size)
}

func (r *Reader) open(file mvcc.FileHash) (*hashedSource, error) {
	ref := RefOf(file.File, file.Hash)
	src, err := r.vault.File(ref)
	if errors.Is(err, fs.ErrNotExist) && !vault.IsUnreadable(err) {
		r.vault.Suspect(ref)
		return nil, fault.Errorf(fault.Corrupt, "the vault has no intact file %s", ref.Base).WithHint("%s", TryAnother)
	}
	if err != nil {
		return nil, r.NoteDamage(file, err)
	}
	r.Bytes += src.Size()
	return &hashedSource{Source: src, want: file.Hash, hash: xxh3.New()}, nil
}

// TryAnother is the hint for a damaged vault.
const TryAnother = "tarn backup verify VAULT; then restore another backup, or from another vault"

// NoteDamage takes the result of reading a file. If the file is damaged, it keeps the next backup from reusing it, and
// explains the error. Other errors, and nil, are returned as they are.
func (r *Reader) NoteDamage(file mvcc.FileHash, err error) error {
	isDamaged := errors.Is(err, format.ErrCorrupt) || vault.IsDamaged(err)
	if !isDamaged || vault.IsUnreadable(err) {
		return err
	}
	r.vault.Suspect(RefOf(file.File, file.Hash))
	if fault.IsCode(err, fault.Corrupt) { // it has an explanation already
		return err
	}
	return fault.Errorf(fault.Corrupt, "file %s in the vault is damaged: %w", topology.SegmentFile(file.File), err).
		WithHint("%s", TryAnother)
}
