package sidecar

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/inherit"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// process is a started tarn-sqld child process with its connections.
type process struct {
	cfg    Config
	cmd    *exec.Cmd
	conn   *grpc.ClientConn
	flight flight.Client
	serves net.Conn       // for the calls of the process
	served sync.WaitGroup // these calls
	output head
	asked  atomic.Bool // stop was requested
	ended  chan struct{}
	err    error // exit error, valid after ended
}

// start starts tarn-sqld with two connections: one for calls to it, and one for its calls to the node.
func start(cfg Config) (*process, error) {
	if err := os.RemoveAll(cfg.SpillDir); err != nil {
		return nil, err
	}

	calls, served, err := inherit.Pair()
	if err != nil {
		return nil, err
	}
	defer served.Close()

	serves, called, err := inherit.Pair()
	if err != nil {
		calls.Close()
		return nil, err
	}
	defer called.Close()

	p := &process{cfg: cfg, serves: serves, ended: make(chan struct{})}
	p.cmd = exec.Command(cfg.Path, "--memory-limit", fmt.Sprint(cfg.MemoryBytes), "--spill-dir", cfg.SpillDir, "--spill-limit", fmt.Sprint(cfg.SpillBytes))
	p.cmd.Env = []string{ // a minimal environment, without tokens or addresses
		"PATH=" + os.Getenv("PATH"),
		fmt.Sprintf("GOMAXPROCS=%d", runtime.GOMAXPROCS(0)), // it may use as many processors as the node
	}
	p.cmd.ExtraFiles = []*os.File{served, called}
	p.cmd.Stderr = &p.output
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := p.run(); err != nil {
		calls.Close()
		serves.Close()
		return nil, err
	}

	p.served.Go(func() { cfg.Serve(inherit.Listener(serves)) })
	p.conn, err = dial(calls)
	if err != nil {
		p.stop()
		return nil, err
	}

	p.flight = flight.NewClientFromConn(p.conn, nil)
	cfg.Logger.Info("tarn-sqld runs", "pid", p.cmd.Process.Pid, "memory", cfg.MemoryBytes)
	return p, nil
}

// run starts the process and waits for it on a locked thread, because Linux sends Pdeathsig when the parent thread exits.
func (p *process) run() error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		err := p.cmd.Start()
		started <- err
		if err != nil {
			return
		}
		p.err = p.cmd.Wait()
		p.clean()
	}()
	return <-started
}

// clean removes the temporary files of the process.
func (p *process) clean() {
	p.serves.Close()
	if err := os.RemoveAll(p.cfg.SpillDir); err != nil {
		p.cfg.Logger.Warn("removing temporary files of tarn-sqld", "error", err)
	}
	p.cfg.Logger.Log(context.Background(), p.level(), "tarn-sqld has ended", "reason", p.reason())
	close(p.ended)
}

func (p *process) level() slog.Level {
	if p.err == nil || p.asked.Load() {
		return slog.LevelInfo
	}
	return slog.LevelWarn
}

// reason returns why the process exited: its first line of output, which precedes any stack trace, or else its exit status.
func (p *process) reason() string {
	if text := p.output.first(); text != "" {
		return text
	}
	return fmt.Sprint(p.cmd.ProcessState)
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// stop kills tarn-sqld, which has no state to save, and waits for its calls to end.
func (p *process) stop() {
	p.asked.Store(true)
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.ended
	p.served.Wait()
	if p.conn != nil {
		p.conn.Close()
	}
}

// dial returns a client for the process at the other end of conn.
func dial(conn net.Conn) (*grpc.ClientConn, error) {
	var taken atomic.Bool
	take := func(context.Context, string) (net.Conn, error) {
		if taken.Swap(true) {
			return nil, net.ErrClosed
		}
		return conn, nil
	}
	return grpc.NewClient("passthrough:///tarn-sqld",
		grpc.WithContextDialer(take),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithIdleTimeout(0), // there is no second connection
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage), grpc.ForceCodecV2(wire.Codec())),
	)
}

// maxMessage is the maximum message size from tarn-sqld, as in package client. Only a single large row can reach it.
const maxMessage = 256 << 20

// head buffers the first 1 KiB of tarn-sqld's stderr, so that a crash can be explained.
type head struct {
	mu   sync.Mutex
	text []byte
}

// Write implements io.Writer.
func (h *head) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	room := 1024 - len(h.text)
	h.text = append(h.text, p[:min(len(p), room)]...)
	return len(p), nil
}

// first returns the first line of the buffered stderr.
func (h *head) first() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	line, _, _ := bytes.Cut(bytes.TrimSpace(h.text), []byte("\n"))
	return string(line)
}
