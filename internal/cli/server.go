package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/daemon"
	"golang.org/x/sys/unix"
)

func serverCommand(term *terminal) *cobra.Command {
	c := &cobra.Command{
		Use:   "server --dir DIR",
		Short: "Run a node",
		Long: `Run a node until Ctrl-C or SIGTERM. The first start creates DIR, and a new cluster
of one node. With --join, the node joins an existing cluster.

Other nodes can join after "tarn cluster init". Until then, the node has no TLS and
listens on loopback only.

Each flag is also a key of the configuration file, such as memory_limit, and an
environment variable, such as TARN_MEMORY_LIMIT. Flags take precedence over the
environment, and that over the file.`,
		Example: `  tarn server --dir ./lake
  tarn server --config /etc/tarn.toml --listen 0.0.0.0:7460
  tarn server --dir ./lake --listen 0.0.0.0:7460 --join rack1:7460 --token @join.token`,
		Args: args(cobra.NoArgs),
	}
	flags := c.Flags()
	flags.String("dir", "", "`DIR` directory of the node, created at the first start")
	flags.StringArray("disk", nil, "`PATH[,tier=TIER]` directory on a disk; TIER is hot, warm, cold or archive; may be repeated (default: DIR). TARN_DISK separates disks by colons")
	flags.String("name", "", "`NAME` node name (default: the host name)")
	flags.String("listen", client.DefaultAddr, "`HOST:PORT` address for clients and other nodes; port 0 is any free port")
	flags.String("join", "", "`HOST:PORT` address of a node of the cluster to join; needs --token")
	flags.String("token", "", "`TOKEN` join token of \"tarn cluster token\", or @FILE that contains it (TARN_JOIN_TOKEN)")
	flags.String("advertise", "", "`HOST:PORT` address of this node for others, if it is not that of --listen")
	flags.String("gossip", "", "`HOST:PORT` address for gossip between nodes, UDP and TCP (default: port "+daemon.DefaultGossip+" of the host of --listen)")
	flags.String("zone", "", "`ZONE` location of the node, such as its rack; copies of rows are kept in different zones")
	flags.String("http", "127.0.0.1:7461", "`HOST:PORT` for health checks and metrics, or none")
	flags.String("http-hosts", "", "`NAME,…`: host names that HTTP requests may have, besides the addresses and names of the node")
	flags.String("profiles", "off", "`on|off`: serve profiles of the process to this machine, at /debug/pprof/ of --http")
	flags.String("memory-limit", "auto", "`SIZE` limit of the memory of the process, or auto: a quarter of the machine's, at least 512MiB")
	flags.String("trash-for", "24h", "`TIME` how long deleted files can be restored")
	flags.String("send-timeout", "5m", "cancel a query if the client reads no rows for `TIME`")
	flags.String("repair-rate", "auto", "`SIZE` bytes per second for repairs, or auto: depends on the disks, without a limit for rows in danger")
	flags.String("merge", "on", "`on|off`: merge small segments into large ones in the background")
	flags.String("merge-target", "256MiB", "`SIZE` target size of merged segments")
	flags.String("watermarks", "85,90,93,95", "`PERCENT` fill levels at which a disk stops accepting new placement groups, merges, repairs and all writes; or none")
	flags.String("stall-after", "10s", "avoid a disk that does not respond for `TIME`")
	flags.String("sqld", "", "`FILE` program for the SQL that the node does not know itself, such as joins, or none (default: tarn-sqld beside this program)")
	flags.String("sqld-memory", "1GiB", "`SIZE` memory that statements in that program share; it ends itself if it ever has more than twice as much and 256MiB")
	flags.String("sqld-spill", "10GiB", "`SIZE` limit for its temporary files in DIR")
	flags.String("read-cache", "10GiB", "`SIZE` space in DIR for rows on slower disks that are read again and again, or none")
	flags.String("log-level", "info", "`LEVEL` debug, info, warn or error")
	flags.String("config", term.getenv("TARN_CONFIG"), "`FILE` configuration in TOML (TARN_CONFIG)")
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

// privateFiles closes all files that this process creates from now on to other users, also
// those that libraries create, because the files of a node contain rows and keys.
func privateFiles() { unix.Umask(0o077) }

// serve runs a node until ctx ends or the node fails.
func serve(ctx context.Context, term *terminal, cfg nodeConfig) error {
	privateFiles()
	node, err := daemon.Start(ctx, cfg.Config)
	if err != nil {
		return err
	}
	fmt.Fprintf(term.stdout, "tarn: ready at %s%s, lake in %s\n", node.Addr(), httpPart(node.HTTPAddr()), cfg.Dir)

	ctx, stop := context.WithCancel(ctx) // it ends with Ctrl-C or SIGTERM, or with the node
	defer stop()
	go func() {
		_ = node.Wait() // Close returns the same error
		stop()
	}()
	if cfg.s3 == nil {
		<-ctx.Done()
		return node.Close()
	}
	cfg.s3.Logger = cfg.Logger
	err = runGatewayOf(ctx, term, node, *cfg.s3)
	if ctx.Err() != nil { // perhaps during the start of the gateway
		err = nil
	}
	return cmp.Or(node.Close(), err)
}

func httpPart(addr string) string {
	if addr == "" {
		return ""
	}
	return ", http " + addr
}
