package e2e

import (
	"database/sql"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// inGoGuide returns the first group of each match in the guide, which must have count matches.
func inGoGuide(t *testing.T, pattern string, count int) (found []string) {
	t.Helper()
	guide := string(kit.Must(os.ReadFile(kit.Path("docs/guides/go.md"))))
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(guide, -1) {
		found = append(found, match[1])
	}
	if len(found) != count {
		t.Fatalf("the guide has %d matches of %s; want %d", len(found), pattern, count)
	}
	return found
}

func TestGoGuideDatabaseSQL(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--postgres", ":0")
	dialLibrary(t, n.Addr,
		inGoGuide(t, `"(CREATE TABLE orders .*DECIMAL.*)"`, 1)[0],
		"INSERT INTO orders (total) VALUES (10), (10.01), (19.99)",
	)

	url := inGoGuide(t, `sql\.Open\("pgx", "(.*)"\)`, 1)[0]
	db, err := sql.Open("pgx", strings.Replace(url, "127.0.0.1:5432", n.Announced("PostgreSQL"), 1))
	kit.NoError(t, err)
	defer db.Close()

	var count int
	query := inGoGuide(t, `db\.QueryRowContext\(ctx, "(.*)", 10\)`, 1)[0]
	kit.NoError(t, db.QueryRowContext(t.Context(), query, 10).Scan(&count))
	kit.WantEqual(t, "the count", count, 2)
}

// TestGoGuidePrograms builds the two programs of the guide as a new user would. The first appends to a cluster, and the
// second sums the table in four processes, while a node is killed.
func TestGoGuidePrograms(t *testing.T) {
	if os.Getenv("TARN_PLAIN_BUILD") == "" {
		t.Skip("a build without flags takes minutes: make integration SUITE=go-library")
	}
	sources := inGoGuide(t, "(?ms)^```go\n(package main\n.*?)^```$", 3)
	outputs := inGoGuide(t, `fmt\.Println\(.*\) // (.*\n)`, 3)
	appendOrders := buildPlainly(t, sources[0])
	mirrorStock := buildPlainly(t, sources[1])
	sumOrders := buildPlainly(t, sources[2])

	var trap killTrap
	var addrs []string
	c := testproc.NewCluster(t, func(n *testproc.Node) {
		addr := trap.relay(t, n)
		n.Flags = append(n.Flags, "--advertise", addr)
		addrs = append(addrs, addr)
	})
	c.Grow(3)
	env := []string{
		"TARN_ADDR=" + strings.Join(addrs, ","),
		"TARN_TOKEN=" + strings.TrimSpace(c.Tarn("token", "create", "orders", "--role", "admin")),
		"TARN_CA=" + c.Nodes[0].WriteFile("ca.pem", c.Tarn("cluster", "ca")),
	}

	kit.WantEqual(t, "the first program's output", outputOf(t, "", env, appendOrders), outputs[0])
	for range 2 {
		kit.WantEqual(t, "the second program's output", outputOf(t, "", env, mirrorStock), outputs[1])
	}
	appendNoise(t, c.Lake)
	trap.isArmed.Store(true)
	kit.WantEqual(t, "the third program's output", outputOf(t, "", env, sumOrders), outputs[2])
	kit.WantEqual(t, "running nodes", len(c.Running()), 2)
}

// appendNoise adds 8 MiB of random ids whose sum is 0. Consecutive ids are encoded in too few bytes for the trap.
func appendNoise(t *testing.T, lake *testproc.Lake) {
	c, err := client.Dial(t.Context(), lake.Addr, client.WithCertificate(kit.Must(os.ReadFile(lake.Cert))))
	kit.NoError(t, err)
	defer c.Close()

	type order struct{ ID, Total int64 }
	orders, err := client.NewAppender[order](t.Context(), c, "orders")
	kit.NoError(t, err)
	var sum int64 // it wraps around, as in the program
	for range 1<<20 - 1 {
		id := int64(rand.Uint64())
		sum += id
		kit.Must(0, orders.Append(order{id, 20}))
	}
	kit.NoError(t, orders.Append(order{-sum, 20}))
	kit.NoError(t, orders.Flush())
}

// buildPlainly builds a program in a module of its own, without the settings of the Makefile.
func buildPlainly(t *testing.T, source string) (program string) {
	t.Helper()
	dir := t.TempDir()
	kit.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(source), 0o600))
	env := append(os.Environ(), "GOFLAGS=", "GOEXPERIMENT=", "GOWORK=", "CGO_ENABLED=", "CGO_CFLAGS=")

	edit := inGoGuide(t, "`go (mod edit .*)=PATH`", 1)[0]
	outputOf(t, dir, env, "go", "mod", "init", "example.com/orders")
	outputOf(t, dir, env, "go", strings.Fields(edit+"="+kit.Path())...)
	outputOf(t, dir, env, "go", "mod", "tidy")
	outputOf(t, dir, env, "go", "build")
	return filepath.Join(dir, "orders")
}

func outputOf(t *testing.T, dir string, env []string, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	cmd.Env = env
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return string(output)
}

// killTrap relays the connections to nodes. Once it is armed, it kills the first node that has sent trapBytes on one
// connection, and withholds the rest. So a reader loses its node in the middle of a result, however fast the scan is.
type killTrap struct{ isArmed atomic.Bool }

// trapBytes is more than a block of noise, and less than the average for four readers of three nodes. The connections
// between the nodes are older than the trap, and do not count.
const trapBytes = 600 << 10

// relay returns an address that leads to a node.
func (k *killTrap) relay(t *testing.T, n *testproc.Node) string {
	listener, err := net.Listen("tcp", n.IP+":0")
	kit.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go k.serve(conn, n)
		}
	}()
	return listener.Addr().String()
}

// serve ignores errors, because they only mean that one side has closed the connection.
func (k *killTrap) serve(caller net.Conn, n *testproc.Node) {
	defer caller.Close()
	node, err := net.Dial("tcp", n.Addr)
	if err != nil {
		return
	}
	defer node.Close()
	go func() {
		defer node.Close()
		_, _ = io.Copy(node, caller)
	}()

	if k.isArmed.Load() {
		if _, err := io.CopyN(caller, node, trapBytes); err != nil {
			return
		}
		if k.isArmed.Swap(false) {
			n.Kill()
			return
		}
	}
	_, _ = io.Copy(caller, node)
}
