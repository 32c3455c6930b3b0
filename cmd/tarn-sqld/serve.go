package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"
	"text/tabwriter"

	"github.com/spf13/pflag"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/internal/memorylimit"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/flightsql"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres"
	"github.com/tarnlake/tarn/internal/certfile"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/tarnlake/tarn/internal/supervise"
)

const serveHelp = `Serve the tables of a cluster to psql, BI tools and other PostgreSQL clients.
With --flight, also serve Arrow Flight SQL clients, such as ADBC drivers.
On the machine of a node, "tarn server --postgres :5432" does the same.
All statements run on the nodes, so at least one node needs tarn-sqld too.

If the nodes use TLS, pass --ca. Each client must then connect with TLS, and use
an access token from "tarn token create NAME" as its password. Without --ca,
only you, root and --allow-users may connect.

Usage:
  tarn-sqld serve [flags]

Examples:
  tarn-sqld serve
  psql -h 127.0.0.1 -U ana lake
  tarn-sqld serve --listen 0.0.0.0:5432 --addr n1:7460,n2:7460 --ca ca.pem --tls-cert sql.crt --tls-key sql.key

Flags:
`

// serveFlags are the flags of "tarn-sqld serve". Each has an environment variable, because services are
// often configured with them.
type serveFlags struct {
	listen, addr, ca string
	flight           string
	cert, key        string
	userList         string
	users            private.Users
	sessions         int
	memory           string
	memoryBytes      int64
}

func (f *serveFlags) set() *pflag.FlagSet {
	flags := pflag.NewFlagSet("tarn-sqld serve", pflag.ContinueOnError)
	flags.SortFlags = false
	flags.StringVar(&f.listen, "listen", cmp.Or(os.Getenv("TARN_SQLD_LISTEN"), "127.0.0.1:5432"),
		"`HOST:PORT` address for PostgreSQL clients; port 0 is any free port (TARN_SQLD_LISTEN)")
	flags.StringVar(&f.flight, "flight", os.Getenv("TARN_SQLD_FLIGHT"),
		"`HOST:PORT` address for Arrow Flight SQL clients; disabled by default (TARN_SQLD_FLIGHT)")
	flags.StringVar(&f.addr, "addr", cmp.Or(os.Getenv("TARN_ADDR"), rpc.DefaultAddr),
		"`HOST:PORT` address of a node, or several addresses separated by commas: "+
			"the first reachable node is used (TARN_ADDR)")
	flags.StringVar(&f.ca, "ca", os.Getenv("TARN_CA"),
		"`FILE` CA certificate of the cluster: the output of \"tarn cluster ca\" (TARN_CA)")
	flags.StringVar(&f.cert, "tls-cert", os.Getenv("TARN_SQLD_TLS_CERT"),
		"`FILE` TLS certificate chain presented to clients (TARN_SQLD_TLS_CERT)")
	flags.StringVar(&f.key, "tls-key", os.Getenv("TARN_SQLD_TLS_KEY"),
		"`FILE` private key of the TLS certificate (TARN_SQLD_TLS_KEY)")
	flags.StringVar(&f.userList, private.Flag, os.Getenv("TARN_ALLOW_USERS"), private.Usage+" (TARN_ALLOW_USERS)")
	flags.IntVar(&f.sessions, "max-sessions", 100, "`N` maximum number of PostgreSQL sessions, which the users share")
	flags.StringVar(&f.memory, "memory-limit", "auto",
		"`SIZE` memory limit of the worker process, which restarts if its sessions exceed it; "+
			"auto is a quarter of the machine's memory, and the process gets at least 512MiB")
	flags.Usage = func() { fmt.Fprint(os.Stderr, serveHelp, usage(flags)) }
	return flags
}

// usage returns the flags and their descriptions in two columns, as in the help of tarn.
func usage(flags *pflag.FlagSet) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 3, ' ', 0)
	flags.VisitAll(func(f *pflag.Flag) {
		placeholder, text := pflag.UnquoteUsage(f)
		text = strings.TrimSpace(strings.TrimPrefix(text, placeholder))
		if f.DefValue != "" {
			text += " (default " + f.DefValue + ")"
		}
		fmt.Fprintf(w, "  --%s %s\t%s\n", f.Name, placeholder, text)
	})
	_ = w.Flush() // a Builder never fails
	return b.String()
}

// serveCommand runs "tarn-sqld serve", and returns the exit status.
func serveCommand(args []string) int {
	var f serveFlags
	flags := f.set()
	err := flags.Parse(args)
	if errors.Is(err, pflag.ErrHelp) {
		return 0
	}
	if err == nil && flags.NArg() > 0 {
		err = fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if err != nil {
		err = fault.Errorf(fault.InvalidArgument, "%w", err).WithHint("tarn-sqld serve --help")
	} else {
		err = f.serve()
	}

	if err != nil {
		fmt.Fprintln(os.Stderr, "tarn-sqld:", err)
	}
	if err != nil && supervise.IsWorker() {
		return supervise.NotStarted
	}
	return fault.ExitCode(err)
}

// serve serves clients until SIGINT or SIGTERM.
func (f *serveFlags) serve() error {
	cfg, err := f.config()
	if err != nil {
		return err
	}
	certfile.IgnoreHangup()
	if supervise.IsWorker() {
		return f.work(cfg)
	}
	return f.supervise(cfg.Logger)
}

// work serves clients in the worker process.
func (f *serveFlags) work(cfg postgres.Config) error {
	supervise.Sacrifice(os.Getpid())
	debug.SetMemoryLimit(f.memoryBytes / 2)
	debug.SetGCPercent(400) // because statements allocate much and retain little
	go cpu.LimitLatency(context.Background())
	s := postgres.New(cfg)
	defer s.Close()
	go guardMemory(f.memoryBytes, s.Abort)

	stopFlight, err := f.startFlight(cfg)
	if err != nil {
		return err
	}
	defer stopFlight()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if f.listen == "" {
		<-ctx.Done()
		return nil
	}

	l, err := f.listener(0)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { l.Close() })

	cfg.Logger.Info("ready for PostgreSQL clients", "addr", l.Addr().String(), "nodes", f.addr, "memory_limit",
		f.memoryBytes)
	return s.Serve(l)
}

// listener returns the worker's listener for ports()[i]. Without tokens it admits only local users, because the node
// sees only this process's user.
func (f *serveFlags) listener(i int) (net.Listener, error) {
	l, err := supervise.Listener(i)
	if err != nil || f.ca != "" {
		return l, err
	}
	return f.users.Guard(l), nil
}

// startFlight begins to serve the clients of Arrow Flight SQL, if there is an address for them.
func (f *serveFlags) startFlight(cfg postgres.Config) (stop func(), err error) {
	if f.flight == "" {
		return func() {}, nil
	}
	s, err := flightsql.New(flightsql.Config{
		Dial:    cfg.Dial,
		Tokens:  cfg.Tokens,
		TLS:     cfg.TLS,
		Memory:  cfg.Memory,
		Version: cfg.Version,
	})
	if err != nil {
		return nil, err
	}
	l, err := f.listener(len(f.ports()) - 1)
	if err != nil {
		return nil, err
	}
	go func() {
		if err := s.Serve(l); err != nil {
			cfg.Logger.Error("the Arrow Flight SQL server failed", "error", err)
		}
	}()
	cfg.Logger.Info("ready for Arrow Flight SQL clients", "addr", l.Addr().String())
	return s.Close, nil
}

// minMemory is the least memory that the sessions get, in bytes, however small their node is.
const minMemory = 512 << 20

// config validates the flags, and returns the server configuration.
func (f *serveFlags) config() (postgres.Config, error) {
	cfg := postgres.Config{
		MaxSessions: f.sessions,
		Logger:      slog.New(slog.NewTextHandler(os.Stderr, nil)),
		Version:     version,
		Tokens:      f.ca != "",
	}
	if err := f.checkAccess(); err != nil {
		return cfg, err
	}
	if err := f.checkMemory(); err != nil {
		return cfg, err
	}

	if _, err := f.authority(); err != nil {
		return cfg, err
	}

	var err error
	f.users, err = private.ParseUsers(f.userList)
	if err != nil {
		return cfg, err
	}

	cfg.Dial = f.dial
	cfg.Memory = budget.New(f.memoryBytes)
	cert, err := certfile.Load("--tls-cert", f.cert, f.key, cfg.Logger)
	cfg.TLS = cert.ServerConfig("postgresql")
	return cfg, err
}

// version is set by the build: -ldflags "-X main.version=v1.2.3".
var version = "dev"

// checkMemory parses and validates the --memory-limit flag.
func (f *serveFlags) checkMemory() error {
	size, err := memorylimit.Parse(f.memory)
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "--memory-limit: %w", err).
			WithHint("tarn-sqld serve --memory-limit 2GiB")
	}
	f.memoryBytes = max(size, minMemory)
	return nil
}

// checkAccess rejects configurations that allow remote access without a token, or that send tokens without TLS.
func (f *serveFlags) checkAccess() error {
	if f.ca != "" && f.cert == "" {
		return fault.Errorf(fault.InvalidArgument,
			"--ca needs --tls-cert and --tls-key, because clients send their tokens only over TLS").
			WithHint("use a certificate for this machine's host name, as for a web server")
	}

	if len(f.ports()) == 0 {
		return fault.Errorf(fault.InvalidArgument, "no listen address").
			WithHint("tarn-sqld serve --listen 127.0.0.1:5432")
	}
	for _, p := range f.ports() {
		addr, err := net.ResolveTCPAddr("tcp", p.addr)
		if err != nil {
			return fault.Errorf(fault.InvalidArgument, "%s: %w", p.flag, err).
				WithHint("tarn-sqld serve %s 127.0.0.1:5432", p.flag)
		}
		if f.ca == "" && !addr.IP.IsLoopback() {
			return fault.Errorf(fault.InvalidArgument,
				"%s %s: without --ca, anyone who can reach this address could read all tables", p.flag, p.addr).
				WithHint("listen on 127.0.0.1, or protect the cluster: tarn cluster init")
		}
	}
	return nil
}

// dial connects a user to a node. It reads the CA file each time, so a rotation of the authority needs no restart.
func (f *serveFlags) dial(ctx context.Context, token string) (*rpc.Client, error) {
	ca, err := f.authority()
	switch {
	case err != nil:
		return nil, err
	case ca == nil:
		return rpc.Dial(ctx, f.addr, rpc.WithSmallBuffers(), rpc.WithCallReuse())
	}
	return rpc.Dial(ctx, f.addr, rpc.WithSmallBuffers(), rpc.WithCallReuse(), rpc.WithToken(token, ca))
}

func (f *serveFlags) authority() ([]byte, error) {
	if f.ca == "" {
		return nil, nil
	}
	ca, err := os.ReadFile(f.ca)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "--ca: %w", err).WithHint("tarn cluster ca > ca.pem")
	}
	return ca, nil
}
