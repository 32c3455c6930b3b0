package s3test

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Fault is a failure that the proxy injects into a request.
type Fault int

// Faults that the proxy can inject.
const (
	None     Fault = iota
	Busy           // 503 SlowDown
	Broken         // 500 InternalError
	Unknown        // 501 NotImplemented
	Denied         // 403 AccessDenied
	Raced          // 409 ExistingObjectIsDirectory, as from versitygw if a PUT races with a DELETE in its directory
	Reset          // the connection is reset before the server sees the request
	Lost           // the server processes the request, but the connection is reset before the response
	Cut            // the response is truncated
	Silent         // no response
	Slow           // the response arrives in small pieces
	Late           // 200 with the error InternalError in its body, as from CompleteMultipartUpload
	Collided       // 409 ConditionalRequestConflict
	Revoked        // 403 InvalidAccessKeyId
	Expired        // 400 ExpiredToken
	Limited        // 400 ThrottlingException
	Retained       // 400 InvalidRequest, as from MinIO for a version under Object Lock
	Unrouted       // 404 in plain text, as from a proxy whose server is down
)

// faultProxy is a fault-injecting HTTP proxy in front of the S3 server.
type faultProxy struct {
	server   *http.Transport // connections to the server
	mu       sync.Mutex
	fail     func(*http.Request) Fault
	requests atomic.Int64
	sent     atomic.Int64
}

// Fail sets the function that chooses the fault for each request; nil injects none. The function may be called
// concurrently.
func (p *faultProxy) Fail(fail func(*http.Request) Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fail = fail
}

// Requests returns the number of requests so far.
func (p *faultProxy) Requests() int64 { return p.requests.Load() }

// Sent returns the total bytes of all responses so far.
func (p *faultProxy) Sent() int64 { return p.sent.Load() }

func (p *faultProxy) faultOf(r *http.Request) Fault {
	p.requests.Add(1)
	p.mu.Lock()
	fail := p.fail
	p.mu.Unlock()
	if fail == nil {
		return None
	}
	return fail(r)
}

type faultKey struct{}

func (p *faultProxy) start(t testing.TB) (endpoint string) {
	silent := log.New(io.Discard, "", 0) // aborted responses are expected
	forward := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: "server"})
			r.Out.Host = r.In.Host // the Host header is signed
		},
		Transport:      p.server,
		ModifyResponse: p.damage,
		ErrorHandler:   func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		FlushInterval:  -1,
		ErrorLog:       silent,
	}
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fault := p.faultOf(r)
		switch fault {
		case Busy:
			refuse(w, http.StatusServiceUnavailable, "SlowDown")
		case Broken:
			refuse(w, http.StatusInternalServerError, "InternalError")
		case Unknown:
			refuse(w, http.StatusNotImplemented, "NotImplemented")
		case Denied:
			refuse(w, http.StatusForbidden, "AccessDenied")
		case Raced:
			refuse(w, http.StatusConflict, "ExistingObjectIsDirectory")
		case Late:
			refuse(w, http.StatusOK, "InternalError")
		case Collided:
			refuse(w, http.StatusConflict, "ConditionalRequestConflict")
		case Revoked:
			refuse(w, http.StatusForbidden, "InvalidAccessKeyId")
		case Expired:
			refuse(w, http.StatusBadRequest, "ExpiredToken")
		case Limited:
			refuse(w, http.StatusBadRequest, "ThrottlingException")
		case Retained:
			refuse(w, http.StatusBadRequest, "InvalidRequest")
		case Unrouted:
			http.NotFound(w, r)
		case Reset:
			reset(w)
		case Silent:
			_, _ = io.Copy(io.Discard, r.Body) // a disconnect is detected only after the body is read
			<-r.Context().Done()
		default:
			forward.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), faultKey{}, fault)))
		}
	}))
	front.Config.ErrorLog = silent
	front.Start()
	t.Cleanup(func() {
		front.CloseClientConnections() // clients keep idle connections
		front.Close()
		p.server.CloseIdleConnections()
	})
	return front.URL
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	// The error is ignored, because the client may be gone.
	_, _ = io.WriteString(w, "<Error><Code>"+code+"</Code><Message>a fault of the test</Message></Error>")
}

// reset ends a connection with RST.
func reset(w http.ResponseWriter) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // otherwise it ends with FIN
	}
	conn.Close()
}

// damage injects a fault into the server's response.
func (p *faultProxy) damage(r *http.Response) error {
	body := &faultyBody{ReadCloser: r.Body, sent: &p.sent, left: -1}
	r.Body = body
	switch r.Request.Context().Value(faultKey{}) {
	case Lost:
		return errors.New("lost")
	case Cut:
		body.left = r.ContentLength / 2
	case Slow:
		body.pause = 20 * time.Millisecond
	}
	return nil
}

// faultyBody wraps a response body to count, delay or truncate it.
type faultyBody struct {
	io.ReadCloser
	sent  *atomic.Int64
	left  int64 // bytes until truncation; negative: never
	pause time.Duration
}

// Read implements io.Reader.
func (b *faultyBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.ErrUnexpectedEOF
	}
	if b.left > 0 {
		p = p[:min(int64(len(p)), b.left)]
	}
	time.Sleep(b.pause)
	n, err := b.ReadCloser.Read(p)
	b.sent.Add(int64(n))
	if b.left > 0 {
		b.left -= int64(n)
	}
	return n, err
}
