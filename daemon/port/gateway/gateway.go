package gateway

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/certfile"
	"github.com/tarnlake/tarn/internal/client/lease"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/tarnlake/tarn/internal/share"
)

// Bucket is the name of the bucket with the files of tables.
const Bucket = naming.TablesBucket

// Config has a gateway's options. Only Listen is required.
type Config struct {
	// host:port; port 0: any free port. If the node has no tokens, an empty host means loopback.
	Listen      string
	Cert        *certfile.Pair // for HTTPS; nil: plain HTTP
	PlainHTTP   bool           // allows HTTP beyond loopback
	URL         string         // public URL of the gateway; default: the URL of each request
	Domains     string         // host names, with commas, below which buckets have virtual hosts
	MemoryBytes int64          // for the contents of files and for metadata; default 256 MiB

	Users private.Users // local users who may connect if the node has no tokens; default: this user and root

	AccessLog io.Writer    // receives one line of JSON per request; nil: none
	Logger    *slog.Logger // default: slog.Default()

	now func() time.Time // default: time.Now
}

// Gateway is a running gateway. It is safe for concurrent use.
type Gateway struct {
	cfg     Config
	lake    *rpc.Client
	cluster wire.Hello
	url     string // of the listener
	domains domains

	users     *memo[wire.User]
	ledgers   *memo[*iceberg.Table] // latest ledger of each table and restriction, by iceberg.Table.Dir
	seen      *memo[string]         // keys of ledgers, by user and requested table name or id
	versions  *memo[*version]
	bases     *memo[string]       // key of each table's newest entry in versions
	pins      *memo[string]       // pinned versions of listings, by the last key of the previous page
	segments  *memo[wire.Segment] // of data files
	formats   *memo[dataFormat]
	bodies    *memo[body] // small files that are rendered whole
	summaries *memo[iceberg.Summary]
	pieces    *part.Cache
	lease     *lease.Lease            // never closed, so that queries outlast a restart
	planning  [maxPlanning]sync.Mutex // held while the manifests of a commit are read; chosen by user
	log       *slog.Logger            // of requests; nil: none

	port     *share.Port
	requests *share.Pool
	server   *http.Server
	stop     context.CancelFunc
	work     sync.WaitGroup
	ended    chan error
}

// Start starts a gateway, which serves until Close. The client lake must stay open until then. Unless it has the role
// gateway, write-gateway or admin, the gateway serves only the client's own token. ctx applies only to startup.
func Start(ctx context.Context, lake *rpc.Client, cfg Config) (*Gateway, error) {
	hello, err := lake.Hello(ctx)
	if err != nil {
		return nil, err
	}

	g := newGateway(lake, hello, cfg)
	listener, err := g.listen()
	if err != nil {
		return nil, err
	}

	var life context.Context
	life, g.stop = context.WithCancel(context.Background())
	g.work.Go(func() { contain.Loop(life, "the renewal of leases", func() { g.lease.Run(life) }) })
	g.work.Go(func() {
		if err := g.server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			g.ended <- fault.Errorf(fault.Unavailable, "serving %s: %w", g.url, err)
		}
	})
	return g, nil
}

func newGateway(lake *rpc.Client, cluster wire.Hello, cfg Config) *Gateway {
	cfg.MemoryBytes = cmp.Or(cfg.MemoryBytes, 256<<20)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if cfg.now == nil {
		cfg.now = time.Now
	}

	unit := cfg.MemoryBytes / 64
	g := &Gateway{
		cfg:       cfg,
		lake:      lake,
		cluster:   cluster,
		domains:   domainsOf(cfg),
		ended:     make(chan error, 1),
		port:      share.NewPort(connections),
		requests:  share.NewPool(share.WithReserve(max(cfg.MemoryBytes/requestBytes, 64))),
		users:     newMemo(cfg.now, unit/4, constant[wire.User](1000)),
		seen:      newMemo(cfg.now, unit/4, constant[string](200)),
		bases:     newMemo(cfg.now, unit/4, constant[string](200)),
		pins:      newMemo(cfg.now, unit/4, constant[string](200)),
		ledgers:   newMemo(cfg.now, 4*unit, ledgerBytes),
		versions:  newMemo(cfg.now, 4*unit, versionBytes),
		segments:  newMemo(cfg.now, unit, func(s wire.Segment) int64 { return 500 + int64(len(s.DeltaBits)) }),
		formats:   newMemo(cfg.now, unit/4, dataFormatBytes),
		bodies:    newMemo(cfg.now, 4*unit, func(b body) int64 { return int64(len(b.bytes)) }),
		summaries: newMemo(cfg.now, unit, constant[iceberg.Summary](300)),
		pieces:    part.NewServerCache(48 * unit),
	}
	leaseAction := wire.ActionGatewayLease
	if cluster.OnlyFor != "" {
		leaseAction = wire.ActionUpdateLease
	}
	updateLease := func(ctx context.Context, req wire.UpdateLease) (wire.LeaseState, error) {
		return rpc.Call(ctx, lake, leaseAction, req)
	}
	g.lease = lease.New("gateway "+cfg.Listen, updateLease, cfg.Logger)
	g.server = &http.Server{
		Handler:           contain.Handler("a gateway request", g),
		ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 32 << 10,
		ErrorLog: slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
	}
	if cfg.AccessLog != nil {
		g.log = newAccessLog(cfg.AccessLog)
	}
	return g
}

// URL returns the URL of the listener, such as https://127.0.0.1:9000.
func (g *Gateway) URL() string { return g.url }

// Failed returns a channel that receives an error if the gateway can no longer accept connections.
func (g *Gateway) Failed() <-chan error { return g.ended }

// Close stops the gateway. Running requests have five seconds to end.
func (g *Gateway) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if g.server.Shutdown(ctx) != nil {
		_ = g.server.Close() // the listener is closed already
	}
	g.stop()
	g.pieces.Close()
	g.work.Wait()
}

// request is an HTTP request with its response writer and user.
type request struct {
	*http.Request
	w          *recorder
	id         string
	hostBucket string // the bucket that the host name addresses; "": path style
	user       wire.User
	operation  string // of S3
	formKey    string // of PostObject, whose path has no key
	copySource string
	reason     string // why it was refused or has failed
	leave      func() // releases the user's shares
}

// ServeHTTP implements http.Handler.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const readTime, answerTime = time.Minute, 15 * time.Minute // uploads and downloads extend them
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Now().Add(answerTime)) // the server of Start has deadlines
	if r.ContentLength != 0 {
		_ = control.SetReadDeadline(time.Now().Add(readTime))
	} else if r.Header.Get("Expect") != "" {
		// net/http omits it without a body, and botocore then misreads the next response
		w.WriteHeader(http.StatusContinue)
	}
	req := &request{Request: r, w: &recorder{ResponseWriter: w, status: http.StatusOK}, leave: func() {}}
	req.id = rand.Text()
	req.hostBucket, _ = g.domains.bucketOf(r.Host)
	w.Header().Set(s3.RequestIDHeader, req.id)
	defer func() { req.leave() }()
	defer g.logRequest(req, time.Now())

	err := g.serve(req)
	if fault.IsCode(err, fault.Unauthenticated) {
		// a token was just revoked: this user's, or that of a user who shared the load
		g.users.entries.Clear()
		if r.Method == http.MethodGet || r.Method == http.MethodHead { // a write has consumed its body
			err = g.serve(req)
		}
	}
	if err != nil {
		g.fail(req, err)
	}
}

func (r *request) isForCatalog() bool {
	return r.hostBucket == "" && strings.HasPrefix(r.URL.Path, "/v1/")
}

// path returns the path of the request in path style.
func (r *request) path() string {
	if r.hostBucket == "" {
		return r.URL.Path
	}
	return "/" + r.hostBucket + r.URL.Path
}

func (g *Gateway) serve(r *request) error {
	if err := g.checkLocal(r.Request); err != nil {
		return err
	}
	if r.isForCatalog() {
		return g.serveCatalog(r)
	}
	return g.serveS3(r)
}

// fail sends an error response, and logs the error unless the client caused it.
func (g *Gateway) fail(r *request, err error) {
	_, broken := errors.AsType[*s3.Broken](err)
	status := catalogErrorOf(err).Code
	r.reason = catalogErrorOf(err).Message
	if r.Context().Err() == nil &&
		(broken || (status >= http.StatusInternalServerError && status != http.StatusNotImplemented)) {
		g.cfg.Logger.Warn("request failed",
			"id", r.id, "method", r.Method, "path", r.path(), "user", r.user.Name, "error", err)
	}
	switch {
	case broken:
		panic(http.ErrAbortHandler)
	case r.isForCatalog():
		writeCatalogError(r.w, err)
	default:
		s3.WriteError(r.w, r.Request, err)
	}
}

func (g *Gateway) serveS3(r *request) error {
	isPreflight, err := s3.ServeCORS(r.w, r.Request, r.hostBucket, g.lake)
	if isPreflight || err != nil {
		return err
	}
	q, err := s3.Parse(r.w, r.Request, r.hostBucket)
	if err != nil {
		return err
	}
	r.operation = q.Operation()
	r.formKey = q.FormKey()
	r.copySource = q.CopySource()

	var signature *s3.Signature
	r.user, signature, err = g.s3User(r.Request, q)
	if err == nil {
		err = g.admit(r)
	}
	if err != nil {
		return err
	}
	return q.Serve(s3.Backend{
		Lake: g.lake, Files: g.filesFor(r), User: r.user, Signature: signature,
		Endpoint: g.endpoint(r.Request), Now: g.cfg.now(),
	})
}

// reader reads the cluster on behalf of a user.
type reader struct {
	*Gateway
	user        wire.User
	copyProgram string // see copyProgramOf
}

func (g *Gateway) readerFor(user wire.User) reader { return reader{Gateway: g, user: user} }

func (g *Gateway) filesFor(r *request) *bucket {
	return &bucket{reader{g, r.user, copyProgramOf(r.Request)}}
}

// ask calls a client method on behalf of a user, with retries.
func ask[Req, Res any](
	ctx context.Context, user wire.User, method func(context.Context, Req) (Res, error), req Req,
) (Res, error) {
	return s3.Patiently(ctx, func() (Res, error) { return method(rpc.For(ctx, user), req) })
}
