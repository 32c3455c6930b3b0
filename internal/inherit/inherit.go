// Package inherit connects a process with its parent through sockets that the child inherits. They
// have no address, so no other process can connect to them.
package inherit

import (
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// HandshakeTimeout limits the handshake on an inherited connection, at both ends. It includes the start of the child,
// which exceeds gRPC's defaults on an overloaded machine. A process that has died closes the connection.
const HandshakeTimeout = 5 * time.Minute

// Pair returns the two ends of a new socket pair: one for this process, and one to pass to a child in
// exec.Cmd.ExtraFiles. Close the child's end once the child has started.
func Pair() (ours net.Conn, theirs *os.File, err error) {
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}

	theirs = os.NewFile(uintptr(ends[1]), "child")
	ours, err = connOf(os.NewFile(uintptr(ends[0]), "parent"))
	if err != nil {
		theirs.Close()
	}

	return ours, theirs, err
}

// Both returns both ends of a new socket pair, for use within this process.
func Both() (one, other net.Conn, err error) {
	one, file, err := Pair()
	if err != nil {
		return nil, nil, err
	}
	other, err = connOf(file)
	if err != nil {
		one.Close()
	}
	return one, other, err
}

// Conn returns the connection that this process has inherited as file descriptor fd. The first of
// exec.Cmd.ExtraFiles is 3.
func Conn(fd int) (net.Conn, error) {
	unix.CloseOnExec(fd)
	return connOf(os.NewFile(uintptr(fd), "inherited"))
}

// connOf returns f as a connection, and closes f.
func connOf(f *os.File) (net.Conn, error) {
	defer f.Close()
	return net.FileConn(f)
}

// Listener returns a listener that accepts only conn. The next Accept fails with net.ErrClosed
// when conn is closed, so that a server ends with its only client.
func Listener(conn net.Conn) net.Listener {
	l := &listener{addr: conn.LocalAddr(), conns: make(chan net.Conn, 1), closed: make(chan struct{})}
	l.conns <- &served{Conn: conn, l: l}
	return l
}

type listener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It does not close the connection.
func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.addr }

type served struct {
	net.Conn
	l *listener
}

// Close closes the connection and its listener.
func (s *served) Close() error {
	s.l.Close()
	return s.Conn.Close()
}
