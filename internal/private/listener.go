package private

import (
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"
)

// Identify returns a listener whose connections Refusal can check. A peer is identified on first use, so that a flood
// of connections does not slow down Accept. l must be a plain TCP listener: add TLS and limits to the result.
func (u Users) Identify(l net.Listener) net.Listener { return identifier{l, u} }

type identifier struct {
	net.Listener
	users Users
}

// Accept implements net.Listener.
func (l identifier) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	check := sync.OnceValue(func() error { return l.users.check(conn) })
	return checkedConn{conn, &checkedAddr{conn.LocalAddr(), check}}, nil
}

// checkedConn is a connection whose local address carries the check of its peer, because that is all that TLS, gRPC and
// net/http pass on to a handler.
type checkedConn struct {
	net.Conn
	local *checkedAddr
}

type checkedAddr struct {
	net.Addr
	check func() error
}

// LocalAddr implements net.Conn.
func (c checkedConn) LocalAddr() net.Addr { return c.local }

// Refusal returns fault.PermissionDenied for the local address of a connection whose peer is unauthorized, and
// otherwise nil.
func Refusal(local net.Addr) error {
	if addr, ok := local.(*checkedAddr); ok {
		return addr.check()
	}
	return nil
}

// Guard is Identify for a port that offers nothing to unauthorized peers. Only their newest few connections stay open,
// so that they cannot use up the server's connections.
func (u Users) Guard(l net.Listener) net.Listener { return &guard{Listener: u.Identify(l)} }

// maxRefused limits the open connections of unauthorized peers.
const maxRefused = 16

type guard struct {
	net.Listener
	mu      sync.Mutex
	refused []net.Conn // oldest first
}

// Accept implements net.Listener.
func (g *guard) Accept() (net.Conn, error) {
	conn, err := g.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if Refusal(conn.LocalAddr()) == nil {
		return conn.(checkedConn).Conn, nil
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.refused = append(g.refused, conn)
	if len(g.refused) > maxRefused {
		g.refused[0].Close()
		g.refused = g.refused[1:]
	}
	return conn, nil
}

// Tap returns the handle that makes a gRPC server reject the calls of unauthorized peers before it reads their
// messages. onRefusal receives each rejection, and returns the error to send.
func Tap(onRefusal func(method string, from net.Addr, reason error) error) tap.ServerInHandle {
	return func(ctx context.Context, call *tap.Info) (context.Context, error) {
		from, _ := peer.FromContext(ctx) // a server always sets it
		if reason := Refusal(from.LocalAddr); reason != nil {
			return ctx, onRefusal(call.FullMethodName, from.Addr, reason)
		}
		return ctx, nil
	}
}

// CheckRequest returns fault.PermissionDenied for an HTTP request of an unauthorized peer. It also rejects requests
// that a web page has caused, because the socket of a browser belongs to its user. The caller must check the Host
// header, against DNS rebinding.
func CheckRequest(r *http.Request) error {
	site := r.Header.Get("Sec-Fetch-Site") // "none": typed into the address bar
	if site == "cross-site" || site == "same-site" || r.Header.Get("Origin") != "" {
		return fault.Errorf(fault.PermissionDenied, "this server has no logins, so it refuses requests from web pages").
			WithHint("paste the URL into the address bar, or enable logins: tarn cluster init")
	}
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return Refusal(local)
}
