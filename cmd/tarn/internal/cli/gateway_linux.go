package cli

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/internal/memorylimit"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/port/gateway"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/certfile"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/private"
)

// gatewayConfig configures a gateway and its optional access log.
type gatewayConfig struct {
	gateway.Config
	accessLog string
}

const domainUsage = "`NAMES` host names of the gateway, with commas; BUCKET.NAME then addresses a bucket"

func gatewayCommand(conn *connection, term *terminal) *cobra.Command {
	var cfg gatewayConfig
	var memory, users, cert, key string
	c := &cobra.Command{
		Use:   "gateway",
		Short: "Serve buckets and tables over S3, and tables as an Iceberg catalog",
		Long: `Serve all buckets and tables on one port, until Ctrl-C or SIGTERM:

  s3://BUCKET/KEY              the objects of a bucket
  s3://lake/TABLE/…            the same files as in a mount
  s3://lake/TABLE@VERSION/…    the files of an earlier version
  http://HOST:PORT             an Iceberg REST catalog

Users authenticate with an access token or its S3 key: see "tarn token key". The
gateway itself needs a token or a certificate with the role write-gateway, or
with the role gateway if it should only read. With a token of a user, a reader
or a writer, it serves that token alone. Any number of gateways can run.
"tarn server --s3 HOST:PORT" runs a gateway inside a node.`,
		Example: `  tarn gateway
  tarn gateway --listen :9000 --tls-cert lake.pem --tls-key lake.key \
    --addr rack1:7460,rack2:7460 --token @gateway.token --ca ca.pem`,
		Args: args(cobra.NoArgs),
	}
	f := c.Flags()
	f.StringVar(&cfg.Listen, "listen", "127.0.0.1:9000", "`HOST:PORT` listen address; port 0 picks a free port")
	f.StringVar(&cert, "tls-cert", "", "`FILE` HTTPS certificate in PEM format; reloaded when the file changes")
	f.StringVar(&key, "tls-key", "", "`FILE` private key of the HTTPS certificate")
	f.BoolVar(&cfg.PlainHTTP, "plain-http", false, "allow unencrypted HTTP on non-loopback addresses")
	f.StringVar(&cfg.URL, "url", "", "`URL` public URL of the gateway, if it is behind a proxy")
	f.StringVar(&cfg.Domains, "domain", "", domainUsage)
	f.StringVar(&memory, "memory-limit", "1GiB", "`SIZE` memory limit for cached file contents and metadata")
	f.StringVar(&cfg.accessLog, "access-log", "", "`FILE` access log, with one JSON line per S3 or Iceberg request")
	f.StringVar(&users, private.Flag, term.getenv("TARN_ALLOW_USERS"), private.Usage+" (TARN_ALLOW_USERS)")
	c.RunE = func(c *cobra.Command, _ []string) (err error) {
		cfg.MemoryBytes, err = gatewayMemory("--memory-limit", memory)
		if err == nil {
			err = checkAddr("--listen", cfg.Listen)
		}
		if err == nil {
			cfg.Users, err = private.ParseUsers(users)
		}
		if err != nil {
			return err
		}
		cfg.Logger, _ = term.logger("info") // the level is valid
		cfg.Cert, err = certfile.Load("--tls-cert", cert, key, cfg.Logger)
		if err != nil {
			return err
		}
		certfile.IgnoreHangup()
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(cfg.MemoryBytes + programBytes))
		go cpu.LimitLatency(c.Context())
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			return runGateway(c.Context(), term, n, cfg)
		})
	}
	return conn.addFlags(c)
}

func gatewayMemory(setting, text string) (int64, error) {
	n, err := bytesize.Parse(text)
	if err == nil && n < memorylimit.Min {
		err = fault.Errorf(fault.InvalidArgument, "%s is too little memory for a gateway", text).
			WithHint("use 64MiB or more")
	}
	if err != nil {
		return 0, about(setting, err)
	}
	return n, nil
}

// addS3Flags adds the flags for a gateway that runs inside a node.
func addS3Flags(c *cobra.Command) {
	f := c.Flags()
	f.String("s3", "none", "`HOST:PORT` listen address for S3 and the Iceberg catalog, or none; see \"tarn gateway\"")
	f.String("s3-cert", "", "`FILE` HTTPS certificate for --s3, in PEM format; reloaded when the file changes")
	f.String("s3-key", "", "`FILE` private key of the HTTPS certificate")
	f.String("s3-plain-http", "off", "`on|off`: allow unencrypted HTTP if --s3 is not a loopback address")
	f.String("s3-url", "", "`URL` public URL of the S3 gateway, if it is behind a proxy")
	f.String("s3-domain", "", domainUsage)
	f.String("s3-memory", "256MiB", "`SIZE` memory limit of the S3 gateway, in addition to --memory-limit")
	f.String("s3-access-log", "", "`FILE` access log, with one JSON line per S3 or Iceberg request")
}

// s3Settings returns the configuration of a node's gateway, or nil if the gateway is disabled.
func s3Settings(get func(key string) string) (cfg *gatewayConfig, err error) {
	if get("s3") == "none" {
		return nil, nil
	}
	cfg = &gatewayConfig{
		gateway.Config{Listen: get("s3"), URL: get("s3_url"), Domains: get("s3_domain")},
		get("s3_access_log"),
	}
	err = checkAddr("--s3", cfg.Listen)
	if err == nil {
		cfg.PlainHTTP, err = isOn("s3_plain_http", get("s3_plain_http"))
	}
	if err == nil {
		cfg.MemoryBytes, err = gatewayMemory("s3_memory", get("s3_memory"))
	}
	return cfg, err
}

// runGatewayOf runs the gateway of a node until ctx ends.
func runGatewayOf(ctx context.Context, term *terminal, node *daemon.Node, cfg gatewayConfig) error {
	debug.SetMemoryLimit(debug.SetMemoryLimit(-1) + cfg.MemoryBytes)
	pipe, err := node.Connect()
	if err != nil {
		return err
	}
	defer pipe.Close()
	lake, err := rpc.Dial(ctx, rpc.DefaultAddr, rpc.WithConnection(pipe))
	if err != nil {
		return err
	}
	defer lake.Close()
	return runGateway(ctx, term, lake, cfg)
}

// runGateway runs a gateway until ctx ends.
func runGateway(ctx context.Context, term *terminal, lake *rpc.Client, cfg gatewayConfig) error {
	if cfg.accessLog != "" {
		log, err := private.OpenLog(cfg.accessLog)
		if err != nil {
			return fault.Errorf(fault.InvalidArgument, "access log: %w", err)
		}
		defer log.Close()
		cfg.AccessLog = log
	}

	g, err := gateway.Start(ctx, lake, cfg.Config)
	if err != nil {
		return err
	}
	defer g.Close()
	fmt.Fprintf(term.stdout, "tarn: S3 and Iceberg at %s\n", g.URL())
	select {
	case err := <-g.Failed():
		return err
	case <-ctx.Done():
		return nil
	}
}
