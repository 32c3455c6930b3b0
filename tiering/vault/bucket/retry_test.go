package bucket

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/tiering/vault/s3test"
	"github.com/tarnlake/tarn/tiering/vault/vaulttest"
)

// atFirst returns a fault for the first requests of each kind.
func atFirst(times int, f s3test.Fault) func(*http.Request) s3test.Fault {
	var mu sync.Mutex
	seen := map[string]int{}
	return func(r *http.Request) s3test.Fault {
		mu.Lock()
		defer mu.Unlock()
		seen[r.Method+r.URL.String()]++
		if seen[r.Method+r.URL.String()] <= times {
			return f
		}
		return s3test.None
	}
}

// TestFaults: each request fails three times, and nothing is wrong in the end.
func TestFaults(t *testing.T) {
	server := s3test.Start(t)
	for name, f := range map[string]s3test.Fault{
		"busy": s3test.Busy, "broken": s3test.Broken, "reset": s3test.Reset, "lost": s3test.Lost, "cut": s3test.Cut,
		"limited": s3test.Limited, "unrouted": s3test.Unrouted,
	} {
		t.Run(name, func(t *testing.T) {
			s := openStore(t, server, name)
			server.Fail(atFirst(3, f))
			defer server.Fail(nil)
			for _, size := range []int{100_000, partBytes + 300_000} {
				vaulttest.Write(t, s, "volumes/a.tar", vaulttest.Bytes(size))
				vaulttest.Check(t, s, "volumes/a.tar", vaulttest.Bytes(size))
				if err := s.Remove("volumes/a.tar"); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// TestServerIsDown: an error says so after a while, and an upload leaves no object.
func TestServerIsDown(t *testing.T) {
	server := s3test.Start(t)
	s := openStore(t, server, "tarn")
	vaulttest.Write(t, s, "volumes/a.tar", vaulttest.Bytes(1000))
	src, err := s.Open("volumes/a.tar")
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()
	o := begin(t, s, "volumes/b.tar", vaulttest.Bytes(1000))

	server.Fail(func(*http.Request) s3test.Fault { return s3test.Busy })
	for name, call := range map[string]func() error{
		"open":   func() error { _, err := s.Open("volumes/a.tar"); return err },
		"read":   func() error { _, err := src.ReadAt(make([]byte, 10), 0); return err },
		"commit": o.Commit,
		"list":   func() error { _, err := s.List("volumes"); return err },
		"lock":   func() error { _, err := s.Lock(false); return err },
	} {
		if err := call(); !fault.IsCode(err, fault.Unavailable) {
			t.Errorf("%s: %v; want that the server is unavailable", name, err)
		}
	}
	server.Fail(nil)
	if names, err := s.List("volumes"); err != nil || len(names) != 1 {
		t.Errorf("%v, %v; want one object", names, err)
	}
	if _, err := src.ReadAt(make([]byte, 10), 0); err != nil {
		t.Errorf("the server is back: %v", err)
	}
}

// TestSilence: a connection without an answer ends, and the next one may work.
func TestSilence(t *testing.T) {
	server := s3test.Start(t)
	c := hasty()
	c.silence = 300 * time.Millisecond
	s := openWith(t, server, "tarn", c)
	vaulttest.Write(t, s, "volumes/a.tar", vaulttest.Bytes(1_500_000))
	server.Fail(atFirst(1, s3test.Silent))
	vaulttest.Check(t, s, "volumes/a.tar", vaulttest.Bytes(1_500_000))
	server.Fail(func(*http.Request) s3test.Fault { return s3test.Slow })
	vaulttest.Check(t, s, "volumes/a.tar", vaulttest.Bytes(1_500_000))

	server.Fail(func(*http.Request) s3test.Fault { return s3test.Silent })
	s.clock.sleep = func(context.Context, time.Duration) error { return errors.New("the end of the test") }
	if _, err := s.Open("volumes/a.tar"); err == nil {
		t.Error("open succeeds without an answer")
	}
}
