package bucket

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/tarnlake/tarn/tiering/vault/s3test"
)

func allKeys(t *testing.T, s *Store) (keys []string) {
	t.Helper()
	for o := range s.client.ListObjectsIter(t.Context(), s.bucket, minio.ListObjectsOptions{Recursive: true}) {
		if o.Err != nil {
			t.Fatal(o.Err)
		}
		keys = append(keys, o.Key)
	}
	return keys
}

// TestStaleLock: the lock of a dead process ends after a while, and not before.
func TestStaleLock(t *testing.T) {
	server := s3test.Start(t)
	if _, err := openStore(t, server, "tarn").Lock(false); err != nil {
		t.Fatal(err)
	}
	next := openStore(t, server, "tarn")
	server.Backdate(staleAfter / 2)
	if _, err := next.Lock(true); !errors.Is(err, vault.ErrInUse) {
		t.Errorf("a lock that is a minute old: %v", err)
	}
	server.Backdate(staleAfter + time.Minute)
	unlock, err := next.Lock(true)
	if err != nil {
		t.Fatal(err)
	}
	if files := allKeys(t, next); len(files) != 1 {
		t.Errorf("the locks are %v; want only the new one", files)
	}
	unlock()
	if files := allKeys(t, next); len(files) > 0 {
		t.Errorf("%v is left", files)
	}
}

// TestRenewal: a lock stays while its process lives. If it cannot be renewed, the process changes nothing any more.
func TestRenewal(t *testing.T) {
	server := s3test.Start(t)
	c := hasty()
	var passed atomic.Int64
	renew := make(chan struct{})
	now := c.now
	c.now = func() time.Time { return now().Add(time.Duration(passed.Load())) }
	c.sleep = func(ctx context.Context, d time.Duration) error {
		if d < renewEvery {
			return nil
		}
		select {
		case <-renew:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	s := openWith(t, server, "tarn", c)
	unlock, err := s.Lock(false)
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()

	server.Backdate(staleAfter + time.Minute)
	renew <- struct{}{}
	renew <- struct{}{} // the first renewal has ended
	if _, err := openStore(t, server, "tarn").Lock(false); !errors.Is(err, vault.ErrInUse) {
		t.Errorf("the lock was renewed: %v", err)
	}

	o := begin(t, s, "volumes/a.tar", []byte("rows"))
	passed.Add(int64(lostAfter))
	_, created := s.Create("volumes/b.tar")
	for name, err := range map[string]error{
		"commit": o.Commit(),
		"create": created,
		"remove": s.Remove("volumes/c.tar"),
	} {
		if !fault.IsCode(err, fault.Unavailable) {
			t.Errorf("%s without the lock: %v", name, err)
		}
	}
}

// TestReadOnlyBucket: it can be read without a lock, because nobody writes there either.
func TestReadOnlyBucket(t *testing.T) {
	server := s3test.Start(t)
	s := openStore(t, server, "tarn")
	server.Fail(func(r *http.Request) s3test.Fault {
		if r.Method == http.MethodPut {
			return s3test.Denied
		}
		return s3test.None
	})
	unlock, err := s.Lock(true)
	if err != nil {
		t.Fatal(err)
	}
	unlock()
	if _, err := s.Lock(false); !fault.IsCode(err, fault.PermissionDenied) {
		t.Errorf("alone: %v", err)
	}
}

func TestLockIsRetriedAfterAConflict(t *testing.T) {
	server := s3test.Start(t)
	s := openStore(t, server, "tarn")
	server.Fail(atFirst(2, s3test.Raced))
	unlock, err := s.Lock(false)
	if err != nil {
		t.Fatal(err)
	}
	unlock()
}

// TestRace: several processes come at the same moment, and at most one gets the vault.
func TestRace(t *testing.T) {
	server := s3test.Start(t)
	var held, most atomic.Int64
	var all sync.WaitGroup
	for range 6 {
		s := openWith(t, server, "tarn", wallClock)
		all.Go(func() {
			unlock, err := s.Lock(false)
			if errors.Is(err, vault.ErrInUse) {
				return
			}
			if err != nil {
				t.Error(err)
				return
			}
			most.Store(max(most.Load(), held.Add(1)))
			vaultWork(t, s)
			held.Add(-1)
			unlock()
		})
	}
	all.Wait()
	if most.Load() > 1 {
		t.Errorf("%d had the vault alone", most.Load())
	}
}

// vaultWork takes a moment.
func vaultWork(t *testing.T, s *Store) {
	for range 20 {
		if _, err := s.List("volumes"); err != nil {
			t.Error(err)
		}
	}
}
