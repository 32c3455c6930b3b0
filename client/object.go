package client

import (
	"bufio"
	"context"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// ObjectInfo describes an object in a bucket. To list objects, query the bucket; see docs/guides/buckets.md.
type ObjectInfo struct {
	Key         string
	Size        int64 // in bytes
	ETag        string
	Modified    time.Time
	ContentType string
	Metadata    map[string]string
}

func infoOf(o wire.Object) ObjectInfo {
	return ObjectInfo{o.Key, o.Size, o.ETag, o.Modified, o.ContentType, o.Metadata}
}

// PutOptions are the options of Client.PutObject.
type PutOptions struct {
	ContentType string
	Metadata    map[string]string
	IfAbsent    bool // fail with ErrKeyExists instead of replacing an object
}

// PutObject stores all of body, up to 5 GiB, as an object. An error of body is returned unchanged, and stores nothing.
func (c *Client) PutObject(
	ctx context.Context, bucket, key string, body io.Reader, options PutOptions,
) (ObjectInfo, error) {
	change := wire.ObjectChange{
		Op:     wire.PutObject,
		Object: wire.Object{Key: key, ContentType: options.ContentType, Metadata: options.Metadata},
		If:     wire.Conditions{Absent: options.IfAbsent},
	}
	if body == nil {
		body = strings.NewReader("")
	}
	source := &watchedReader{Reader: body}
	result, err := c.rpc.PutObject(ctx, bucket, change, source, nil)
	if source.err != nil {
		return ObjectInfo{}, source.err
	}
	if err := objectError(bucket, key, result.Refusal, err); err != nil {
		return ObjectInfo{}, err
	}
	return infoOf(result.Object), nil
}

// watchedReader records the error of a reader.
type watchedReader struct {
	io.Reader
	err error
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != io.EOF {
		r.err = err
	}
	return n, err
}

// DeleteObject deletes an object. As in S3, it succeeds if there is none.
func (c *Client) DeleteObject(ctx context.Context, bucket, key string) error {
	change := wire.ObjectChange{Op: wire.DeleteObject, Object: wire.Object{Key: key}}
	results, err := c.rpc.ChangeObjects(ctx, bucket, change)
	if err != nil || results[0].Refusal == wire.NoSuchKey {
		return public(err)
	}
	return objectError(bucket, key, results[0].Refusal, nil)
}

// Object is the content of an object as it was when it was opened. Only ReadAt is safe for concurrent use.
type Object struct {
	ObjectInfo

	source   *rpc.ObjectReader
	buffered *bufio.Reader // nil before the first Read
}

// OpenObject opens an object, or fails with ErrObjectNotFound. ctx also applies to its reads. The caller must close it.
func (c *Client) OpenObject(ctx context.Context, bucket, key string) (*Object, error) {
	source, err := c.rpc.OpenObject(ctx, bucket, wire.ObjectVersion{Key: key})
	if err != nil {
		return nil, public(err)
	}
	if err := objectError(bucket, key, source.Refusal, nil); err != nil {
		source.Close()
		return nil, err
	}
	return &Object{ObjectInfo: infoOf(source.Object), source: source}, nil
}

// Read implements io.Reader.
func (o *Object) Read(p []byte) (int, error) {
	if o.buffered == nil { // each ReadAt is a round trip
		size := o.source.Object.Size
		o.buffered = bufio.NewReaderSize(io.NewSectionReader(o, 0, size), int(min(size, wire.ChunkBytes)))
	}
	return o.buffered.Read(p)
}

// ReadAt implements io.ReaderAt.
func (o *Object) ReadAt(p []byte, offset int64) (int, error) {
	n, err := o.source.ReadAt(p, offset)
	if err == io.EOF {
		return n, err
	}
	return n, public(err)
}

// Close implements io.Closer.
func (o *Object) Close() error {
	o.source.Close()
	return nil
}

// objectError returns the error of a call, or else that for its refusal, or nil.
func objectError(bucket, key string, refusal wire.Refusal, err error) error {
	if err != nil || refusal == "" {
		return public(err)
	}
	const object = "object %q in bucket %q: "
	switch refusal {
	case wire.NoSuchKey, wire.NoSuchVersion, wire.IsDeleteMarker:
		return fault.Errorf(fault.ObjectNotFound, object+"%w", key, bucket, fs.ErrNotExist)
	case wire.PreconditionFailed:
		return fault.Errorf(fault.KeyExists, object+"%w", key, bucket, fs.ErrExist)
	case wire.ObjectLocked:
		return fault.Errorf(fault.Held, object+"%s", key, bucket, refusal)
	case wire.AccessDenied:
		return fault.Errorf(fault.PermissionDenied, object+"%s", key, bucket, refusal)
	}
	return fault.Errorf(fault.InvalidArgument, object+"%s", key, bucket, refusal)
}
