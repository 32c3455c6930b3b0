package daemon

import (
	"context"
	"iter"
	"net"
	"time"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/port/flight"
	"github.com/tarnlake/tarn/daemon/sql/relay"
	"github.com/tarnlake/tarn/daemon/sql/sidecar"
	"github.com/tarnlake/tarn/internal/inherit"
	"github.com/tarnlake/tarn/internal/private"
	"google.golang.org/grpc"
	"google.golang.org/grpc/tap"
)

// newAPI returns the Flight port for the node's services.
func (n *Node) newAPI(requests requestState) *flight.Server {
	return flight.New(flight.Config{
		MaxReceive:    requests.maxReceive,
		SendTimeout:   n.cfg.SendTimeout,
		Logger:        n.cfg.Logger,
		Metrics:       n.metrics.registry,
		Engine:        n.engine,
		Executor:      n.services.SQL,
		Actions:       n.services.Actions,
		Buckets:       n.services.Buckets,
		Loads:         n.services.Loads,
		Copies:        n.services.copies,
		Uploads:       n.services.iceberg,
		Memory:        requests.memory,
		ScanMemory:    n.scanMemory,
		Registry:      requests.registry,
		Committed:     requests.committed,
		Work:          n.work,
		Ready:         n.serving.Load,
		CheckLogSpace: n.disks.checkLogSpace,
		Login:         n.services.logins.Login,
		RecordRefusal: n.services.auditor.EndCall,
	})
}

// newGRPC returns the server for the node's port. A single node admits only its local users. In a cluster it
// authenticates callers, and also serves the other nodes.
func (n *Node) newGRPC() *grpc.Server {
	if n.network == nil {
		refusals := auth.NewRefusals(n.cfg.Logger, time.Now)
		refuse := func(method string, from net.Addr, reason error) error {
			refusals.Note(method, from.String(), reason, "")
			return reason
		}
		admit := private.Tap(refuse)
		return n.api.NewGRPC(grpc.InTapHandle(func(ctx context.Context, call *tap.Info) (context.Context, error) {
			return admit(auth.AsLocalClient(ctx), call)
		}))
	}

	guard := *n.network.guard
	guard.Login = n.api.ServeLogin
	s := n.api.NewGRPC(guard.ServerOptions()...)
	peer.Register(s, peer.ServerConfig{
		Scan:         n.api.ScanFragment,
		Statement:    n.api.AnswerStatement,
		Activity:     n.services.System.AnswerPeer,
		Cluster:      n.id.Cluster,
		Node:         n.id.Node,
		Version:      n.cfg.Version,
		Epoch:        n.ownEpoch,
		Shards:       n.engine.Shards,
		Catalog:      n.engine.Catalog,
		Links:        n.network.links,
		Report:       n.monitor.encodeReport,
		Scrub:        n.engine.StartScrub,
		AttachDisk:   n.disks.attachDisk,
		Now:          n.cfg.Clock.Wall,
		ObserveClock: n.clock.Observe,
		InUse:        n.engine.PinnedVersions,
		Keys:         n.network.savedKeysIndex.Load,
		LogFill:      n.logFill,
		Hello:        n.engine.Catalog.Hello,
		Foreign:      n.refuseForeign,
		Moved:        n.engine.Moved,
		Running:      n.engine.InUse.Running,
		Reclaim:      n.engine.Reclaim,
		Receive:      n.engine.Receive,
		Manifest:     n.engine.Catalog.Manifests.Content,
		Hashes:       n.engine.Catalog.Hashes,
	})
	return s
}

// newSidecar returns the pool of tarn-sqld processes.
func (n *Node) newSidecar() *sidecar.Sidecar {
	spillDir, allowsRows := n.cfg.TempPath("sqld")
	cfg := sidecar.Config{
		Path:         n.cfg.SQLD,
		SpillDir:     spillDir,
		EncryptSpill: !allowsRows,
		SpillBytes:   n.cfg.SQLDSpill,
		MemoryBytes:  n.cfg.SQLDMemory,
		Serve:        n.serveSidecar,
		Logger:       n.cfg.Logger,
	}
	if n.network != nil {
		cfg.Recheck = n.network.guard.Recheck
	}
	return sidecar.New(cfg)
}

// serveSidecar serves the calls of tarn-sqld, which run with the rights of the statement's caller.
func (n *Node) serveSidecar(l net.Listener) {
	n.serveLocal(l, func(g *auth.Guard) { g.Delegates = &n.delegates })
}

// Connect returns a connection for a client in this process, such as a gateway; see rpc.WithConnection. It has all
// rights. Close it before the node.
func (n *Node) Connect() (net.Conn, error) {
	ours, theirs, err := inherit.Both()
	if err != nil {
		return nil, err
	}
	asNode := func(g *auth.Guard) { g.Own = &auth.Principal{Name: n.id.Node, Role: auth.Node} }
	go n.serveLocal(inherit.Listener(ours), asNode)
	return theirs, nil
}

// serveLocal serves gRPC without TLS for tarn-sqld or an in-process client, until the listener closes. identify
// configures how the caller is authenticated.
func (n *Node) serveLocal(l net.Listener, identify func(*auth.Guard)) {
	options := []grpc.ServerOption{grpc.WaitForHandlers(true), grpc.ConnectionTimeout(inherit.HandshakeTimeout)}
	if n.network == nil {
		options = append(options, grpc.InTapHandle(func(ctx context.Context, _ *tap.Info) (context.Context, error) {
			return auth.AsLocalClient(ctx), nil
		}))
	} else {
		guard := *n.network.guard
		identify(&guard)
		options = append(
			options,
			grpc.InTapHandle(guard.Tap),
			grpc.ChainUnaryInterceptor(guard.Unary),
			grpc.ChainStreamInterceptor(guard.Stream),
		)
	}

	s := n.api.NewGRPC(options...)
	_ = s.Serve(l) // Serve blocks until the listener is closed
	s.Stop()
}

// newRelay returns the relay that routes statements to a local or remote tarn-sqld.
func (n *Node) newRelay() *relay.Relay {
	return &relay.Relay{
		Own:       n.sidecar,
		Delegates: &n.delegates,
		Others:    n.otherNodes,
		Ask: func(ctx context.Context, node string, request []byte) iter.Seq2[[]byte, error] {
			return n.network.peers.Statement(ctx, node, request, n.meters.Of(ctx))
		},
	}
}

// otherNodes returns the other nodes that are up.
func (n *Node) otherNodes() (up []string) {
	if n.network == nil {
		return nil
	}
	for _, node := range n.engine.Catalog.View().Topology.Nodes() {
		if !node.IsAway() && node.ID != n.id.Node {
			up = append(up, node.ID)
		}
	}
	return up
}
