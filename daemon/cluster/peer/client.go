package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// ClientConfig has the dependencies and options of the gRPC client for calls to other nodes.
type ClientConfig struct {
	Cluster, Node string // UUIDs
	Epoch         func() catalog.Epoch
	Hello         func() replica.Hello // describes this node; nil: a node without a catalog
	View          func() *catalog.State

	// Locate returns a node's address. If nil, the address comes from View.
	Locate func(node string) (address string, err error)
	// IsDown reports whether a node is known to be down, so that calls to its disks fail at once instead of timing out.
	// It may be nil.
	IsDown func(node string) bool
	// TLS returns the configuration for a connection to a node, which verifies its identity (auth.Side.Client). Nil
	// means no TLS, for tests.
	TLS func(node string) *tls.Config
	// Dial opens a connection; default net.Dialer.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Now is the clock for RetryDelay; default time.Now.
	Now func() time.Time

	// Stall is the timeout for short calls; default 10 seconds. Reads get one more second for each 4 MiB.
	Stall time.Duration
	// RetryDelay is how long calls to a disk, except writes, fail at once after it was unreachable or too
	// slow; default 3 seconds.
	RetryDelay time.Duration
}

// Client calls other nodes over gRPC, with one connection to each. It is safe for concurrent use. Errors have a fault
// code; disk errors also wrap the errors that shards.Disk describes.
type Client struct {
	cfg ClientConfig

	mu    sync.Mutex
	conns map[string]*connection // by node
	disks map[string]*disk       // by id
	old   []*connection          // connections that Redial has replaced
	done  bool
}

type connection struct {
	address string
	*grpc.ClientConn
}

// NewClient returns a client for calls to other nodes, which connects on demand. Close it when done.
func NewClient(cfg ClientConfig) *Client {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Stall <= 0 {
		cfg.Stall = 10 * time.Second
	}
	if cfg.RetryDelay <= 0 {
		cfg.RetryDelay = 3 * time.Second
	}
	if cfg.Locate == nil {
		cfg.Locate = func(node string) (string, error) { return registered(cfg.View(), node) }
	}
	return &Client{cfg: cfg, conns: map[string]*connection{}, disks: map[string]*disk{}}
}

func registered(view *catalog.State, node string) (address string, err error) {
	n, ok := view.Topology.Node(node)
	if !ok || n.Address == "" {
		return "", fault.Errorf(fault.Unavailable, "node %s has no address in the catalog", node)
	}
	return n.Address, nil
}

// Close closes all connections and ends the calls on them.
func (c *Client) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.done = true
	var errs []error
	for _, conn := range c.conns {
		errs = append(errs, conn.Close())
	}
	for _, conn := range c.old {
		errs = append(errs, conn.Close())
	}
	clear(c.conns)
	c.old = nil
	return errors.Join(errs...)
}

// Redial makes new calls use new connections, because this node has a new certificate. Running calls continue; the
// connections that the previous Redial replaced are closed.
func (c *Client) Redial() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.old {
		conn.Close()
	}
	c.old = slices.Collect(maps.Values(c.conns))
	clear(c.conns)
}

// Ping returns another node's build, clock and catalog progress. If known is set, it also tells that node how far its
// clock is ahead.
func (c *Client) Ping(ctx context.Context, node string, ahead time.Duration, known bool) (Pong, error) {
	return call[Pong](ctx, c, node, ping, pingHeader{known, int64(ahead)}, nil)
}

// Propose makes the Raft leader append an encoded catalog command to its log, and returns the index at which it was
// applied there. After the end of ctx the outcome is unknown.
func (c *Client) Propose(ctx context.Context, node string, entry []byte) (index uint64, err error) {
	a, err := call[indexHeader](ctx, c, node, propose, empty{}, entry)
	return a.Index, err
}

// ReadIndex asks the Raft leader, node, for a log index that covers all commands acknowledged before the call, for a
// linearizable read.
func (c *Client) ReadIndex(ctx context.Context, node string) (uint64, error) {
	a, err := call[indexHeader](ctx, c, node, readIndex, empty{}, nil)
	return a.Index, err
}

// call makes a unary RPC. A context without a deadline gets the timeout ClientConfig.Stall.
func call[A any](ctx context.Context, c *Client, node, name string, header any, body []byte) (a A, err error) {
	a, _, err = callWithBody[A](ctx, c, node, name, header, body, 0)
	return a, err
}

// callWithBody makes a unary RPC whose response has a body of up to most bytes.
func callWithBody[A any](
	ctx context.Context, c *Client, node, name string, header any, body []byte, most int,
) (a A, answer []byte, err error) {
	limit := maxCall / 2
	if _, has := ctx.Deadline(); !has {
		limit = c.cfg.Stall
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	conn, err := c.connect(node)
	if err != nil {
		return a, nil, err
	}
	in, err := newFrame(header, body)
	if err != nil {
		return a, nil, err
	}
	out := new(frame)
	if err := conn.Invoke(
		c.withCaller(ctx, node), method(name), in, out, grpc.MaxCallRecvMsgSize(max(most, maxChunk)+maxHeader),
	); err != nil {
		return a, nil, fault.FromError(err)
	}
	a, err = decode[A](out, most)
	return a, out.DataBody, err
}

// withCaller adds this node's identity and protocol versions, and the receiver's id, to a call's gRPC metadata.
func (c *Client) withCaller(ctx context.Context, node string) context.Context {
	hello := replica.Hello{Protocols: protocols.BuildProtocols()}
	if c.cfg.Hello != nil {
		hello = c.cfg.Hello()
	}
	return caller{cluster: c.cfg.Cluster, node: c.cfg.Node, to: node, hello: hello, epoch: c.cfg.Epoch()}.addTo(ctx)
}

// connect returns the connection to a node. gRPC dials at the first call.
func (c *Client) connect(node string) (*grpc.ClientConn, error) {
	address, err := c.cfg.Locate(node)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done {
		return nil, fault.Errorf(fault.Unavailable, "the node is stopping")
	}
	if conn := c.conns[node]; conn != nil {
		if conn.address == address {
			return conn.ClientConn, nil
		}
		conn.Close() // the node has a new address; running calls fail as if it had stopped
	}
	c.closeRemoved()
	conn, err := c.dial(node, address)
	if err != nil {
		return nil, fault.Errorf(fault.Unavailable, "node %s at %s: %w", node, address, err)
	}
	c.conns[node] = &connection{address, conn}
	return conn, nil
}

// closeRemoved closes connections to nodes that are no longer in the catalog. The caller
// holds the lock.
func (c *Client) closeRemoved() {
	view := c.cfg.View()
	if _, isMember := view.Topology.Node(c.cfg.Node); !isMember {
		return // a joining node fetches manifests from nodes that its catalog does not have yet
	}
	for node, conn := range c.conns {
		if _, there := view.Topology.Node(node); !there {
			conn.Close()
			delete(c.conns, node)
		}
	}
}

func (c *Client) dial(node, address string) (*grpc.ClientConn, error) {
	secure := insecure.NewCredentials()
	if c.cfg.TLS != nil {
		secure = credentials.NewTLS(c.cfg.TLS(node))
	}
	options := append(transport.DialOptions(c.cfg.TLS != nil),
		grpc.WithTransportCredentials(secure),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxChunk+maxHeader)),
	)
	if c.cfg.Dial != nil {
		options = append(options, grpc.WithContextDialer(c.cfg.Dial))
	}
	return grpc.NewClient("passthrough:///"+address, options...)
}

// Disk returns a handle for a remote disk, which need not exist. Each call looks up the disk's node in the catalog.
func (c *Client) Disk(id string) shards.Disk {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.disks[id]
	if d == nil {
		d = &disk{client: c, id: id}
		c.disks[id] = d
	}
	return d
}

// nodeOf returns the node to which a disk is attached.
func (c *Client) nodeOf(disk string) (string, error) {
	d, ok := c.cfg.View().Topology.Disk(disk)
	if !ok {
		return "", fault.Errorf(fault.Unavailable, "disk %s is not in the catalog", disk)
	}
	if d.Node == c.cfg.Node {
		return "", fault.Errorf(fault.Unavailable, "disk %s belongs to this node, but is not mounted", disk)
	}
	return d.Node, nil
}

// readTime returns the timeout for reading this many bytes from a remote disk.
func (c *Client) readTime(bytes int64) time.Duration {
	return c.cfg.Stall + time.Duration(bytes>>22)*time.Second
}

// timeoutError is the error of a node that did not answer in time.
func (c *Client) timeoutError(what string) error {
	return fmt.Errorf(
		"%w: %w",
		shards.ErrUnreachable,
		fault.Errorf(fault.DeadlineExceeded, "no answer to %s for %v", what, c.cfg.Stall),
	)
}
