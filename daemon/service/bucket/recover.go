package bucket

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/contain"
)

// Later has the segments of a bucket that a catalog recovery has found on the disks, and that are newer than the
// recovered state.
type Later struct {
	Versions []*catalog.Segment // of its objects and versions, the newest first
	Chunks   []*catalog.Segment
	Open     func(context.Context, *catalog.Segment) (*format.Reader, error) // must be safe for concurrent use
}

// Recover adds the later versions that the bucket origin lacks to the bucket target, with their version ids, times and
// locks. It does not repeat deletes, so the two may only be the same if the bucket is new. Of a version that origin
// has, it extends the lock. skipped counts the versions whose content is incomplete, or belongs to another object.
// After an error it can be repeated. The caller must be an administrator.
func (s *Service) Recover(ctx context.Context, origin, target string, later Later) (loaded, skipped int64, _ error) {
	r := &recovery{Service: s, Later: later, origin: origin, target: target, chunks: map[chunkKey][]place{}}
	err := r.indexChunks(ctx)
	for _, seg := range later.Versions {
		if err == nil {
			err = r.loadSegment(ctx, seg)
		}
	}
	return r.loaded.Load(), r.skipped.Load(), err
}

// recovery is one call of Recover.
type recovery struct {
	*Service
	Later
	origin, target string

	chunks          map[chunkKey][]place // a key has several entries if the ids of a failed commit were reused
	loaded, skipped atomic.Int64
}

func (r *recovery) files(ctx context.Context) *contentReader {
	return &contentReader{ctx: ctx, deleted: deletion.Files{Open: r.Later.Open}}
}

func (r *recovery) indexChunks(ctx context.Context) error {
	for _, seg := range r.Chunks {
		keys, err := r.files(ctx).keysOf(seg)
		if err != nil {
			return err
		}
		for row, key := range keys {
			r.chunks[key] = append(r.chunks[key], place{seg, uint32(row)})
		}
	}
	return nil
}

// recoveryWorkers is the number of versions that are loaded concurrently, so that they share commits.
const recoveryWorkers = 16

func (r *recovery) loadSegment(ctx context.Context, seg *catalog.Segment) error {
	sc := &scanner{ctx: ctx, deleted: r.files(ctx).deleted, fields: allFields, cursors: cursors{{segment: seg}}}
	for {
		rows, err := sc.read(wire.MaxObjectChanges)
		if err != nil || len(rows) == 0 {
			return err
		}
		rows = slices.DeleteFunc(rows, func(o *row) bool { return o.IsDeleteMarker })
		for _, name := range []string{r.origin, r.target} {
			if err := r.enableOptions(ctx, name, rows); err != nil {
				return err
			}
		}
		workers, ctx := contain.WithContext(ctx)
		workers.SetLimit(recoveryWorkers)
		for _, o := range rows {
			workers.Go(func() error { return r.load(ctx, &o.Object) })
		}
		if err := workers.Wait(); err != nil {
			return err
		}
	}
}

// enableOptions enables versioning and object lock if the rows need them, because the recovery may have lost these
// settings.
func (r *recovery) enableOptions(ctx context.Context, name string, rows []*row) error {
	b, _, err := r.newest(ctx, name)
	if err != nil {
		return err
	}
	enabled := wire.BucketOptions{Versioning: wire.VersioningEnabled}
	if b.ObjectLock == nil &&
		slices.ContainsFunc(rows, func(o *row) bool { return o.Retention.Mode != "" || o.LegalHold != "" }) {
		enabled.ObjectLock = &wire.DefaultRetention{}
	} else if b.Versioning != "" || !slices.ContainsFunc(rows, func(o *row) bool { return o.Version != 0 }) {
		return nil
	}
	return r.Engine.Must(ctx, catalog.Command{Change: &catalog.AlterTable{
		Name:    b.objects.Name,
		Options: &wire.TableOptions{Bucket: &enabled},
	}})
}

// load recovers one version, unless it is a superseded null version. Of a known version, it only extends the lock.
func (r *recovery) load(ctx context.Context, o *wire.Object) error {
	var buckets []*bucket
	for _, name := range slices.Compact([]string{r.origin, r.target}) {
		b, _, err := r.newest(ctx, name)
		if err != nil {
			return err
		}
		defer r.Engine.InUse.Keep(b.view)()
		rows, err := r.find(ctx, o.Key, b.objects, b.versions)
		if err != nil || isObsolete(o, rows) {
			return err
		}
		if withSequence(rows, o.Sequence) != nil {
			req := recoveryRequest(ctx, b, o)
			req.Changes[0].Version = &o.Version
			_, err = r.submit(ctx, req)
			return err
		}
		buckets = append(buckets, b)
	}
	return r.add(ctx, buckets[0], buckets[len(buckets)-1], o)
}

func recoveryRequest(ctx context.Context, b *bucket, o *wire.Object) *request {
	return &request{
		Table:   b.objects.ID,
		Changes: []wire.ObjectChange{{Op: recoverVersion, Object: *o}},
		By:      audit.CallersOf(ctx),
	}
}

// add commits a missing version with its content.
func (r *recovery) add(ctx context.Context, origin, target *bucket, o *wire.Object) (err error) {
	req := recoveryRequest(ctx, target, o)
	if o.Size > 0 {
		err = r.addContent(ctx, origin, target, req)
	}
	var results []wire.ObjectResult
	if err == nil {
		results, err = r.submit(ctx, req)
	}
	if req.Staged != nil && isRejected(results, err) {
		r.Engine.Committer().Discard(req.Staged.Stripes)
	}

	switch {
	case err != nil && err != errIncomplete:
		return err
	case err != nil || results[0].Refusal != "":
		r.skipped.Add(1)
	default:
		r.loaded.Add(1)
	}
	return nil
}

var errIncomplete = errors.New("the disks lack a chunk of the object")

// addContent reads a small object into a request, and stages the content of any other object.
func (r *recovery) addContent(ctx context.Context, origin, b *bucket, req *request) (err error) {
	o := &req.Changes[0].Object
	if o.Parts == nil && o.Size <= wire.ChunkBytes {
		req.content, err = r.smallContent(ctx, origin, o)
		return err
	}
	class := repair.StorageClassOf(b.view, b.chunks.Options)
	stager, err := r.Engine.Segments().Stage(b.chunks, class, 0)
	for _, part := range byContent(o) {
		for number := int64(0); number < chunksFor(part.Size) && err == nil; number++ {
			var data []byte
			data, err = r.readChunk(
				ctx, origin, chunkKey{part.Content, number}, min(wire.ChunkBytes, part.Size-number*wire.ChunkBytes),
			)
			if err == nil {
				err = stager.Write(ctx, chunkBatch(b.chunks, o.Uploaded(), chunk{part.Content, number, data}))
			}
		}
	}
	if err != nil {
		stager.Abort()
		return err
	}

	segments, stripes, err := stager.Finish(ctx)
	if err != nil {
		stager.Abort()
		return err
	}
	req.Staged = r.newTableCommit(b.chunks, class.Purpose)
	req.Staged.AddInStripes(segments, stripes)
	return nil
}

// smallContent returns the chunk whose MD5 equals the object's ETag. Content ids are not unique here, because the ids
// of a failed commit are reused.
func (r *recovery) smallContent(ctx context.Context, origin *bucket, o *wire.Object) ([]byte, error) {
	from, found, err := r.findChunk(ctx, origin, chunkKey{o.Content, 0})
	if err != nil {
		return nil, err
	}
	for _, at := range found {
		data, err := from.readAt(at, nil, 0, wire.ChunkBytes)
		if sum := md5.Sum(data); err != nil || hex.EncodeToString(sum[:]) == o.ETag {
			return data, err
		}
	}
	return nil, errIncomplete
}

// findChunk looks for a chunk in the later segments, or else in the bucket: a part, or an object that was renamed, may
// have been uploaded before the checkpoint.
func (r *recovery) findChunk(ctx context.Context, b *bucket, key chunkKey) (*contentReader, []place, error) {
	if found := r.chunks[key]; found != nil {
		return r.files(ctx), found, nil
	}
	from := r.content(ctx, b.chunks)
	found, _, err := from.locate(key.content, key.number, key.number)
	return from, found, err
}

func (r *recovery) readChunk(ctx context.Context, b *bucket, key chunkKey, size int64) ([]byte, error) {
	from, found, err := r.findChunk(ctx, b, key)
	var data []byte
	if len(found) == 1 {
		data, err = from.readAt(found[0], nil, 0, wire.ChunkBytes)
	}
	if err == nil && int64(len(data)) != size {
		err = errIncomplete
	}
	return data, err
}
