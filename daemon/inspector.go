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

// inspector gives the tests in test/node the private state of a node; see Components.
type inspector struct{ n *Node }

func (i inspector) RunningConfig() *Config         { return &i.n.cfg }
func (i inspector) KeyStore() *keystore.Store      { return i.n.keys }
func (i inspector) LeaderJobs() *leader.Leader     { return &i.n.leader }
func (i inspector) SetServing(serving bool)        { i.n.serving.Store(serving) }
func (i inspector) StopGRPC()                      { i.n.grpc.Stop() }
func (i inspector) OpenConsoleLinks(url string)    { i.n.links.open(url) }
func (i inspector) ClockReport() string            { return i.n.clockReport() }
func (i inspector) CheckDisks(ctx context.Context) { i.n.disks.checkDisks(ctx) }

func (i inspector) Metrics() *prometheus.Registry                  { return i.n.metrics.registry }
func (i inspector) WatchMetrics()                                  { i.n.metrics.watch(i.n) }
func (i inspector) Health(ctx context.Context) wire.Health         { return i.n.monitor.health(ctx) }
func (i inspector) LogWait(ctx context.Context)                    { i.n.monitor.logWait(ctx) }
func (i inspector) Healthz(w http.ResponseWriter, r *http.Request) { i.n.monitor.healthz(w, r) }
func (i inspector) Readyz(w http.ResponseWriter, r *http.Request)  { i.n.monitor.readyz(w, r) }

func (i inspector) Gossip() *gossip.Gossip         { return i.n.network.gossip }
func (i inspector) Guard() *auth.Guard             { return i.n.network.guard }
func (i inspector) Roots() *auth.Roots             { return i.n.network.roots() }
func (i inspector) Certificate() *x509.Certificate { return i.n.network.renewer.Certificate().Leaf }
func (i inspector) SavedKeysIndex() uint64         { return i.n.network.savedKeysIndex.Load() }

func (i inspector) CheckConnection(p auth.Peer) error { return i.n.network.checkConnection(p) }

func (i inspector) ExpiredRows(ctx context.Context, t *catalog.Snapshot) *expr.Expr {
	return i.n.expiredRows(ctx, t)
}

func (i inspector) ListedDisks() []nodedir.DiskEntry {
	i.n.disks.listMu.Lock()
	defer i.n.disks.listMu.Unlock()
	return slices.Clone(i.n.id.Disks)
}

func (i inspector) SetSlowLog(latencies map[string]time.Duration, why error) {
	i.n.disks.logLatencies.Store(&latencies)
	i.n.disks.slowLog.Store(&why)
}

func (i inspector) WithNodeNames(h slog.Handler) slog.Handler { return nodeNames{h, &i.n.logCatalog} }

func (i inspector) NewHealthMetrics() prometheus.Collector { return newHealthMetrics(i.n) }

func (inspector) RowsBefore(t *catalog.Snapshot, column string, end time.Time) *expr.Expr {
	return isBefore(t, column, end)
}
