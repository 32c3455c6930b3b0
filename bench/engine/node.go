package engine

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/client"
)

var quiet = slog.New(slog.NewTextHandler(io.Discard, nil))

// Node is a running tarn server process with a connected client.
type Node struct {
	Addr   string
	Client *client.Client
	cmd    *exec.Cmd
	bin    string
	cert   string // file with the administrator's certificate; "": a single node
}

var readyLine = regexp.MustCompile(`ready at ([^ ,]+)`)

// HasFlag reports whether the server command of bin has a flag. make bench BASE=COMMIT also starts older binaries.
func HasFlag(bin, flag string) bool {
	help, _ := exec.Command(bin, "server", "--help").Output()
	return bytes.Contains(help, []byte(flag))
}

// StartNode starts bin as a node on a lake directory, with the given number of threads. Unless flags say otherwise, it has no
// result cache and does not merge.
func StartNode(ctx context.Context, bin, lake string, threads int, flags ...string) (*Node, error) {
	n := &Node{bin: bin}
	return n, n.start(ctx, lake, threads, flags)
}

func (n *Node) start(ctx context.Context, lake string, threads int, flags []string) error {
	n.cmd = exec.Command(n.bin, "server", "--dir", lake, "--listen", "127.0.0.1:0", "--http", "none", "--merge", "off", "--log-level", "warn")
	if HasFlag(n.bin, "--result-cache") {
		n.cmd.Args = append(n.cmd.Args, "--result-cache", "0")
	}
	n.cmd.Args = append(n.cmd.Args, flags...)
	n.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	n.cmd.Env = append(os.Environ(), "GOMAXPROCS="+strconv.Itoa(threads))
	n.cmd.Stderr = os.Stderr
	out, err := n.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := n.cmd.Start(); err != nil {
		return fmt.Errorf("%w (run make build first)", err)
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if m := readyLine.FindStringSubmatch(lines.Text()); m != nil {
			n.Addr = m[1]
			n.Client, err = n.dial(ctx)
			return err
		}
	}
	return fmt.Errorf("the node did not become ready: %v", n.cmd.Wait())
}

// Run runs a tarn command on the node, and returns its standard output.
func (n *Node) Run(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, n.bin, args...)
	cmd.Env = append(os.Environ(), "TARN_ADDR="+n.Addr, "TARN_CERT="+n.cert)
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, exit.Stderr)
	}
	return string(out), err
}

// Drain runs a query, and discards its rows.
func (n *Node) Drain(ctx context.Context, sql string) error {
	_, err := (&flight{n}).ask(ctx, sql)
	return err
}

// PID returns the node's process id.
func (n *Node) PID() int { return n.cmd.Process.Pid }

// CPU returns the CPU time, user and system, that the node has used since it began.
func (n *Node) CPU() (time.Duration, error) { return ProcessCPU(n.PID()) }

// Close stops the node.
func (n *Node) Close() error {
	n.Client.Close()
	if err := n.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return n.cmd.Wait()
}

// flight queries a node through the Go client.
type flight struct{ node *Node }

func openFlight(ctx context.Context, p Place) (*flight, error) {
	n, err := StartNode(ctx, p.TarnBin, p.Lake, p.Threads)
	return &flight{n}, err
}

func (f *flight) version() string { return "" }
func (f *flight) read() int64     { return 0 }
func (f *flight) close() error    { return f.node.Close() }

func (f *flight) ask(ctx context.Context, sql string) (result, error) {
	r, err := f.node.Client.SQL(ctx, sql)
	if err != nil {
		return nil, err
	}
	out := &batches{}
	for batch, err := range r.Batches() {
		if err != nil {
			return nil, err
		}
		out.add(batch)
	}
	return out, nil
}
