package vaultcopy

import (
	"context"
	"errors"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Fetcher restores segments from a vault to the cluster's disks, for one commit:
//
//	f := vaultcopy.NewFetcher(e, v)
//	defer f.Write.End()
//	next, err := f.Fetch(ctx, t, seg)     // for each segment
//	res, err := f.Commit(ctx, t, draft)   // with the other fields of the draft
//
// It is not safe for concurrent use.
type Fetcher struct {
	*Reader
	Write   *commit.Write        // owns the new files
	Stripes []topology.NewStripe // of the segments that were fetched intact

	writer   *segment.Writer
	segments []catalog.Segment
	gone     map[catalog.SegmentID]*roaring.Bitmap // deleted rows, by local segment id
}

// NewFetcher returns a Fetcher that reads vault v.
func NewFetcher(e *engine.Engine, v *vault.Vault) *Fetcher {
	return &Fetcher{
		Reader: NewReader(e.Keys, v),
		Write:  e.Committer().Begin(),
		writer: e.Segments(),
		gone:   map[catalog.SegmentID]*roaring.Bitmap{},
	}
}

// Source is a segment in a vault.
type Source struct {
	Segment *catalog.Segment // its entry in a table
	File    mvcc.FileHash
	Deleted []mvcc.FileHash // its deletion files, the newest first
	Stored  Placement       `json:"-"` // in the backed-up cluster; zero: it was archived

	Replaces catalog.SegmentID // the entry in the same table that the copy replaces; 0: none
}

// Placement describes how a cluster has stored a segment.
type Placement struct {
	Tier   string
	Scheme tiering.Scheme
	Stripe catalog.SegmentID
}

// SourceOf returns the vault files of an archived segment.
func SourceOf(seg *catalog.Segment) Source {
	return Source{
		Segment: seg,
		File:    mvcc.FileHash{File: seg.Archived.File, Hash: seg.Archived.Hash},
		Deleted: seg.Archived.DeletionFiles(),
	}
}

// Fetch writes a segment of table t to the disks like new rows, under a new id. The caller may change the result before
// the next call. fault.Corrupt means that the vault has no intact copy; the Fetcher remains usable.
func (f *Fetcher) Fetch(ctx context.Context, t *catalog.Snapshot, s Source) (*catalog.Segment, error) {
	gone, err := f.DeletedRows(ctx, s)
	if err != nil {
		return nil, err
	}
	written, err := f.fill(ctx, t, f.writer.NewRestoreOutput(""), s)
	if err != nil {
		return nil, err
	}
	f.segments = append(f.segments, written[0])
	if gone != nil {
		f.gone[written[0].ID] = gone
	}
	return &f.segments[len(f.segments)-1], nil
}

// FetchStripe writes segments of table t as one stripe of a storage class, without their deleted rows. It writes copies
// of a single segment, and, if allowsCopies is set, also while no placement group has all its disks. The caller commits
// the results and f.Stripes.
func (f *Fetcher) FetchStripe(
	ctx context.Context, t *catalog.Snapshot, sources []Source, class shards.StorageClass, allowsCopies bool,
) ([]catalog.Segment, error) {
	files := f.writer.NewRestoreOutput(class.Tier)
	if len(sources) > 1 {
		class.IsRestored = true
		if err := files.BeginStripe(class, t.ID, sources[0].File.File); err != nil && !allowsCopies {
			return nil, err
		}
	}
	return f.fill(ctx, t, files, sources...)
}

// fill writes segments to files, and finishes them.
func (f *Fetcher) fill(
	ctx context.Context, t *catalog.Snapshot, files *segment.Output, sources ...Source,
) ([]catalog.Segment, error) {
	defer func() { f.Write.Adopt(files.Stripes...) }()

	written := make([]catalog.Segment, len(sources))
	for i, s := range sources {
		err := f.copySegment(ctx, t, s, func(c segment.Restored) (err error) {
			written[i], err = files.Restore(ctx, c)
			return err
		})
		if err != nil {
			return nil, errors.Join(err, files.Abort())
		}
	}
	if err := files.Seal(ctx); err != nil { // the vault is not to blame for a disk, and another attempt may succeed
		return nil, fault.Errorf(fault.Unavailable, "the parity cannot be written: %w", err).WithHint("tarn disk list")
	}
	f.Stripes = append(f.Stripes, files.Stripes...)
	return written, nil
}

// copySegment passes a segment of the vault to write, and then verifies the hash of its file.
func (f *Fetcher) copySegment(
	ctx context.Context, t *catalog.Snapshot, s Source, write func(segment.Restored) error,
) error {
	src, err := f.open(s.File)
	if err != nil {
		return err
	}
	defer src.Close()
	from, err := f.reader(ctx, s.File.File, src, src.Size())
	if err != nil {
		return f.NoteDamage(s.File, err)
	}
	if err := write(segment.Restored{Table: t, Segment: s.Segment, Reader: from, Replaces: s.Replaces}); err != nil {
		return f.NoteDamage(s.File, err)
	}
	return f.NoteDamage(s.File, src.verify())
}

// Commit adds the results of Fetch to a draft, and proposes it.
func (f *Fetcher) Commit(ctx context.Context, t *catalog.Snapshot, d *commit.Draft) (catalog.Result, error) {
	d.AddInStripes(f.segments, f.Stripes)
	if err := f.Write.DeleteRows(ctx, d, t, nil, f.gone); err != nil {
		return catalog.Result{}, err
	}
	return f.Write.Propose(ctx, d.Command())
}
