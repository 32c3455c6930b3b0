// Package e2e tests the programs tarn and tarn-sync with real database servers. "make test-sync" sets these variables:
//
//	TARN_BIN        the program tarn, with tarn-sync beside it
//	TARN_PG_BIN   the directory of PostgreSQL's programs; default: the installed server
//	TARN_MYSQL      the directory of mysqld; without it, the tests of MySQL are skipped
//	TARN_SYNC_SEED  the first seed of the random tests
//	TARN_SYNC_PATIENCE  how long a test waits for a condition; default 3m
package e2e

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/schema"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// patience only ends a test that has failed.
var patience = must(time.ParseDuration(cmp.Or(os.Getenv("TARN_SYNC_PATIENCE"), "3m")))

// until waits until check returns nil.
func until(t testing.TB, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timeout: %.3000v", err)
		}
	}
}

// process is a program that can be killed and started again. Its output is appended to one file.
type process struct {
	t     testing.TB
	dir   string
	cmd   *exec.Cmd
	ended chan struct{}
	begin int // of the current run's output
}

func newProcess(t testing.TB) *process {
	p := &process{t: t, dir: t.TempDir()}
	t.Cleanup(func() {
		p.kill()
		if log := p.log(); t.Failed() && p.cmd != nil {
			t.Logf("the output of %s ends with:\n%s", p.cmd.Args[:2], log[max(0, len(log)-1500):])
		}
	})
	return p
}

func (p *process) log() string {
	text, _ := os.ReadFile(filepath.Join(p.dir, "log")) // empty before the first start
	return string(text)
}

func (p *process) start(cmd *exec.Cmd) {
	p.kill()
	p.begin = len(p.log())
	log := must(os.OpenFile(filepath.Join(p.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	defer log.Close()
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(0, cmd.Start())
	ended := make(chan struct{})
	p.cmd, p.ended = cmd, ended
	go func() {
		_ = cmd.Wait() // the log has the reason
		close(ended)
	}()
}

func (p *process) isRunning() bool {
	select {
	case <-p.ended:
		return false
	default:
		return p.cmd != nil
	}
}

// await waits until the current run has printed a text.
func (p *process) await(text string) {
	p.t.Helper()
	until(p.t, func() error {
		isRunning := p.isRunning()
		if strings.Contains(p.log()[p.begin:], text) {
			return nil
		}
		if !isRunning {
			p.t.Fatalf("%s has ended without printing %q", p.cmd.Args[:2], text)
		}
		return fmt.Errorf("%s has not printed %q", p.cmd.Args[:2], text)
	})
}

func (p *process) kill() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill() // it may have ended
		<-p.ended
	}
}

// loopback returns an address whose ports are free, and survive a restart.
func loopback() string { return fmt.Sprintf("127.%d.%d.%d", 1+rand.N(250), rand.N(256), 1+rand.N(250)) }

type node struct {
	*process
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
		n := &node{newProcess(t), loopback() + ":7460"}
		var join []string
		if i == 0 && nodes > 1 {
			l.run("cluster", "init", "--dir", filepath.Join(n.dir, "lake"))
			l.env = append(l.env, "TARN_CERT="+filepath.Join(n.dir, "lake", "admin.pem"))
			options = append(options, client.WithCertificate(must(os.ReadFile(filepath.Join(n.dir, "lake", "admin.pem")))))
		} else if i > 0 {
			join = []string{"--join", addrs[0], "--token", l.run("cluster", "token")}
		}
		l.serve(n, join...)
		l.nodes = append(l.nodes, n)
		addrs = append(addrs, n.addr)
		l.env = append(l.env, "TARN_ADDR="+strings.Join(addrs, ","))
	}
	until(t, func() error {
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
	n.start(l.command(append([]string{"server", "--dir", filepath.Join(n.dir, "lake"), "--name", name, "--listen", n.addr, "--http", "none", "--sqld", "none"}, flags...)...))
	n.await("tarn: ready")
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
	until(l.t, func() error {
		if got, err := l.query(statement); err != nil || got != want {
			return fmt.Errorf("%s: got %q, %v; want %q", statement, got, err, want)
		}
		return nil
	})
}
