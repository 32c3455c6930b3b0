package cli

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth/openid"
	"github.com/tarnlake/tarn/daemon/port/console"
	"github.com/tarnlake/tarn/internal/certfile"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/private"
)

func serverCommand(term *terminal) *cobra.Command {
	c := &cobra.Command{
		Use:   "server --dir DIR",
		Short: "Run a node",
		Long: `Run a node until Ctrl-C or SIGTERM. The first start creates DIR and a single-node
cluster. With --join, the node joins an existing cluster instead.

Other nodes can join after "tarn cluster init". Until then, the node has no TLS and
no logins: it listens on loopback only, and admits only you, root and --allow-users.

Each flag is also a configuration file key, such as memory_limit, and an environment
variable, such as TARN_MEMORY_LIMIT. Flags override the environment, which overrides
the file.`,
		Example: `  tarn server --dir ./lake
  tarn server --dir ./lake --postgres :5432 --flight-sql :7464
  tarn server --config /etc/tarn/tarn.toml --listen 0.0.0.0:7460
  tarn server --dir ./lake --listen 0.0.0.0:7460 --join rack1:7460 --token @join.token`,
		Args: args(cobra.NoArgs),
	}
	flags := c.Flags()
	flags.String("dir", "", "`DIR` data directory of the node, created at the first start")
	flags.StringArray("disk", nil, "`PATH[,tier=TIER]` storage directory on a disk; "+
		"TIER is hot, warm, cold or archive; may be repeated (default: DIR). In TARN_DISK, separate disks with colons")
	flags.String("name", "", "`NAME` node name (default: the host name)")
	flags.String("listen", rpc.DefaultAddr,
		"`HOST:PORT` listen address for clients and other nodes; port 0 picks a free port")
	flags.String(private.Flag, "", private.Usage)
	flags.String("join", "", "`HOST:PORT` address of any node in the cluster: to join it with --token, "+
		"or to find it after all addresses have changed")
	flags.String("token", "",
		"`TOKEN` join token from \"tarn cluster token create\", or @FILE to read it from a file (TARN_JOIN_TOKEN)")
	flags.String("advertise", "",
		"`HOST:PORT` address at which other nodes reach this node, if it differs from --listen")
	flags.String("gossip", "", "`HOST:PORT` address for gossip between nodes, UDP and TCP (default: port "+
		daemon.DefaultGossip+" on the --listen host)")
	flags.String("zone", "",
		"`ZONE` failure domain of the node, such as its rack; replicas are placed in different zones")
	flags.String("http", "127.0.0.1:7461",
		"`HOST:PORT` listen address for the console, health checks and metrics, or none")
	flags.String("http-cert", "",
		"`FILE` TLS certificate for --http, in PEM format; the console needs it beyond loopback")
	flags.String("http-key", "", "`FILE` private key of the --http-cert certificate")
	flags.String("http-hosts", "", "`NAME,…`: additional host names accepted in the Host header of HTTP requests")
	flags.String("profiles", "off",
		"`on|off`: serve pprof profiles to you and --allow-users, at /debug/pprof/ on the --http address")
	flags.String("memory-limit", "auto",
		"`SIZE` memory limit of the process, or auto: a quarter of the machine's memory, at least 512MiB; "+
			"its tarn-sqld processes share up to as much again")
	flags.String("trash-for", "24h", "`TIME` how long deleted files stay in the trash and can be restored")
	flags.String("send-timeout", "5m",
		"cancel a query whose client reads no rows, or an incomplete multi-table write, after `TIME`")
	flags.String("repair-rate", "auto",
		"`SIZE` repair bandwidth limit per second, or auto: based on disk speed, and unlimited for rows at risk")
	flags.String("merge", "on", "`on|off`: merge (compact) small segments in the background")
	flags.String("merge-target", "256MiB", "`SIZE` target size of merged and loaded segments")
	flags.String("watermarks", "85,90,93,95", "`PERCENT` four disk usage thresholds, "+
		"which stop new placement groups, merges, repairs and new rows; or none")
	flags.String("stall-after", "10s", "treat a disk as stalled, and avoid it, if it does not respond for `TIME`")
	flags.String("sqld", "", "`FILE` path of tarn-sqld, which runs the SQL that the built-in engine lacks; "+
		"or none (default: next to the tarn binary)")
	flags.String("sqld-spill", "10GiB",
		"`SIZE` limit for the temporary spill files of all tarn-sqld processes, in DIR or --encrypted-temp-dir")
	flags.String("read-cache", "10GiB",
		"`SIZE` size of the cache in DIR for frequently read data from slower tiers, or none")
	flags.String("result-cache", "auto",
		"`SIZE` memory for the results of repeated queries; 0 disables the cache, and auto is 1/32 of --memory-limit")
	flags.String("system-retention", "7d",
		"`TIME` how long system.query_log and system.metrics keep their rows, or none: write neither")
	flags.String("audit-retention", "365d", "`TIME` how long system.audit keeps its entries, or forever")
	flags.String("vault-roots", "", "`DIR,…` directories and s3:// addresses below which vaults are allowed "+
		"(default: anywhere on a single node; in a cluster /mnt, /media, /run/media, /srv, "+
		"the parent of DIR and any bucket)")
	flags.String("master-key", "", "`SOURCE,…` encrypt a new lake at rest, or unlock an encrypted lake; SOURCE is "+
		crypt.SourceSyntax+". Additional sources are used only for decryption")
	flags.String("backup-key", "",
		"`SOURCE,…` master keys of other encrypted lakes, to restore or follow their backups")
	flags.String("encrypted-temp-dir", "",
		"`DIR` directory on encrypted storage for the spill files of tarn-sqld and the uploads of the console")
	flags.Bool("safe-mode", false, "run no tasks, view refreshes, copy jobs, backfills, change feeds or webhooks")
	flags.String("log-level", "info", "`LEVEL` log level: debug, info, warn or error")
	flags.String("config", term.getenv("TARN_CONFIG"), "`FILE` TOML configuration file (TARN_CONFIG)")
	addKafkaFlags(c)
	addSQLFlags(c)
	addS3Flags(c)
	_ = c.MarkFlagDirname("dir")
	_ = c.MarkFlagFilename("config", "toml")
	c.RunE = func(c *cobra.Command, _ []string) error {
		cfg, err := serverConfig(c, term)
		if err != nil {
			return err
		}
		return serve(c.Context(), term, cfg)
	}
	return c
}

// privateFiles sets the umask so that other users cannot read new files, because a node's files contain rows and keys.
func privateFiles() { unix.Umask(0o077) }

// serve runs a node until ctx ends or the node fails.
func serve(ctx context.Context, term *terminal, cfg nodeConfig) error {
	privateFiles()
	certfile.IgnoreHangup()
	slog.SetDefault(cfg.Logger) // for contained panics
	daemon.LimitMemory(cfg.MemoryLimit)
	go daemon.ReleaseIdleMemory(ctx)
	defer addConsole(&cfg.Config)()

	node, err := daemon.Start(ctx, cfg.Config)
	if err != nil {
		return err
	}
	fmt.Fprintf(term.stdout, "tarn: ready at %s%s, lake in %s\n", node.Addr(), httpPart(node.HTTPAddr()), cfg.Dir)

	if addr := node.KafkaAddr(); addr != "" {
		fmt.Fprintf(term.stdout, "tarn: Kafka at %s\n", addr)
	}
	if url := node.RegistryURL(); url != "" && node.KafkaAddr() != "" {
		fmt.Fprintf(term.stdout, "tarn: schema registry at %s\n", url)
	}

	ctx, stop := context.WithCancel(ctx) // it ends with Ctrl-C or SIGTERM, or with the node
	defer stop()
	go cpu.LimitLatency(ctx)
	go func() {
		_ = node.Wait() // Close returns the same error
		stop()
	}()
	return cmp.Or(runFrontEnds(ctx, term, node, cfg), node.Close())
}

// runFrontEnds runs the protocol servers beside a node, until ctx ends or a server fails.
func runFrontEnds(ctx context.Context, term *terminal, node *daemon.Node, cfg nodeConfig) error {
	servers, running := errgroup.WithContext(ctx)
	if cfg.s3 != nil {
		cfg.s3.Logger = cfg.Logger
		cfg.s3.Users = cfg.Users
		servers.Go(func() error { return runGatewayOf(running, term, node, *cfg.s3) })
	}
	if len(cfg.sql.ports) > 0 {
		servers.Go(func() error { return runSQLPorts(running, term, node, cfg) })
	}

	<-running.Done()
	if err := servers.Wait(); ctx.Err() == nil { // otherwise a server may have been interrupted during its start
		return err
	}
	return nil
}

func httpPart(addr string) string {
	if addr == "" {
		return ""
	}
	return ", http " + addr
}

func addKafkaFlags(c *cobra.Command) {
	f := c.Flags()
	f.String("kafka", "none", "`HOST:PORT` listen address for Kafka clients, or none")
	f.String("kafka-advertise", "",
		"`HOST:PORT` address at which Kafka clients reach this node, if it differs from --kafka")
	f.String("kafka-cert", "", "`FILE` TLS certificate for --kafka, in PEM format; required beyond loopback")
	f.String("kafka-key", "", "`FILE` private key of the --kafka-cert certificate")
}

func kafkaSettings(get func(key string) string) (cfg daemon.KafkaConfig, err error) {
	cfg.Advertise = get("kafka_advertise")
	if get("kafka") != "none" {
		cfg.Listen = get("kafka")
		err = checkAddr("--kafka", cfg.Listen)
	} else if cfg.Advertise != "" {
		err = fault.Errorf(fault.InvalidArgument, "--kafka-advertise cannot be used with --kafka none").
			WithHint("use --kafka :9092")
	}
	if err == nil && cfg.Advertise != "" {
		err = checkAddr("--kafka-advertise", cfg.Advertise)
	}
	return cfg, err
}

// addConsole makes a node serve the console. Call the result after the node has stopped.
func addConsole(cfg *daemon.Config) (closeConsole func()) {
	var node *daemon.Node
	uploads, allowsRows := cfg.TempPath("uploads")
	c := console.New(console.Config{
		UploadDir: uploads, NoUploads: !allowsRows,
		Redeem: func(code string) (console.Login, error) {
			login, err := node.Redeem(code)
			return console.Login(login), err
		},
		Provider: console.Provider{
			Exists: func() bool { return node.HasProvider() },
			LoginURL: func(ctx context.Context, r console.Redirect) (string, error) {
				return node.LoginURL(ctx, openid.Redirect(r))
			},
			Exchange: func(ctx context.Context, r console.Redirect, code string) (console.Login, error) {
				login, err := node.Exchange(ctx, openid.Redirect(r), code)
				return console.Login(login), err
			},
		},
	})
	cfg.Console = func(n *daemon.Node) http.Handler {
		node = n
		c.RemoveUploads() // only now is the directory locked
		return c
	}
	return c.Close
}
