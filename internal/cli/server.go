package cli

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"golang.org/x/sys/unix"
)

func (a *app) serverCommand() *cobra.Command {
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
	flags.String("config", a.getenv("TARN_CONFIG"), "`FILE` configuration in TOML (TARN_CONFIG)")
	addS3Flags(c)
	_ = c.MarkFlagDirname("dir")
	_ = c.MarkFlagFilename("config", "toml")
	c.RunE = func(c *cobra.Command, _ []string) error {
		cfg, err := a.serverConfig(c)
		if err != nil {
			return err
		}
		return a.serve(c.Context(), cfg)
	}
	return c
}

// nodeConfig is a node with its gateway; nil: none.
type nodeConfig struct {
	daemon.Config
	s3 *gatewayConfig
}

// serverConfig combines flags, environment and configuration file.
func (a *app) serverConfig(c *cobra.Command) (cfg nodeConfig, err error) {
	file := &serverFile{}
	if path, _ := c.Flags().GetString("config"); path != "" {
		file, err = a.readConfig(c.Context(), path)
		if err != nil {
			return cfg, err
		}
	}
	get := func(key string) string { return a.setting(c, file, key) }
	cfg.Dir = get("dir")
	if cfg.Dir == "" {
		return cfg, fault.Errorf(fault.InvalidArgument, "--dir is missing").WithHint("tarn server --dir DIR")
	}
	cfg.Disks, err = a.diskSettings(c, file)
	if err != nil {
		return cfg, err
	}
	cfg.Name = get("name")
	cfg.Listen = get("listen")
	cfg.HTTP = get("http")
	cfg.Version = buildVersion()
	err = checkAddr("--listen", cfg.Listen)
	if err != nil {
		return cfg, err
	}
	if cfg.HTTP == "none" {
		cfg.HTTP = ""
	} else {
		err = checkAddr("--http", cfg.HTTP)
		if err != nil {
			return cfg, err
		}
	}
	cfg.HTTPHosts = sql.SplitList(get("http_hosts"))
	cfg.Profiles, err = isOn("profiles", get("profiles"))
	if err != nil {
		return cfg, err
	}
	cfg.Gossip = get("gossip")
	cfg.Advertise = get("advertise")
	cfg.Zone = get("zone")
	cfg.Join, err = a.joinSettings(c, get("join"))
	if err != nil {
		return cfg, err
	}
	cfg.MemoryLimit, err = memoryLimit(get("memory_limit"))
	if err != nil {
		return cfg, about("memory_limit", err)
	}
	cfg.TrashFor, err = parseSpan(get("trash_for"))
	if err != nil {
		return cfg, about("trash_for", err)
	}
	cfg.SendTimeout, err = parseSpan(get("send_timeout"))
	if err != nil {
		return cfg, about("send_timeout", err)
	}
	cfg.RepairRate, err = repairRate(get("repair_rate"))
	if err != nil {
		return cfg, about("repair_rate", err)
	}
	merge, err := isOn("merge", get("merge"))
	if err != nil {
		return cfg, err
	}
	cfg.NoMerge = !merge
	cfg.MergeTarget, err = mergeTarget(get("merge_target"))
	if err != nil {
		return cfg, about("merge_target", err)
	}
	cfg.StallAfter, err = parseSpan(get("stall_after"))
	if err != nil {
		return cfg, about("stall_after", err)
	}
	cfg.Watermarks, cfg.LogReserve, err = daemon.ParseWatermarks(get("watermarks"))
	if err != nil {
		return cfg, about("watermarks", err)
	}
	cfg.SQLD = sqldPath(get("sqld"))
	cfg.SQLDMemory, err = memoryLimit(get("sqld_memory"))
	if err != nil {
		return cfg, about("sqld_memory", err)
	}
	cfg.SQLDSpill, err = parseBytes(get("sqld_spill"))
	if err != nil {
		return cfg, about("sqld_spill", err)
	}
	if size := get("read_cache"); size != "none" {
		cfg.ReadCache, err = parseBytes(size)
		if err == nil && cfg.ReadCache < minReadCache {
			err = fault.Errorf(fault.InvalidArgument, "%s is too little for a cache", size)
		}
		if err != nil {
			err = fault.FromError(err).WithHint("read_cache = 10GiB, or none")
			return cfg, about("read_cache", err)
		}
	}
	cfg.s3, err = s3Settings(get)
	if err != nil {
		return cfg, err
	}
	cfg.Logger, err = a.logger(get("log_level"))
	return cfg, err
}

// minReadCache is enough for some blocks.
const minReadCache = 16 << 20

// sqldPath returns the path of tarn-sqld, which need not exist yet, or "" for none.
func sqldPath(given string) string {
	if given == "none" {
		return ""
	}
	if given != "" {
		return given
	}
	self, err := os.Executable()
	if err != nil {
		return ""
	}
	return filepath.Join(filepath.Dir(self), "tarn-sqld")
}

// joinSettings returns address and token for joining a cluster. Both may stay in the
// configuration, because a node that has joined ignores them.
func (a *app) joinSettings(c *cobra.Command, address string) (daemon.Join, error) {
	given, _ := c.Flags().GetString("token")
	if given == "" {
		given = a.getenv("TARN_JOIN_TOKEN")
	}
	if given == "" {
		return daemon.Join{Address: address}, nil
	}
	token, err := a.tokenText(c.Context(), given)
	return daemon.Join{Address: address, Token: token}, err
}

// repairRate returns 0 for auto.
func repairRate(text string) (int64, error) {
	if text == "auto" {
		return 0, nil
	}
	n, err := parseBytes(text)
	if err == nil && n <= 0 {
		err = fault.Errorf(fault.InvalidArgument, "%s is not a rate", text).WithHint("write auto, or 100MiB for 100 MiB per second")
	}
	return n, err
}

// Bounds of merged segments, in bytes. Small ones fill the catalog, because each is
// an entry there. Large ones make repairs slow, because a rebuild of one shard reads
// its whole stripe.
const minMergeTarget = 4 << 10
const maxMergeTarget = 4 << 30

func mergeTarget(text string) (int64, error) {
	n, err := parseBytes(text)
	if err == nil && (n < minMergeTarget || n > maxMergeTarget) {
		err = fault.Errorf(fault.InvalidArgument, "%s is out of range for merged segments", text).WithHint("use 4KiB to 4GiB; the default is 256MiB")
	}
	return n, err
}

func isOn(key, text string) (bool, error) {
	if text != "on" && text != "off" {
		return false, fault.Errorf(fault.InvalidArgument, "%s %q is neither on nor off", key, text)
	}
	return text == "on", nil
}

// diskSettings returns the disks of the flags, else of the environment, else
// of the file.
func (a *app) diskSettings(c *cobra.Command, file *serverFile) ([]nodedir.DiskConfig, error) {
	given, _ := c.Flags().GetStringArray("disk")
	if v := a.getenv("TARN_DISK"); len(given) == 0 && v != "" {
		given = filepath.SplitList(v)
	}
	if len(given) == 0 {
		given = file.Disk
	}
	return parseDisks(given)
}

func parseDisks(texts []string) (disks []nodedir.DiskConfig, err error) {
	for _, text := range texts {
		d, err := nodedir.ParseDisk(text)
		if err != nil {
			return nil, err
		}
		disks = append(disks, d)
	}
	return disks, nil
}

// setting returns the value of a key: that of its flag if it was given, else
// of the environment, else of the file, else the flag's default.
func (a *app) setting(c *cobra.Command, file *serverFile, key string) string {
	flag := c.Flags().Lookup(strings.ReplaceAll(key, "_", "-"))
	if flag.Changed {
		return flag.Value.String()
	}
	if v := a.getenv("TARN_" + strings.ToUpper(key)); v != "" {
		return v
	}
	if v := file.value(key); v != "" {
		return v
	}
	return flag.Value.String()
}

func (a *app) logger(level string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "log_level %q is not debug, info, warn or error", level)
	}
	return slog.New(slog.NewTextHandler(a.err, &slog.HandlerOptions{Level: l})), nil
}

// privateFiles closes all files that this process creates from now on to other users, also
// those that libraries create, because the files of a node contain rows and keys.
func privateFiles() { unix.Umask(0o077) }

// serve runs a node until ctx ends or the node fails.
func (a *app) serve(ctx context.Context, cfg nodeConfig) error {
	privateFiles()
	node, err := daemon.Start(ctx, cfg.Config)
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "tarn: ready at %s%s, lake in %s\n", node.Addr(), httpPart(node.HTTPAddr()), cfg.Dir)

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
	err = a.runGatewayOf(ctx, node, *cfg.s3)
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
