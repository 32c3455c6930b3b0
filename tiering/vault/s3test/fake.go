package s3test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// fakeServer adds the parts of S3 that vaults need and gofakes3 lacks.
type fakeServer struct {
	objects   *s3mem.Backend
	library   http.Handler
	hadUpload atomic.Bool
}

func (s *Server) newFake(t testing.TB) *fakeServer {
	t.Helper()
	clock := &aheadClock{}
	s.Backdate = func(by time.Duration) { clock.ahead.Add(int64(by)) }
	objects := s3mem.New(s3mem.WithTimeSource(clock))
	if err := objects.CreateBucket(bucketName); err != nil {
		t.Fatal(err)
	}
	return &fakeServer{objects: objects, library: gofakes3.New(objects).Server()}
}

// serve puts a handler behind the proxy.
func (s *Server) serve(t testing.TB, handler http.Handler) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	s.server = transportTo("tcp", server.Listener.Addr().String())
}

// ServeHTTP implements http.Handler.
func (f *fakeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	isAboutUploads := r.URL.Query().Has("uploads")
	if isAboutUploads && r.Method == http.MethodPost {
		f.hadUpload.Store(true)
	}
	switch {
	case isAboutUploads && !f.hadUpload.Load(): // gofakes3 would return an error
		_, _ = io.WriteString(w, "<ListMultipartUploadsResult/>") // the client may be gone
	case !f.meetsCondition(r):
		refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
	default:
		f.library.ServeHTTP(w, r)
	}
}

// meetsCondition checks the condition of a read, or of the completion of an upload. gofakes3 checks that of a PUT.
func (f *fakeServer) meetsCondition(r *http.Request) bool {
	object, err := f.objects.HeadObject(bucketName, strings.TrimPrefix(r.URL.Path, "/"+bucketName+"/"))
	if err != nil { // there is no such object
		return true
	}
	if r.Method == http.MethodPost {
		return r.Header.Get("If-None-Match") != "*"
	}
	etag := r.Header.Get("If-Match")
	return etag == "" || etag == fmt.Sprintf(`"%x"`, object.Hash)
}

// aheadClock is the machine's clock plus an offset.
type aheadClock struct{ ahead atomic.Int64 }

// Now implements gofakes3.TimeSource.
func (c *aheadClock) Now() time.Time { return time.Now().UTC().Add(time.Duration(c.ahead.Load())) }

// Since implements gofakes3.TimeSource.
func (c *aheadClock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }
