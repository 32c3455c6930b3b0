package share

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/cpu"
)

// PortConfig has the limits of a Port. Both are lowered to an eighth of the process's limit on open files.
type PortConfig struct {
	Anonymous int // connections that have not logged in
	Users     int // connections that have logged in

	// Linger is the time between the end of a connection's context and its closing, in which the server can send the
	// reason.
	Linger time.Duration
}

// Port has the connections of a listening port. Anonymous connections have their own limit, at which a new one replaces
// the oldest from the address with the most. So they never displace a user's connection, or a login from another
// address. It is safe for concurrent use.
type Port struct {
	linger    time.Duration
	anonymous *Pool
	users     *Pool
	watcher   Watcher
	conns     sync.Map // of *Conn, by endpoints
}

// endpoints identifies a TCP connection.
type endpoints struct{ local, remote string }

// NewPort returns a port without connections.
func NewPort(cfg PortConfig) *Port {
	return &Port{
		linger:    cfg.Linger,
		anonymous: NewAnonymous(openFiles(cfg.Anonymous)),
		users:     NewPool(Limits{Max: int64(openFiles(cfg.Users))}),
	}
}

// openFiles limits a number of connections, so that a process with several ports can still open its files.
func openFiles(wanted int) int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return wanted
	}
	return int(min(uint64(wanted), uint64(limit.Cur)/8))
}

// NewAnonymous returns a pool for at most limit unauthenticated connections; see Pool.Admit.
func NewAnonymous(limit int) *Pool { return NewPool(Limits{Max: int64(limit), EvictOwn: true}) }

// Admit returns a lease for an unauthenticated connection in a pool from NewAnonymous. Its owner is the client's
// machine: an IPv4 address, or an IPv6 /64.
func (p *Pool) Admit(from net.Addr, evict func()) *Lease {
	port, _ := netip.ParseAddrPort(from.String()) // other networks count as one machine
	addr := port.Addr().Unmap()
	machine, _ := addr.Prefix(min(addr.BitLen(), 64))
	l := p.Open(machine.String(), evict)
	l.Set(1) // never fails, because no lease is busy
	return l
}

// Anonymous returns the number of connections that have not logged in.
func (p *Port) Anonymous() int { return int(p.anonymous.Used()) }

// Listen returns a listener whose connections are of type *Conn and belong to the port. Only one goroutine may accept
// from it.
func (p *Port) Listen(l net.Listener) net.Listener {
	return &listener{Listener: l, port: p, admitted: make([]time.Time, p.anonymous.Limit())}
}

// floodRate limits the new connections per second while anonymous connections are at their limit, so that each has time
// to log in: a quarter of a second at a limit of 2,048. The others wait in the kernel's queue.
const floodRate = 8192

type listener struct {
	net.Listener
	port     *Port
	admitted []time.Time // ring of the latest admissions
	next     int
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	if limit := len(l.admitted); l.port.Anonymous() >= limit {
		time.Sleep(time.Until(l.admitted[l.next].Add(time.Duration(limit) * time.Second / floodRate)))
	}
	l.admitted[l.next] = time.Now()
	l.next = (l.next + 1) % len(l.admitted)

	c := &Conn{
		Conn:    raw,
		port:    l.port,
		id:      endpoints{raw.LocalAddr().String(), raw.RemoteAddr().String()},
		unwatch: func() {},
	}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.lease = l.port.anonymous.Admit(raw.RemoteAddr(), func() {
		c.cancel(errAnonymous)
		go raw.Close() // it waits for the goroutine that reads, and Accept must not
	})
	l.port.conns.Store(c.id, c)
	return c, nil
}

// Find returns the open connection between two addresses, or nil.
func (p *Port) Find(local, remote string) *Conn {
	found, _ := p.conns.Load(endpoints{local, remote})
	c, _ := found.(*Conn)
	return c
}

// FindHTTP returns the connection of a request, or nil.
func (p *Port) FindHTTP(r *http.Request) *Conn {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if !ok {
		return nil
	}
	return p.Find(local.String(), r.RemoteAddr)
}

var (
	errAnonymous = fault.Errorf(fault.LimitExceeded, "too many unauthenticated connections: the oldest was closed")
	errEvicted   = fault.Errorf(fault.LimitExceeded, "the connection was closed for another user: "+
		"the connection limit is reached, and this user has the most connections").
		WithHint("use a smaller connection pool")
)

// Conn is a connection of a Port. It is safe for concurrent use. Begin and End accept a nil Conn, which has no limits.
type Conn struct {
	net.Conn
	port   *Port
	id     endpoints
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu      sync.Mutex
	user    *User // nil: anonymous
	lease   *Lease
	unwatch func()
}

// Context is canceled with the reason when the connection is evicted or closed, or when its user's credential is
// revoked.
func (c *Conn) Context() context.Context { return c.ctx }

// Login moves the connection to a user's share. It fails with fault.LimitExceeded if the port is full and no other user
// has more.
func (c *Conn) Login(u User) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.ctx.Err() != nil:
		return context.Cause(c.ctx)
	case c.user != nil && c.user.Credential == u.Credential:
		return nil
	case c.user != nil:
		c.lease.Close() // so that a proxy's connection can change its user on a full port
	}

	lease := c.port.users.Open(u.Name, func() { c.End(errEvicted) })
	if !lease.Set(1) {
		lease.Close()
		err := fault.Errorf(fault.LimitExceeded,
			"too many connections: the limit is %d, and this user has reached its fair share", c.port.users.Limit()).
			WithHint("close idle connections, or use a smaller connection pool")
		if c.user != nil {
			c.End(err)
		}
		return err
	}

	c.lease.Close()
	c.unwatch()
	c.user = &u
	c.lease = lease
	c.unwatch = c.port.watcher.Watch(u, c.End)
	return nil
}

// Exempt removes the connection from the port's limits.
func (c *Conn) Exempt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lease.Close()
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	cpu.NoteRequest()
	return n, err
}

// Busy marks the connection as in use until done is called; see Lease.Busy. It must have logged in.
func (c *Conn) Busy() (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lease.Busy()
}

// Begin starts a user's call on a connection whose calls each have a credential. Until done is called, the connection
// is busy, and ends with that credential even if later calls have another. Errors are those of Login.
func (c *Conn) Begin(u User) (done func(), err error) {
	if c == nil {
		return func() {}, nil
	}
	if err := c.Login(u); err != nil {
		return nil, err
	}
	idle := c.Busy()
	unwatch := c.port.watcher.Watch(u, c.End)
	return func() {
		unwatch()
		idle()
	}, nil
}

// End cancels the connection's context, and then interrupts its reads and writes. Its owner must still call Close.
func (c *Conn) End(reason error) {
	if c != nil {
		c.cancel(reason)
		time.AfterFunc(c.port.linger, func() { c.Conn.Close() })
	}
}

// Close releases the connection's share, and closes it.
func (c *Conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cancel(net.ErrClosed)
	c.lease.Close()
	c.unwatch()
	c.port.conns.CompareAndDelete(c.id, c)
	return c.Conn.Close()
}
