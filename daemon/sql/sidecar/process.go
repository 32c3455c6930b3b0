package sidecar

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/inherit"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/supervise"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

// process is the tarn-sqld child process of one user, with its connections.
type process struct {
	cfg    Config
	user   auth.Principal
	cmd    *exec.Cmd
	flight flight.Client
	output head
	cpu    *progress.Ledger
	cause  atomic.Pointer[error] // why the node has stopped the process; nil: it has not
	exited atomic.Bool           // the process accepts no more statements
	ended  chan struct{}         // closed after the exit, when the spill files are removed

	// Guarded by Sidecar.mu.
	statements int
	share      int64 // bytes of memory, for its latest statement
	lastUsed   time.Time
}

// run starts the process, reports the outcome to started, and returns when its calls have ended and its files are
// removed. It locks its thread, because Linux sends Pdeathsig when the parent thread exits.
func (p *process) run(started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread() // an exiting thread would also signal the other children that it has started
	dir := filepath.Join(p.cfg.SpillDir, rand.Text())
	calls, serves, err := p.start(dir)
	if err != nil {
		p.remove(dir)
		started <- err
		return
	}
	defer calls.Close()

	var served sync.WaitGroup
	defer served.Wait()
	for _, conn := range serves {
		defer conn.Close()
		served.Go(func() { p.cfg.Serve(inherit.Listener(conn)) })
	}

	pid := p.cmd.Process.Pid
	supervise.Sacrifice(pid)
	p.cfg.Logger.Info("tarn-sqld runs", "pid", pid, "user", p.user.Name, "landlock_abi", LandlockABI())
	p.flight = flight.NewClientFromConn(calls, nil)
	started <- nil

	err = p.cmd.Wait()
	p.exited.Store(true)
	p.remove(dir)
	level := slog.LevelInfo
	cause := p.cause.Load()
	if (cause == nil && err != nil) || (cause != nil && fault.IsCode(*cause, fault.LimitExceeded)) {
		level = slog.LevelWarn
	}
	p.cfg.Logger.Log(context.Background(), level, "tarn-sqld has ended", "pid", pid, "reason", p.reason())
	close(p.ended)
}

// maxNodeSockets limits the connections on which tarn-sqld calls the node. A large scan has a stream on each.
const maxNodeSockets = 4

// start starts tarn-sqld with one connection for calls to it, and several for its calls to the node.
func (p *process) start(spillDir string) (calls *grpc.ClientConn, serves []net.Conn, err error) {
	var ours []net.Conn
	defer func() {
		if err != nil {
			for _, conn := range ours {
				conn.Close()
			}
		}
	}()

	var theirs []*os.File
	for range 1 + min(cpu.Count(), maxNodeSockets) {
		conn, file, err := inherit.Pair()
		if err != nil {
			return nil, nil, err
		}
		defer file.Close()
		ours = append(ours, conn)
		theirs = append(theirs, file)
	}

	calls, err = dial(ours[0])
	if err != nil {
		return nil, nil, err
	}
	if err := p.exec(spillDir, theirs...); err != nil {
		return nil, nil, err
	}
	calls.Connect() // so that closing calls closes its connection
	return calls, ours[1:], nil
}

// exec starts the program with the given files, followed by its Landlock ruleset.
func (p *process) exec(spillDir string, files ...*os.File) error {
	if err := os.MkdirAll(spillDir, 0o700); err != nil {
		return err
	}

	p.cmd = exec.Command(p.cfg.Path, "--spill-dir", spillDir)
	if p.cfg.EncryptSpill {
		p.cmd.Args = append(p.cmd.Args, "--encrypt-spill")
	}
	p.cmd.Stderr = &p.output
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	p.cmd.ExtraFiles = files
	p.cmd.Env = []string{ // a minimal environment, without tokens or addresses
		"PATH=" + os.Getenv("PATH"),
		fmt.Sprintf("GOMAXPROCS=%d", cpu.Count()), // it may use as many processors as the node
		fmt.Sprintf("TARN_NODE_SOCKETS=%d", len(files)-1),
		// planning frees many small objects; saves 2 to 8 ms in TPC-H queries
		"GLIBC_TUNABLES=glibc.malloc.tcache_count=256:glibc.malloc.mxfast=0",
	}
	if failpoint.On(failpoint.SkipStatementCheck) {
		p.cmd.Env = append(p.cmd.Env, fmt.Sprintf("TARN_FAILPOINT=%d", failpoint.SkipStatementCheck))
	}

	if LandlockABI() > 0 {
		ruleset, err := newRuleset(spillDir)
		if err != nil {
			return err
		}
		defer ruleset.Close()
		p.cmd.Env = append(p.cmd.Env, fmt.Sprintf("TARN_LANDLOCK_FD=%d", 3+len(files)))
		p.cmd.ExtraFiles = append(files, ruleset)
	}
	if err := p.cmd.Start(); err != nil {
		return err
	}
	p.cpu = newLedger(p.cmd.Process.Pid)
	return nil
}

func (p *process) remove(spillDir string) {
	if err := os.RemoveAll(spillDir); err != nil {
		p.cfg.Logger.Warn("removing temporary files of tarn-sqld", "error", err)
	}
}

// kill ends tarn-sqld, which has no state to save.
func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may have ended
}

// reason returns why the process exited: the node's cause, or else its first line of output, which precedes any stack
// trace, or else its exit status.
func (p *process) reason() string {
	if cause := p.cause.Load(); cause != nil {
		return fault.FromError(*cause).Message
	}
	return cmp.Or(p.output.first(), p.cmd.ProcessState.String())
}

// encodeRequest adds the format version to a statement, because tarn-sqld may be of another release than the node.
func encodeRequest(statement transport.Forwarded) ([]byte, error) {
	return json.Marshal(struct {
		compat.Mark
		transport.Forwarded
	}{compat.SQLDRequest.Mark(), statement})
}

// query runs a statement, and sends the rows to out.
func (p *process) query(ctx context.Context, statement transport.Forwarded, out func(*flight.FlightData) error) error {
	request, err := encodeRequest(statement)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	rows, err := p.flight.DoGet(ctx, &flight.Ticket{Ticket: request})
	if err != nil {
		return p.explain(err)
	}

	for {
		data, err := rows.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return p.explain(err)
		}
		if err := out(data); err != nil {
			return err
		}
	}
}

func (p *process) schema(ctx context.Context, statement transport.Forwarded) ([]byte, error) {
	request, err := encodeRequest(statement)
	if err != nil {
		return nil, err
	}
	found, err := p.flight.GetSchema(ctx, &flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: request})
	if err != nil {
		return nil, p.explain(err)
	}
	return found.GetSchema(), nil
}

// explain replaces a connection error with the reason why tarn-sqld exited. The code of a crash is not
// fault.Unavailable, because clients would retry the statement on the next node.
func (p *process) explain(err error) error {
	if !p.exited.Load() && (status.Code(err) != codes.Unavailable || fault.FromError(err).Unwrap() == nil) {
		return err
	}
	p.kill()
	<-p.ended

	if cause := p.cause.Load(); cause != nil {
		return *cause
	}
	if strings.Contains(p.reason(), "duckdb::OutOfMemoryException") { // thrown where DuckDB does not catch it
		return fault.Errorf(fault.LimitExceeded, "tarn-sqld ended because a statement needs too much memory").
			WithState(fault.OutOfMemory).
			WithHint("select fewer rows or columns, or raise --memory-limit of the node, up to half of the machine")
	}
	return fault.Errorf(fault.Internal, "tarn-sqld ended unexpectedly while running this statement (%s)", p.reason()).
		WithHint(
			"run the statement again; if the process was killed, dmesg shows whether the machine ran out of memory",
		)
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
		// With fixed windows, gRPC sends no ping after each message to measure the connection.
		grpc.WithInitialWindowSize(windowBytes), grpc.WithInitialConnWindowSize(transport.ReadAhead),
		grpc.WithIdleTimeout(0), // there is no second connection
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.DefaultConfig,
			MinConnectTimeout: inherit.HandshakeTimeout,
		}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage), grpc.ForceCodecV2(transport.Codec())),
	)
}

// windowBytes is how much of a result tarn-sqld may send before the node reads it.
const windowBytes = 1 << 20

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
