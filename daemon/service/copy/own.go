package copy

import (
	"bufio"
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"io"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/format/files/source"
)

// ownBucket is a bucket of this cluster. Package bucket applies the caller's grants and row policies.
type ownBucket struct {
	buckets *bucket.Service
	ctx     context.Context
	name    string
}

func (b *ownBucket) list(prefix, after string) (page []object, _ error) {
	found, err := b.buckets.ListObjects(b.ctx, wire.ListObjects{
		Bucket:       b.name,
		Prefix:       prefix,
		After:        after,
		Limit:        pageObjects,
		WithMetadata: true,
	})
	for _, o := range found.Objects {
		page = append(page, object{
			key:       o.Key,
			etag:      o.ETag,
			size:      o.Size,
			id:        b.idOf(&o),
			isRenamed: !o.OriginallyModified.IsZero(),
		})
	}
	return page, err
}

// idOf returns the object_id for the load history. It has the time of the upload, because a bucket that is restored or
// created again reuses content ids. The time comes first, so that a lookup skips the old segments of the history.
func (b *ownBucket) idOf(o *wire.Object) string {
	return fmt.Sprintf("%d-%d-%s", o.Uploaded().UnixMilli(), o.Content, b.name)
}

func (b *ownBucket) open(listed object) (source.File, error) {
	o, err := b.buckets.Open(b.ctx, b.name, wire.ObjectVersion{Key: listed.key})
	if err != nil {
		return nil, err
	}
	if o.Refusal != "" || o.Object.ETag != listed.etag {
		o.Close()
		return nil, fault.Errorf(fault.Conflict, "s3://%s/%s was overwritten or deleted while it was read",
			b.name, listed.key).
			WithHint("run the statement again")
	}
	return ownFile{b.ctx, o}, nil
}

type ownFile struct {
	ctx context.Context
	o   *bucket.Object
}

func (f ownFile) Size() int64 { return f.o.Object.Size }

func (f ownFile) Close() error {
	f.o.Close()
	return nil
}

func (f ownFile) ReadAt(p []byte, offset int64) (n int, _ error) {
	if offset < 0 {
		return 0, fmt.Errorf("offset %d is negative", offset)
	}
	for piece, err := range f.o.Range(f.ctx, offset, min(int64(len(p)), f.Size()-offset)) {
		if err != nil {
			return n, err
		}
		n += copy(p[n:], piece.ReadOnlyData())
		piece.Free()
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// partBytes is the size above which an export is a multipart upload, and the size of its parts.
const partBytes = 64 << 20

func (b *ownBucket) put(key, contentType string, body io.Reader) error {
	u := &upload{ownBucket: *b, body: bufio.NewReader(body), object: wire.Object{Key: key, ContentType: contentType}}
	u.ctx = replica.OutsideTransaction(b.ctx)
	err := u.run()
	if err != nil && u.id != 0 {
		var cancel func()
		u.ctx, cancel = context.WithTimeout(context.WithoutCancel(u.ctx), 5*time.Second)
		defer cancel()
		_, _ = u.apply(wire.AbortUpload) // otherwise the upload expires
	}
	return err
}

// upload is one call of put.
type upload struct {
	ownBucket
	body   *bufio.Reader
	object wire.Object
	id     int64  // of the multipart upload; 0: none yet
	sums   []byte // the MD5 of each part
}

func (u *upload) run() error {
	if _, err := u.body.Peek(1); err == io.EOF {
		u.object.ETag = fmt.Sprintf("%x", md5.Sum(nil))
		_, err := u.apply(wire.PutObject)
		return err
	}
	for isLast := false; !isLast; {
		content, err := u.buckets.BeginUpload(u.ctx, u.name, wire.ObjectChange{Op: wire.PutObject, Object: u.object})
		if err != nil {
			return err
		}
		var change wire.ObjectChange
		change, isLast, err = u.fill(content)
		if err != nil {
			content.Abort()
			return err
		}
		written, err := u.outcome(content.Commit(u.ctx, change))
		if err != nil || u.id == 0 {
			return err
		}
		u.object.Parts = append(u.object.Parts, wire.ObjectPart{Number: change.Part, Content: written.Content})
	}
	u.object.ETag = fmt.Sprintf("%x-%d", md5.Sum(u.sums), len(u.object.Parts))
	_, err := u.apply(wire.CompleteUpload)
	return err
}

// fill writes up to partBytes of the body, and returns the change that commits them: as the object, or as a part.
func (u *upload) fill(content *bucket.Upload) (c wire.ObjectChange, isLast bool, _ error) {
	hash := md5.New()
	chunk := make([]byte, wire.ChunkBytes)
	for size := 0; size < partBytes && !isLast; size += len(chunk) {
		n, err := io.ReadFull(u.body, chunk)
		if err == nil {
			_, err = u.body.Peek(1)
		}
		isLast = err == io.EOF || err == io.ErrUnexpectedEOF
		if err == nil || isLast {
			hash.Write(chunk[:n])
			err = content.Write(u.ctx, chunk[:n])
		}
		if err != nil {
			return c, false, err
		}
	}

	u.sums = hash.Sum(u.sums)
	c = wire.ObjectChange{
		Op: wire.PutObject,
		Object: wire.Object{
			Key:         u.object.Key,
			ContentType: u.object.ContentType,
			ETag:        hex.EncodeToString(hash.Sum(nil)),
		},
	}
	if u.id == 0 && !isLast {
		created, err := u.apply(wire.CreateUpload)
		if err != nil {
			return c, false, err
		}
		u.id = created.Sequence
	}
	if u.id != 0 {
		c = wire.ObjectChange{Op: wire.PutPart, Object: c.Object, Upload: u.id, Part: len(u.object.Parts) + 1}
	}
	return c, isLast, nil
}

// apply applies a change without content.
func (u *upload) apply(op wire.ObjectOp) (wire.Object, error) {
	return u.outcome(u.buckets.Change(
		u.ctx, u.name, []wire.ObjectChange{{Op: op, Object: u.object, Upload: u.id}}, nil,
	))
}

func (u *upload) outcome(results []wire.ObjectResult, err error) (wire.Object, error) {
	if err != nil {
		return wire.Object{}, err
	}
	code := fault.Conflict
	switch results[0].Refusal {
	case "":
		return results[0].Object, nil
	case wire.AccessDenied:
		code = fault.PermissionDenied
	}
	return wire.Object{}, fault.Errorf(code, "s3://%s/%s cannot be written: %s",
		u.name, u.object.Key, results[0].Refusal)
}
