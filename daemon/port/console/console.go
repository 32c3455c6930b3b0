package console

import (
	"embed"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"time"
)

// Config connects a console to a node.
type Config struct {
	Redeem    func(code string) (Login, error) // uses up the code of a login link
	UploadDir string                           // holds dropped files until they are loaded; the console owns it
	// UploadDir must not get rows, because the lake is encrypted and the directory is not
	NoUploads bool
	Provider  Provider
}

// Login is the result of a login link, or of a login at the identity provider.
type Login struct {
	// starts to serve the node's API on a connection, with the user's rights, until its peer closes it
	Serve   func(net.Conn)
	Role    string    // for display, and to refuse uploads early; the node checks all rights
	Expires time.Time // of the user's credentials; zero: unknown
}

// Console is an http.Handler. It is safe for concurrent use.
type Console struct {
	cfg     Config
	handler http.Handler
	loading chan struct{} // admits one upload at a time to the loader, to bound its memory

	mu       sync.Mutex
	sessions []*session // oldest first
}

//go:embed pages static
var files embed.FS

// New returns a console without sessions. End it with Close.
func New(cfg Config) *Console {
	c := &Console{cfg: cfg, loading: make(chan struct{}, 1)}
	mux := http.NewServeMux()
	mux.Handle("GET /static/{file}", http.FileServerFS(files))
	mux.HandleFunc("GET /login", confirmLogin)
	mux.HandleFunc("POST /login", c.login)
	mux.Handle("GET /login/provider", c.withProvider(c.redirectToProvider))
	mux.Handle("GET "+callbackPath, c.withProvider(c.returnFromProvider))
	for pattern, page := range map[string]func(*visit){
		"GET /{$}":           overview,
		"GET /":              notFound,
		"GET /plots":         plots,
		"GET /cluster":       cluster,
		"GET /tables":        tables,
		"GET /table":         table,
		"POST /upload":       returningTo("/tables", c.upload),
		"POST /load":         returningTo("/tables", writing(c.load)),
		"POST /load-command": showLoadCommand,
		"GET /buckets":       buckets,
		"POST /buckets":      returningTo("/buckets", writing(createBucket)),
		"GET /bucket":        folder,
		"GET /object":        object,
		"GET /download":      downloadObject,
		"POST /put":          returningTo("/buckets", putObject),
		"POST /delete":       returningTo("/buckets", writing(deleteObject)),
		"GET /streams":       streams,
		"GET /access":        access,
		"GET /sql":           editor,
		"POST /sql":          returningTo("/sql", runSQL),
		"POST /repeat":       repeatQuery,
		"POST /draft":        saveDraft,
		"GET /schema":        schemaList,
		"GET /columns":       schemaColumns,
		"POST /complete":     complete,
		"GET /activity":      activity,
		"GET /queries":       queries,
		"GET /finished":      finishedQueries,
		"GET /backups":       backups,
		"POST /kill":         returningTo("/activity", writing(kill)),
		"POST /logout":       c.logout,
	} {
		mux.Handle(pattern, c.authenticated(page))
	}
	c.handler = http.NewCrossOriginProtection().Handler(mux)
	return c
}

const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// ServeHTTP implements http.Handler. Without TLS it answers only on loopback.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")

	if from, _ := netip.ParseAddrPort(r.RemoteAddr); r.TLS == nil && !from.Addr().IsLoopback() {
		http.Error(w, "beyond loopback, the console needs TLS: restart the node with --http-cert and --http-key",
			http.StatusForbidden)
		return
	}
	c.handler.ServeHTTP(w, r)
}

// RemoveUploads deletes the files that an earlier process has left in Config.UploadDir.
func (c *Console) RemoveUploads() { _ = os.RemoveAll(c.cfg.UploadDir) }

// Close ends all sessions.
func (c *Console) Close() { c.endSessions(func(*session) bool { return true }) }
