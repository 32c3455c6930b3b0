// Package kafka tests the program tarn with unmodified Kafka clients, and beside Apache Kafka. "make test-kafka" sets these variables:
//
//	TARN_BIN         the program
//	TARN_KAFKA_JARS  a directory with Kafka's jars, beside those of Flink and Spark; without it, the tests that need Java are skipped
//	TARN_PYTHON      a Python with confluent-kafka
package kafka

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/internal/netns"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// patience only ends a test that has failed.
const patience = 10 * time.Minute

func patient(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func until(t testing.TB, what string, done func() bool) {
	t.Helper()
	for ctx := patient(t); !done(); time.Sleep(100 * time.Millisecond) {
		if ctx.Err() != nil {
			t.Fatalf("timeout while waiting for %s", what)
		}
	}
}

// run returns the output of a command that must succeed.
func run(t testing.TB, cmd *exec.Cmd, input string) string {
	t.Helper()
	var log bytes.Buffer
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, log.Bytes()[max(0, log.Len()-3000):])
	}
	return strings.TrimSpace(string(out))
}

// node is a node of Tarn with a Kafka port.
type node struct {
	*testproc.Process
	admin string // certificate file; "": the node has no logins
	flags []string
	host  string // its network namespace; "": none
}

func tarn(t testing.TB, args ...string) *exec.Cmd {
	if os.Getenv("TARN_BIN") == "" {
		t.Skip("TARN_BIN is not set; run make test-kafka")
	}
	return exec.CommandContext(patient(t), os.Getenv("TARN_BIN"), args...)
}

func startNode(t testing.TB) *node {
	n := &node{Process: testproc.New(t)}
	n.serve()
	return n
}

// startCluster starts nodes with logins, and returns a writer's token.
func startCluster(t testing.TB, size int, flags ...string) (nodes []*node, token string) {
	return startClusterIn(t, nil, size, flags...)
}

// startClusterIn is startCluster in a network with namespaces, or on loopback if that is nil.
func startClusterIn(t testing.TB, network *netns.Network, size int, flags ...string) (nodes []*node, token string) {
	for i := range size {
		n := &node{Process: testproc.New(t), flags: flags}
		if network != nil {
			network.Plug(i)
			n.IP = network.Address(i)
			n.host = network.Host(i)
		}
		nodes = append(nodes, n)
		n.admin = filepath.Join(nodes[0].Dir, "lake", "admin.pem")
		if i == 0 {
			run(t, tarn(t, "cluster", "init", "--dir", filepath.Dir(n.admin)), "")
			n.serve()
		} else {
			n.serve("--join", nodes[0].IP+":7460", "--token", nodes[0].tarn("cluster", "token"))
		}
	}
	until(t, "the voters", func() bool { return size < 3 || strings.Contains(nodes[0].tarn("status"), "1 node") })
	return nodes, nodes[0].tarn("token", "create", "app", "--role", "writer")
}

func (n *node) serve(more ...string) {
	n.T.Helper()
	args := []string{"server", "--dir", filepath.Join(n.Dir, "lake"), "--name", "node-" + strings.ReplaceAll(n.IP, ".", "-"), "--listen", n.IP + ":7460", "--http", "none", "--sqld", "none", "--kafka", n.Broker()}
	cmd := tarn(n.T, append(append(args, n.flags...), more...)...)
	if n.host != "" {
		cmd = exec.Command(netns.Command(), append([]string{"netns", "exec", n.host}, cmd.Args...)...)
	}
	n.Start(cmd)
	n.Await("tarn: Kafka at")
}

func (n *node) tarn(args ...string) string {
	n.T.Helper()
	args = append(args, "--addr", n.IP+":7460")
	if n.admin != "" {
		args = append(args, "--cert", n.admin)
	}
	return run(n.T, tarn(n.T, args...), "")
}

// sql returns a result as CSV, without its header.
func (n *node) sql(query string) string {
	n.T.Helper()
	_, rows, _ := strings.Cut(n.tarn("query", query, "--output", "csv"), "\n")
	return rows
}

func connect(t testing.TB, broker string, options ...kgo.Opt) *kgo.Client {
	c := must(kgo.NewClient(append(options, kgo.SeedBrokers(broker), kgo.MetadataMinAge(100*time.Millisecond))...))
	t.Cleanup(c.Close)
	return c
}

func withToken(token string) kgo.Opt {
	return kgo.SASL(plain.Auth{User: "tarn", Pass: token}.AsMechanism())
}

// createTopic returns when the topic has leaders.
func createTopic(t testing.TB, c *kgo.Client, name string, partitions int32, configs map[string]*string) {
	t.Helper()
	admin := kadm.NewClient(c)
	must(admin.CreateTopic(patient(t), partitions, -1, configs, name))
	until(t, "the leaders", func() bool {
		ends, err := admin.ListEndOffsets(patient(t), name)
		return err == nil && ends.Error() == nil
	})
}

func want[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
