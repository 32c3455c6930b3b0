package auth

import (
	"context"
	"net"

	"github.com/tarnlake/tarn/internal/share"
	"google.golang.org/grpc/peer"
)

// WithToken authenticates a request that has arrived on another port than Flight, and returns a context with its
// principal. The first call logs conn in. Failures are logged and audited under the name of the port.
func (g *Guard) WithToken(ctx context.Context, port string, conn *share.Conn, token string) (context.Context, error) {
	return g.withToken(ctx, port, conn.RemoteAddr(), conn, token)
}

// WithRequestToken is like WithToken for an HTTP request, whose connection stays anonymous.
func (g *Guard) WithRequestToken(
	ctx context.Context, port string, from net.Addr, token string,
) (context.Context, error) {
	return g.withToken(ctx, port, from, nil, token)
}

func (g *Guard) withToken(
	ctx context.Context, port string, addr net.Addr, conn *share.Conn, token string,
) (context.Context, error) {
	p, err := g.known(g.State().Authenticate(g.Now(), token))
	if err == nil {
		p, err = g.ranked(p)
	}
	if err == nil {
		err = allow(p, Reader, true, port)
	}
	if err == nil && conn != nil {
		err = conn.Login(g.user(p))
	}
	if err != nil {
		from := peer.NewContext(ctx, &peer.Peer{Addr: addr})
		g.audit(from, p, err)
		return ctx, g.refuse(from, port, p, err)
	}
	return g.withPrincipal(ctx, p, conn), nil
}
