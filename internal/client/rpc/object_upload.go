package rpc

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"io"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// abortTimeout limits the cleanup after a failed multipart upload. An upload that remains expires by itself.
const abortTimeout = 5 * time.Second

// UploadObject is PutObject for an object of any size: above wire.MaxPutBytes, it makes a multipart upload. The object
// has the first change.Object.Size bytes of content, and appears only when it is complete.
func (c *Client) UploadObject(
	ctx context.Context, bucket string, change wire.ObjectChange, content io.ReaderAt,
) (wire.ObjectResult, error) {
	return c.uploadObject(ctx, bucket, change, content, wire.MaxPutBytes)
}

func (c *Client) uploadObject(
	ctx context.Context, bucket string, change wire.ObjectChange, content io.ReaderAt, partBytes int64,
) (wire.ObjectResult, error) {
	if change.Object.Size <= partBytes {
		return c.putSection(ctx, bucket, change, content, 0)
	}
	created, err := c.changeObject(ctx, bucket, wire.ObjectChange{Op: wire.CreateUpload, Object: change.Object})
	if err != nil || created.Refusal != "" {
		return created, err
	}

	change.Upload = created.Object.Sequence
	result, err := c.uploadParts(ctx, bucket, change, content, partBytes)
	if err != nil || result.Refusal != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		abort := wire.ObjectChange{Op: wire.AbortUpload, Object: change.Object, Upload: change.Upload}
		_, _ = c.changeObject(ctx, bucket, abort)
	}
	return result, err
}

// uploadParts writes the parts of change.Upload, and completes it.
func (c *Client) uploadParts(
	ctx context.Context, bucket string, change wire.ObjectChange, content io.ReaderAt, partBytes int64,
) (wire.ObjectResult, error) {
	var parts []wire.ObjectPart
	var sums []byte
	for offset := int64(0); offset < change.Object.Size; offset += partBytes {
		part := wire.ObjectChange{
			Op:     wire.PutPart,
			Object: wire.Object{Key: change.Object.Key, Size: min(partBytes, change.Object.Size-offset)},
			Upload: change.Upload,
			Part:   len(parts) + 1,
		}
		written, err := c.putSection(ctx, bucket, part, content, offset)
		if err != nil || written.Refusal != "" {
			return written, err
		}
		parts = append(parts, wire.ObjectPart{Number: part.Part, Content: written.Object.Content})
		sums, _ = hex.AppendDecode(sums, []byte(written.Object.ETag)) // PutObject has encoded it
	}

	change.Op = wire.CompleteUpload
	change.Object.Parts = parts
	change.Object.ETag = fmt.Sprintf("%x-%d", md5.Sum(sums), len(parts))
	return c.changeObject(ctx, bucket, change)
}

// putSection writes change.Object.Size bytes from an offset in content, or nothing if content is shorter.
func (c *Client) putSection(
	ctx context.Context, bucket string, change wire.ObjectChange, content io.ReaderAt, offset int64,
) (wire.ObjectResult, error) {
	size := change.Object.Size
	return c.PutObject(ctx, bucket, change, io.NewSectionReader(content, offset, size), func(read *wire.Object) error {
		if read.Size != size {
			return fault.Errorf(fault.BadInput, "the content of object %q ends early, after %d bytes",
				read.Key, offset+read.Size)
		}
		return nil
	})
}

func (c *Client) changeObject(ctx context.Context, bucket string, change wire.ObjectChange) (wire.ObjectResult, error) {
	results, err := c.ChangeObjects(ctx, bucket, change)
	if err != nil {
		return wire.ObjectResult{}, err
	}
	return results[0], nil
}
