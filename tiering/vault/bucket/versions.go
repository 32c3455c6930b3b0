package bucket

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/api/fault"
)

// RemoveVersions implements vault.Remote. In a versioned bucket, a DELETE only adds a marker.
func (s *Store) RemoveVersions(folder string) error {
	err := s.removeVersions(s.ctx, s.key(folder)+"/", patience)
	isLocked := minio.ToErrorResponse(err).Code == "InvalidRequest" // MinIO's code; Amazon's is AccessDenied
	if kindOf(err) != kindRefused && !isLocked {
		return s.explain("remove the versions in", folder, err)
	}
	return fault.Errorf(fault.Held, "the bucket may keep old versions in %s, which cannot be listed or deleted: %w",
		s.objectURL(folder), err).
		WithHint("allow s3:GetBucketVersioning, s3:ListBucketVersions and s3:DeleteObjectVersion, " +
			"or wait until Object Lock releases them")
}

// removeVersions removes all versions with a prefix, except the current objects. limit is the time for retries of the
// listing.
func (s *Store) removeVersions(ctx context.Context, prefix string, limit time.Duration) error {
	if !s.mayHaveVersions(ctx) {
		return nil
	}
	options := minio.ListObjectsOptions{Prefix: prefix, WithVersions: true}
	var old, markers []minio.ObjectInfo
	err := s.retryIn(ctx, limit, func() error {
		old = nil
		markers = nil
		for o := range s.client.ListObjectsIter(ctx, s.bucket, options) {
			switch {
			case o.Err != nil:
				return o.Err
			case o.IsDeleteMarker:
				markers = append(markers, o)
			case !o.IsLatest && o.VersionID != "": // a folder has no id
				old = append(old, o)
			}
		}
		return ctx.Err()
	})
	if isNotImplemented(err) { // such a server has no versions, but may have refused to say so
		return nil
	}
	if err != nil {
		return err
	}

	for _, o := range slices.Concat(old, markers) { // without its marker, a remaining version would reappear
		if err := s.removeVersion(ctx, o.Key, o.VersionID); err != nil {
			return err
		}
	}
	return nil
}

// mayHaveVersions is true unless the server says that versioning was never enabled, or that it has none.
func (s *Store) mayHaveVersions(ctx context.Context) bool {
	if s.isUnversioned.Load() {
		return false
	}
	config, err := s.client.GetBucketVersioning(ctx, s.bucket)
	isUnversioned := isNotImplemented(err) || (err == nil && config.Status == "")
	s.isUnversioned.Store(isUnversioned)
	return !isUnversioned
}

func isNotImplemented(err error) bool {
	return minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented
}

// removeVersion removes a version of an object, or the current object for "".
func (s *Store) removeVersion(ctx context.Context, key, version string) error {
	return s.retryIn(ctx, patience, func() error {
		return s.client.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{VersionID: version})
	})
}
