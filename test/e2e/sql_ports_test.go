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
	"github.com/tarnlake/tarn/test/kit/testproc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// TestSQLPortsOfASingleNode: one command serves both protocols, on loopback only. Each connection has its own time
// zone.
func TestSQLPortsOfASingleNode(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--postgres", ":0", "--flight-sql", ":0")
	postgres := n.Announced("PostgreSQL")
	flight := n.Announced("Flight SQL")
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

	n.Stop()
	if conn, err := net.Dial("tcp", postgres); err == nil {
		conn.Close()
		t.Error("the PostgreSQL port outlives the node")
	}
}

// TestSQLPortsOfACluster: the cluster's authority certifies the host name, and clients need a token.
func TestSQLPortsOfACluster(t *testing.T) {
	t.Parallel()
	n := testproc.StartSecured(t, "--sqld", testproc.SQLD, "--postgres", "127.0.0.1:0", "--flight-sql", "127.0.0.1:0")
	_, port, _ := net.SplitHostPort(n.Announced("PostgreSQL"))
	token := strings.TrimSpace(n.Tarn("token", "create", "ana", "--role", "writer"))
	ca := n.Tarn("cluster", "ca")
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(caFile, []byte(ca), 0o600); err != nil {
		t.Fatal(err)
	}

	for password, accepted := range map[string]bool{token: true, "wrong": false} {
		pg, err := pgx.Connect(t.Context(), fmt.Sprintf(
			"host=localhost port=%s user=ana password=%s sslmode=verify-full sslrootcert=%s", port, password, caFile,
		))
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
	f := dialFlightSQL(t, n.Announced("Flight SQL"), credentials.NewTLS(&tls.Config{RootCAs: roots}))
	if _, err := f.ExecuteUpdate(t.Context(), "DELETE FROM t"); err == nil {
		t.Error("Flight SQL works without a token")
	}
	rows, err := f.ExecuteUpdate(
		metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+token), "DELETE FROM t",
	)
	if rows != 1 {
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
