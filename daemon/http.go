package daemon

import (
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"os"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/private"
)

// metrics holds a node's Prometheus registry.
type metrics struct{ registry *prometheus.Registry }

// watch adds the gauges that are read from the node in each scrape.
func (m *metrics) watch(n *Node) {
	gauge := func(name, help string, f func() float64) {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, f))
	}
	gauge("tarn_tables", "Tables in the catalog.", func() float64 {
		return float64(n.engine.Catalog.View().UserTables())
	})
	gauge("tarn_catalog_index", "Index of the last applied catalog command.", func() float64 {
		return float64(n.engine.Catalog.View().Index())
	})
	cache := n.engine.Readers.Cache()
	counter := func(name, help string, f func(format.CacheStats) int64) {
		m.registry.MustRegister(prometheus.NewCounterFunc(
			prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(f(cache.Stats())) },
		))
	}
	m.registry.MustRegister(
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	m.watchMerges(n)
	m.watchClock(n)
	counter("tarn_cache_hits_total", "Parts of segments (pages, indexes) that were in memory.",
		func(s format.CacheStats) int64 { return s.Hits })
	counter("tarn_cache_misses_total", "Parts of segments that were read from their file.",
		func(s format.CacheStats) int64 { return s.Misses })
	gauge("tarn_cache_bytes", "Bytes of segments that are kept in memory.", func() float64 {
		return float64(cache.Stats().Bytes)
	})
	m.registry.MustRegister(newHealthMetrics(n))
}

// httpHandler serves health, metrics, the schema registry and, if they are configured, profiles and the console. Only
// the console returns rows.
func (mo *monitor) httpHandler() http.Handler {
	mo.n.metrics.watch(mo.n)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", mo.healthz)
	mux.HandleFunc("GET /readyz", mo.readyz)
	mux.Handle(
		"GET /metrics", promhttp.HandlerFor(mo.n.metrics.registry, promhttp.HandlerOpts{MaxRequestsInFlight: 128}),
	)
	mux.Handle(registryPath+"/", mo.n.registryHandler())
	if mo.n.cfg.Profiles {
		mux.HandleFunc("GET /debug/pprof/", usersOnly(pprof.Index))
		mux.HandleFunc("GET /debug/pprof/profile", usersOnly(pprof.Profile))
		mux.HandleFunc("GET /debug/pprof/trace", usersOnly(pprof.Trace))
	}
	if mo.n.cfg.Console != nil {
		mux.Handle("/", mo.n.consoleHandler())
	}
	return servedHosts(mo.n.cfg, mux)
}

// servedHosts rejects requests whose Host header does not name this node. Otherwise any web page could read the port
// through its visitor's browser, by resolving its own name to 127.0.0.1 (DNS rebinding). IP addresses cannot be
// rebound, so they are all accepted.
func servedHosts(cfg Config, h http.Handler) http.Handler {
	// health checks with HTTP/1.0 have no host
	served := map[string]bool{"": true, "localhost": true, hostName(cfg.Name): true}
	machine, _ := os.Hostname()
	served[hostName(machine)] = true
	for _, name := range append([]string{cfg.HTTP, cfg.Listen, cfg.Advertise}, cfg.HTTPHosts...) {
		served[hostName(name)] = true
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := hostName(r.Host)
		if _, err := netip.ParseAddr(name); err != nil && !served[name] {
			http.Error(w, "this node does not serve the host of the request: "+
				"use its address or name, or add the host to --http-hosts", http.StatusMisdirectedRequest)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// hostName returns the normalized host of HOST or HOST:PORT.
func hostName(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = strings.Trim(address, "[]")
	}
	return strings.TrimSuffix(strings.ToLower(host), ".")
}

// usersOnly allows only requests of Config.Users, because a profile slows the node down and describes its work.
func usersOnly(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := private.CheckRequest(r); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		h(w, r)
	}
}

// watchMerges registers the merge metrics.
func (m *metrics) watchMerges(n *Node) {
	for kind, count := range map[string]func(*catalog.Snapshot) int{
		"fresh":  func(t *catalog.Snapshot) int { return t.Totals().Fresh },
		"merged": func(t *catalog.Snapshot) int { return t.SegmentCount() - t.Totals().Fresh - t.Totals().Final },
		"final":  func(t *catalog.Snapshot) int { return t.Totals().Final },
	} {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "tarn_segments",
			Help: "Segments of the newest versions, by kind: " +
				"fresh (not merged yet), merged (will be merged again) or final.",
			ConstLabels: prometheus.Labels{"kind": kind},
		}, func() float64 { return float64(segmentsOf(n.engine.Catalog.View(), count)) }))
	}

	counter := func(name, help string, of func(merge.Totals) int64) {
		m.registry.MustRegister(prometheus.NewCounterFunc(
			prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(of(n.engine.Merges())) },
		))
	}
	counter("tarn_merges_total", "Merges that were committed.", func(t merge.Totals) int64 { return t.Merges })
	counter("tarn_merges_failed_total", "Merges that failed.", func(t merge.Totals) int64 { return t.Failed })
	counter("tarn_merge_read_bytes_total", "Bytes of segments that merges have replaced.",
		func(t merge.Totals) int64 { return t.Read })
	counter("tarn_merge_written_bytes_total", "Bytes of segments that merges have written.",
		func(t merge.Totals) int64 { return t.Written })
	counter("tarn_stripes_sealed_total", "Stripes with parity that merges have written and verified.",
		func(t merge.Totals) int64 { return t.Stripes })
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "tarn_merge_backlog_segments", Help: "Fresh segments that wait for a merge.",
	}, func() float64 { return float64(n.engine.BacklogOfAll()) }))
}

// segmentsOf adds up a segment count over all tables.
func segmentsOf(view *catalog.State, count func(*catalog.Snapshot) int) (sum int) {
	for _, t := range view.Tables() {
		sum += count(t)
	}
	return sum
}
