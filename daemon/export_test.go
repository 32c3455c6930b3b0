package daemon

import (
	"context"
	"crypto/x509"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/gossip"
	"github.com/tarnlake/tarn/daemon/engine/leader"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
)

// Tests that start nodes are in package daemon_test, because the test kit imports this package. This file gives them
// the private state that they need.

const KeyName = keyName

var (
	IsBefore         = isBefore
	MustReport       = mustReport
	NewHealthMetrics = newHealthMetrics
)

func (n *Node) RunningConfig() *Config         { return &n.cfg }
func (n *Node) KeyStore() *keystore.Store      { return n.keys }
func (n *Node) LeaderJobs() *leader.Leader     { return &n.leader }
func (n *Node) SetServing(serving bool)        { n.serving.Store(serving) }
func (n *Node) StopGRPC()                      { n.grpc.Stop() }
func (n *Node) OpenConsoleLinks(url string)    { n.links.open(url) }
func (n *Node) ClockReport() string            { return n.clockReport() }
func (n *Node) CheckDisks(ctx context.Context) { n.disks.checkDisks(ctx) }

func (n *Node) Metrics() *prometheus.Registry                  { return n.metrics.registry }
func (n *Node) WatchMetrics()                                  { n.metrics.watch(n) }
func (n *Node) Health(ctx context.Context) wire.Health         { return n.monitor.health(ctx) }
func (n *Node) LogWait(ctx context.Context)                    { n.monitor.logWait(ctx) }
func (n *Node) Healthz(w http.ResponseWriter, r *http.Request) { n.monitor.healthz(w, r) }
func (n *Node) Readyz(w http.ResponseWriter, r *http.Request)  { n.monitor.readyz(w, r) }

func (n *Node) Gossip() *gossip.Gossip         { return n.network.gossip }
func (n *Node) Guard() *auth.Guard             { return n.network.guard }
func (n *Node) Roots() *auth.Roots             { return n.network.roots() }
func (n *Node) Certificate() *x509.Certificate { return n.network.renewer.Certificate().Leaf }
func (n *Node) SavedKeysIndex() uint64         { return n.network.savedKeysIndex.Load() }

func (n *Node) CheckConnection(p auth.Peer) error { return n.network.checkConnection(p) }

func (n *Node) ExpiredRows(ctx context.Context, t *catalog.Snapshot) *expr.Expr {
	return n.expiredRows(ctx, t)
}

func (n *Node) ListedDisks() []nodedir.DiskEntry {
	n.disks.listMu.Lock()
	defer n.disks.listMu.Unlock()
	return slices.Clone(n.id.Disks)
}

func (n *Node) SetSlowLog(latencies map[string]time.Duration, why error) {
	n.disks.logLatencies.Store(&latencies)
	n.disks.slowLog.Store(&why)
}

func (n *Node) WithNodeNames(h slog.Handler) slog.Handler { return nodeNames{h, &n.logCatalog} }
