package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/cluster/gossip"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/internal/retry"
)

// clusterNetwork is the connection of a node to its cluster: one port, shared by Raft, gRPC and
// joins, calls to other nodes, and gossip. A single node has none.
type clusterNetwork struct {
	cfg     Config
	cluster string // UUID
	node    string // UUID
	address string // host:port that other nodes dial
	known   *nodedir.KnownPeers
	now     func() time.Time                // the cluster's clock, by which tokens and certificates expire
	ready   func() bool                     // reports whether the start is complete
	catalog atomic.Pointer[replica.Catalog] // nil until it is open

	ownRoots       *auth.Roots // authorities from node.pem
	renewer        *auth.Renewer
	side           auth.Side
	refusals       *auth.Refusals
	guard          *auth.Guard
	splitter       *auth.Splitter
	closeSplitter  func() error   // closes splitter, once
	keyring        *crypt.Keyring // encrypts node.pem and peers.json
	transport      replica.Transport
	peers          *peer.Client
	links          *peer.Links
	gossip         *gossip.Gossip
	savedKeysIndex atomic.Uint64 // see peer.Pong
}

// connectionBytes is the memory limit that a node needs for each client connection.
const connectionBytes = 512 << 10

// openNetwork starts TLS and gossip on an open port. gRPC calls are answered when the
// caller serves w.listener.
func openNetwork(
	cfg Config,
	id *nodedir.Dir,
	keyring *crypt.Keyring,
	l net.Listener,
	now func() time.Time,
	epoch func() catalog.Epoch,
	ready func() bool,
) (_ *clusterNetwork, err error) {
	w := &clusterNetwork{
		cfg:      cfg,
		keyring:  keyring,
		cluster:  id.Cluster,
		node:     id.Node,
		now:      now,
		ready:    ready,
		refusals: auth.NewRefusals(cfg.Logger, time.Now),
	}
	w.known, err = nodedir.LoadKnownPeers(keyring, cfg.Dir)
	if err != nil {
		return nil, err
	}

	// A node keeps its address, also if it is restarted without --join.
	preferred := []string{w.known.Address(id.Node), routeToSeed(cfg)}
	w.address = advertisedAddress(cfg, l, preferred...)

	cert, err := w.readCertificate()
	if err != nil {
		return nil, err
	}

	w.renewer = auth.NewRenewer(cert, auth.RenewerConfig{
		Now:      now,
		Logger:   cfg.Logger,
		Roots:    w.roots,
		Issue:    w.issueCertificate,
		Outdated: w.isOutdated,
		Keep:     func(next *tls.Certificate) error { return nodedir.WriteCertificate(keyring, cfg.Dir, next) },
	})
	w.side = auth.Side{Roots: w.roots, Certificate: w.renewer.Certificate, Now: now, Check: w.checkConnection}
	w.guard = &auth.Guard{
		State:    func() auth.State { return w.view().Trust() },
		Ready:    ready,
		Now:      now,
		Refusals: w.refusals,
		Check:    w.checkPeer,
	}
	w.guard.Rank = func(user auth.Role) (auth.Role, bool) {
		all := w.view().Rights
		return all.Subject("", user).Rank, all.CheckLogin(user) == nil
	}

	w.splitter = auth.NewSplitter(l, w.side, w.refusals, auth.SplitConfig{
		Clients: int(cfg.MemoryLimit / connectionBytes),
	})
	w.closeSplitter = sync.OnceValue(w.splitter.Close)
	raftPort := w.splitter.Listener(auth.ProtocolRaft)
	streams := auth.NewRaftLayer(raftPort, w.side, w.locateServer, cfg.Sockets.DialContext)
	w.transport = replica.NewTransport(replica.FencedStreams(streams, w.hello), cfg.Logger)
	w.peers = peer.NewClient(peer.ClientConfig{
		Cluster: id.Cluster,
		Node:    id.Node,
		Epoch:   epoch,
		View:    w.view,
		Locate:  w.locate,
		IsDown:  w.isDown,
		Hello:   w.knownHello,
		TLS:     func(node string) *tls.Config { return w.side.Client(auth.ProtocolGRPC, node) },
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return cfg.Sockets.DialContext(ctx, "tcp", address)
		},
	})
	w.links = peer.NewLinks(w.peers, w.isVoter, cfg.Logger)

	packets, err := cfg.Sockets.Gossip(cfg.Gossip)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("gossip: %w", err), w.close())
	}
	w.gossip, err = gossip.Start(gossip.Config{
		Transport: packets,
		Cluster:   id.Cluster,
		Keys:      w.gossipKeys,
		Bind:      cfg.Gossip,
		Advertise: gossipAdvertised(cfg, w.address, chooseIP(machineIPs(), preferred...), net.LookupIP),
		Meta:      gossip.Meta{Node: id.Node, Address: w.address, Version: cfg.Version, Zone: cfg.Zone},
		Logger:    cfg.Logger,
		Refusals:  w.refusals,
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("gossip: %w", err), w.close())
	}

	return w, nil
}

// listener returns the listener for gRPC.
func (w *clusterNetwork) listener() net.Listener { return w.splitter.Listener(auth.ProtocolGRPC) }

// leave announces this node's shutdown in gossip and stops accepting connections; open connections continue. It saves
// the other nodes' last known addresses, because they may just have changed.
func (w *clusterNetwork) leave() error {
	w.saveKnownPeers()
	if err := w.gossip.Leave(); err != nil {
		w.cfg.Logger.Debug("leaving gossip", "error", err) // the others notice the silence
	}
	return w.closeSplitter()
}

func (w *clusterNetwork) close() error {
	var errs []error
	if w.gossip != nil {
		errs = append(errs, w.gossip.Close())
	}
	errs = append(errs, w.closeSplitter(), w.peers.Close(), w.transport.Close())
	return errors.Join(errs...)
}

// announceEpoch publishes in gossip the epoch that the catalog has assigned to this run of the node.
func (w *clusterNetwork) announceEpoch(epoch catalog.Epoch) {
	meta := gossip.Meta{
		Node:    w.node,
		Address: w.address,
		Epoch:   uint64(epoch),
		Version: w.cfg.Version,
		Zone:    w.cfg.Zone,
	}
	if err := w.gossip.Update(meta); err != nil {
		w.cfg.Logger.Warn("publishing the new epoch of this node", "error", err)
	}
}

// hello returns this node's peer handshake: its catalog's recovery history and its protocol versions. It fails until
// the catalog is open.
func (w *clusterNetwork) hello() (replica.Hello, error) {
	c := w.catalog.Load()
	if c == nil {
		return replica.Hello{Protocols: w.cfg.Protocols}, fault.Errorf(fault.Unavailable,
			"the node has just started and has no catalog yet")
	}
	return c.Hello(), nil
}

// knownHello returns this node's handshake message, for callers that run only while the catalog is open.
func (w *clusterNetwork) knownHello() replica.Hello {
	hello, _ := w.hello()
	return hello
}

// view returns the newest applied catalog state, or an empty state before the catalog is open.
func (w *clusterNetwork) view() *catalog.State {
	if c := w.catalog.Load(); c != nil {
		return c.View()
	}
	return emptyState
}

var emptyState = catalog.NewState()

// roots returns the trusted certificate authorities from the catalog or, until the catalog has any, from the node's
// certificate file. During the start it adds the authorities saved with the known peers, because the catalog may
// predate a rotation.
func (w *clusterNetwork) roots() *auth.Roots {
	view := w.view()
	saved, known := w.known.Trust(w.cluster)
	if !known && w.known.IsAheadOf(view) { // the node has joined after this state
		return w.ownRoots
	}

	t := view.Trust()
	if known && !w.ready() {
		t.Cluster = w.cluster
		t.CAs = slices.Concat(saved.CAs, t.CAs)
	}
	if t.Cluster != "" {
		if r, err := t.Roots(); err == nil {
			return r
		}
	}
	return w.ownRoots
}

// isOutdated reports whether a node certificate must be renewed, because the cluster has a new certificate authority.
func (w *clusterNetwork) isOutdated(leaf *x509.Certificate) bool {
	return w.ready() && w.view().Trust().NodeIsOutdated(leaf)
}

func (w *clusterNetwork) gossipKeys() [][]byte {
	view := w.view()
	if keys := view.Trust().GossipKeys; len(keys) > 0 && !w.known.IsAheadOf(view) {
		return keys
	}
	return w.known.Keys()
}

// issueCertificate signs this node's next certificate; every node has the CA key. If the current certificate is not
// valid, it uses the saved authorities instead of the catalog: no peer would accept a connection, and after a long
// outage of the whole cluster there is no leader.
func (w *clusterNetwork) issueCertificate(ctx context.Context, csr []byte) ([][]byte, error) {
	now := w.now()
	leaf := w.renewer.Certificate().Leaf
	isInvalid := now.After(leaf.NotAfter) || now.Before(leaf.NotBefore)
	if t, known := w.known.Trust(w.cluster); known && isInvalid {
		return t.SignNode(now, csr, w.node)
	}

	c := w.catalog.Load()
	if c == nil {
		return nil, fault.Errorf(fault.Unavailable, "the node has just started and has no catalog yet")
	}
	view, err := c.Read(ctx)
	if err != nil {
		return nil, err
	}
	return view.Trust().SignNode(now, csr, w.node)
}

// checkPeer rejects nodes that were removed from the cluster, or evicted by an operator. The code
// fault.PermissionDenied tells a starting node that it cannot return; see watchLockout.
func (w *clusterNetwork) checkPeer(p auth.Peer) error {
	if p.Role != auth.Node {
		return nil
	}
	view := w.view()
	switch n, known := view.Topology.Node(p.Name); {
	case known && n.LockedOut():
		return fault.Errorf(fault.PermissionDenied,
			"node %s was evicted, and the cluster refuses its certificate since %s", n.Name, pki.Stamp(n.Since)).
			WithHint("%s", rejoinHint)
	case known && w.ready(): // the common case, which must not wait for a write of the known peers
		return nil
	case w.known.Refuses(view, p.Name):
		return errRemoved(p.Name)
	case known, len(view.Topology.Nodes()) == 0:
		return nil
	case !w.ready(): // it may have joined while this node was stopped
		return fault.Errorf(fault.Unavailable,
			"node %s is not in the catalog of this node, which is starting and may be behind", p.Name).
			WithHint("wait until it has caught up")
	default:
		return errRemoved(p.Name)
	}
}

func errRemoved(node string) error {
	return fault.Errorf(fault.Unauthenticated, "node %s was removed from the cluster", node).WithHint("%s", rejoinHint)
}

// checkConnection is checkPeer for a connection instead of a call. A node that has been stopped or cut off accepts
// Raft's connections from nodes that it has never heard of, because only the leader can update its catalog, and may be
// such a node.
func (w *clusterNetwork) checkConnection(p auth.Peer) error {
	err := w.checkPeer(p)
	if err == nil || fault.IsCode(err, fault.PermissionDenied) || w.known.Refuses(w.view(), p.Name) {
		return err
	}
	if leader := w.catalog.Load().Leader(); leader == "" || leader == p.Name {
		return nil
	}
	return err
}

const rejoinHint = "to use the machine again, start it in an empty directory with a new join token: " +
	"tarn cluster token create; its old disks can be added with --disk"

// watchLockout cancels the start if a peer reports that this node was evicted. Otherwise the start would wait for the
// cluster forever.
func (w *clusterNetwork) watchLockout(ctx context.Context, cancel context.CancelCauseFunc) {
	for !w.ready() {
		for _, node := range w.known.NodesExcept(w.node) {
			ctx, done := context.WithTimeout(ctx, peer.PingTimeout)
			_, err := w.peers.Ping(ctx, node, 0, false)
			done()
			if fault.IsCode(err, fault.PermissionDenied) {
				cancel(fault.Errorf(fault.Conflict, "%s", fault.FromError(err).Message).WithHint("%s", rejoinHint))
				return
			}
		}
		if retry.Sleep(ctx, maintainInterval) != nil {
			return
		}
	}
}

// locateServer resolves a Raft server address, which is a node UUID, to host:port.
func (w *clusterNetwork) locateServer(server raft.ServerAddress) (addr, node string, err error) {
	addr, err = w.locate(string(server))
	return addr, string(server), err
}

// locate returns the address of a node from gossip, or else from the catalog or the file of
// known peers, whichever is newer. The catalog may have an old address for long, because a
// node that has moved can update it only after its replica has caught up.
func (w *clusterNetwork) locate(node string) (addr string, err error) {
	if addr := w.aliveAt(node); addr != "" {
		return addr, nil
	}

	view := w.view()
	saved := w.known.Address(node)
	isSavedNewer := saved != "" && w.known.IsAheadOf(view)
	if n, ok := view.Topology.Node(node); ok && n.Address != "" && !isSavedNewer {
		return n.Address, nil
	}
	if saved != "" {
		return saved, nil
	}
	return "", fault.Errorf(fault.Unavailable, "the address of node %s is not known yet", node)
}

// aliveAt returns the address of a node that is alive in gossip, or "".
func (w *clusterNetwork) aliveAt(node string) string {
	if w.gossip == nil {
		return ""
	}
	for _, m := range w.gossip.Members() {
		if m.Node == node && m.State == gossip.Alive && m.Address != "" {
			return m.Address
		}
	}
	return ""
}

// isDown reports whether both the catalog and gossip consider a node down. Gossip notices first when the node is back.
func (w *clusterNetwork) isDown(node string) bool {
	n, ok := w.view().Topology.Node(node)
	return ok && n.IsAway() && w.aliveAt(node) == ""
}

func (w *clusterNetwork) isVoter(node string) bool {
	return slices.Contains(w.catalog.Load().Servers(), replica.Server{Node: node, Voter: true})
}

// maintainJob saves the addresses of the other nodes, and closes connections of removed nodes.
func (w *clusterNetwork) maintainJob() job.Job {
	cert := w.renewer.Certificate()
	return job.Job{Name: "network", Every: maintainInterval, Run: func(context.Context) error {
		w.updateKeys()
		if now := w.renewer.Certificate(); now != cert {
			w.peers.Redial()
			cert = now
		}
		w.splitter.Recheck()
		return nil
	}}
}

func (w *clusterNetwork) saveKnownPeers() bool {
	c := w.catalog.Load()
	err := w.known.Update(w.view(), w.ready(), c != nil && !c.HasOtherVoters())
	if err != nil {
		w.cfg.Logger.Error("saving the addresses of the other nodes", "error", err)
	}
	return err == nil
}

// updateKeys saves the cluster's certificate authorities and keys to peers.json, and renews the node certificate if
// there is a new authority.
func (w *clusterNetwork) updateKeys() {
	index := w.view().Index()
	saved := w.saveKnownPeers()
	if w.isOutdated(w.renewer.Certificate().Leaf) {
		w.renewer.Wake()
		return
	}
	if saved && w.ready() {
		w.savedKeysIndex.Store(index)
	}
}

const maintainInterval = 2 * time.Second

func (w *clusterNetwork) readCertificate() (*tls.Certificate, error) {
	at := filepath.Join(w.cfg.Dir, nodedir.CertificateName)
	b, err := nodedir.ReadFile(w.keyring, at)
	if t, known := w.known.Trust(w.cluster); errors.Is(err, fs.ErrNotExist) && known {
		// The directory was restored from a backup without keys.
		if err := nodedir.CertifyNode(w.keyring, w.cfg.Dir, t, w.node); err != nil {
			return nil, err
		}
		b, err = nodedir.ReadFile(w.keyring, at)
	}
	if err != nil {
		return nil, fault.Errorf(fault.Corrupt, "the node's certificate cannot be read: %w", err).
			WithHint("restore it from a backup, or restore %s from a backup or another node; "+
				"otherwise join again with an empty --dir, and add the disks there", nodedir.KnownPeersName)
	}

	cert, roots, err := pki.ParsePEM(b)
	if err != nil {
		return nil, fault.Errorf(fault.Corrupt, "%s: %w", at, err)
	}
	if roots == nil {
		return nil, fault.Errorf(fault.Corrupt, "%s: the node's certificate file has no CA certificate", at)
	}

	w.ownRoots = roots
	return cert, nil
}
