package bucket

import (
	"bytes"
	"errors"
	"io/fs"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// commitPatience is the retry limit for completing an upload. It is long, because some servers first copy all parts
	// into one file.
	commitPatience = 5 * time.Minute

	// markHeader identifies the upload in its object's metadata. It distinguishes a commit whose response was lost from
	// a commit that lost a race.
	markHeader = "Tarn-Upload"
)

func (u *upload) options() minio.PutObjectOptions {
	// because we compute it
	return minio.PutObjectOptions{UserMetadata: map[string]string{markHeader: u.mark}, DisableContentSha256: true}
}

// errUnclear means that a request may or may not have created the object.
var errUnclear = errors.New("the uploaded object is not visible yet")

// publish completes an upload, which creates the S3 object, unless the name exists. Servers without conditional writes
// get an unconditional write, which may replace an object that another process has written since Create.
func (u *upload) publish(write func(minio.PutObjectOptions) error) error {
	options := u.options()
	options.SetMatchETagExcept("*")
	attempts := 0
	return u.store.retry(commitPatience, func() error {
		attempts++
		err := write(options)
		response := minio.ToErrorResponse(err)
		switch {
		case response.Code == minio.NoSuchUpload && attempts == 1:
			return err
		case response.StatusCode == http.StatusNotImplemented:
			options = u.options()
			return errUnclear
		case err == errUnclear, response.StatusCode == http.StatusPreconditionFailed,
			response.Code == minio.NoSuchUpload:
			return u.checkPublished()
		}
		return err
	})
}

// checkPublished checks after an ambiguous response that the S3 object exists and comes from this upload, not from
// another writer.
func (u *upload) checkPublished() error {
	info, err := u.store.client.StatObject(u.store.ctx, u.store.bucket, u.store.key(u.name), minio.StatObjectOptions{})
	switch {
	case minio.ToErrorResponse(err).StatusCode == http.StatusNotFound:
		return errUnclear
	case err != nil:
		return err
	case info.Metadata.Get("X-Amz-Meta-"+markHeader) != u.mark:
		return &fs.PathError{Op: "create", Path: u.store.at(u.name), Err: fs.ErrExist}
	}
	return nil
}

func (u *upload) putWhole(options minio.PutObjectOptions) error {
	_, err := u.store.client.PutObject(u.store.ctx, u.store.bucket, u.store.key(u.name), bytes.NewReader(u.part),
		int64(len(u.part)), "", hashOf(u.part), options)
	return err
}

func (u *upload) complete(options minio.PutObjectOptions) error {
	parts := make([]minio.CompletePart, len(u.sent))
	for i, part := range u.sent {
		parts[i] = *part
	}
	options.UserMetadata = nil // already set when the upload was created
	_, err := u.store.client.CompleteMultipartUpload(
		u.store.ctx, u.store.bucket, u.store.key(u.name), u.id, parts, options,
	)
	if err == nil { // a server may report success while an earlier request is still running
		err = errUnclear
	}
	return err
}
