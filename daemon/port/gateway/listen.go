package gateway

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/tarnlake/tarn/internal/share"
)

// connections limits the connections, because each has buffers and a file descriptor.
var connections = share.PortConfig{Anonymous: 2048, Users: 4096}

// listen opens the port, and sets g.url.
func (g *Gateway) listen() (net.Listener, error) {
	if err := checkURL(g.cfg.URL); err != nil {
		return nil, err
	}
	if err := checkDomains(g.cfg.Domains); err != nil {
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
	if err := g.checkExposed(l.Addr().(*net.TCPAddr), g.cfg.Cert != nil); err != nil {
		l.Close()
		return nil, err
	}

	if g.cluster.Open {
		l = g.cfg.Users.Guard(l)
	}
	l = g.port.Listen(l)
	if g.cfg.Cert == nil {
		g.url = "http://" + l.Addr().String()
		return l, nil
	}
	g.url = "https://" + l.Addr().String()
	return tls.NewListener(l, g.cfg.Cert.ServerConfig()), nil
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

	host := hostName(r.Host)
	_, isOwn := g.domains.bucketOf(r.Host)
	if _, err := netip.ParseAddr(host); err == nil || isOwn {
		return nil
	}
	return s3.Errorf(s3.AccessDenied, "this gateway has no authentication, "+
		"so it serves only requests to localhost, an IP address or its own domains, not to %.80q", host)
}

// endpoint returns the URL under which a client reaches the gateway.
func (g *Gateway) endpoint(r *http.Request) string {
	scheme, _, _ := strings.Cut(g.url, ":")
	return strings.TrimRight(cmp.Or(g.cfg.URL, scheme+"://"+r.Host), "/")
}
