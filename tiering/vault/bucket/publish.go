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

func (u *objectUpload) options() minio.PutObjectOptions {
	return minio.PutObjectOptions{
		UserMetadata:         map[string]string{markHeader: u.mark},
		DisableContentSha256: true, // the upload computes the hash itself
	}
}

// errUnclear means that a request may or may not have created the object.
var errUnclear = errors.New("the uploaded object is not visible yet")

// publish completes an upload, which creates the S3 object, unless the name exists. Servers without conditional writes
// get an unconditional write, which may replace an object that another process has written since Create.
func (u *objectUpload) publish(write func(minio.PutObjectOptions) error) error {
	options := u.options()
	options.SetMatchETagExcept("*")
	attempts := 0
	return u.store.retry(commitPatience, func() error {
		attempts++
		err := write(options)
		response := minio.ToErrorResponse(err)
		uploadIsGone := response.Code == minio.NoSuchUpload
		nameIsTaken := response.StatusCode == http.StatusPreconditionFailed
		switch {
		case uploadIsGone && attempts == 1:
			return err
		case response.StatusCode == http.StatusNotImplemented:
			options = u.options()
			return errUnclear
		case err == errUnclear || nameIsTaken || uploadIsGone: // an earlier attempt may have succeeded
			return u.checkPublished()
		}
		return err
	})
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

func (u *objectUpload) putWhole(options minio.PutObjectOptions) error {
	s := u.store
	body := bytes.NewReader(u.part)
	_, err := s.client.PutObject(s.ctx, s.bucket, s.key(u.name), body, body.Size(), "", hashOf(u.part), options)
	return err
}

func (u *objectUpload) complete(options minio.PutObjectOptions) error {
	parts := make([]minio.CompletePart, len(u.sent))
	for i, part := range u.sent {
		parts[i] = *part
	}
	options.UserMetadata = nil // already set when the upload was created

	s := u.store
	if _, err := s.client.CompleteMultipartUpload(s.ctx, s.bucket, s.key(u.name), u.id, parts, options); err != nil {
		return err
	}
	// A server may report success while an earlier request is still running, so the caller must check the object.
	return errUnclear
}
