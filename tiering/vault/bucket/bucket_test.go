package bucket

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/tarnlake/tarn/tiering/vault/s3test"
	"github.com/tarnlake/tarn/tiering/vault/vaulttest"
)

func TestMain(m *testing.M) {
	minio.DefaultRetryUnit = time.Millisecond // the client's own pause
	os.Exit(m.Run())
}

// hasty is a clock on which the pauses between attempts take no time.
func hasty() storeClock {
	var slept atomic.Int64
	return storeClock{
		now: func() time.Time { return time.Now().Add(time.Duration(slept.Load())) },
		sleep: func(ctx context.Context, d time.Duration) error {
			if d >= renewEvery {
				return retry.Sleep(ctx, d)
			}
			slept.Add(int64(d))
			return context.Cause(ctx)
		},
		silence: wallClock.silence,
	}
}

func openStore(t *testing.T, server *s3test.Server, folder string) *Store {
	t.Helper()
	return openWith(t, server, folder, hasty())
}

func openWith(t *testing.T, server *s3test.Server, folder string, c storeClock) *Store {
	t.Helper()
	s, err := open(t.Context(), server.Address(folder), c)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestStore(t *testing.T) {
	server := s3test.Start(t)
	vaulttest.Run(t, func(t *testing.T) func() vault.Store {
		return func() vault.Store { return openStore(t, server, t.Name()) }
	})
}

// uploads returns the unfinished uploads in the bucket.
func uploads(t *testing.T, s *Store) []minio.ObjectMultipartInfo {
	t.Helper()
	page, err := s.client.ListMultipartUploads(t.Context(), s.bucket, "", "", "", "", 0)
	if err != nil {
		t.Fatal(err)
	}
	return page.Uploads
}

func begin(t *testing.T, s *Store, name string, content []byte) vault.Object {
	t.Helper()
	o, err := s.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := o.Write(content); err != nil {
		t.Fatal(err)
	}
	return o
}

// TestUnfinished: an upload leaves nothing after Abort, and after the death of its process nothing that the next backup
// does not remove. Uploads of other programs stay.
func TestUnfinished(t *testing.T) {
	server := s3test.Start(t)
	s := openStore(t, server, "tarn")
	content := vaulttest.Bytes(partBytes + 1)
	if err := begin(t, s, "volumes/a.tar", content).Abort(); err != nil {
		t.Error(err)
	}
	if left := uploads(t, s); len(left) > 0 {
		t.Errorf("%v is left after Abort", left)
	}

	begin(t, s, "volumes/a.tar", content)
	begin(t, openStore(t, server, "tarnish"), "volumes/a.tar", content)
	begin(t, openStore(t, server, "tarn/other"), "volumes/a.tar", content)
	unlock, err := s.Lock(false)
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	left := uploads(t, s)
	if len(left) != 2 || left[0].Key != "tarn/other/volumes/a.tar" || left[1].Key != "tarnish/volumes/a.tar" {
		t.Errorf("%v is left; want the uploads of the two others", left)
	}
}

// TestCanceled: the end of the context ends an upload, and no object appears.
func TestCanceled(t *testing.T) {
	server := s3test.Start(t)
	ctx, cancel := context.WithCancel(t.Context())
	s, err := Open(ctx, server.Address("tarn"))
	if err != nil {
		t.Fatal(err)
	}
	o := begin(t, s, "volumes/a.tar", vaulttest.Bytes(partBytes+1))
	cancel()
	if err := o.Commit(); !errors.Is(err, context.Canceled) {
		t.Errorf("commit: %v", err)
	}
	s = openStore(t, server, "tarn")
	if _, err := s.Open("volumes/a.tar"); !errors.Is(err, fs.ErrNotExist) || len(uploads(t, s)) > 0 {
		t.Errorf("open: %v; uploads: %v", err, uploads(t, s))
	}
}

// TestSecondWriter: of two writers of a name, the one that commits first wins. A server without conditional writes
// notices it only at the beginning.
func TestSecondWriter(t *testing.T) {
	server := s3test.Start(t)
	for _, size := range []int{10, partBytes + 1} {
		s := openStore(t, server, "tarn")
		first := begin(t, s, "volumes/a.tar", vaulttest.Bytes(size))
		second := begin(t, s, "volumes/a.tar", vaulttest.Bytes(20))
		if err := second.Commit(); err != nil {
			t.Error(err)
		}
		if err := first.Commit(); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%d bytes: the second commit gives %v", size, err)
		}
		vaulttest.Check(t, s, "volumes/a.tar", vaulttest.Bytes(20))
		if err := s.Remove("volumes/a.tar"); err != nil {
			t.Error(err)
		}

		server.Fail(func(r *http.Request) s3test.Fault {
			if r.Header.Get("If-None-Match") != "" {
				return s3test.Unknown
			}
			return s3test.None
		})
		vaulttest.Write(t, s, "volumes/a.tar", vaulttest.Bytes(size))
		vaulttest.Check(t, s, "volumes/a.tar", vaulttest.Bytes(size))
		if _, err := s.Create("volumes/a.tar"); !errors.Is(err, fs.ErrExist) {
			t.Errorf("create: %v", err)
		}
		server.Fail(nil)
		if err := s.Remove("volumes/a.tar"); err != nil {
			t.Error(err)
		}
	}
}

// TestRemovedUpload: the commit fails at once if another process has removed the upload, because it had the vault
// alone.
func TestRemovedUpload(t *testing.T) {
	server := s3test.Start(t)
	s := openStore(t, server, "tarn")
	o := begin(t, s, "volumes/a.tar", vaulttest.Bytes(partBytes+1))
	unlock, err := openStore(t, server, "tarn").Lock(false)
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	if err := o.Commit(); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("commit: %v", err)
	}
}
