package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/certfile"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
)

// DefaultAddr is the default address of a node.
const DefaultAddr = "127.0.0.1:7460"

// maxMessageBytes is the largest message that a client accepts. Nodes cut batches to about
// 3.5 MiB, so only a single large row makes a larger message.
const maxMessageBytes = 256 << 20

// Option is an option of Dial.
type Option func(*settings)

type settings struct {
	mem, blockMem memory.Allocator
	wait          time.Duration
	secrets       secrets
	conn          net.Conn
	open          DialFunc
	small, reuse  bool
	label         labelHeader
}

// WithAllocator sets the allocator for the batches of results. It must be safe for
// concurrent use.
func WithAllocator(mem memory.Allocator) Option {
	return func(s *settings) {
		s.mem = mem
		s.blockMem = mem
	}
}

// WithDialTimeout limits how long Dial waits for a node, and how long a call waits for a failover. The default is 5
// seconds.
func WithDialTimeout(d time.Duration) Option { return func(s *settings) { s.wait = d } }

// WithConnection makes Dial use an existing connection, such as one inherited from a parent node. The address is then
// only a label. If the connection breaks, all calls fail.
func WithConnection(conn net.Conn) Option { return func(s *settings) { s.conn = conn } }

// DialFunc opens a connection, like net.Dialer.DialContext. It must be safe for concurrent use.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// WithDialer makes the client open its connections with dial, such as through a tunnel. TLS is added on top.
func WithDialer(dial DialFunc) Option { return func(s *settings) { s.open = dial } }

// WithSmallBuffers bounds the memory of an open result to SmallBufferBytes and the current batch, for servers that hold
// the results of many users. Nodes then decode all blocks, so large results are slower.
func WithSmallBuffers() Option { return func(s *settings) { s.small = true } }

// SmallBufferBytes is the flow-control window of a result with WithSmallBuffers.
const SmallBufferBytes = 1 << 20

// Dial connects to a node:
//
//	rpc.Dial(ctx, "127.0.0.1:7460")
//	rpc.Dial(ctx, "n1:7460,n2:7460", rpc.WithCertificate(pem))
//
// It tries the addresses in turn until one answers. Without WithCertificate or WithToken,
// the connection has no TLS, and all addresses must be on this machine.
//
// Dial fails with fault.Unavailable if no node can be reached, and with
// fault.Unauthenticated if the server has no certificate of the cluster.
func Dial(ctx context.Context, addrs string, opts ...Option) (*Client, error) {
	schema.RegisterTypes() // the first reply may be a schema with a UUID
	set := settings{mem: memory.DefaultAllocator, blockMem: format.Unzeroed, wait: 5 * time.Second}
	set.open = new(net.Dialer).DialContext
	for _, o := range opts {
		o(&set)
	}
	list, err := parseAddrs(addrs)
	if err != nil {
		return nil, err
	}
	d, err := newDialer(ctx, list, set.secrets)
	if err != nil {
		return nil, err
	}
	d.wait = set.wait
	d.open = set.open
	d.given = set.conn
	d.small = set.small
	d.label = set.label
	conn, err := grpc.NewClient(d.target(), d.options()...)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "address %q: %w", addrs, err)
	}
	if err := d.connect(ctx, conn); err != nil {
		conn.Close()
		return nil, err
	}
	return &Client{
		addr:     addrs,
		dialer:   d,
		conn:     conn,
		mem:      set.mem,
		blockMem: set.blockMem,
		maxBlock: maxBlockBytes,
		streams:  map[transport.Put][]*producerStream{},
		flight:   flight.NewClientFromConn(conn, nil),
		reuse:    set.reuse,
		siblings: siblings{options: opts, clients: map[string]*Client{}, avoided: map[string]time.Time{}},
	}, nil
}

func parseAddrs(text string) ([]string, error) {
	addrs := strings.Split(text, ",")
	for i, addr := range addrs {
		addrs[i] = strings.TrimSpace(addr)
		if _, port, err := net.SplitHostPort(addrs[i]); err != nil || port == "" {
			return nil, fault.Errorf(fault.InvalidArgument, "%q is not an address of the form HOST:PORT", addrs[i]).
				WithHint("write it like %s; separate several addresses by commas", DefaultAddr)
		}
	}
	return addrs, nil
}

// dialer connects a client to one of several addresses.
type dialer struct {
	addrs   []string
	secrets secrets
	wait    time.Duration
	tries   tries
	open    DialFunc
	list    *manual.Resolver // of the addresses, in the order of the attempts
	given   net.Conn         // of WithConnection; nil: dial
	small   bool             // see WithSmallBuffers
	label   labelHeader      // see WithLabel
	taken   atomic.Bool      // given was used

	moving sync.Mutex
	at     atomic.Pointer[string] // the address of the last successful connection
}

func newDialer(ctx context.Context, addrs []string, s secrets) (*dialer, error) {
	if s.err != nil {
		return nil, s.err
	}
	if err := s.check(time.Now()); err != nil {
		return nil, err
	}
	if !s.secure() {
		for _, addr := range addrs {
			if err := onlyHere(ctx, addr); err != nil {
				return nil, err
			}
		}
	}
	s.reloader = certfile.NewReloader(s.certificates, s.parseFiles, s.files...)
	d := &dialer{addrs: addrs, secrets: s, list: manual.NewBuilderWithScheme(scheme)}
	d.list.InitialState(addresses(addrs))
	return d, nil
}

// onlyHere rejects a non-loopback address. It accepts unknown host names, because connecting to them fails with a
// better error.
func onlyHere(ctx context.Context, addr string) error {
	host, _, _ := net.SplitHostPort(addr) // parseAddrs has checked it
	if host == "" {
		return nil
	}
	ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for _, ip := range ips {
		if !isHere(ip.Unmap()) {
			return fault.Errorf(fault.InvalidArgument, "%s is not a loopback address, so the connection needs TLS",
				addr).
				WithHint("give --cert FILE, or --token and --ca")
		}
	}
	return nil
}

func isHere(ip netip.Addr) bool { return ip.IsLoopback() || ip.IsUnspecified() }

// target returns the gRPC target name, which the dialer's resolver maps to the node addresses.
func (d *dialer) target() string { return scheme + ":///lake" }

const scheme = "tarn"

// options returns the gRPC dial options: try the node addresses in turn, and stay with the first node that answers
// until its connection breaks.
func (d *dialer) options() []grpc.DialOption {
	options := append(transport.DialOptions(d.secrets.secure()),
		grpc.WithResolvers(d.list),
		grpc.WithContextDialer(d.dial),
		grpc.WithStreamInterceptor(noteSentStream), grpc.WithUnaryInterceptor(noteSentUnary),
		grpc.WithTransportCredentials(d.secrets.transport()),
		grpc.WithAuthority(pki.NodeName),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessageBytes)),
	)
	if d.small {
		options = append(options, grpc.WithInitialWindowSize(SmallBufferBytes))
	}
	if d.given != nil {
		// There is no second connection, so neither idleness nor a slow handshake may close this one.
		patience := grpc.ConnectParams{Backoff: transport.Redial, MinConnectTimeout: max(transport.ConnectTime, d.wait)}
		options = append(options, grpc.WithIdleTimeout(0), grpc.WithConnectParams(patience))
	}
	if d.label != "" {
		options = append(options, grpc.WithPerRPCCredentials(d.label))
	}
	if d.secrets.token != nil {
		options = append(options, grpc.WithPerRPCCredentials(d.secrets.token))
	}
	return options
}

// dial connects to one address, with a TLS handshake if TLS is used.
func (d *dialer) dial(ctx context.Context, addr string) (net.Conn, error) {
	raw, err := d.reach(ctx, addr)
	if err != nil {
		d.tries.note(addr, err)
		return nil, err
	}
	d.tries.note(addr, errSilent)
	conn, err := d.secrets.handshake(ctx, &heardConn{Conn: raw, heard: func() { d.tries.note(addr, nil) }})
	if err != nil {
		d.tries.note(addr, err)
		return nil, err
	}
	d.at.Store(&addr)
	return conn, nil
}

// reach opens a plain connection, before any TLS handshake.
func (d *dialer) reach(ctx context.Context, addr string) (net.Conn, error) {
	if d.given == nil {
		return d.open(ctx, "tcp", addr)
	}
	if d.taken.Swap(true) {
		return nil, net.ErrClosed
	}
	return d.given, nil
}

// heardConn calls heard when the peer first sends data or closes the connection. A successful dial proves nothing,
// because the kernel accepts connections for a frozen process.
type heardConn struct {
	net.Conn
	heard func()
	once  sync.Once
}

// Read implements net.Conn.
func (c *heardConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		c.once.Do(c.heard)
	}
	return n, err
}

// address returns the address of the current connection, or "".
func (d *dialer) address() string {
	if at := d.at.Load(); at != nil {
		return *at
	}
	return ""
}

// skip switches the client to the next node address, if from is still the current address, so that calls that fail
// together switch only once. Other running calls continue on the old connection.
func (d *dialer) skip(from string) {
	d.moving.Lock()
	defer d.moving.Unlock()
	i := slices.Index(d.addrs, from)
	if i < 0 || d.address() != from || len(d.addrs) == 1 {
		return
	}
	others := slices.Concat(d.addrs[i+1:], d.addrs[:i])
	d.at.Store(nil)
	d.list.UpdateState(addresses(others)) // this ends the connection
	d.list.UpdateState(addresses(append(others, from)))
}

func addresses(addrs []string) (s resolver.State) {
	for _, addr := range addrs {
		s.Addresses = append(s.Addresses, resolver.Address{Addr: addr})
	}
	return s
}

// connect waits until a node is connected, or until all addresses have failed.
func (d *dialer) connect(call context.Context, conn *grpc.ClientConn) error {
	ctx, cancel := context.WithTimeout(call, d.wait)
	defer cancel()
	for {
		state := conn.GetState()
		switch state {
		case connectivity.Ready:
			return nil
		case connectivity.Shutdown:
			return errClosed
		case connectivity.Idle:
			conn.Connect()
		}
		if state == connectivity.TransientFailure || !conn.WaitForStateChange(ctx, state) {
			return ended(call, d.tries.explain(d.addrs, d.secrets.secure(), context.Cause(ctx)))
		}
	}
}

// NextNode sends further calls to the next address given to Dial, and reports whether there is another address. Running
// calls continue on the old connection. Use it when the current node hangs.
func (c *Client) NextNode() bool {
	c.dialer.skip(c.dialer.address())
	return len(c.dialer.addrs) > 1
}
