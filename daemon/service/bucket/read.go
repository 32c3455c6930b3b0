package bucket

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/mem"
)

// Object is an open version of an object, or the refusal to read it. Its content stays readable until Close.
type Object struct {
	wire.ObjectResult
	Archived []*catalog.Segment // the segments of its content that are in vaults, restored or not

	s      *Service
	bucket *bucket
	unpin  func(again bool)
}

// Open looks up a version of an object, after a linearizable read. The caller must close it.
func (s *Service) Open(ctx context.Context, name string, v wire.ObjectVersion) (*Object, error) {
	return s.OpenAt(ctx, name, v, transport.BucketSnapshot{})
}

// OpenAt is like Open in an earlier state, unless at is zero. The current privileges and policies apply.
func (s *Service) OpenAt(
	ctx context.Context, name string, v wire.ObjectVersion, at transport.BucketSnapshot,
) (*Object, error) {
	if isPublicReader(ctx) {
		return s.openPublic(ctx, name, v, at)
	}
	b, p, err := s.forReading(ctx, name, wire.Select)
	if err != nil {
		return nil, err
	}
	if at != (transport.BucketSnapshot{}) {
		b, err = b.asOf(ctx, at)
		if err != nil {
			return nil, err
		}
	}
	return s.openIn(ctx, b, p, v)
}

func (s *Service) openIn(ctx context.Context, b *bucket, p *permit, v wire.ObjectVersion) (*Object, error) {
	o := &Object{s: s, bucket: b}
	found, refusal, err := s.lookUp(ctx, b, p, v)
	if err != nil {
		return nil, err
	}

	o.ObjectResult = b.result(found, refusal)
	if refusal == "" {
		o.Object.StorageClass = s.storageClasses(b)(o.Object.Uploaded())
		err = o.noteArchived(ctx)
	}
	if err != nil {
		return nil, err
	}
	o.unpin = s.Engine.InUse.Begin(catalog.TableVersion{Table: b.chunks.ID, Version: b.chunks.Version})
	return o, nil
}

// Snapshot returns the state of the bucket in which the object was opened.
func (o *Object) Snapshot() transport.BucketSnapshot { return o.bucket.snapshot() }

// Close lets the object's content expire.
func (o *Object) Close() { o.unpin(false) }

func (s *Service) forReading(ctx context.Context, name string, needed wire.Privileges) (*bucket, *permit, error) {
	b, a, err := s.newest(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	p, err := permitOf(b, a, needed)
	if err != nil {
		return nil, nil, err
	}
	return b, p, s.RecordRead(ctx, b.view, b.objects)
}

// lookUp returns a version as the caller sees it. With a refusal, the row is a delete marker or nil.
func (s *Service) lookUp(
	ctx context.Context, b *bucket, p *permit, v wire.ObjectVersion,
) (_ *row, _ wire.Refusal, err error) {
	found, refusal := versionOf(v.Version, func(t *catalog.Snapshot) (rows []*row) {
		if err == nil {
			rows, err = s.find(ctx, v.Key, t)
		}
		return rows
	}, b)
	if found != nil && !p.allows(ctx, b.objects, wire.Select, found, nil) {
		return nil, missing(v.Version), cmp.Or(err, ctx.Err())
	}
	return found, refusal, err
}

// versionOf chooses a version among the rows of one key. nil is the current version. With a refusal, the row is a
// delete marker or nil.
func versionOf(version *int64, rowsIn func(*catalog.Snapshot) []*row, b *bucket) (*row, wire.Refusal) {
	if current := first(rowsIn(b.objects)); current != nil && (version == nil || *version == current.Version) {
		return current, ""
	}
	older := rowsIn(b.versions)
	if version == nil {
		return latest(older), wire.NoSuchKey
	}

	found := withVersion(older, *version)
	switch {
	case found == nil:
		return nil, wire.NoSuchVersion
	case found.IsDeleteMarker:
		return found, wire.IsDeleteMarker
	}
	return found, ""
}

func missing(version *int64) wire.Refusal {
	if version == nil {
		return wire.NoSuchKey
	}
	return wire.NoSuchVersion
}

func first(rows []*row) *row {
	if len(rows) == 0 {
		return nil
	}
	return rows[0]
}

func latest(rows []*row) *row {
	if len(rows) == 0 {
		return nil
	}
	return slices.MaxFunc(rows, func(a, b *row) int { return cmp.Compare(a.Sequence, b.Sequence) })
}

func withVersion(rows []*row, version int64) *row {
	return where(rows, func(r *row) bool { return r.Version == version })
}

func withSequence(rows []*row, sequence int64) *row {
	return where(rows, func(r *row) bool { return r.Sequence == sequence })
}

func where(rows []*row, matches func(*row) bool) *row {
	if i := slices.IndexFunc(rows, matches); i >= 0 {
		return rows[i]
	}
	return nil
}

// Range yields the bytes of a range of the content, in pieces that the caller should free. It fails once the caller has
// lost its right to read the object.
func (o *Object) Range(ctx context.Context, offset, length int64) iter.Seq2[mem.Buffer, error] {
	return func(yield func(mem.Buffer, error) bool) {
		for piece, err := range o.s.content(ctx, o.bucket.chunks).read(&o.Object, offset, length) {
			if err == nil {
				err = o.recheck(ctx)
			}
			if !yield(piece, err) || err != nil {
				return
			}
		}
	}
}

func (o *Object) recheck(ctx context.Context) error {
	before := o.bucket
	view := o.s.Engine.Catalog.View()
	if isPublicReader(ctx) {
		return o.recheckPublic(view)
	}
	t := view.EvenDropped(before.objects.ID)
	if t == nil || (t.Rules == before.objects.Rules && view.Rights == before.view.Rights) {
		return nil
	}
	a := access.Of(ctx, view, t)
	p, err := permitOf(before, a, wire.Select)
	if err == nil && !p.allows(ctx, t, wire.Select, &row{Object: o.Object}, nil) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return a.NeedsAll(t.Name)
	}
	return err
}

// noteArchived fills in the fields about vaults.
func (o *Object) noteArchived(ctx context.Context) error {
	chunks := o.bucket.chunks
	if chunks.Totals().Archived == 0 {
		return nil
	}
	info := &o.Object
	for _, part := range partsOf(info) {
		found, archived, err := o.s.content(ctx, chunks).all(part.Content)
		if err != nil {
			return err
		}
		if int64(len(found)) < chunksFor(part.Size) {
			info.IsArchived = true
			o.Archived = append(o.Archived, archived...)
		}
		for _, c := range found {
			if restored := c.segment.Archived; restored != nil {
				o.Archived = append(o.Archived, c.segment)
				if info.RestoredUntil.IsZero() || restored.Until.Before(info.RestoredUntil) {
					info.RestoredUntil = restored.Until
				}
			}
		}
	}

	slices.SortFunc(o.Archived, func(a, b *catalog.Segment) int { return cmp.Compare(a.ID, b.ID) })
	o.Archived = slices.CompactFunc(o.Archived, func(a, b *catalog.Segment) bool { return a.ID == b.ID })
	if len(o.Archived) > 0 {
		info.StorageClass = vaultClass
	}
	if info.IsArchived {
		wanted := o.bucket.view.Vaults.Wanted()
		info.RestoredUntil = time.Time{}
		info.IsRestoring = !slices.ContainsFunc(o.Archived, func(seg *catalog.Segment) bool {
			return seg.IsArchived() && wanted[seg.ID].IsZero()
		})
	}
	return nil
}
