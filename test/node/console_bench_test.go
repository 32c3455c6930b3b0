package node_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/port/console"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
)

const consoleDisks = 12 // of each simulated node

func consoleNodes() int  { return kit.Size(4, 100) }
func consoleTables() int { return kit.Size(1000, 10_000) }

// BenchmarkSystemConsole measures the CPU time of each console page, in a cluster of one real and 99 simulated nodes
// with 10,000 tables and a day of metrics. Process CPU time includes the simulated nodes and background jobs; no-page
// is the baseline.
func BenchmarkSystemConsole(b *testing.B) {
	n, lake := startConsoleNode(b)
	fillConsoleTables(b, n, lake)
	fillConsoleMetrics(b, n, lake)
	for i := 1; i < consoleNodes(); i++ {
		simulateNode(b, n, i)
	}
	for index := uint64(0); index != n.Engine.Catalog.View().Index() ||
		len(n.Engine.Catalog.Servers()) < consoleNodes(); time.Sleep(5 * time.Second) {
		index = n.Engine.Catalog.View().Index() // the leader is still adding replicas and placement groups
	}

	browser := &http.Client{Jar: kit.Must(cookiejar.New(nil))}
	link := kit.Must(rpc.Call(b.Context(), lake, wire.ActionConsoleLink, wire.None{}))
	csrf := regexp.MustCompile(`name="csrf" value="(\w+)"`).
		FindStringSubmatch(readPage(b, kit.Must(browser.PostForm(link.URL, nil)), "tarn status"))[1:]
	b.Run("no-page", func(b *testing.B) {
		start := processCPU()
		for b.Loop() {
			time.Sleep(time.Second)
		}
		b.ReportMetric((processCPU()-start).Seconds()/b.Elapsed().Seconds(), "cores")
	})
	prefix := kit.Size("t99", "t999")
	for _, page := range []struct {
		name, path, want string
		form             url.Values
	}{
		{"overview", "/", kit.Size("1,000", "10,000"), nil},
		{"plots", "/plots", "polyline", nil},
		{"cluster", "/cluster", kit.Size("node3", "node99"), nil},
		{"tables", "/tables", kit.Size("1,000", "10,000"), nil},
		{"table", "/table?name=t500", "Customer", nil},
		{
			"sql", "/sql", kit.Size("t999", "t9999"),
			url.Values{"csrf": csrf, "view": {"table"}, "sql": {"SELECT * FROM system.tables ORDER BY 1 DESC"}},
		},
		{"completion", "/complete", prefix, url.Values{"csrf": csrf, "before": {"SELECT * FROM " + prefix}}},
		{"schema", "/schema", kit.Size("of 1,000 tables", "of 10,000 tables"), nil},
		{"activity", "/activity", kit.Size("ana", "of 99"), nil},
	} {
		b.Run(page.name, func(b *testing.B) {
			address := "http://" + n.HTTPAddr() + page.path
			var slowest time.Duration
			var size int
			for b.Loop() {
				start := processCPU()
				if page.form == nil {
					size = len(readPage(b, kit.Must(browser.Get(address)), page.want))
				} else {
					size = len(readPage(b, kit.Must(browser.PostForm(address, page.form)), page.want))
				}
				slowest = max(slowest, processCPU()-start)
			}
			b.ReportMetric(slowest.Seconds()*1000, "max-cpu-ms")
			b.ReportMetric(float64(size)/1000, "kB")
		})
	}
}

// readPage returns a page that must contain a text, and no error.
func readPage(b *testing.B, res *http.Response, want string) string {
	defer res.Body.Close()
	page := string(kit.Must(io.ReadAll(res.Body)))
	if !strings.Contains(page, want) || strings.Contains(page, `<div class="error">`) {
		b.Fatalf("want %q and no error in:\n%.8000s", want, page)
	}
	return page
}

func startConsoleNode(b *testing.B) (*testnode.Node, *rpc.Client) {
	c := &testnode.Cluster{T: b, Config: daemon.Config{SystemRetention: testnode.Week}}
	cfg := c.ConfigOf(0)
	cfg.HTTP = "127.0.0.1:0"
	cfg.MemoryLimit = 4 << 30
	cfg.Console = func(n *daemon.Node) http.Handler {
		pages := console.New(console.Config{UploadDir: b.TempDir(), Redeem: func(code string) (console.Login, error) {
			login, err := n.Redeem(code)
			return console.Login(login), err
		}})
		b.Cleanup(pages.Close)
		return pages
	}
	c.Admin = kit.Must(os.ReadFile(kit.Must(offline.InitCluster(b.Context(), nil, cfg.Dir, cfg.Logger)).Admin))
	c.StartWith(0, cfg)
	return c.Nodes[0], c.Dial(0)
}

func drain(ctx context.Context, lake *rpc.Client, text string) error {
	rows, err := lake.SQL(ctx, text)
	if err != nil {
		return err
	}
	for _, err := range rows.Batches() {
		if err != nil {
			return err
		}
	}
	return nil
}

// fillConsoleTables creates tables with ten columns and one row.
func fillConsoleTables(b *testing.B, n *testnode.Node, lake *rpc.Client) {
	kit.Must(0, drain(b.Context(), lake, `CREATE TABLE t0 (id BIGINT NOT NULL, part BIGINT, ts TIMESTAMP,
		name VARCHAR, country VARCHAR, price DECIMAL(12,2), score DOUBLE, qty INTEGER, paid BOOLEAN, born DATE)`))
	kit.Must(0, drain(b.Context(), lake, "INSERT INTO t0 (id, name) VALUES (1, 'Customer')"))
	fields := kit.Must(lake.Table(b.Context(), "t0", expr.At{})).Schema.Fields

	g, ctx := errgroup.WithContext(b.Context())
	g.SetLimit(64)
	for i := 1; i < consoleTables(); i++ {
		g.Go(func() error {
			create := &catalog.CreateTable{CreateTable: wire.CreateTable{Name: fmt.Sprint("t", i), Fields: fields}}
			if err := n.Engine.Must(auth.AsNode(ctx), catalog.Command{Change: create}); err != nil {
				return err
			}
			return drain(ctx, lake, fmt.Sprintf("INSERT INTO t%d (id, name) VALUES (1, 'Customer')", i))
		})
	}
	kit.Must(0, g.Wait())
}

// fillConsoleMetrics writes the samples of all nodes for one day.
func fillConsoleMetrics(b *testing.B, n *testnode.Node, lake *rpc.Client) {
	kit.Must(0, drain(b.Context(), lake, "SELECT count(*) FROM system.metrics")) // creates the table
	for hour := range 24 {
		var samples []systable.Sample
		for i := range 60 * consoleNodes() {
			at := time.Now().Add(time.Duration((hour-24)*60+i/consoleNodes()) * time.Minute)
			for _, name := range []string{
				"rows_in_per_second", "queries_per_second", "query_latency_ms", "disk_used_bytes",
				"disk_capacity_bytes",
			} {
				samples = append(samples, systable.Sample{
					Time:  at,
					Node:  fmt.Sprint("node", i%consoleNodes()),
					Name:  name,
					Value: 1000 * rand.Float64(),
				})
			}
		}
		kit.Must(n.Engine.Ingester().Append(
			auth.AsNode(b.Context()), naming.MetricsTable, systable.Metrics.Batch(samples), wire.BatchID{},
		))
	}
}

// emptyCatalog keeps a simulated node from becoming a voter, because its replica never catches up.
type emptyCatalog struct{ peer.Catalog }

func (emptyCatalog) View() *catalog.State { return catalog.NewState() }

// discardConnections reads from connections and never answers. A real node keeps its Raft connections open; if they
// were refused, the leader's TLS handshakes would dominate the measurement.
func discardConnections(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			_, _ = io.Copy(io.Discard, conn)
		}()
	}
}

// simulateNode registers a node that answers pings and requests for its health and activity, over TLS. It stores
// nothing, so its disks are in tiers that no table uses.
func simulateNode(b *testing.B, n *testnode.Node, i int) {
	l := kit.Must(net.Listen("tcp", "127.0.0.1:0"))
	node := catalog.RegisterNode{
		Node:      uuid.NewString(),
		Name:      fmt.Sprint("node", i),
		Zone:      fmt.Sprint("rack", i%5),
		Address:   l.Addr().String(),
		Protocols: protocols.BuildProtocols(),
		NoMerge:   true,
	}
	report := health.Report{Node: node.Node}
	for d := range consoleDisks {
		disk := topology.DiskFacts{ID: uuid.NewString(), Tier: []string{"warm", "cold", "cold"}[d%3], Bytes: 16 << 40}
		node.Disks = append(node.Disks, disk)
		report.Disks = append(report.Disks, health.DiskReport{
			ID:    disk.ID,
			Path:  fmt.Sprint("/srv/disk", d),
			Space: tiering.Space{Total: disk.Bytes, Free: disk.Bytes},
		})
	}
	var jobs []wire.Job
	for _, job := range n.Engine.Jobs.Status() {
		jobs = append(jobs, wire.Job{Name: job.Name, LastRun: time.Now()})
	}

	key, csr, err := pki.NewRequest()
	kit.Must(0, err)
	cert := kit.Must(auth.NewCertificate(
		key, kit.Must(n.Engine.Catalog.View().Trust().SignNode(time.Now(), csr, node.Node)),
	))
	side := auth.Side{
		Roots:       n.Roots,
		Certificate: func() *tls.Certificate { return cert },
		Now:         time.Now,
		Check:       func(auth.Peer) error { return nil },
	}
	port := auth.NewSplitter(l, side, n.Guard().Refusals, auth.SplitConfig{})
	server := grpc.NewServer(grpc.ForceServerCodecV2(transport.Codec()))
	peer.Register(server, peer.ServerConfig{
		Cluster: n.ID.Cluster,
		Node:    node.Node,
		Epoch:   func() catalog.Epoch { return 0 },
		Catalog: emptyCatalog{},
		Hello:   n.Engine.Catalog.Hello,
		Report:  func(context.Context, string) ([]byte, error) { return json.Marshal(report) },
		Activity: func(_ context.Context, request []byte) ([]byte, error) {
			switch {
			case strings.Contains(string(request), `"jobs"`):
				return json.Marshal(wire.JobList{Jobs: jobs})
			case strings.Contains(string(request), `"queries"`):
				return json.Marshal(wire.QueryList{Queries: []wire.RunningQuery{{
					ID:      node.Node,
					User:    "ana",
					Started: time.Now(),
					SQL:     "SELECT * FROM t1",
				}}})
			}
			return []byte("{}"), nil
		},
	})
	go func() { _ = port.Serve() }()
	go discardConnections(port.Listener(auth.ProtocolRaft))
	go func() { _ = server.Serve(port.Listener(auth.ProtocolGRPC)) }()
	b.Cleanup(func() {
		server.Stop()
		port.Close()
	})
	kit.Must(0, n.Engine.Must(auth.AsNode(b.Context()), catalog.Command{Change: &node}))
}
