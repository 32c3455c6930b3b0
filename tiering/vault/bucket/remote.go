package bucket

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Server is an S3 server with explicit credentials. Without KeyID, requests are anonymous.
type Server struct {
	Endpoint, Region string
	KeyID, Secret    string
}

// Check rejects an invalid endpoint. The error does not quote it, because it may contain a password.
func (s Server) Check() error {
	if new(bucketAddress).setEndpoint(s.Endpoint) != nil {
		return fault.Errorf(fault.InvalidArgument,
			"an endpoint must have the form https://HOST:PORT, without credentials or a path")
	}
	return nil
}

// Remote is a bucket with ordinary objects instead of a vault. It never uses the machine's credentials. It is safe for
// concurrent use.
type Remote struct{ store *Store }

// Entry is an object in a listing.
type Entry struct {
	Key, ETag string
	Size      int64
}

// Connect returns a bucket of the server, without sending a request. Its calls and connections end with ctx.
func (s Server) Connect(ctx context.Context, bucket string) (*Remote, error) {
	if err := s3utils.CheckValidBucketName(bucket); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "bucket %.80q: %w", bucket, err)
	}
	at := bucketAddress{bucket: bucket, region: s.Region}
	if err := at.setEndpoint(s.Endpoint); err != nil {
		return nil, err
	}
	client, err := connect(ctx, at, wallClock, credentials.NewStaticV4(s.KeyID, s.Secret, ""))
	return &Remote{&Store{ctx: ctx, client: minio.Core{Client: client}, bucketAddress: at, clock: wallClock}}, err
}

// List returns up to limit objects with a prefix, in the order of their keys, after a key.
func (r *Remote) List(prefix, after string, limit int) (entries []Entry, _ error) {
	s := r.store
	err := s.retry(openPatience, func() error {
		entries = nil
		options := minio.ListObjectsOptions{Prefix: prefix, StartAfter: after, Recursive: true, MaxKeys: limit}
		for o := range s.client.ListObjectsIter(s.ctx, s.bucket, options) {
			entries = append(entries, Entry{o.Key, o.ETag, o.Size})
			if o.Err != nil || len(entries) == limit {
				return o.Err
			}
		}
		return s.ctx.Err()
	})
	return entries, s.explain("list", prefix, err)
}

// Open returns the content of a listed object. Reads fail with fault.Conflict if it has been overwritten or deleted.
func (r *Remote) Open(e Entry) vault.Source {
	ctx, cancel := context.WithCancel(r.store.ctx)
	return &objectReader{store: r.store, name: e.Key, etag: e.ETag, size: e.Size, ctx: ctx, close: cancel}
}

// Put creates or overwrites an object. It has one part in memory.
func (r *Remote) Put(key, contentType string, body io.Reader) error {
	u := r.store.newUpload(key, 0 /* spareParts */)
	u.contentType = contentType
	if _, err := io.Copy(u, body); err != nil {
		_ = u.Abort() // the first error matters more
		return err
	}
	return u.Commit()
}

// explainRemote is explain for a Remote, whose users can change neither the address nor the credentials.
func (s *Store) explainRemote(op, key string, err error) error {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	switch kind := kindOf(err); {
	case kind == kindNoBucket:
		return fault.Errorf(fault.TableNotFound, "the remote has no bucket %q", s.bucket)
	case op == "read" && (kind == kindNoObject || response.StatusCode == http.StatusPreconditionFailed):
		return fault.Errorf(fault.Conflict, "%s was overwritten or deleted while it was read", s.objectURL(key)).
			WithHint("run the statement again")
	case kind == kindRegion:
		return fault.Errorf(fault.InvalidArgument, "bucket %q is in region %s", s.bucket, response.Region).
			WithHint("an administrator can create a remote with that region")
	case kind == kindRefused || kind == kindCredentials:
		return fault.Errorf(fault.PermissionDenied, "%s %s: the remote denies access: %w", op, s.objectURL(key), err).
			WithHint("an administrator can check its credentials: tarn remote list")
	case kind != kindTemporary:
		return fault.Errorf(fault.InvalidArgument, "%s %s: the remote rejects the request: %w",
			op, s.objectURL(key), err)
	}
	return fault.Errorf(fault.Unavailable, "%s %s: %w", op, s.objectURL(key), err).
		WithHint("check that the node reaches the remote, then try again")
}
