// Package memnet is a network in memory, for nodes under testing/synctest. Virtual time advances only while all
// goroutines wait for each other, and a goroutine that waits for a real socket does not count.
package memnet

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"google.golang.org/grpc/test/bufconn"
)

const (
	bufferBytes = 64 << 10 // for each direction of a connection
	backlog     = 128      // connections, or packets, that wait for their receiver
	firstPort   = 30000
)

// Network implements daemon.Sockets. Hosts are IP addresses. It is safe for concurrent use.
type Network struct {
	mu        sync.Mutex
	listeners map[string]*listener // by address
	conns     []net.Conn
	cuts      map[link]bool
	lastPort  uint16
}

// New returns a network without open ports.
func New() *Network {
	return &Network{listeners: map[string]*listener{}, cuts: map[link]bool{}, lastPort: firstPort}
}

// Close closes all connections, as the end of a process does.
func (n *Network) Close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		c.Close()
	}
}

// Listen opens a port. Port 0 selects a port that has never been used.
func (n *Network) Listen(address string) (net.Listener, error) {
	l, err := n.listen(address)
	if err != nil {
		return nil, err
	}
	return l, nil
}

func (n *Network) listen(address string) (*listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if at.Port() == 0 {
		at = n.newPort(at.Addr())
	}
	if n.listeners[at.String()] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: syscall.EADDRINUSE}
	}
	l := &listener{
		network: n, addr: net.TCPAddrFromAddrPort(at),
		conns: make(chan net.Conn, backlog), packets: make(chan *packet, backlog), closed: make(chan struct{}),
	}
	n.listeners[at.String()] = l
	return l, nil
}

// newPort requires n.mu.
func (n *Network) newPort(host netip.Addr) netip.AddrPort {
	n.lastPort++
	return netip.AddrPortFrom(host, n.lastPort)
}

// DialContext connects to a port. As with TCP, it succeeds before the listener has accepted the connection.
func (n *Network) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	return n.dial(address, func() bool { return false })
}

func (n *Network) dial(address string, isSilent func() bool) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[address]
	if l == nil || len(l.conns) == backlog {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}

	from := net.TCPAddrFromAddrPort(n.newPort(netip.MustParseAddr("127.0.0.1")))
	client, server := bufferedPipe()
	n.conns = append(n.conns, client, server)
	l.conns <- conn{Conn: server, local: l.addr, remote: from, isSilent: isSilent}
	return conn{Conn: client, local: from, remote: l.addr, isSilent: isSilent}, nil
}

// bufferedPipe is net.Pipe with buffers, without which both ends of a TLS connection could block in Write.
func bufferedPipe() (client, server net.Conn) {
	l := bufconn.Listen(bufferBytes)
	var accepting sync.WaitGroup
	accepting.Go(func() { server, _ = l.Accept() }) // both calls fail only if l is closed
	client, _ = l.Dial()
	accepting.Wait()
	return client, server
}

type conn struct {
	net.Conn
	local, remote net.Addr
	isSilent      func() bool
}

func (c conn) LocalAddr() net.Addr  { return c.local }
func (c conn) RemoteAddr() net.Addr { return c.remote }

// listener is an open port for connections and packets.
type listener struct {
	network *Network
	addr    *net.TCPAddr
	conns   chan net.Conn
	packets chan *packet
	closed  chan struct{}
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close also closes the connections that have not been accepted.
func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.addr.String()] != l {
		return net.ErrClosed
	}
	delete(l.network.listeners, l.addr.String())
	close(l.closed)
	for {
		select {
		case c := <-l.conns:
			c.Close()
		default:
			return nil
		}
	}
}
