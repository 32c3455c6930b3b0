// Package e2e tests the programs tarn and tarn-sync with real database servers. "make test-sync" sets these variables:
//
//	TARN_BIN        the program tarn, with tarn-sync beside it
//	TARN_PG_BIN   the directory of PostgreSQL's programs; default: the installed server
//	TARN_MYSQL      the directory of mysqld; without it, the tests of MySQL are skipped
//	TARN_SYNC_SEED  the first seed of the random tests
package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/schema"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type node struct {
	*testproc.Process
	addr string
}

// lake is a node without logins, or a cluster.
type lake struct {
	*client.Client
	t     testing.TB
	nodes []*node
	env   []string
}

func startLake(t testing.TB, nodes int) *lake {
	if os.Getenv("TARN_BIN") == "" {
		t.Skip("TARN_BIN is not set; run make test-sync")
	}
	l := &lake{t: t}
	var addrs []string
	var options []client.Option
	for i := range nodes {
		n := &node{Process: testproc.New(t)}
		n.addr = n.IP + ":7460"
		var join []string
		if i == 0 && nodes > 1 {
			l.run("cluster", "init", "--dir", filepath.Join(n.Dir, "lake"))
			l.env = append(l.env, "TARN_CERT="+filepath.Join(n.Dir, "lake", "admin.pem"))
			options = append(options, client.WithCertificate(must(os.ReadFile(filepath.Join(n.Dir, "lake", "admin.pem")))))
		} else if i > 0 {
			join = []string{"--join", addrs[0], "--token", l.run("cluster", "token")}
		}
		l.serve(n, join...)
		l.nodes = append(l.nodes, n)
		addrs = append(addrs, n.addr)
		l.env = append(l.env, "TARN_ADDR="+strings.Join(addrs, ","))
	}
	testproc.Until(t, func() error {
		if status, _ := l.try("status"); nodes > 1 && !strings.Contains(status, "1 node") {
			return fmt.Errorf("no node may fail yet: %s", status)
		}
		return nil
	})
	l.Client = must(client.Dial(t.Context(), strings.Join(addrs, ","), options...))
	t.Cleanup(func() { l.Close() })
	return l
}

// serve starts a node, or kills and starts it.
func (l *lake) serve(n *node, flags ...string) {
	name := "node-" + strings.NewReplacer(".", "-", ":", "-").Replace(n.addr)
	n.Start(l.command(append([]string{"server", "--dir", filepath.Join(n.Dir, "lake"), "--name", name, "--listen", n.addr, "--http", "none", "--sqld", "none"}, flags...)...))
	n.Await("tarn: ready")
}

func (l *lake) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(context.Background(), os.Getenv("TARN_BIN"), args...)
	cmd.Env = append(os.Environ(), l.env...)
	return cmd
}

// try returns the output of a tarn command, with its errors.
func (l *lake) try(args ...string) (string, error) {
	out, err := l.command(args...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// run returns the standard output of a tarn command that must succeed.
func (l *lake) run(args ...string) string {
	l.t.Helper()
	cmd := l.command(args...)
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		l.t.Fatalf("tarn %s: %v\n%s%s", args, err, out, &log)
	}
	return strings.TrimSpace(string(out))
}

// refuse wants a tarn command to fail, and to print some texts.
func (l *lake) refuse(args []string, want ...string) {
	l.t.Helper()
	out, err := l.try(args...)
	for _, text := range want {
		if err == nil || !strings.Contains(out, text) {
			l.t.Errorf("tarn %s: got %v; want a failure with %q:\n%s", args, err, text, out)
		}
	}
}

// query returns a result as in "1,a 2,NULL".
func (l *lake) query(statement string) (string, error) {
	result, err := l.SQL(l.t.Context(), statement)
	if err != nil {
		return "", err
	}
	var rows []string
	for batch, err := range result.Batches() {
		if err != nil {
			return "", err
		}
		for i := range int(batch.NumRows()) {
			var cells []string
			for _, column := range batch.Columns() {
				cell := "NULL"
				if column.IsValid(i) {
					cell = string(schema.TextOf(column)(nil, i))
				}
				cells = append(cells, cell)
			}
			rows = append(rows, strings.Join(cells, ","))
		}
	}
	return strings.Join(rows, " "), nil
}

// await waits until a query has a result.
func (l *lake) await(statement, want string) {
	l.t.Helper()
	testproc.Until(l.t, func() error {
		if got, err := l.query(statement); err != nil || got != want {
			return fmt.Errorf("%s: got %q, %v; want %q", statement, got, err, want)
		}
		return nil
	})
}
