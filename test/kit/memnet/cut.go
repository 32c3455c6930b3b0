package memnet

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
)

// link is the way of the connections that one host opens to another.
type link struct{ from, to string }

func hostOf(address string) string {
	host, _, _ := strings.Cut(address, ":")
	return host
}

// Cut silences the connections from the host of one address to that of another, as a firewall that drops their packets.
// Connections in the other direction and gossip still work. A connection that is used meanwhile never recovers, which
// is the worst case of TCP's backoff.
func (n *Network) Cut(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[link{hostOf(from), hostOf(to)}] = true
}

// Heal takes back all cuts.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cuts)
}

func (n *Network) isCut(l link) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cuts[l]
}

// Host is the network as one host sees it, whose connections can be cut.
type Host struct {
	*Network
	host string
}

// Host returns the network of the host of an address.
func (n *Network) Host(address string) Host { return Host{n, hostOf(address)} }

// DialContext is like Network.DialContext, but waits for the end of ctx if the link is cut.
func (h Host) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	way := link{h.host, hostOf(address)}
	if h.isCut(way) {
		<-ctx.Done()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
	}

	var isDead atomic.Bool
	return h.dial(address, func() bool {
		if h.isCut(way) {
			isDead.Store(true)
		}
		return isDead.Load()
	})
}

// Write drops the bytes of a silent connection.
func (c conn) Write(p []byte) (int, error) {
	if c.isSilent() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}
