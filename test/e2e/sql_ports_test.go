package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/jackc/pgx/v5"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// announced returns the address in the node's next line of output, which must be for the given protocol.
func (n *node) announced(protocol string) string {
	n.t.Helper()
	addr, ok := strings.CutPrefix(<-n.lines, "tarn: "+protocol+" at ")
	if !ok {
		n.t.Fatalf("no address for %s, but %q:\n%s", protocol, addr, n.log)
	}
	return addr
}

// TestSQLPortsOfASingleNode: one command serves both protocols, on loopback only. Each connection has its own time zone.
func TestSQLPortsOfASingleNode(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--postgres", ":0", "--flight-sql", ":0")
	postgres := n.announced("PostgreSQL")
	flight := n.announced("Flight SQL")
	if !strings.HasPrefix(postgres, "127.0.0.1:") || !strings.HasPrefix(flight, "127.0.0.1:") {
		t.Fatalf("a node without logins listens on %s and %s", postgres, flight)
	}

	pg, err := pgx.Connect(t.Context(), "postgres://ana@"+postgres+"/lake")
	if err == nil {
		_, err = pg.Exec(t.Context(), "CREATE TABLE t AS SELECT TIMESTAMPTZ '2023-12-31 23:30:00Z' AS b")
	}
	if err != nil {
		t.Fatal(err)
	}

	berlin := dialFlightSQL(t, flight, insecure.NewCredentials())
	other := dialFlightSQL(t, flight, insecure.NewCredentials())
	if _, err := berlin.ExecuteUpdate(t.Context(), "SET TimeZone = 'Europe/Berlin'"); err != nil {
		t.Fatal(err)
	}
	berlin.want("2024\n", berlin.info(berlin.Execute(t.Context(), "SELECT year(b) FROM t")))
	other.want("2023\n", other.info(other.Execute(t.Context(), "SELECT year(b) FROM t")))

	n.stop()
	if conn, err := net.Dial("tcp", postgres); err == nil {
		conn.Close()
		t.Error("the PostgreSQL port outlives the node")
	}
}

// TestSQLPortsOfACluster: the cluster's authority certifies the host name, and clients need a token.
func TestSQLPortsOfACluster(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "lake")
	admin := filepath.Join(dir, "admin.pem")
	(&node{t: t}).tarn("cluster", "init", "--dir", dir)
	program, err := sqldPath()
	if err != nil {
		t.Fatal(err)
	}
	n := startNode(t, dir, "--sqld", program, "--gossip", "127.0.0.1:0", "--postgres", "127.0.0.1:0", "--flight-sql", "127.0.0.1:0")
	_, port, _ := net.SplitHostPort(n.announced("PostgreSQL"))
	token := strings.TrimSpace(n.tarn("token", "create", "ana", "--role", "writer", "--cert", admin))
	ca := n.tarn("cluster", "ca", "--cert", admin)
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(caFile, []byte(ca), 0o600); err != nil {
		t.Fatal(err)
	}

	for password, accepted := range map[string]bool{token: true, "wrong": false} {
		pg, err := pgx.Connect(t.Context(), fmt.Sprintf("host=localhost port=%s user=ana password=%s sslmode=verify-full sslrootcert=%s", port, password, caFile))
		if err == nil {
			_, err = pg.Exec(t.Context(), "CREATE TABLE t AS SELECT 7 AS a")
			pg.Close(t.Context())
		}
		if (err == nil) != accepted {
			t.Fatalf("password %s: %v", password, err)
		}
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	f := dialFlightSQL(t, n.announced("Flight SQL"), credentials.NewTLS(&tls.Config{RootCAs: roots}))
	if _, err := f.ExecuteUpdate(t.Context(), "DELETE FROM t"); err == nil {
		t.Error("Flight SQL works without a token")
	}
	if rows, err := f.ExecuteUpdate(metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+token), "DELETE FROM t"); rows != 1 {
		t.Errorf("DELETE: %d rows, %v; want 1", rows, err)
	}
}

func dialFlightSQL(t *testing.T, addr string, security credentials.TransportCredentials) flightClient {
	t.Helper()
	c, err := flightsql.NewClient(addr, nil, nil, grpc.WithTransportCredentials(security))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return flightClient{t, c}
}
