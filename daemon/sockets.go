package daemon

import (
	"context"
	"net"

	"github.com/hashicorp/memberlist"
)

// Sockets opens the ports of a node, and its connections to other nodes. Tests in virtual time substitute a network in
// memory. Addresses have the form host:port. Implementations are safe for concurrent use.
type Sockets interface {
	// Listen opens a port. The listener's address is a *net.TCPAddr.
	Listen(address string) (net.Listener, error)

	// DialContext is like the method of net.Dialer.
	DialContext(ctx context.Context, network, address string) (net.Conn, error)

	// Gossip returns the value for gossip.Config.Transport.
	Gossip(address string) (memberlist.Transport, error)
}

// systemSockets are those of the operating system.
type systemSockets struct{ net.Dialer }

func (*systemSockets) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

// Gossip returns nil, for which package gossip opens its own ports.
func (*systemSockets) Gossip(string) (memberlist.Transport, error) { return nil, nil }
