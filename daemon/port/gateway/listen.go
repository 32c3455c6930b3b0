package gateway

import (
	"cmp"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/tarnlake/tarn/internal/share"
)

// connections limits the connections, because each has buffers and a file descriptor.
var connections = share.PortConfig{Anonymous: 2048, Users: 4096}

// listen opens the port, and sets g.url.
func (g *Gateway) listen() (net.Listener, error) {
	secure, err := g.tlsConfig()
	if err := cmp.Or(err, checkURL(g.cfg.URL)); err != nil {
		return nil, err
	}

	address := g.cfg.Listen
	if g.cluster.Open && strings.HasPrefix(address, ":") {
		address = "127.0.0.1" + address
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fault.Errorf(fault.Unavailable, "listening on %s: %w", address, err).
			WithHint("choose another port for S3")
	}
	if err := g.checkExposed(l.Addr().(*net.TCPAddr), secure != nil); err != nil {
		l.Close()
		return nil, err
	}

	if g.cluster.Open {
		l = g.cfg.Users.Guard(l)
	}
	l = g.port.Listen(l)
	if secure == nil {
		g.url = "http://" + l.Addr().String()
		return l, nil
	}
	g.url = "https://" + l.Addr().String()
	return tls.NewListener(l, secure), nil
}

func checkURL(text string) error {
	u, err := url.Parse(text)
	if text != "" &&
		(err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || strings.Trim(u.Path, "/") != "") {
		return fault.Errorf(fault.InvalidArgument, "%q is not a valid gateway URL", text).
			WithHint("write it like https://lake.example.com:9000, without a path")
	}
	return nil
}

// checkExposed rejects a non-loopback address if it would expose rows or credentials.
func (g *Gateway) checkExposed(addr *net.TCPAddr, secure bool) error {
	switch {
	case addr.IP.IsLoopback():
		return nil
	case g.cluster.Open:
		return fault.Errorf(fault.InvalidArgument, "a node without tokens serves S3 on loopback only, not on %s", addr).
			WithHint("tarn cluster init --dir DIR enables tokens; then restart the node")
	case !secure && !g.cfg.PlainHTTP:
		return fault.Errorf(fault.InvalidArgument, "S3 on %s would send rows and tokens without encryption", addr).
			WithHint("give a certificate (tarn gateway: --tls-cert and --tls-key; tarn server: " +
				"--s3-cert and --s3-key), or allow it (--plain-http; --s3-plain-http on)")
	}
	return nil
}

// checkLocal protects a gateway without authentication from other local users and from web pages, including a page
// whose host name resolves to 127.0.0.1 (DNS rebinding).
func (g *Gateway) checkLocal(r *http.Request) error {
	if !g.cluster.Open {
		return nil
	}
	if err := private.CheckRequest(r); err != nil {
		return err
	}

	host := (&url.URL{Host: r.Host}).Hostname()
	public, _ := url.Parse(g.cfg.URL) // listen has checked it
	if _, err := netip.ParseAddr(host); err == nil || host == "localhost" || host == public.Hostname() {
		return nil
	}
	return s3.Errorf(s3.AccessDenied, "this gateway has no authentication, "+
		"so it serves only path-style requests to localhost or an IP address, not to %.80q", host)
}

// endpoint returns the URL under which a client reaches the gateway.
func (g *Gateway) endpoint(r *http.Request) string {
	scheme, _, _ := strings.Cut(g.url, ":")
	return strings.TrimRight(cmp.Or(g.cfg.URL, scheme+"://"+r.Host), "/")
}

// tlsConfig returns the gateway's TLS configuration, or nil for plain HTTP.
func (g *Gateway) tlsConfig() (*tls.Config, error) {
	switch {
	case g.cfg.CertFile == "" && g.cfg.KeyFile == "":
		return nil, nil
	case g.cfg.CertFile == "" || g.cfg.KeyFile == "":
		return nil, fault.Errorf(fault.InvalidArgument, "HTTPS needs both a certificate and its key").
			WithHint("if one file has both, pass it for both")
	}
	c := &certificate{paths: [2]string{g.cfg.CertFile, g.cfg.KeyFile}, logger: g.cfg.Logger}
	if err := c.reload(); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "certificate %s with key %s: %w",
			g.cfg.CertFile, g.cfg.KeyFile, err).
			WithHint("both must be PEM files")
	}
	return &tls.Config{GetCertificate: c.get}, nil
}

// certificate is a TLS certificate that is reloaded when its files change. It is safe for concurrent use.
type certificate struct {
	paths  [2]string // of the certificate and of the key
	logger *slog.Logger

	mu      sync.Mutex
	read    [2]string // their contents
	current *tls.Certificate
}

// get returns the most recent valid certificate. While the two files are being replaced, they may not match.
func (c *certificate) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.read
	if err := c.reload(); err != nil && c.read != before {
		c.logger.Warn("cannot reload the gateway certificate; keeping the old one", "certificate", c.paths[0], "error",
			err)
	}
	return c.current, nil
}

// reload reads both files, which costs far less than a handshake.
func (c *certificate) reload() error {
	chain, chainErr := os.ReadFile(c.paths[0])
	key, keyErr := os.ReadFile(c.paths[1])
	now := [2]string{string(chain), string(key)}
	if now == c.read && c.current != nil {
		return nil
	}
	c.read = now
	pair, err := tls.X509KeyPair(chain, key)
	if err := cmp.Or(chainErr, keyErr, err); err != nil {
		return err
	}
	c.current = &pair
	return nil
}
