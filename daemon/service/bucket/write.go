package bucket

import (
	"cmp"
	"context"
	"regexp"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering"
)

// request is an authorized call with changes to one bucket.
type request struct {
	Table   catalog.TableID     `json:"table"`
	Changes []wire.ObjectChange `json:"changes"`
	Permit  *permit             `json:"permit"`
	By      []audit.Caller      `json:"by,omitempty"`
	ID      wire.BatchID        `json:"id,omitzero"` // by which the forwarding node can fence it

	// The content of the only change is staged, or else it is at most one chunk.
	Staged   *commit.Draft `json:"staged,omitempty"`
	Reserved int64         `json:"reserved,omitempty"` // the content id in Staged
	content  []byte
}

// Change applies changes, and returns when they are durable. Changes of one key keep their order. content has at most
// one chunk, and belongs to the only change. After fault.OutcomeUnknown, or any error with several changes, changes may
// be committed.
func (s *Service) Change(
	ctx context.Context, bucket string, changes []wire.ObjectChange, content []byte,
) ([]wire.ObjectResult, error) {
	if err := checkChanges(changes, int64(len(content))); err != nil {
		return nil, err
	}
	if len(content) > wire.ChunkBytes {
		return nil, errChunkSize
	}
	r, _, err := s.authorize(ctx, bucket, changes)
	if err != nil {
		return nil, err
	}
	r.content = content
	if len(changes) == 1 && changes[0].Op == wire.DeleteObject {
		return s.submitDelete(ctx, r)
	}
	return s.submit(ctx, r)
}

// awaitReserve is long enough for the space of earlier deletes to be freed, and shorter than the timeout of S3 clients.
var awaitReserve = retry.Policy{Timeout: 40 * time.Second, Delay: time.Second}

// submitDelete waits while the reserve of full disks is used up, as by a client that deletes its objects one by one.
func (s *Service) submitDelete(ctx context.Context, r *request) (results []wire.ObjectResult, err error) {
	err = awaitReserve.Do(ctx, func() (bool, error) {
		results, err = s.submit(ctx, r)
		return fault.IsCode(err, fault.DiskFull), err
	})
	if fault.IsCode(err, fault.DiskFull) {
		return nil, fault.Errorf(fault.DiskFull, "the object was not deleted: the reserve of the disks is used up").
			WithHint("delete the files of other programs, drop a table, or add a disk: tarn status")
	}
	return results, err
}

// authorize returns the request for a caller's changes. It needs a linearizable read only for an error.
func (s *Service) authorize(ctx context.Context, name string, changes []wire.ObjectChange) (*request, *bucket, error) {
	r, b, err := requestIn(ctx, s.Engine.Catalog.View(), name, changes)
	if err == nil {
		return r, b, nil
	}
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	return requestIn(ctx, view, name, changes)
}

func requestIn(
	ctx context.Context, view *catalog.State, name string, changes []wire.ObjectChange,
) (*request, *bucket, error) {
	b, a, err := resolve(ctx, view, name)
	if err == nil {
		err = access.Authorize(ctx, b.objects.Name, access.Write)
	}
	if err != nil {
		return nil, nil, err
	}
	for _, c := range changes {
		if c.TableID != "" && c.TableID != b.snapshot().Objects.Table {
			return nil, nil, fault.Errorf(fault.VersionNotFound, "bucket %q was dropped and created again", name)
		}
	}
	p, err := permitOf(b, a, privilegeFor(changes[0].Op))
	return &request{Table: b.objects.ID, Changes: changes, Permit: p, By: audit.CallersOf(ctx)}, b, err
}

func privilegeFor(op wire.ObjectOp) wire.Privileges {
	switch op {
	case wire.DeleteObject, wire.RenameObject:
		return wire.Delete
	case wire.SetTags, wire.SetRetention, wire.SetLegalHold, wire.SetMetadata:
		return wire.Update
	}
	return wire.Insert
}

// purposeOf decides whether a change may use the reserve of full disks. A delete may have to write rows: a delete
// marker, or the version that becomes current.
func (b *bucket) purposeOf(c *wire.ObjectChange) tiering.Purpose {
	switch {
	case c.Op == wire.DeleteObject || c.Op == wire.AbortUpload:
		return tiering.ForCleanup
	case naming.BucketOf(b.objects.Name) != naming.UploadsBucket:
		return tiering.ForData
	case icebergDeleteFile.MatchString(c.Object.Key):
		return tiering.ForCleanup
	}
	return tiering.ForUpload
}

// icebergDeleteFile matches manifests, and the usual names of delete files. They must still fit after the data files of
// refused appends have taken the space for uploads.
var icebergDeleteFile = regexp.MustCompile(`/metadata/[^/]+\.avro$|delete[^/]*$`)

var errChunkSize = fault.Errorf(fault.InvalidArgument,
	"each chunk but the last must have exactly %d bytes, and no chunk more", wire.ChunkBytes)

// Upload is a PutObject or PutPart with more than one chunk. This node writes the chunks as they arrive, and they are
// committed together with the row. It is not safe for concurrent use. End it with Commit or Abort.
type Upload struct {
	s       *Service
	name    string
	bucket  *bucket
	stager  *segment.Stager
	purpose tiering.Purpose
	id      int64 // of the content
	size    int64 // so far
	began   time.Time
}

// BeginUpload begins the content of a change, whose Object.Size is exact or 0.
func (s *Service) BeginUpload(ctx context.Context, bucket string, c wire.ObjectChange) (*Upload, error) {
	if err := checkChanges([]wire.ObjectChange{c}, max(c.Object.Size, 1)); err != nil {
		return nil, err
	}
	r, b, err := s.authorize(ctx, bucket, []wire.ObjectChange{{Op: reserve}})
	if err != nil {
		return nil, err
	}
	reserved, err := s.submit(ctx, r)
	if fault.IsCode(err, fault.OutcomeUnknown) {
		err = fault.Errorf(fault.Unavailable, "the upload could not begin: %v", err)
	}
	if err != nil {
		return nil, err
	}

	u := &Upload{s: s, name: bucket, bucket: b, id: reserved[0].Object.Content}
	u.began, _ = s.Now()
	class := repair.StorageClassOf(b.view, b.chunks.Options)
	u.purpose = b.purposeOf(&c)
	class.Purpose = u.purpose
	u.stager, err = s.Engine.Segments().Stage(b.chunks, class, chunksFor(max(c.Object.Size, 0)))
	return u, err
}

// Write adds the next chunk. It does not retain data.
func (u *Upload) Write(ctx context.Context, data []byte) error {
	switch {
	case len(data) == 0:
		return nil
	case len(data) > wire.ChunkBytes || u.size%wire.ChunkBytes != 0:
		return errChunkSize
	case u.size+int64(len(data)) > wire.MaxPutBytes:
		return errTooLarge
	}
	next := chunk{u.id, u.size / wire.ChunkBytes, data}
	u.size += int64(len(data))
	return u.stager.Write(ctx, chunkBatch(u.bucket.chunks, u.began, next))
}

// Abort discards the content.
func (u *Upload) Abort() { u.stager.Abort() }

// Commit applies the change with the written content, under the caller's current rights. The content is discarded
// unless the change succeeds or its outcome is unknown.
func (u *Upload) Commit(ctx context.Context, c wire.ObjectChange) ([]wire.ObjectResult, error) {
	results, err := u.commit(ctx, []wire.ObjectChange{c})
	if isRejected(results, err) {
		u.Abort()
	}
	return results, err
}

// isRejected reports whether a single change was definitely rejected.
func isRejected(results []wire.ObjectResult, err error) bool {
	return (err == nil && results[0].Refusal != "") || (err != nil && !fault.IsCode(err, fault.OutcomeUnknown))
}

func (u *Upload) commit(ctx context.Context, changes []wire.ObjectChange) ([]wire.ObjectResult, error) {
	if err := checkChanges(changes, u.size); err != nil || u.size == 0 {
		return nil, cmp.Or[error](err, errChunkSize)
	}
	segments, stripes, err := u.stager.Finish(ctx)
	if err != nil {
		return nil, err
	}
	r, b, err := u.s.authorize(ctx, u.name, changes)
	if err != nil {
		return nil, err
	}
	if b.chunks.ID != u.bucket.chunks.ID {
		return nil, noSuchBucket(u.name)
	}
	r.Staged = u.s.newTableCommit(u.bucket.chunks, u.purpose)
	r.Staged.AddInStripes(segments, stripes)
	r.Reserved = u.id
	return u.s.submit(ctx, r)
}
