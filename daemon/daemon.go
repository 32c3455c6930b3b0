package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/engine/leader"
	"github.com/tarnlake/tarn/daemon/port/flight"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/service/archive"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/sidecar"
	"github.com/tarnlake/tarn/daemon/storage/diskcheck"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/internal/certfile"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/tiering"
	"google.golang.org/grpc"
)

// Config has the options of a node. Only Dir and Listen are required.
type Config struct {
	Dir       string               // node directory; created by the first start
	Disks     []nodedir.DiskConfig // disks to add if they are new; default: one disk in Dir
	Name      string               // unique node name; default: host name
	Listen    string               // host:port for Flight; port 0: any free port
	HTTP      string               // host:port for health and metrics; empty: none
	HTTPHosts []string             // further host names that HTTP requests may have
	HTTPCert  *certfile.Pair       // makes the HTTP port use TLS; nil: plain HTTP
	Kafka     KafkaConfig
	Profiles  bool // serves pprof profiles over HTTP, to Users only
	SafeMode  bool // runs no tasks, view refreshes, copy jobs, backfills, change feeds or webhooks

	// Certificates has those of all ports, including the ports that run beside the node. The status reports on them.
	Certificates []*certfile.Pair

	// Users are the local users who may use a node without TLS, and read profiles. The default is this user and root.
	Users private.Users

	// Join names the cluster that a new node joins. If it is zero, the node creates a new cluster. A node that has
	// joined uses the address to find the others if they have moved.
	Join Join

	// Gossip is the host:port of gossip, for a node of a cluster. The default is DefaultGossip on the host of Listen.
	Gossip string

	// Advertise is the host:port that other nodes dial. The default is Listen, or an address of the machine.
	Advertise string

	Zone        string        // failure domain above the node, such as a rack; empty: none
	MemoryLimit int64         // in bytes; default DefaultMemoryLimit; see also LimitMemory
	TrashFor    time.Duration // how long deleted files can be restored; default 24 hours
	SendTimeout time.Duration // time limit for a client to receive a batch; default 5 minutes

	// RepairRate limits repair, in bytes per second. By default RepairRates limits moves, and rebuilds have no limit.
	RepairRate int64

	CheckpointEvery time.Duration      // shortest interval between routine catalog checkpoints; default 10 seconds
	SnapshotEvery   uint64             // Raft log entries between snapshots; default 4096
	NoMerge         bool               // merges nothing; for tests and comparisons
	MergeTarget     int64              // stored bytes of a merged or loaded segment; default merge.DefaultTarget
	StallAfter      time.Duration      // timeout after which a disk operation counts as stalled; default 10 seconds
	Watermarks      tiering.Watermarks // disk usage thresholds that restrict writes, in percent; zero: none

	// LogReserve is the free bytes that a voter needs on the catalog's disk to accept rows. 0 turns the check off.
	LogReserve int64

	SQLD            string          // path of tarn-sqld, which need not exist; empty: only the engine's SQL subset
	SQLDMemory      int64           // memory limit of all tarn-sqld processes, in bytes; default MemoryLimit
	SQLDSpill       int64           // limit for their temporary files in Dir, in bytes; default DefaultSQLDSpill
	ReadCache       int64           // size of the cache in Dir for slow tiers, in bytes; 0: none
	SystemRetention time.Duration   // age limit of system.query_log and system.metrics; 0: neither is written
	AuditRetention  time.Duration   // age limit of system.audit; 0: none
	ResultCache     int64           // size of the result cache, in bytes; part of MemoryLimit; 0: none
	VaultRoots      vaultcopy.Roots // allowed locations of vaults; default vaultcopy.DefaultRoots
	Keys            keystore.Config // master keys; zero: the lake is not encrypted

	// TempDir holds tarn-sqld's spill files and the console's uploads, on storage that the operator declares
	// encrypted. The default is Dir; see TempPath.
	TempDir string

	Clock     clock.Config            // default: the machine's clock
	Version   string                  // build version, for status
	Logger    *slog.Logger            // default: slog.Default()
	Sockets   Sockets                 // default: those of the operating system
	Protocols protocols.ProtocolRange // default: those of this build; tests simulate other builds

	// Fatal is called after an error that must end the process. The default logs it and exits with status 1.
	Fatal func(error)

	// Console returns the handler for the HTTP port's other paths; see Node.Redeem. Start calls it before it waits for
	// a quorum. Nil: none.
	Console func(*Node) http.Handler

	// FS returns a disk's file system; default: the operating system's. Benchmarks substitute slow disks.
	FS func(disk string) tiering.FS

	// DeviceOf names the device of a directory; default: diskcheck.DeviceOf. Tests simulate devices with directories.
	DeviceOf func(dir string) string
}

// gcPercent is the node's GOGC value. It is high, because scans allocate much and retain little. The memory limit still
// applies.
const gcPercent = 400

// LimitMemory sets the Go runtime's soft memory limit to three quarters of limit, because the runtime does not count
// all memory, and overshoots during large allocations. The limit applies to the whole process, so Start does not set
// it.
func LimitMemory(limit int64) {
	debug.SetMemoryLimit(limit / 4 * 3)
	debug.SetGCPercent(gcPercent)
}

// DefaultMemoryLimit is a node's default process memory limit, in bytes.
const DefaultMemoryLimit = 512 << 20

// ReadMemory divides the memory for reads. Queries get up to a third of the limit. The segment cache gets a fifteenth,
// plus unused query memory. Appends and loads have a quarter and segment writers an eighth; these budgets are rarely
// all in use at once.
func ReadMemory(limit int64, workers int) (*scan.Pool, *format.Cache) {
	queries := scan.NewPool(limit/3, workers)
	parts := format.NewCache(limit/3 + limit/15)
	queries.BorrowFrom(parts)
	return queries, parts
}

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}

	if c.MemoryLimit <= 0 {
		c.MemoryLimit = DefaultMemoryLimit
	}

	if c.Name == "" {
		c.Name, _ = os.Hostname() // without a name, Start returns an error
	}

	if c.TrashFor <= 0 {
		c.TrashFor = 24 * time.Hour
	}

	if c.Protocols == (protocols.ProtocolRange{}) {
		c.Protocols = protocols.BuildProtocols()
	}

	if c.SendTimeout <= 0 {
		c.SendTimeout = 5 * time.Minute
	}

	if c.SQLDMemory <= 0 {
		c.SQLDMemory = c.MemoryLimit
	}

	if c.SQLDSpill <= 0 {
		c.SQLDSpill = DefaultSQLDSpill
	}

	if c.Clock.Wall == nil {
		c.Clock = clock.System()
	}

	if c.StallAfter <= 0 {
		c.StallAfter = 10 * time.Second
	}

	if c.Gossip == "" {
		host, _, _ := net.SplitHostPort(c.Listen)
		c.Gossip = net.JoinHostPort(host, DefaultGossip)
	}

	if c.Sockets == nil {
		c.Sockets = &systemSockets{}
	}

	if c.DeviceOf == nil {
		c.DeviceOf = diskcheck.DeviceOf
	}

	if c.Fatal == nil {
		c.Fatal = replica.Exit(c.Logger)
	}

	return c
}

// TempPath returns the directory for one kind of temporary files, which the node does not encrypt. allowsRows is false
// if the lake is encrypted and TempDir is not set.
func (c Config) TempPath(kind string) (path string, allowsRows bool) {
	if c.TempDir != "" {
		return filepath.Join(c.TempDir, c.withDefaults().Name+"-"+kind), true
	}
	return filepath.Join(c.Dir, kind), c.Keys.Master == nil
}

// DefaultSQLDSpill is the default limit for the spill files of all tarn-sqld processes, in bytes.
const DefaultSQLDSpill = 10 << 30

// DefaultGossip is the default gossip port.
const DefaultGossip = "7462"

// Node is a running node. It is safe for concurrent use.
type Node struct {
	cfg     Config
	id      *nodedir.Dir
	keys    *keystore.Store
	engine  *engine.Engine  // disks, catalog, ingest, merge, repair
	network *clusterNetwork // nil: the node is alone
	serving atomic.Bool     // the start is complete
	disks   diskManager
	monitor healthMonitor
	leader  leader.Leader
	metrics *nodeMetrics
	clock   *clock.Guard
	started time.Time

	scanMemory *scan.Pool    // limit for all queries together
	parts      *format.Cache // segment read cache
	meters     activity.Meters
	services   *Services
	api        *flight.Server

	backups   *backup.Service
	archiver  *archive.Archiver
	sidecar   *sidecar.Sidecar // nil: there is none
	delegates auth.Delegates   // callers on whose behalf the sidecar reads

	logCatalog atomic.Pointer[replica.Catalog] // see nodeNames

	grpc     *grpc.Server
	listener net.Listener
	http     *http.Server
	httpAddr string
	links    consoleLinks
	broker   kafkaBroker

	work        *flight.Work // see drain
	stop        context.CancelFunc
	cancelStart context.CancelCauseFunc // cancels the start; see refuseForeign

	background context.Context // ends with stop

	wg       sync.WaitGroup // the goroutines that release waits for
	end      chan struct{}  // closed when the node has stopped
	err      error          // why it has stopped; read it only after end is closed
	stopping atomic.Bool    // see stopOnce
}

// linkParts gives the node's components their back references to the node.
func (n *Node) linkParts() {
	n.disks.n = n
	n.monitor.n = n
}

// Start opens the node in cfg.Dir and returns when it serves. In an empty directory it
// creates a new cluster of one node, or joins the cluster of cfg.Join. ctx limits only
// the start, in which a node of a cluster waits for a majority. End the node with Close.
func Start(ctx context.Context, cfg Config) (_ *Node, err error) {
	cfg = cfg.withDefaults()
	if err := kern.TierError(); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%w", err).
			WithHint("unset TARN_KERN to use the best instruction set of this CPU")
	}

	if err := topology.CheckNodeNames(cfg.Name, cfg.Zone); err != nil {
		return nil, err
	}

	n := &Node{
		cfg:     cfg,
		started: time.Now(),
		clock:   clock.New(cfg.Clock),
		end:     make(chan struct{}),
		metrics: &nodeMetrics{prometheus.NewRegistry()},
	}
	n.work = flight.NewWork()
	n.linkParts()
	n.scanMemory, n.parts = ReadMemory(cfg.MemoryLimit, cpu.Count())
	n.parts.Lend(cfg.ResultCache)

	background, cancel := context.WithCancel(auth.AsNode(context.Background()))
	n.background = background
	n.stop = cancel
	ctx, n.cancelStart = context.WithCancelCause(auth.AsNode(ctx))
	defer func() {
		cause := context.Cause(ctx)
		refusedByCluster := fault.IsCode(cause, fault.Conflict) || fault.IsCode(cause, fault.Unsupported)
		if err != nil && refusedByCluster {
			err = cause // more specific than "canceled"
		}
		n.cancelStart(nil)
		if err != nil {
			n.abandonStart()
		}
	}()

	n.id, err = nodedir.Open(cfg.Dir, cfg.StallAfter, cfg.Logger)
	if err != nil {
		return nil, err
	}
	n.id.FS = cfg.FS

	if err := replica.CheckProtocol(nodedir.RaftDir(cfg.Dir), cfg.Protocols); err != nil {
		return nil, err
	}

	if err := replica.MakeRoomToStart(nodedir.RaftDir(cfg.Dir), cfg.Logger); err != nil {
		return nil, err
	}

	if err := n.identify(ctx); err != nil {
		return nil, err
	}

	if err := n.listenKafka(); err != nil {
		return nil, err
	}

	n.cfg.Logger = slog.New(nodeNames{n.cfg.Logger.Handler(), &n.logCatalog}).With("self", n.cfg.Name)
	n.id.Logger = n.cfg.Logger

	n.cfg.Logger.Info("the node is starting", "id", n.id.Node, "version", n.cfg.Version, "dir", n.cfg.Dir,
		"encrypted", n.id.Encrypted, "address", n.listener.Addr())
	if cfg.SafeMode {
		n.cfg.Logger.Warn("the node is in safe mode, and runs no jobs of users")
	}

	if err := n.openStorage(background); err != nil {
		return nil, err
	}

	stopLog := n.monitor.logWaits(background)
	err = n.begin(ctx)
	stopLog()
	if err != nil {
		return nil, err
	}

	n.engine.Run(background)
	n.serveKafka()
	n.startJobs(background)
	n.serving.Store(true)
	if err := n.engine.DeclareReady(ctx); err != nil {
		n.shutdown(err)
		return nil, err
	}
	n.engine.CompareReplicas(background)
	n.cfg.Logger.Info("the node is ready", "after", time.Since(n.started).Round(time.Millisecond))
	if n.network == nil {
		n.serve(n.cfg.Users.Guard(n.listener))
	}

	return n, nil
}

// identify reads or creates the identity of the node, opens its port, and joins a cluster
// if necessary.
func (n *Node) identify(ctx context.Context) error {
	cluster, err := n.cfg.Join.clusterOf(n.cfg.Dir)
	if err != nil {
		return err
	}

	if err := nodedir.CheckMasterKey(ctx, n.cfg.Keys.Master, n.cfg.Dir, n.cfg.Disks); err != nil {
		return err
	}

	if cluster == "" && !isNodeDir(n.cfg.Dir) {
		if err := n.id.CheckNewLake(n.cfg.Keys.Master, n.cfg.Disks); err != nil {
			return err
		}
	}

	if err := n.id.Load(cluster); err != nil {
		return err
	}

	if cluster != "" && cluster != n.id.Cluster {
		return fault.Errorf(fault.Conflict, "the node in %s belongs to cluster %s; the join token is for %s",
			n.cfg.Dir, n.id.Cluster, cluster).
			WithHint("a node cannot change its cluster: join with an empty directory")
	}

	n.listener, err = n.cfg.Sockets.Listen(n.cfg.Listen)
	if err != nil {
		return fault.Errorf(fault.Unavailable, "listening on %s: %w", n.cfg.Listen, err).
			WithHint("another node may run there; choose another port with --listen")
	}

	if n.id.Joining {
		return n.join(ctx, advertisedAddress(n.cfg, n.listener, routeToSeed(n.cfg)))
	}

	if err := n.checkExposed(); err != nil {
		return err
	}

	n.keys, err = n.id.OpenKeys(ctx, n.cfg.Keys, n.cfg.Dir)
	return err
}

// checkExposed returns an error if a node without TLS would listen on a network.
func (n *Node) checkExposed() error {
	addr, ok := n.listener.Addr().(*net.TCPAddr)
	if n.id.Secured || !ok || addr.IP.IsLoopback() {
		return nil
	}
	if n.id.Fresh {
		_ = os.Remove(filepath.Join(n.cfg.Dir, nodedir.IdentityName)) // or else the node could not join a cluster later
		return fault.Errorf(fault.InvalidArgument, "a new node in %s would listen on %s without TLS",
			n.cfg.Dir, n.listener.Addr()).
			WithHint("restart a cluster node with its previous directory; join a new node with --join HOST:PORT "+
				"--token TOKEN; only for a new cluster: %s", n.commandLine("tarn cluster init"))
	}
	return fault.Errorf(fault.InvalidArgument, "a node without TLS listens on loopback only, not on %s",
		n.listener.Addr()).
		WithHint("%s creates its certificates; then restart the node", n.commandLine("tarn cluster init"))
}

// commandLine completes a command that opens this node's directory, for a hint.
func (n *Node) commandLine(command string) string {
	return nodedir.CommandLine(command, n.cfg.Keys.Master, n.cfg.Dir)
}

// openStorage mounts the disks and opens the engine. In a cluster the node then answers
// other nodes, because they may need it for their own start.
func (n *Node) openStorage(background context.Context) error {
	disks, err := n.id.MountDisks(n.cfg.Disks)
	if err != nil {
		return err
	}

	if err := n.rejectOldCatalog(disks); err != nil {
		n.id.ForgetRejected(err)
		return err
	}

	for _, m := range disks {
		m.SetWatermarks(n.cfg.Watermarks)
	}

	if err := os.MkdirAll(scrubDir(n.cfg.Dir), 0o700); err != nil {
		return nodedir.DirError(n.cfg.Dir, err)
	}

	n.engine, err = engine.Open(n.engineConfig(disks))
	if err != nil {
		return err
	}
	n.logCatalog.Store(n.engine.Catalog)
	n.connectLeader()

	roots := n.cfg.VaultRoots
	if len(roots) == 0 {
		roots = vaultcopy.DefaultRoots(n.cfg.Dir, n.id.Secured)
	}
	n.archiver = archive.New(n.engine, n.id.Cluster, roots.Store, n.cfg.Logger)
	n.backups = &backup.Service{
		Engine:  n.engine,
		Cluster: n.id.Cluster,
		Now:     n.clock.Now,
		Meter:   n.meters.Begin,
		Places:  roots.Store,
		Logger:  n.cfg.Logger,

		StoreAudit: func(ctx context.Context) error { return n.services.System.StoreAudit(ctx) },

		ScrubArchives: n.archiver.Scrub,
	}
	backup.ServeRestores(n.engine, roots.Store)

	requests := n.newRequestState()
	n.services = n.newServices(requests)
	n.api = n.newAPI(requests)
	if n.network != nil {
		n.network.guard.Refused = n.services.auditor.CountRefusal
	}
	n.broker.topics = n.services.Topics

	if n.id.Fresh {
		if err := n.id.MarkInitialized(n.cfg.Dir); err != nil {
			return err
		}
	}

	if err := n.engine.Catalog.KeepBallast(); err != nil {
		return err
	}

	if n.network != nil {
		n.startNetwork(background)
	}

	return n.serveHTTP()
}

func (n *Node) ownEpoch() catalog.Epoch { return n.engine.Epoch() }

// startNetwork starts to serve the other nodes, and starts the tasks that keep the node connected.
func (n *Node) startNetwork(background context.Context) {
	w := n.network
	w.catalog.Store(n.engine.Catalog)
	n.wg.Go(func() {
		if err := w.splitter.Serve(); err != nil {
			n.fail(fmt.Errorf("serving %s: %w", n.listener.Addr(), err))
		}
	})
	n.wg.Go(func() {
		auth.ServeJoins(background, w.splitter.Listener(auth.ProtocolJoin), w.refusals, n.admit)
	})
	n.wg.Go(w.serveSeed)
	n.wg.Go(func() { w.renewer.Run(background) })
	n.wg.Go(func() { w.watchLockout(background, n.cancelStart) })
	n.startClusterJobs(background)
	n.serve(w.listener())
}

// begin waits until the catalog has caught up, registers the node and its disks, and opens a new epoch, which fences
// the previous process's uncommitted writes. Then it cleans up after that process.
func (n *Node) begin(ctx context.Context) error {
	err := n.engine.Catalog.UntilAnswered(ctx, n.engine.Register)
	if errors.Is(err, engine.ErrOldCopy) {
		err = n.oldCatalogError(err)
	}
	if fault.IsCode(err, fault.DiskFull) { // the usual hints need a running node
		err = fault.Errorf(fault.DiskFull, "the node cannot start: %s", fault.FromError(err).Message).
			WithHint("free a few MiB on the file system of that node's --dir, and start this node again")
	}

	if err != nil {
		n.id.ForgetRejected(err)
		return err
	}

	if n.network != nil {
		n.network.announceEpoch(n.ownEpoch())
	}

	return n.engine.Catalog.UntilAnswered(ctx, n.engine.Begin)
}

// serve answers Flight calls in the background.
func (n *Node) serve(l net.Listener) {
	n.grpc = n.newGRPC()
	n.wg.Go(func() {
		if err := n.grpc.Serve(l); err != nil {
			n.fail(fmt.Errorf("serving Flight: %w", err))
		}
	})
}

// httpConnections limits the HTTP connections, which are all anonymous.
const httpConnections = 1024

// serveHTTP serves health, metrics and the console, if Config.HTTP is set.
func (n *Node) serveHTTP() error {
	if n.cfg.HTTP == "" {
		return nil
	}

	l, err := n.cfg.Sockets.Listen(n.cfg.HTTP)
	if err != nil {
		return fault.Errorf(fault.Unavailable, "listening on %s: %w", n.cfg.HTTP, err).
			WithHint("choose another port with --http")
	}

	n.httpAddr = l.Addr().String()
	port := share.NewPort(share.PortConfig{Anonymous: httpConnections})
	l = port.Listen(n.cfg.Users.Identify(l))
	if n.cfg.HTTPCert != nil {
		l = tls.NewListener(l, n.cfg.HTTPCert.ServerConfig())
	}

	n.http = &http.Server{
		ErrorLog:          slog.NewLogLogger(n.cfg.Logger.Handler(), slog.LevelDebug),
		Handler:           contain.Handler("an HTTP request", n.monitor.httpHandler()),
		MaxHeaderBytes:    16 << 10,
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       10 * time.Second,
		WriteTimeout:      5 * time.Minute,
	}
	n.wg.Go(func() {
		if err := n.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			n.fail(fmt.Errorf("serving HTTP: %w", err))
		}
	})
	return nil
}

// Addr returns the Flight server's host:port.
func (n *Node) Addr() string { return n.listener.Addr().String() }

// HTTPAddr returns the host:port that serves health and metrics, or "".
func (n *Node) HTTPAddr() string { return n.httpAddr }

// GossipAddr returns the host:port of gossip, or "" if the node is not part of a cluster.
func (n *Node) GossipAddr() string {
	if n.network == nil {
		return ""
	}
	return n.network.gossip.Addr()
}

// Fresh reports whether this was the node's first start.
func (n *Node) Fresh() bool { return n.id.Fresh }

// Wait blocks until the node has stopped, and returns the reason; nil after Close.
func (n *Node) Wait() error {
	<-n.end
	return n.err
}

// fail stops the node because of an error. It does not wait, because the shutdown may wait for the caller's goroutine.
func (n *Node) fail(err error) {
	n.cfg.Logger.Error("the node stops", "error", err)
	go n.shutdown(err)
}

// Close stops the node. Running calls have five seconds to end; waiting appends get an
// error. Acknowledged rows are durable already.
func (n *Node) Close() error {
	n.shutdown(nil)
	return n.Wait()
}

// stopGrace is how long running requests may continue when the node shuts down.
const stopGrace = 5 * time.Second

// shutdown stops a running node. It hands over its tables and the leadership first, while it still serves.
func (n *Node) shutdown(reason error) {
	n.stopOnce(func() {
		n.engine.Attempts.Close(n.background)
		n.engine.DeclareStopping(n.background)
		n.leader.HandOver()
		n.engine.StopMerging()
		n.serving.Store(false)
		n.broker.closePort()
		n.services.SQL.Transactions.Close()
		n.services.System.Close()
		n.engine.StopIngest()
		n.broker.topics.Close()
		n.services.Buckets.Close()
		n.drain()
		n.err = errors.Join(reason, n.release())
	})
}

// stopOnce calls stop unless the node is stopping already, and waits until it has stopped.
func (n *Node) stopOnce(stop func()) {
	if !n.stopping.Swap(true) {
		stop()
		close(n.end)
	}
	<-n.end
}

// abandonStart cleans up after a failed start.
func (n *Node) abandonStart() {
	n.stopOnce(func() {
		if n.grpc != nil {
			n.grpc.Stop()
		}
		n.broker.closePort()
		_ = n.release() // the first error is returned
	})
}

// drain stops accepting calls, and waits up to stopGrace for running calls. Then it cancels the rest, such as idle
// append streams and long scans.
func (n *Node) drain() {
	if n.grpc == nil {
		return // nothing is served yet
	}

	go n.grpc.GracefulStop()
	idle := make(chan struct{})
	stopped := make(chan struct{})
	go func() {
		resume := n.work.Pause()
		close(idle)
		<-stopped // so that no new work starts
		resume()
	}()

	select {
	case <-idle:
	case <-time.After(stopGrace):
	}

	n.grpc.Stop()
	if n.sidecar != nil {
		n.sidecar.Close()
	}
	close(stopped)
}

// release ends the background tasks and closes everything that the start has opened.
func (n *Node) release() error {
	var errs []error
	n.stop()
	if n.http != nil {
		n.http.Close()
	}

	if n.network != nil {
		errs = append(errs, n.network.leave())
	} else if n.listener != nil {
		n.listener.Close()
	}

	n.wg.Wait()
	if n.engine != nil {
		errs = append(errs, n.engine.Close())
	}

	if n.network != nil {
		errs = append(errs, n.network.close())
	}

	errs = append(errs, n.id.Close())
	return errors.Join(errs...)
}
