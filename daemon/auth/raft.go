package auth

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// RaftLayer is a raft.StreamLayer over the node's port. It connects nodes with mutual TLS.
type RaftLayer struct {
	net.Listener
	side   Side
	locate func(raft.ServerAddress) (addr, node string, err error)
	dial   func(ctx context.Context, network, addr string) (net.Conn, error)
}

var _ raft.StreamLayer = (*RaftLayer)(nil)

// NewRaftLayer returns a Raft stream layer with mutual TLS that accepts connections on l. locate returns a Raft
// server's host:port, and the node UUID that its certificate must have, because the address may belong to another node
// by now. dial opens a real or simulated TCP connection.
func NewRaftLayer(l net.Listener, side Side, locate func(raft.ServerAddress) (addr, node string, err error),
	dial func(ctx context.Context, network, addr string) (net.Conn, error)) *RaftLayer {
	return &RaftLayer{Listener: l, side: side, locate: locate, dial: dial}
}

// Dial connects to a Raft server, including the TLS handshake, within timeout.
func (r *RaftLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	addr, node, err := r.locate(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return dialTLS(ctx, r.dial, addr, r.side.Client(ProtocolRaft, node))
}

func dialTLS(
	ctx context.Context,
	dial func(ctx context.Context, network, addr string) (net.Conn, error),
	addr string,
	cfg *tls.Config,
) (*tls.Conn, error) {
	raw, err := dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	return conn, nil
}
