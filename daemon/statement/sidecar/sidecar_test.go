package sidecar

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/inherit"
	"google.golang.org/grpc"
)

// TestMain is also tarn-sqld for these tests: the program with its flags.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "--memory-limit" {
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

// echo returns each statement as a row, except for three that test failures: crash, wait and refuse.
type echo struct{ flight.BaseFlightServer }

func (*echo) DoGet(t *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	var s wire.Forwarded
	if err := json.Unmarshal(t.Ticket, &s); err != nil {
		return err
	}
	switch s.SQL {
	case "crash":
		fmt.Fprintln(os.Stderr, "panic: on purpose\n\na stack trace")
		os.Exit(2)
	case "wait":
		<-stream.Context().Done()
		return stream.Context().Err()
	case "refuse":
		return fault.Errorf(fault.ColumnNotFound, "no such column").WithHint("look again")
	}
	return stream.Send(&flight.FlightData{DataBody: fmt.Appendf(nil, "%s in %d", s.SQL, os.Getpid())})
}

func newSidecar(t *testing.T) *Sidecar {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{
		Path: path, SpillDir: filepath.Join(t.TempDir(), "spill"), MemoryBytes: 1 << 30, Logger: slog.New(slog.DiscardHandler),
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

func ask(ctx context.Context, s *Sidecar, statement string) (answer string, err error) {
	err = s.Query(ctx, wire.Forward(statement), func(m *flight.FlightData) error {
		answer += string(m.DataBody)
		return nil
	})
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
	if _, err := ask(t.Context(), s, "refuse"); !fault.IsCode(err, fault.ColumnNotFound) || fault.FromError(err).Hint != "look again" {
		t.Errorf("got %v; want the error of the process", err)
	}
}

// TestCrash: a statement that ends the process gets an error with the reason, and so do the others that
// run. The next one has a new process.
func TestCrash(t *testing.T) {
	s := newSidecar(t)
	if err := os.MkdirAll(s.cfg.SpillDir, 0o700); err != nil { // of an earlier run
		t.Fatal(err)
	}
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
	if !fault.IsCode(err, fault.LimitExceeded) || !strings.Contains(err.Error(), "(panic: on purpose)") {
		t.Errorf("got %v; want an error with the reason", err)
	}
	after, err := ask(t.Context(), s, "x")
	if err != nil || after == before {
		t.Errorf("got %q, %v; want an answer of another process than %q", after, err, before)
	}
	if _, err := os.Stat(s.cfg.SpillDir); !os.IsNotExist(err) {
		t.Errorf("old temporary files: got %v; want none", err)
	}
	s.Close()
	others.Wait()
	if _, err := ask(t.Context(), s, "x"); !fault.IsCode(err, fault.Unavailable) {
		t.Errorf("after Close: got %v", err)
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
