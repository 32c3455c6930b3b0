package sidecar

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/internal/inherit"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
)

// TestMain is also tarn-sqld for these tests: the program with its flags.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "--spill-dir" {
		conn, err := inherit.Conn(3)
		if err != nil {
			panic(err)
		}
		s := grpc.NewServer()
		flight.RegisterFlightServiceServer(s, &echo{})
		_ = s.Serve(inherit.Listener(conn))
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// echo returns each statement as a row, except for those that test failures.
type echo struct{ flight.BaseFlightServer }

func (*echo) DoGet(t *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	var s transport.Forwarded
	if err := json.Unmarshal(t.Ticket, &s); err != nil {
		return err
	}
	switch s.SQL {
	case "crash":
		fmt.Fprintln(os.Stderr, "panic: on purpose\n\na stack trace")
		os.Exit(2)
	case "kill":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	case "spill":
		return os.WriteFile(filepath.Join(os.Args[2], "rows"), nil, 0o600)
	case "large":
		if s.MemoryBytes < 512<<20 {
			return fault.Errorf(fault.LimitExceeded, "out of memory")
		}
	case "hold":
		_ = stream.Send(&flight.FlightData{})
		fallthrough
	case "wait":
		<-stream.Context().Done()
		return stream.Context().Err()
	case "refuse":
		return fault.Errorf(fault.ColumnNotFound, "no such column").WithHint("look again")
	}
	return stream.Send(&flight.FlightData{DataBody: fmt.Appendf(nil, "%s in %d", s.SQL, os.Getpid())})
}

// revoked has the ids of revoked users, after the name of their test.
var revoked sync.Map

func newSidecar(t *testing.T) *Sidecar {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{
		Path:        path,
		SpillDir:    filepath.Join(t.TempDir(), "spill"),
		MemoryBytes: 1 << 30,
		Logger:      slog.New(slog.DiscardHandler),
		Recheck: func(p auth.Principal) error {
			if _, ok := revoked.Load(t.Name() + p.ID); ok {
				return fault.Errorf(fault.Unauthenticated, "revoked")
			}
			return nil
		},
		Serve: func(l net.Listener) { // as a server without calls
			conn, err := l.Accept()
			if err == nil {
				_, _ = io.Copy(io.Discard, conn)
			}
		},
	})
	t.Cleanup(s.Close)
	return s
}

func ask(ctx context.Context, s *Sidecar, statement string) (string, error) {
	return askAs(ctx, s, "1", statement)
}

// askAs runs a statement with a token id. All tokens have the same name.
func askAs(ctx context.Context, s *Sidecar, id, statement string) (answer string, err error) {
	err = s.Query(
		ctx,
		auth.Principal{Name: "ana", ID: id},
		transport.Forward(statement),
		func(m *flight.FlightData) error {
			answer += string(m.DataBody)
			return nil
		},
	)
	return answer, err
}

func TestAnswers(t *testing.T) {
	s := newSidecar(t)
	if !s.Installed() {
		t.Error("the program is there, but Installed is false")
	}
	first, err := ask(t.Context(), s, "one")
	if err != nil || !strings.HasPrefix(first, "one in ") {
		t.Fatalf("got %q, %v", first, err)
	}
	second, err := ask(t.Context(), s, "one")
	if err != nil || second != first {
		t.Errorf("got %q, %v; want the same process again, %q", second, err, first)
	}
	_, err = ask(t.Context(), s, "refuse")
	if !fault.IsCode(err, fault.ColumnNotFound) || fault.FromError(err).Hint != "look again" {
		t.Errorf("got %v; want the error of the process", err)
	}
}

// TestCrash: a statement that ends the process gets an error with the reason, and so do the others that
// run. The next one has a new process.
func TestCrash(t *testing.T) {
	s := newSidecar(t)
	before, err := ask(t.Context(), s, "x")
	if err != nil {
		t.Fatal(err)
	}
	var others sync.WaitGroup
	for range 3 {
		others.Go(func() {
			if _, err := ask(t.Context(), s, "wait"); err == nil {
				t.Error("a statement beside the crash ended without an error")
			}
		})
	}
	_, err = ask(t.Context(), s, "crash")
	if !fault.IsCode(err, fault.Internal) || !strings.Contains(err.Error(), "(panic: on purpose)") {
		t.Errorf("got %v; want an error with the reason", err)
	}
	after, err := ask(t.Context(), s, "x")
	if err != nil || after == before {
		t.Errorf("got %q, %v; want an answer of another process than %q", after, err, before)
	}
	_, err = ask(t.Context(), s, "kill")
	if !fault.IsCode(err, fault.Internal) || !strings.Contains(err.Error(), "(signal: killed)") {
		t.Errorf("got %v; want an error with the signal", err)
	}
	s.Close()
	others.Wait()
	if _, err := ask(t.Context(), s, "x"); !fault.IsCode(err, fault.Unavailable) {
		t.Errorf("after Close: got %v", err)
	}
}

// TestStatementDuringCleanup: removing large spill files takes seconds, and a statement in that interval needs a new
// process.
func TestStatementDuringCleanup(t *testing.T) {
	s := newSidecar(t)
	cleaning := make(chan struct{})
	checked := make(chan struct{})
	defer close(checked)
	pause := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "reason" { // the warning is the last step of the cleanup
			close(cleaning)
			<-checked
		}
		return a
	}
	s.cfg.Logger = slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{
		Level:       slog.LevelWarn,
		ReplaceAttr: pause,
	}))

	killed, err := s.acquire(auth.Principal{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	killed.kill()
	<-cleaning
	if next, err := s.acquire(auth.Principal{}, 0); err != nil || next == killed {
		t.Errorf("the statement did not get a new process: %v", err)
	}
}

func TestCanceled(t *testing.T) {
	s := newSidecar(t)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		_, err := ask(ctx, s, "wait")
		done <- err
	}()
	cancel()
	if err := <-done; !fault.IsCode(err, fault.Canceled) {
		t.Errorf("got %v; want a canceled call", err)
	}
	if _, err := ask(t.Context(), s, "x"); err != nil {
		t.Errorf("after a canceled call: %v", err)
	}
}

// hold starts a statement that runs until ctx ends. The channel gets its error.
func hold(ctx context.Context, s *Sidecar, id string) <-chan error {
	steps := make(chan error, 2)
	go func() {
		steps <- s.Query(ctx, auth.Principal{ID: id}, transport.Forward("hold"), func(*flight.FlightData) error {
			steps <- nil
			return nil
		})
	}()
	<-steps
	return steps
}

// TestUsers: each token has a process, which ends with the token and leaves no files. Other users do not notice that.
func TestUsers(t *testing.T) {
	s := newSidecar(t)
	t.Cleanup(revoked.Clear)
	first, _ := askAs(t.Context(), s, "1", "x")
	second, _ := askAs(t.Context(), s, "2", "x")
	if first == second {
		t.Fatalf("both users got %q", first)
	}

	if _, err := askAs(t.Context(), s, "1", "spill"); err != nil {
		t.Fatal(err)
	}
	running := hold(t.Context(), s, "1")
	revoked.Store(t.Name()+"1", true)
	if err := <-running; !fault.IsCode(err, fault.Unauthenticated) {
		t.Errorf("the statement of a revoked user: got %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(s.cfg.SpillDir, "*", "*")); len(left) > 0 {
		t.Errorf("files of a revoked user: %v", left)
	}
	if got, err := askAs(t.Context(), s, "2", "x"); got != second {
		t.Errorf("the other user got %q, %v; want %q", got, err, second)
	}
}

// TestLargeStatement: a statement that needs more than its share waits for the full share, and runs again.
func TestLargeStatement(t *testing.T) {
	s := newSidecar(t)
	ctx, finish := context.WithCancel(t.Context())
	hold(ctx, s, "1")
	go func() {
		defer finish()
		for waiting := 0; waiting == 0 && ctx.Err() == nil; time.Sleep(time.Millisecond) {
			s.scheduler.update("", func(*account) { waiting = len(s.scheduler.queue) })
		}
	}()
	if _, err := askAs(t.Context(), s, "2", "large"); err != nil {
		t.Error(err)
	}
}

// TestMemoryOfAll: idle processes give way, and only the process that exceeds the hard limit loses its statement.
func TestMemoryOfAll(t *testing.T) {
	s := newSidecar(t)
	limit := func(mib map[string]int64) string {
		s.mu.Lock()
		defer s.mu.Unlock()
		byPID := map[int]int64{}
		for id, p := range s.processes {
			byPID[p.cmd.Process.Pid] = mib[id] << 20
		}
		s.limitMemory(func(pid int) int64 { return byPID[pid] })
		return fmt.Sprint(slices.Sorted(maps.Keys(s.processes)))
	}
	for _, id := range []string{"old", "recent"} {
		if _, err := askAs(t.Context(), s, id, "x"); err != nil {
			t.Fatal(err)
		}
	}
	hold(t.Context(), s, "busy")
	hungry := hold(t.Context(), s, "hungry")

	if got := limit(map[string]int64{"old": 100, "recent": 100, "busy": 900}); got != "[busy hungry recent]" {
		t.Errorf("above the limit, %s remain", got)
	}
	if got := limit(map[string]int64{"busy": 1300, "hungry": 1100}); got != "[busy]" {
		t.Errorf("above the hard limit, %s remain", got)
	}
	if err := <-hungry; !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("got %v; want that the limit is exceeded", err)
	}
}
