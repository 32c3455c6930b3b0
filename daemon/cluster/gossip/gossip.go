// Package gossip tracks which nodes of a cluster seem to be alive.
//
// Each node regularly sends its UUID, address, epoch and zone ([Meta]) to others. A node that is
// silent for a while counts as dead. For example, a third node starts with Join("10.0.0.1:8820"); a
// second later Members lists it on all three nodes. This is only a hint. The catalog decides which
// nodes are up, down or lost: see daemon/cluster/liveness.
//
// The protocol is that of hashicorp/memberlist, encrypted by this package (see seal.go). memberlist
// does not report suspected nodes, so there is no such state here.
package gossip

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/memberlist"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
)

// Config configures a node's gossip.
type Config struct {
	Cluster   string          // UUID; messages of other clusters are ignored
	Keys      func() [][]byte // AES-256; the first encrypts, all decrypt; called concurrently for each message
	Bind      string          // host:port to listen on, UDP and TCP; port 0 picks one
	Advertise string          // host:port for other nodes; empty: Bind, which must then be a single address
	Meta      Meta
	Logger    *slog.Logger
	Refusals  *auth.Refusals       // logs rejected messages
	Transport memberlist.Transport // nil: the network. Otherwise Bind is ignored, and Close shuts the transport down
}

const (
	// reclaim is the time after which a dead node may return with another address.
	reclaim = 30 * time.Second

	streamTime    = 5 * time.Second // for a message on a stream
	broadcastTime = 5 * time.Second // for sending our own metadata
	leaveTime     = time.Second     // for leaving; short, because the other nodes may be leaving, too
)

// Gossip is a node's gossip endpoint. It is safe for concurrent use.
type Gossip struct {
	*directory
	transport *sealedTransport
	list      *memberlist.Memberlist
	addr      string

	mu     sync.Mutex // guards changes of our own metadata
	left   bool
	closed bool
}

// Start opens the gossip port. The node knows no peers until Join, or until another node contacts it.
func Start(cfg Config) (*Gossip, error) {
	cluster, err := uuid.Parse(cfg.Cluster)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%.80q is not a cluster's UUID", cfg.Cluster)
	}

	b, err := newDirectory(cfg.Meta)
	if err != nil {
		return nil, err
	}

	advertise, err := advertised(cfg)
	if err != nil {
		return nil, err
	}

	below := cfg.Transport
	if below == nil {
		below, err = listen(cfg)
		if err != nil {
			return nil, err
		}
	}

	t := newSealedTransport(below, &sealer{cluster: cluster, keys: cfg.Keys}, cfg.Refusals)
	list, err := memberlist.Create(settings(cfg, b, t, advertise))
	if err != nil {
		_ = t.Shutdown()
		return nil, fault.Errorf(fault.Unavailable, "gossip: %w", err)
	}

	return &Gossip{directory: b, transport: t, list: list, addr: list.LocalNode().Address()}, nil
}

func settings(cfg Config, b *directory, t *sealedTransport, advertise netip.AddrPort) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = cfg.Meta.Node
	c.Transport = t
	c.Delegate = b
	c.Events = b
	c.Alive = b
	c.Conflict = b
	c.Logger = newLogger(cfg.Logger)
	c.UDPBufferSize -= packetHead + sealOverhead
	c.EnableCompression = false // messages are small, and this avoids decompression bombs
	c.DeadNodeReclaimTime = reclaim
	c.TCPTimeout = streamTime
	if advertise.IsValid() {
		c.AdvertiseAddr = advertise.Addr().String()
		c.AdvertisePort = int(advertise.Port())
	}

	return c
}

// advertised returns the address for other nodes; the zero value means the bound address.
func advertised(cfg Config) (netip.AddrPort, error) {
	if cfg.Advertise != "" {
		addrs, err := resolve(context.Background(), cfg.Advertise)
		if err != nil {
			return netip.AddrPort{}, err
		}
		return addrs[0], nil
	}
	host, _, _ := net.SplitHostPort(cfg.Bind)
	if ip := net.ParseIP(host); cfg.Transport == nil && (host == "" || (ip != nil && ip.IsUnspecified())) {
		return netip.AddrPort{}, fault.Errorf(fault.InvalidArgument,
			"gossip listens on every address (%s), so the address for other nodes must be given", cfg.Bind).
			WithHint("set the address to advertise, HOST:PORT")
	}
	return netip.AddrPort{}, nil
}

// listen opens the port for UDP and TCP. If the kernel picks a port for one protocol that is in use
// for the other, listen tries again.
func listen(cfg Config) (memberlist.Transport, error) {
	bind, err := resolveBind(cfg.Bind)
	if err != nil {
		return nil, err
	}
	c := &memberlist.NetTransportConfig{
		BindAddrs: []string{bind.Addr().String()},
		BindPort:  int(bind.Port()),
		Logger:    newLogger(cfg.Logger),
	}
	for try := 1; ; try++ {
		t, err := memberlist.NewNetTransport(c)
		if err == nil {
			return t, nil
		}
		if bind.Port() != 0 || try == 10 {
			return nil, fault.Errorf(fault.Unavailable, "gossip cannot listen on %s: %w", cfg.Bind, err).
				WithHint("is another node running there?")
		}
	}
}

func resolveBind(bind string) (netip.AddrPort, error) {
	if host, port, err := net.SplitHostPort(bind); err == nil && host == "" {
		bind = net.JoinHostPort("0.0.0.0", port)
	}
	addrs, err := resolve(context.Background(), bind)
	if err != nil {
		return netip.AddrPort{}, err
	}
	return addrs[0], nil
}

// resolve returns the addresses of host:port, at least one.
func resolve(ctx context.Context, hostPort string) ([]netip.AddrPort, error) {
	host, portText, err := net.SplitHostPort(hostPort)
	var port uint64
	if err == nil {
		port, err = strconv.ParseUint(portText, 10, 16)
	}
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%.255q is not an address of the form HOST:PORT", hostPort)
	}

	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, fault.Errorf(fault.Unavailable, "%s: %w", hostPort, err)
	}

	addrs := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip.Unmap(), uint16(port))
	}

	return addrs, nil
}

// Join contacts the nodes at addrs (host:port of gossip) and exchanges all known nodes with them.
// It returns how many answered; if none did, the error is fault.Unavailable. Call it again when a
// node finds itself alone.
func (g *Gossip) Join(ctx context.Context, addrs ...string) (int, error) {
	answered := 0
	var errs []error
	for _, addr := range addrs {
		n, err := g.joinOne(ctx, addr)
		answered += n
		errs = append(errs, err)
	}
	if answered == 0 {
		return 0, fault.Errorf(fault.Unavailable, "no node answers in gossip: %w", errors.Join(errs...)).
			WithHint("check that these are addresses (UDP and TCP) of nodes of this cluster; " +
				"nodes of other clusters do not answer")
	}
	return answered, nil
}

func (g *Gossip) joinOne(ctx context.Context, addr string) (answered int, err error) {
	found, err := resolve(ctx, addr)
	if err != nil {
		return 0, err
	}
	for _, a := range found {
		if ctx.Err() != nil {
			return answered, context.Cause(ctx)
		}
		n, joinErr := g.list.Join([]string{a.String()})
		answered += n
		err = errors.Join(err, joinErr)
	}
	return answered, err
}

// Update changes this node's metadata. It returns when the change was sent, or when there is no
// other node.
func (g *Gossip) Update(m Meta) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.left || g.closed {
		return errLeft
	}
	return g.update(m, broadcastTime)
}

var errLeft = fault.Errorf(fault.Unavailable, "this node has left gossip")

func (g *Gossip) update(m Meta, within time.Duration) error {
	if err := g.setOwn(m); err != nil {
		return err
	}
	if err := g.list.UpdateNode(within); err != nil {
		return fault.Errorf(fault.Unavailable, "gossip: %w", err)
	}
	return nil
}

// Leave tells the other nodes that this one leaves, so that they do not count it as dead. The node
// takes no further part; Close must still be called.
func (g *Gossip) Leave() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.left || g.closed {
		return nil
	}
	g.left = true
	m := g.ownMeta()
	m.Leaving = true
	err := g.update(m, leaveTime)
	return errors.Join(err, g.list.Leave(leaveTime))
}

// Close stops gossip without a message and frees the port. Concurrent calls may fail.
func (g *Gossip) Close() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return nil
	}
	g.closed = true
	return g.list.Shutdown()
}

// Addr returns this node's gossip address for other nodes.
func (g *Gossip) Addr() string { return g.addr }

// Counts has the number of rejected messages since the start, by reason.
type Counts struct {
	Garbage   uint64 // not gossip messages, or interrupted streams
	Foreign   uint64 // from another cluster
	WrongKey  uint64
	Unknown   uint64 // node metadata that is invalid or belongs to another node
	Conflicts uint64 // messages that give another address for a node that is alive
}

// Counts returns the number of rejected messages since the start.
func (g *Gossip) Counts() Counts {
	t := g.transport
	return Counts{Garbage: t.garbage.Load(), Foreign: t.foreign.Load(), WrongKey: t.wrongKey.Load(),
		Unknown: g.unknown.Load(), Conflicts: g.conflicts.Load()}
}
