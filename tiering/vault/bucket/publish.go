package bucket

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/api/fault"
)

const (
	// commitPatience is the retry limit for completing an upload. It is long, because some servers first copy all parts
	// into one file.
	commitPatience = 5 * time.Minute

	// markHeader identifies the upload in its object's metadata. It distinguishes a commit whose response was lost from
	// a commit that lost a race.
	markHeader = "Tarn-Upload"
)

func (u *objectUpload) options() minio.PutObjectOptions {
	return minio.PutObjectOptions{
		ContentType:          u.contentType,
		UserMetadata:         map[string]string{markHeader: u.mark},
		DisableContentSha256: true, // the upload computes the hash itself
	}
}

// errUnclear means that a request may or may not have created the object.
var errUnclear = errors.New("the uploaded object is not visible yet")

// publish completes an upload, which creates the S3 object, unless the name exists. Servers without conditional writes
// get an unconditional write, which may replace an object that another process has written since Create. The
// objects of a Remote are always replaced.
func (u *objectUpload) publish(write func(context.Context, minio.PutObjectOptions) error) error {
	ctx := u.store.ctx
	options := u.options()
	if u.store.isRemote() {
		ctx = context.WithoutCancel(ctx) // a canceled statement must not have written its object
	} else {
		options.SetMatchETagExcept("*")
	}
	attempts := 0
	return u.store.retry(commitPatience, func() error {
		attempts++
		err := write(ctx, options)
		response := minio.ToErrorResponse(err)
		uploadIsGone := response.Code == minio.NoSuchUpload
		nameIsTaken := response.StatusCode == http.StatusPreconditionFailed
		switch {
		case uploadIsGone && attempts == 1:
			return err
		case response.Code == codeConditionConflict && u.id != "":
			return u.explainConflict()
		case response.StatusCode == http.StatusNotImplemented && !u.store.isRemote():
			options = u.options()
			return errUnclear
		case err == errUnclear || nameIsTaken || uploadIsGone: // an earlier attempt may have succeeded
			return u.checkPublished()
		}
		return err
	})
}

// explainConflict ends a multipart upload whose completion has collided with another request. S3 demands a new upload,
// but the parts are no longer in memory.
func (u *objectUpload) explainConflict() error {
	if err := u.checkPublished(); err != errUnclear {
		return err
	}
	return fault.Errorf(fault.Conflict, "another request has interrupted the upload of %s", u.store.objectURL(u.name)).
		WithHint("run the command again")
}

// checkPublished checks after an ambiguous response that the S3 object exists and comes from this upload, not from
// another writer.
func (u *objectUpload) checkPublished() error {
	info, err := u.store.client.StatObject(u.store.ctx, u.store.bucket, u.store.key(u.name), minio.StatObjectOptions{})
	switch {
	case minio.ToErrorResponse(err).StatusCode == http.StatusNotFound:
		return errUnclear
	case err != nil:
		return err
	case info.Metadata.Get("X-Amz-Meta-"+markHeader) != u.mark:
		return &fs.PathError{Op: "create", Path: u.store.objectURL(u.name), Err: fs.ErrExist}
	}
	return nil
}

func (u *objectUpload) putWhole(ctx context.Context, options minio.PutObjectOptions) error {
	s := u.store
	body := bytes.NewReader(u.part)
	key := s.key(u.name)
	_, err := s.client.PutObject(ctx, s.bucket, key, body, body.Size(), md5Of(u.part), hashOf(u.part), options)
	return err
}

func (u *objectUpload) complete(ctx context.Context, options minio.PutObjectOptions) error {
	parts := make([]minio.CompletePart, len(u.sent))
	for i, part := range u.sent {
		parts[i] = *part
	}
	options.UserMetadata = nil // already set when the upload was created

	s := u.store
	_, err := s.client.CompleteMultipartUpload(ctx, s.bucket, s.key(u.name), u.id, parts, options)
	if err != nil || s.isRemote() { // whose key may have no right to read
		return err
	}
	// A server may report success while an earlier request is still running, so the caller must check the object.
	return errUnclear
}
