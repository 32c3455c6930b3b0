package auth

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/share"
)

// SplitConfig limits the connections of a node's port. Zeros mean the defaults.
type SplitConfig struct {
	Handshake       time.Duration // time for a handshake and for Accept; default 10 seconds
	Unauthenticated int           // connections before their first authorized call; default 1,024
	// unauthenticated connections after the TLS handshake, which hold gRPC buffers; default 256
	Established int
	Clients     int // authenticated client connections; peer connections do not count; default 1,024
}

// Splitter serves several protocols on one port. It does the TLS handshake of each connection and
// passes it to the listener of its protocol (ALPN). No client can block it: each handshake has its
// own goroutine and a deadline, and connections have the shares of a share.Port.
type Splitter struct {
	side        Side
	handshake   time.Duration
	tls         *tls.Config
	refusals    *Refusals
	port        *share.Port
	raw         net.Listener
	listeners   map[string]*listener
	established *share.Pool

	mu       sync.Mutex
	known    map[*Conn]struct{} // open connections of verified peers
	roots    string             // authorities at the last Recheck
	rejected map[*Conn]struct{} // open connections with a valid certificate that Side.Check has rejected

	ctx  context.Context // canceled by Close
	stop context.CancelFunc
	work sync.WaitGroup
}

// NewSplitter returns a TLS listener that serves gRPC, Raft and joins on l. Serve starts it, and Close closes l.
func NewSplitter(l net.Listener, side Side, refusals *Refusals, cfg SplitConfig) *Splitter {
	s := &Splitter{side: side, handshake: cmp.Or(cfg.Handshake, 10*time.Second), tls: side.Server(), refusals: refusals,
		listeners: map[string]*listener{}, known: map[*Conn]struct{}{}, rejected: map[*Conn]struct{}{}}
	for _, protocol := range []string{ProtocolGRPC, ProtocolRaft, ProtocolJoin, ProtocolSeed} {
		s.listeners[protocol] = &listener{addr: l.Addr(), conns: make(chan net.Conn), closed: make(chan struct{})}
	}
	s.port = share.NewPort(share.PortConfig{
		Anonymous: cmp.Or(cfg.Unauthenticated, 1024),
		Users:     cmp.Or(cfg.Clients, 1024),
	})
	s.raw = s.port.Listen(l)
	s.established = share.NewAnonymous(cmp.Or(cfg.Established, 256))
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s
}

// Listener returns the listener for an ALPN protocol. Its connections are of type *Conn. Connections that are not
// accepted in time are closed.
func (s *Splitter) Listener(protocol string) net.Listener {
	l, ok := s.listeners[protocol]
	if !ok {
		panic("BUG: no protocol " + protocol)
	}
	return l
}

// Serve accepts connections until Close, and then returns nil.
func (s *Splitter) Serve() error {
	backoff := retry.Policy{Delay: 5 * time.Millisecond, MaxDelay: time.Second}
	failures := 0
	for {
		raw, err := s.raw.Accept()
		if err == nil {
			failures = 0
			s.receive(raw.(*share.Conn))
			continue
		}
		if s.ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, net.ErrClosed) {
			return fmt.Errorf("the port is closed: %w", err)
		}
		failures++ // usually there are too many open files
		s.refusals.Note("connections", s.raw.Addr().String(), err, "")
		retry.Sleep(s.ctx, backoff.Backoff(failures))
	}
}

// Close closes the port and its listeners, and aborts handshakes. Accepted connections stay open.
func (s *Splitter) Close() error {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	err := s.raw.Close()
	for _, l := range s.listeners {
		l.Close()
	}
	s.work.Wait()
	return err
}

var errSlow = errors.New("the TLS handshake took too long")

// receive starts a new connection's TLS handshake in a goroutine.
func (s *Splitter) receive(raw *share.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil { // Close is waiting for running handshakes
		raw.Close()
		return
	}
	s.work.Go(func() {
		if !contain.Do("a TLS handshake", func() { s.take(raw) }) {
			raw.Close()
		}
	})
}

// take completes a connection's TLS handshake and passes it to its protocol's listener, or closes it.
func (s *Splitter) take(raw *share.Conn) {
	ctx, cancel := context.WithTimeoutCause(s.ctx, s.handshake, errSlow)
	defer cancel()
	if err := s.deliver(ctx, raw); err != nil {
		if evicted := context.Cause(raw.Context()); fault.IsCode(evicted, fault.LimitExceeded) {
			err = evicted
		}
		raw.Close()
		s.noteRefused(raw, err)
	}
}

func (s *Splitter) noteRefused(raw net.Conn, err error) {
	if s.ctx.Err() != nil || errors.Is(err, io.EOF) {
		return // shutting down, or only a probe of the port
	}
	s.refusals.Note("a connection", raw.RemoteAddr().String(), err, "")
}

func (s *Splitter) deliver(ctx context.Context, raw *share.Conn) error {
	inner := tls.Server(raw, s.tls)
	if err := inner.HandshakeContext(ctx); err != nil {
		return shakeError(ctx, err)
	}

	state := inner.ConnectionState()
	l, ok := s.listeners[state.NegotiatedProtocol]
	if !ok {
		return fault.Errorf(fault.InvalidArgument, "the client requests no known protocol (ALPN)")
	}

	conn := &Conn{Conn: inner, raw: raw, leave: func() {}}
	s.recognize(conn, state)
	select {
	case l.conns <- conn:
		return nil
	case <-l.closed: // the node is stopping, which is not the caller's fault
		conn.Close()
		return nil
	case <-ctx.Done():
		conn.Close()
		return context.Cause(ctx)
	}
}

// shakeError explains why a TLS handshake failed.
func shakeError(ctx context.Context, err error) error {
	var plain tls.RecordHeaderError
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.As(err, &plain):
		return fault.Errorf(fault.InvalidArgument, "the client does not use TLS")
	}
	return err
}

// recognize identifies a connection's peer by its TLS certificate. Connections of nodes have no limit. Others count as
// unauthenticated until their first authorized call.
func (s *Splitter) recognize(c *Conn, state tls.ConnectionState) {
	if len(state.PeerCertificates) > 0 {
		c.peer, c.refused = s.side.caller(state.PeerCertificates)
		c.known = c.refused == nil
	}
	if c.known && c.peer.Role == Node {
		c.raw.Exempt()
	}
	if c.known {
		c.leave = s.watchKnown(c)
		return
	}
	c.leave = s.established.Admit(c.RemoteAddr(), c.abort).Close
	if c.peer.Name != "" {
		c.leave = s.watchRejected(c, c.leave)
	}
}

// watchRejected tracks a connection whose certificate is valid but whose peer was rejected, for example as a removed
// node. This node's catalog may be behind, so Recheck decides again later.
func (s *Splitter) watchRejected(c *Conn, leave func()) (forget func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rejected[c] = struct{}{}
	return func() {
		leave()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.rejected, c)
	}
}

// watchKnown registers the connection of a verified peer until it is closed. It is also closed when
// its certificate expires.
func (s *Splitter) watchKnown(c *Conn) (forget func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known[c] = struct{}{}
	end := time.AfterFunc(c.peer.Expires.Sub(s.side.Now()), c.abort)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.known, c)
		end.Stop()
	}
}

// Recheck authenticates the peers of all open connections again, and closes connections whose result has changed,
// because gRPC keeps connections open for long. Call it when nodes or certificate authorities may have been added or
// removed. Certificate signatures are verified again only if the authorities have changed.
func (s *Splitter) Recheck() {
	recheck := s.recheckPeer
	if s.rootsChanged() {
		recheck = s.recheckCertificate
	}

	for _, c := range s.living(s.known) {
		if err := recheck(c); err != nil {
			s.noteRefused(c, err)
			c.abort()
		}
	}

	for _, c := range s.living(s.rejected) {
		if recheck(c) == nil {
			c.abort() // the peer connects again and is then accepted
		}
	}
}

func (s *Splitter) recheckPeer(c *Conn) error {
	if s.side.Check == nil {
		return nil
	}
	return s.side.Check(c.peer)
}

func (s *Splitter) recheckCertificate(c *Conn) error {
	_, err := s.side.caller(c.ConnectionState().PeerCertificates)
	return err
}

// rootsChanged reports whether the trusted certificate authorities have changed since the last call.
func (s *Splitter) rootsChanged() bool {
	now := string(s.side.Roots().PEM())
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := s.roots != "" && s.roots != now
	s.roots = now
	return changed
}

func (s *Splitter) living(conns map[*Conn]struct{}) []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(conns))
}

// Conn is a connection after its TLS handshake. It is closed when the peer's certificate expires.
type Conn struct {
	*tls.Conn
	raw     *share.Conn
	peer    Peer
	known   bool   // whether peer is verified
	refused error  // why the certificate was rejected; nil if there was none
	leave   func() // removes the connection from the splitter's lists
}

// Peer returns the identity in the peer's TLS certificate. ok is false without a valid certificate.
func (c *Conn) Peer() (Peer, bool) { return c.peer, c.known }

// shared returns the connection as its port knows it, or nil if c is nil.
func (c *Conn) shared() *share.Conn {
	if c == nil {
		return nil
	}
	return c.raw
}

// markAuthenticated exempts a connection from SplitConfig.Established, after a call with a valid token.
func (c *Conn) markAuthenticated() {
	if !c.known {
		c.leave()
	}
}

// abort closes the connection immediately, also during calls. Its user must still call Close.
func (c *Conn) abort() { c.raw.Close() }

// Close closes the connection.
func (c *Conn) Close() error {
	c.leave()
	return c.Conn.Close()
}

// listener is the net.Listener for one ALPN protocol.
type listener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }
