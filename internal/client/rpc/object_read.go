package rpc

import (
	"context"
	"io"
	"iter"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
)

// HeadObject returns the metadata of an object version. The error is fault.TableNotFound for a missing bucket; a
// missing object is a Refusal.
func (c *Client) HeadObject(ctx context.Context, bucket string, version wire.ObjectVersion) (wire.ObjectResult, error) {
	result, _, err := c.LocateObject(ctx, bucket, version)
	return result, err
}

// LocateObject is like HeadObject, and also returns the snapshot for OpenObjectAt. A node of 1.0.0-rc.1 returns none.
func (c *Client) LocateObject(
	ctx context.Context, bucket string, version wire.ObjectVersion,
) (wire.ObjectResult, transport.BucketSnapshot, error) {
	r, err := c.openObject(ctx, transport.ObjectCall{Bucket: bucket, Open: &version})
	if err != nil {
		return wire.ObjectResult{}, transport.BucketSnapshot{}, err
	}
	r.Close()
	return r.ObjectResult, r.Snapshot, nil
}

// OpenObject is like HeadObject, and also gives the content. It stays readable until Close or the end of ctx, even if
// the object is overwritten or deleted:
//
//	r, err := c.OpenObject(ctx, "photos", wire.ObjectVersion{Key: "cats/1.jpg"})
//	…
//	defer r.Close()
//	if r.Refusal != "" { … }
//	for piece, err := range r.Range(0, r.Object.Size) {
func (c *Client) OpenObject(ctx context.Context, bucket string, version wire.ObjectVersion) (*ObjectReader, error) {
	return c.openObject(ctx, transport.ObjectCall{Bucket: bucket, Open: &version, WithContent: true})
}

// OpenObjectAt is like OpenObject for the version that was current in the Snapshot of an earlier ObjectReader. It fails
// with fault.VersionNotFound if that snapshot has expired.
func (c *Client) OpenObjectAt(
	ctx context.Context,
	bucket, key string,
	at transport.BucketSnapshot,
) (*ObjectReader, error) {
	version := wire.ObjectVersion{Key: key}
	return c.openObject(ctx, transport.ObjectCall{Bucket: bucket, Open: &version, WithContent: true, At: at})
}

func (c *Client) openObject(ctx context.Context, call transport.ObjectCall) (r *ObjectReader, _ error) {
	err := c.again(ctx, new(suspicion), func(ctx context.Context) (bool, error) {
		o, err := c.callObjects(ctx)
		if err != nil {
			return true, err
		}
		r, err = o.open(call)
		if err != nil {
			o.cancel()
		}
		return true, err
	})
	return r, err
}

func (o *objectCall) open(call transport.ObjectCall) (*ObjectReader, error) {
	if err := o.send(call); err != nil {
		return nil, err
	}
	answer, content, err := o.results(1)
	if err != nil {
		return nil, err
	}
	return &ObjectReader{
		ObjectResult: answer.Results[0],
		Snapshot:     answer.Snapshot,
		call:         o,
		content:      content,
		isComplete:   answer.IsComplete,
	}, nil
}

// ObjectReader reads one version of an object. It is safe for concurrent use, and serves one range at a time.
type ObjectReader struct {
	wire.ObjectResult
	Snapshot transport.BucketSnapshot // see OpenObjectAt

	call       *objectCall
	content    []byte
	isComplete bool // content is the whole object

	mu  sync.Mutex
	err error
}

// Close ends the call. It may be called repeatedly.
func (r *ObjectReader) Close() { r.call.cancel() }

// Range yields the bytes of a range within the object, in pieces of at most wire.ChunkBytes. The caller must not change
// a piece, nor keep it after its iteration. After an error, or if the loop ends early, all further reads fail. The
// error is fault.Archived if the content is in a vault.
func (r *ObjectReader) Range(offset, length int64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		r.mu.Lock()
		defer r.mu.Unlock()
		switch {
		case offset < 0 || length < 0 || length > r.Object.Size-offset ||
			(r.isComplete && offset+length > int64(len(r.content))):
			yield(nil, fault.Errorf(fault.InvalidArgument, "%d bytes at offset %d are not within object %q",
				length, offset, r.Object.Key))
		case length == 0:
		case r.isComplete:
			yield(r.content[offset:offset+length], nil)
		default:
			r.request(offset, length, yield)
		}
	}
}

func (r *ObjectReader) request(offset, length int64, yield func([]byte, error) bool) {
	if r.err == nil {
		r.err = r.call.send(transport.ByteRange{Offset: offset, Length: length})
	}
	buffer := transport.Buffers().Get(int(min(length, wire.ChunkBytes)))
	defer transport.Buffers().Put(buffer)
	piece := &transport.Piece{Content: *buffer}
	for length > 0 && r.err == nil {
		r.err = r.call.receive(piece)
		if r.err == nil && int64(len(piece.Content)) > length {
			r.err = fault.Errorf(fault.Internal, "the node sent more bytes than were requested")
		}
		if r.err != nil {
			break
		}
		length -= int64(len(piece.Content))
		if !yield(piece.Content, nil) {
			r.abandon(length)
			return
		}
	}
	if r.err != nil {
		yield(nil, r.err)
	}
}

// abandon ends the call if bytes of a range are still on their way.
func (r *ObjectReader) abandon(unread int64) {
	if unread > 0 {
		r.Close()
		r.err = fault.Errorf(fault.Canceled, "an earlier range of object %q was not read to its end", r.Object.Key)
	}
}

// ReadAt implements io.ReaderAt.
func (r *ObjectReader) ReadAt(p []byte, offset int64) (n int, _ error) {
	if offset >= r.Object.Size {
		return 0, io.EOF
	}
	for piece, err := range r.Range(offset, min(int64(len(p)), r.Object.Size-offset)) {
		if err != nil {
			return n, err
		}
		n += copy(p[n:], piece)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}
