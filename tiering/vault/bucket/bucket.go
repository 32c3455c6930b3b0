package bucket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Store is a vault.Store under a prefix of an S3 bucket. It is safe for concurrent use.
type Store struct {
	ctx    context.Context // the context from Open, because vault.Store methods take no context
	client minio.Core
	bucketAddress
	clock storeClock

	mu    sync.Mutex
	locks map[*bucketLock]bool // locks currently held

	isUnversioned atomic.Bool // the server has said that the bucket keeps no versions
}

var _ vault.Remote = (*Store)(nil)

// openPatience is how long Open retries an unreachable S3 server. It is short, because the address may be mistyped.
const openPatience = 10 * time.Second

// Open opens a vault in a bucket, which must exist. Canceling ctx cancels all calls of the store. The form of the
// address is
//
//	s3://BUCKET/FOLDER?endpoint=https://HOST:PORT&region=REGION
//
// Without an endpoint, the bucket is on AWS. Credentials come from the environment, the shared credentials file, or the
// machine's IAM role, in this order. AWS_PROFILE excludes the role.
func Open(ctx context.Context, address string) (*Store, error) { return open(ctx, address, wallClock) }

func open(ctx context.Context, address string, clock storeClock) (*Store, error) {
	at, err := parseAddress(address)
	if err != nil {
		return nil, err
	}
	client, err := connect(ctx, at, clock, credentials.New(newCredentialChain()))
	if err != nil {
		return nil, err
	}

	s := &Store{
		ctx:           ctx,
		client:        minio.Core{Client: client},
		bucketAddress: at,
		clock:         clock,
		locks:         map[*bucketLock]bool{},
	}
	err = s.probe()
	if at.region == "" && minio.ToErrorResponse(err).Region != "" {
		err = s.probe() // the client has learned the region from the first answer
	}
	if err != nil {
		return nil, s.explain("open", "", err)
	}
	return s, nil
}

// probe returns an error if the bucket cannot be read.
func (s *Store) probe() error {
	return s.retry(openPatience, func() error {
		_, err := s.list("", 1)
		return err
	})
}

// Parallel returns the number of concurrent S3 requests to use.
func (s *Store) Parallel() int { return 16 }

// key returns the name of an object in the bucket.
func (s *Store) key(name string) string {
	if s.isRemote() {
		return name
	}
	return path.Join(s.folder, name)
}

// isRemote reports whether the store belongs to a Remote. A vault always has a folder.
func (s *Store) isRemote() bool { return s.folder == "" }

// List implements vault.Store.
func (s *Store) List(folder string) (names []string, err error) {
	var objects []minio.ObjectInfo
	err = s.retry(patience, func() (err error) {
		objects, err = s.list(folder, 0)
		return err
	})
	if err != nil {
		return nil, s.explain("list", folder, err)
	}
	for _, o := range objects {
		names = append(names, path.Base(o.Key))
	}
	return names, nil
}

// list returns the objects in a folder, sorted by name: at most limit of them, or all if limit is 0.
func (s *Store) list(folder string, limit int) (objects []minio.ObjectInfo, err error) {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()

	options := minio.ListObjectsOptions{Prefix: s.key(folder) + "/", MaxKeys: limit}
	for o := range s.client.ListObjectsIter(ctx, s.bucket, options) {
		if o.Err != nil {
			return nil, o.Err
		}
		if isFolder := strings.HasSuffix(o.Key, "/"); !isFolder {
			objects = append(objects, o)
		}
		if limit > 0 {
			break
		}
	}
	return objects, ctx.Err()
}

// Remove implements vault.Store. It checks existence first, because S3 reports no error for a missing object.
func (s *Store) Remove(name string) error {
	if err := s.checkLocks(); err != nil {
		return err
	}
	if _, err := s.stat(name); err != nil {
		return s.explain("remove", name, err)
	}
	return s.explain("remove", name, s.remove(s.ctx, s.key(name)))
}

// remove removes an object, and tries to remove its versions.
func (s *Store) remove(ctx context.Context, key string) error {
	if err := s.removeVersion(ctx, key, ""); err != nil {
		return err
	}
	_ = s.removeVersions(ctx, key, 0 /* limit */) // the bucket may retain them; only a purge must know
	return nil
}

func (s *Store) stat(name string) (info minio.ObjectInfo, err error) {
	err = s.retry(patience, func() (err error) {
		info, err = s.client.StatObject(s.ctx, s.bucket, s.key(name), minio.StatObjectOptions{})
		if isBareNotFound(err) || minio.ToErrorResponse(err).StatusCode == http.StatusBadRequest {
			info, err = s.statByGet(name)
		}
		return err
	})
	return info, err
}

// statByGet repeats a HEAD request that has failed for an unclear reason, because only GET returns the error's code.
func (s *Store) statByGet(name string) (minio.ObjectInfo, error) {
	body, info, _, err := s.client.GetObject(s.ctx, s.bucket, s.key(name), minio.GetObjectOptions{})
	if err != nil {
		return info, err
	}
	return info, body.Close()
}

// checkAbsent returns an error that wraps fs.ErrExist if there is an object with this name.
func (s *Store) checkAbsent(name string) error {
	_, err := s.stat(name)
	if err == nil {
		return &fs.PathError{Op: "create", Path: s.objectURL(name), Err: fs.ErrExist}
	}
	err = s.explain("create", name, err)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// objectURL returns the s3:// URL of an object, for messages.
func (s *Store) objectURL(name string) string {
	return fmt.Sprintf("s3://%s/%s", s.bucket, s.key(name))
}
