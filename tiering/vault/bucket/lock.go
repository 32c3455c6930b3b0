package bucket

import (
	"context"
	"crypto/rand"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/tiering/vault"
)

// S3 has no locks, so each holder writes its own lock object:
//
//	locks/alone-5TKQ…     renewed every 30 seconds
//	locks/shared-B2XW…
//
// A process writes its lock, then lists all locks. On a conflict it removes its own lock and retries, because both may
// have been written simultaneously. A lock that is two minutes older than the new lock is stale. Both timestamps come
// from the server, so client clocks do not matter.
const (
	lockFolder   = "locks"
	sharedPrefix = "shared-"
	alonePrefix  = "alone-"

	staleAfter = 2 * time.Minute
	renewEvery = 30 * time.Second
	lostAfter  = 90 * time.Second // a holder that cannot renew stops before its lock becomes stale
	lockTries  = 4
)

// bucketLock is a vault lock that this process holds: a lease, stored as an object in the bucket.
type bucketLock struct {
	store *Store
	name  string
	stop  context.CancelFunc // stops the renewals
	ended chan struct{}      // closed when the renewals have stopped

	mu      sync.Mutex
	renewed time.Time // when the last successful write began
}

// Lock implements vault.Store. Taking an exclusive lock also aborts unfinished uploads.
func (s *Store) Lock(shared bool) (unlock func(), err error) {
	prefix := alonePrefix
	if shared {
		prefix = sharedPrefix
	}
	l := &bucketLock{store: s, name: path.Join(lockFolder, prefix+rand.Text()), ended: make(chan struct{})}
	err = l.acquire(shared)
	if shared && fault.IsCode(err, fault.PermissionDenied) { // the bucket is read-only
		return func() {}, nil
	}
	if err != nil {
		return nil, err
	}

	s.hold(l)
	if !shared {
		s.removeUploads()
	}
	return l.release, nil
}

func (l *bucketLock) acquire(shared bool) error {
	for try := 1; ; try++ {
		if err := l.write(patience); err != nil {
			return l.store.explain("lock", l.name, err)
		}
		free, err := l.isUncontended(shared)
		if free {
			return nil
		}
		l.remove()
		if err != nil {
			return l.store.explain("lock", l.name, err)
		}
		if try == lockTries {
			return vault.ErrInUse
		}
		if err := l.store.clock.sleep(l.store.ctx, randomPause()); err != nil {
			return err
		}
	}
}

// write writes the lock object, which the server timestamps.
func (l *bucketLock) write(limit time.Duration) error {
	s := l.store
	ctx := context.WithoutCancel(s.ctx)
	began := s.clock.now()
	err := s.retryIn(ctx, limit, func() error {
		options := minio.PutObjectOptions{DisableContentSha256: true}
		_, err := s.client.PutObject(ctx, s.bucket, s.key(l.name), http.NoBody, 0, md5Of(nil), hashOf(nil), options)
		return err
	})
	if err != nil {
		return err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.renewed = began
	return nil
}

// isUncontended reports whether no other lock conflicts, and removes stale locks.
func (l *bucketLock) isUncontended(shared bool) (bool, error) {
	var all []minio.ObjectInfo
	err := l.store.retry(patience, func() (err error) {
		all, err = l.store.list(lockFolder, 0)
		return err
	})
	if err != nil {
		return false, err
	}

	var now time.Time // the time on the server's clock
	for _, o := range all {
		if path.Base(o.Key) == path.Base(l.name) {
			now = o.LastModified
		}
	}

	free := !now.IsZero()
	for _, o := range all {
		isOwn := path.Base(o.Key) == path.Base(l.name)
		isCompatible := shared && strings.HasPrefix(path.Base(o.Key), sharedPrefix)
		switch {
		case isOwn || isCompatible:
		case now.Sub(o.LastModified) > staleAfter:
			err = l.store.remove(l.store.ctx, o.Key)
			free = free && err == nil
		default:
			free = false
		}
	}
	return free, err
}

// hold renews a lock until it is released.
func (s *Store) hold(l *bucketLock) {
	ctx, stop := context.WithCancel(context.WithoutCancel(s.ctx))
	l.stop = stop
	s.mu.Lock()
	s.locks[l] = true
	s.mu.Unlock()
	go func() {
		defer close(l.ended)
		for s.clock.sleep(ctx, renewEvery) == nil && l.valid() {
			_ = l.write(renewEvery) // the next call tries again, until the lock is lost
		}
	}()
}

// valid reports whether the lock was renewed in time, and so is still held.
func (l *bucketLock) valid() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.store.clock.now().Sub(l.renewed) < lostAfter
}

// release releases a lock. It waits for a running renewal, which would otherwise recreate the lock.
func (l *bucketLock) release() {
	l.stop()
	<-l.ended
	l.store.mu.Lock()
	delete(l.store.locks, l)
	l.store.mu.Unlock()
	l.remove()
}

// remove deletes the lock object. If that fails, the lock eventually becomes stale.
func (l *bucketLock) remove() {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(l.store.ctx), abortPatience)
	defer cancel()
	_ = l.store.remove(ctx, l.store.key(l.name))
}

// checkLocks returns an error if this process failed to renew a lock, because another process may now change the vault.
func (s *Store) checkLocks() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := range s.locks {
		if !l.valid() {
			return fault.Errorf(fault.Unavailable,
				"the lock of %s was lost, because the server could not be reached for %v", s.objectURL(""), lostAfter).
				WithHint("run the command again")
		}
	}
	return nil
}

// removeUploads aborts unfinished uploads in the vault's folders. Other uploads in the bucket may belong to another
// program.
func (s *Store) removeUploads() {
	after := ""
	afterID := ""
	for {
		page, err := s.client.ListMultipartUploads(s.ctx, s.bucket, s.folder+"/", after, afterID, "", 0)
		if err != nil {
			return // the next call tries again
		}
		for _, u := range page.Uploads {
			name, inside := strings.CutPrefix(u.Key, s.folder+"/")
			if inside && strings.Count(name, "/") == 1 {
				_ = s.abort(u.Key, u.UploadID)
			}
		}
		if !page.IsTruncated {
			return
		}
		after = page.NextKeyMarker
		afterID = page.NextUploadIDMarker
	}
}
