package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/jackc/pgx/v5"
	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// visitor is a user of all ports of a node with logins. It can be sent to another process as JSON.
type visitor struct {
	Node, HTTP, Postgres, FlightSQL, S3, Kafka string // addresses

	CA    []byte
	Token string
	Key   wire.AccessKey
}

// startAllPorts starts a node with logins that serves every protocol. The node's helpers act as its admin.
func startAllPorts(t *testing.T, flags ...string) (*testproc.Node, visitor) {
	t.Helper()
	const free = "127.0.0.1:0"
	ports := []string{"--sqld", testproc.SQLD, "--postgres", free, "--flight-sql", free, "--s3", free, "--kafka", free}
	n := testproc.StartSecured(t, append(ports, flags...)...)

	return n, visitor{
		Node:      n.Addr,
		HTTP:      n.HTTP,
		Postgres:  n.Announced("PostgreSQL"),
		FlightSQL: n.Announced("Flight SQL"),
		S3:        strings.TrimPrefix(n.Announced("S3 and Iceberg"), "http://"),
		Kafka:     n.Announced("Kafka"),
		CA:        []byte(n.Tarn("cluster", "ca")),
	}
}

// named returns the visitor with a new token.
func (v visitor) named(n *testproc.Node, name, role string) visitor {
	n.T.Helper()
	v.Token = strings.TrimSpace(n.Tarn("token", "create", name, "--role", role))
	var err error
	v.Key, err = rpc.Call(n.T.Context(), n.Dial(), wire.ActionAccessKey, wire.GetAccessKey{Token: name})
	if err != nil {
		n.T.Fatal(err)
	}
	return v
}

func (v visitor) tls(addr string) *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(v.CA)
	switch addr {
	case v.Node:
		return &tls.Config{RootCAs: roots, ServerName: pki.NodeName, NextProtos: []string{"h2"}}
	case v.FlightSQL:
		return &tls.Config{RootCAs: roots, ServerName: "localhost", NextProtos: []string{"h2"}}
	}
	return &tls.Config{RootCAs: roots, ServerName: "localhost"}
}

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (v visitor) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if v.Token == "" {
		return nil, nil
	}
	return map[string]string{"authorization": "Bearer " + v.Token}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (visitor) RequireTransportSecurity() bool { return true }

func (v visitor) client(ctx context.Context) (*rpc.Client, error) {
	return rpc.Dial(ctx, v.Node, rpc.WithToken(v.Token, v.CA))
}

// flight returns a client of the node's port or the Flight SQL port.
func (v visitor) flight(addr string) *flightsql.Client {
	c, err := flightsql.NewClient(addr, nil, nil, grpc.WithTransportCredentials(credentials.NewTLS(v.tls(addr))),
		grpc.WithPerRPCCredentials(v),
		grpc.WithInitialWindowSize(64<<10))
	if err != nil {
		panic(err) // only for invalid options
	}
	return c
}

func (v visitor) postgres(ctx context.Context) (*pgx.Conn, error) {
	return pgx.Connect(ctx, v.postgresURL())
}

func (v visitor) postgresURL() string {
	return fmt.Sprintf("postgres://u:%s@%s/lake?sslmode=require", v.Token, v.Postgres)
}

// request returns a signed request to the gateway.
func (v visitor) request(ctx context.Context, method, path string, body io.Reader) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+v.S3+path, body)
	if err != nil || v.Key.ID == "" {
		return r, err
	}
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	return signer.SignV4(*r, v.Key.ID, v.Key.Secret, "", "tarn"), nil
}

// newConnections is an HTTP client that logs in again for each request.
var newConnections = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

func (v visitor) get(ctx context.Context, path string) (string, error) {
	r, err := v.request(ctx, "GET", path, nil)
	if err != nil {
		return "", err
	}
	return bodyOf(newConnections.Do(r))
}

func bodyOf(res *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", res.Status, body)
	}
	return string(body), err
}

// firstFile returns the path of a table's first file in a listing of CSV files.
func (v visitor) firstFile(ctx context.Context, table string) (string, error) {
	listing, err := v.get(ctx, "/lake?list-type=2&prefix=.csv/"+table+"/")
	_, key, _ := strings.Cut(listing, "<Key>")
	key, _, found := strings.Cut(key, "</Key>")
	if err == nil && !found {
		err = fmt.Errorf("no file in %s", listing)
	}
	return "/lake/" + key, err
}

// probes returns a small request for each port, on a new connection. On the SQL ports it is query, whose result must be
// want.
func (v visitor) probes(query string, want int) map[string]func(context.Context) error {
	check := func(got string, err error) error {
		if err == nil && got != strconv.Itoa(want) {
			err = fmt.Errorf("got %q; want %d", got, want)
		}
		return err
	}
	return map[string]func(context.Context) error{
		"node":       func(ctx context.Context) error { return check(v.askNode(ctx, query)) },
		"PostgreSQL": func(ctx context.Context) error { return check(v.askPostgres(ctx, query)) },
		"Flight SQL": func(ctx context.Context) error { return check(v.askFlightSQL(ctx, query)) },
		"S3": func(ctx context.Context) error {
			_, err := v.firstFile(ctx, "base")
			return err
		},
		"HTTP": func(context.Context) error {
			_, err := bodyOf(newConnections.Get("http://" + v.HTTP + "/healthz"))
			return err
		},
	}
}

func (v visitor) askNode(ctx context.Context, query string) (value string, err error) {
	c, err := v.client(ctx)
	if err != nil {
		return "", err
	}
	defer c.Close()
	r, err := c.SQL(ctx, query)
	if err != nil {
		return "", err
	}
	for batch, err := range r.Batches() {
		if err != nil {
			return "", err
		}
		value = batch.Column(0).ValueStr(0)
	}
	return value, nil
}

func (v visitor) askPostgres(ctx context.Context, query string) (value string, err error) {
	c, err := v.postgres(ctx)
	if err != nil {
		return "", err
	}
	defer c.Close(ctx)
	err = c.QueryRow(ctx, query, pgx.QueryExecModeSimpleProtocol).Scan(&value)
	return value, err
}

func (v visitor) askFlightSQL(ctx context.Context, query string) (string, error) {
	c := v.flight(v.FlightSQL)
	defer c.Close()
	info, err := c.Execute(ctx, query)
	if err != nil {
		return "", err
	}
	rows, err := c.DoGet(ctx, info.Endpoint[0].Ticket)
	if err != nil {
		return "", err
	}
	defer rows.Release()
	if !rows.Next() {
		return "", errors.Join(errors.New("no rows"), rows.Err())
	}
	return rows.RecordBatch().Column(0).ValueStr(0), nil
}

// wantAnswers fails the test unless every port answers the visitor.
func (v visitor) wantAnswers(t *testing.T, query string, want int) {
	t.Helper()
	for port, probe := range v.probes(query, want) {
		if err := probe(t.Context()); err != nil {
			t.Errorf("%s: %v", port, err)
		}
	}
}

// wantNoRestart fails the test if a process of the node has ended or panicked.
func wantNoRestart(n *testproc.Node) {
	n.T.Helper()
	log := n.Log()
	if !n.IsRunning() {
		n.T.Fatalf("the node ended; its log:\n%s", tail(log))
	}
	for line := range strings.Lines(log) {
		if strings.Contains(line, "panic") || strings.Contains(line, "process exited") ||
			(strings.Contains(line, "WARN") && strings.Contains(line, "tarn-sqld has ended")) {
			n.T.Fatalf("a process has ended or panicked: %.3000s\nthe log of the node:\n%s", line, tail(log))
		}
	}
}

// connect opens a TCP connection until the test ends.
func connect(t *testing.T, addr string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}
