package cli

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/supervise"
)

// sqlPorts configures the PostgreSQL and Flight SQL ports of a node. A tarn-sqld process serves them, as a client of
// the node.
type sqlPorts struct {
	ports     []sqlPort
	cert, key string // "": a certificate from the cluster's authority, or no TLS outside a cluster
	users     string // the value of --allow-users
}

type sqlPort struct {
	protocol   string
	flag       string // of tarn server
	workerFlag string // of tarn-sqld serve
	addr       string
}

func addSQLFlags(c *cobra.Command) {
	f := c.Flags()
	f.String("postgres", "none", "`HOST:PORT` listen address for PostgreSQL clients, or none; "+
		"without HOST, loopback until \"tarn cluster init\", and then all interfaces")
	f.String("flight-sql", "none", "`HOST:PORT` listen address for Arrow Flight SQL clients, or none")
	f.String("sql-cert", "", "`FILE` TLS certificate for --postgres and --flight-sql, in PEM format (default: "+
		"issued by the cluster's certificate authority)")
	f.String("sql-key", "", "`FILE` private key of the --sql-cert certificate")
}

// sqlSettings returns the configuration of a node's SQL ports. program is the path of tarn-sqld.
func sqlSettings(get func(key string) string, program string) (sqlPorts, error) {
	s := sqlPorts{cert: get("sql_cert"), key: get("sql_key"), users: get("allow_users")}
	for _, p := range []sqlPort{
		{"PostgreSQL", "--postgres", "--listen", get("postgres")},
		{"Flight SQL", "--flight-sql", "--flight", get("flight_sql")},
	} {
		if p.addr == "none" {
			continue
		}
		if err := checkAddr(p.flag, p.addr); err != nil {
			return s, err
		}
		if program == "" {
			return s, fault.Errorf(fault.InvalidArgument, "%s cannot be used with --sqld none", p.flag).
				WithHint("omit one of the two flags")
		}
		if _, err := exec.LookPath(program); err != nil {
			return s, fault.Errorf(fault.InvalidArgument, "%s needs the program tarn-sqld: %w", p.flag, err).
				WithHint("make sql, or --sqld PATH")
		}
		s.ports = append(s.ports, p)
	}
	return s, nil
}

// runSQLPorts serves a node's SQL ports until ctx ends.
func runSQLPorts(ctx context.Context, term *terminal, node *daemon.Node, cfg nodeConfig) error {
	files, secured, err := node.ExportTLS()
	if err != nil {
		return err
	}

	worker := supervise.Worker{Path: cfg.SQLD, Env: []string{"PATH=" + os.Getenv("PATH")}, Stderr: term.stderr}
	worker.Args = []string{
		"serve", "--addr", node.Addr(), "--listen=", "--ca", files.Authorities, "--allow-users", cfg.sql.users,
		"--memory-limit", fmt.Sprint(cfg.SQLDMemory),
	}
	worker.Args = append(
		worker.Args, "--tls-cert", cmp.Or(cfg.sql.cert, files.Server), "--tls-key", cmp.Or(cfg.sql.key, files.Server),
	)
	for _, p := range cfg.sql.ports {
		socket, addr, err := p.listen(secured)
		if err != nil {
			return err
		}
		defer socket.Close()
		worker.Sockets = append(worker.Sockets, socket)
		worker.Args = append(worker.Args, p.workerFlag, addr.String())
		fmt.Fprintf(term.stdout, "tarn: %s at %s\n", p.protocol, addr)
	}
	return worker.Run(ctx, cfg.Logger)
}

// listen opens the port. A node without logins (secured is false) accepts only loopback addresses.
func (p sqlPort) listen(secured bool) (*os.File, *net.TCPAddr, error) {
	addr, err := net.ResolveTCPAddr("tcp", p.addr)
	switch {
	case err != nil:
		return nil, nil, fault.Errorf(fault.InvalidArgument, "%s: %w", p.flag, err)
	case !secured && addr.IP == nil:
		addr.IP = net.IPv4(127, 0, 0, 1)
	case !secured && !addr.IP.IsLoopback():
		return nil, nil, fault.Errorf(fault.InvalidArgument,
			"%s %s: a node without TLS has no logins, and listens on loopback only", p.flag, p.addr).
			WithHint("use %s :%d, or create certificates first: tarn cluster init --dir DIR", p.flag, addr.Port)
	}

	socket, addr, err := supervise.Listen(addr.String())
	if err != nil {
		return nil, nil, fault.Errorf(fault.Unavailable, "%s: %w", p.flag, err).
			WithHint("choose another port, or %s :0 for any free port", p.flag)
	}
	return socket, addr, nil
}
