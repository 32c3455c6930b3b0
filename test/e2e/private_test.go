package e2e

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// localUser connects with sockets that belong to a user id.
type localUser int

func (u localUser) dial(_ context.Context, network, addr string) (net.Conn, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = syscall.Setfsuid(int(u)) // of this thread only
	defer syscall.Setfsuid(0)
	return net.Dial(network, addr)
}

func (u localUser) flight(ctx context.Context, addr string) error {
	conn, err := u.dial(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	c, err := rpc.Dial(ctx, addr, rpc.WithConnection(conn))
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Tables(ctx)
	return err
}

func (u localUser) postgres(ctx context.Context, addr string) error {
	cfg, err := pgx.ParseConfig("postgres://root@" + addr + "/lake")
	if err != nil {
		return err
	}
	cfg.DialFunc = u.dial
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		return err
	}
	return conn.Close(ctx)
}

func (u localUser) flightSQL(ctx context.Context, addr string) error {
	dial := func(ctx context.Context, addr string) (net.Conn, error) { return u.dial(ctx, "tcp", addr) }
	c, err := flightsql.NewClient(
		addr, nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial),
	)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.GetTables(ctx, &flightsql.GetTablesOpts{})
	return err
}

func (u localUser) get(url string) error {
	c := http.Client{Transport: &http.Transport{DialContext: u.dial, DisableKeepAlives: true}}
	r, err := c.Get(url)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if r.StatusCode != http.StatusOK {
		return errors.New(string(body))
	}
	return err
}

// TestSingleNodeIsPrivate: each port admits the node's user and --allow-users, and names that flag to anyone else.
// Health and metrics are open.
func TestSingleNodeIsPrivate(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can act as another user")
	}
	t.Parallel()
	ctx := t.Context()
	n := startSQLNode(
		t, "--allow-users", "1002", "--profiles", "on", "--postgres", ":0", "--flight-sql", ":0", "--s3", ":0",
	)
	for u, admitted := range map[localUser]bool{0: true, 1002: true, 54321: false} {
		for port, err := range map[string]error{
			"Flight":     u.flight(ctx, n.Addr),
			"PostgreSQL": u.postgres(ctx, n.Announced("PostgreSQL")),
			"Flight SQL": u.flightSQL(ctx, n.Announced("Flight SQL")),
			"S3":         u.get(n.Announced("S3 and Iceberg") + "/lake?list-type=2"),
			"Iceberg":    u.get(n.Announced("S3 and Iceberg") + "/v1/namespaces"),
			"profiles":   u.get("http://" + n.HTTP + "/debug/pprof/"),
		} {
			if admitted != (err == nil) || (!admitted && !strings.Contains(err.Error(), "--allow-users 54321")) {
				t.Errorf("user %d, %s: %v", u, port, err)
			}
		}
		for _, path := range []string{"/healthz", "/metrics"} {
			if err := u.get("http://" + n.HTTP + path); err != nil {
				t.Errorf("user %d, %s: %v", u, path, err)
			}
		}
	}

	host, port := servePostgres(t, n) // a separate server has its own list
	err := localUser(1002).postgres(ctx, net.JoinHostPort(host, port))
	if err == nil || !strings.Contains(err.Error(), "--allow-users 1002") {
		t.Errorf("tarn-sqld serve: %v", err)
	}
}
