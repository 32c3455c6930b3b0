// Package sidecar runs tarn-sqld beside a node, as a child process that may crash or run out of memory
// without harm to the node. The process starts with the first statement, and again after a crash.
//
//	s := sidecar.New(sidecar.Config{Path: "/usr/bin/tarn-sqld", SpillDir: dir, MemoryBytes: 1 << 30, Serve: serve})
//	defer s.Close()
//	err := s.Query(ctx, wire.Forward("SELECT …"), stream)
package sidecar

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Config configures the tarn-sqld process.
type Config struct {
	Path        string // tarn-sqld executable
	SpillDir    string // for data that does not fit in memory; removed before each start and after each exit
	SpillBytes  int64
	MemoryBytes int64
	Serve       func(net.Listener) // answers the calls of the process, until the listener is closed
	Logger      *slog.Logger
}

// Sidecar starts tarn-sqld on demand. It is safe for concurrent use.
type Sidecar struct {
	cfg     Config
	mu      sync.Mutex
	current *process // nil: never started
	closed  bool
}

// New returns a Sidecar without starting the process. It removes temporary files left by a killed node.
func New(cfg Config) *Sidecar {
	_ = os.RemoveAll(cfg.SpillDir) // start tries again, and returns the error
	return &Sidecar{cfg: cfg}
}

// Close stops tarn-sqld.
func (s *Sidecar) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	if s.current != nil {
		s.current.stop()
	}
}

// Installed reports whether the tarn-sqld executable exists.
func (s *Sidecar) Installed() bool {
	_, err := os.Stat(s.cfg.Path)
	return err == nil
}

// running returns the tarn-sqld process, starting it if necessary.
func (s *Sidecar) running() (*process, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, fault.Errorf(fault.Unavailable, "the node is stopping")
	}

	if s.current != nil {
		if !s.current.hasEnded() {
			return s.current, nil
		}
		s.current.stop() // closes its connections
	}

	p, err := start(s.cfg)
	if err != nil {
		return nil, fault.Errorf(fault.Internal, "starting %s: %w", s.cfg.Path, err)
	}

	s.current = p
	return p, nil
}

// Query runs a statement in tarn-sqld, and sends the rows to out. The gRPC metadata in ctx is passed on.
func (s *Sidecar) Query(ctx context.Context, statement wire.Forwarded, out func(*flight.FlightData) error) error {
	p, request, err := s.begin(statement)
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

// Schema returns the result schema of a statement, as GetSchema does.
func (s *Sidecar) Schema(ctx context.Context, statement wire.Forwarded) ([]byte, error) {
	p, request, err := s.begin(statement)
	if err != nil {
		return nil, err
	}
	found, err := p.flight.GetSchema(ctx, &flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: request})
	if err != nil {
		return nil, p.explain(err)
	}
	return found.GetSchema(), nil
}

func (s *Sidecar) begin(statement wire.Forwarded) (*process, []byte, error) {
	request, err := json.Marshal(statement)
	if err != nil {
		return nil, nil, err
	}
	p, err := s.running()
	return p, request, err
}

// explain replaces a connection error with the reason why tarn-sqld exited. The code is not fault.Unavailable, because clients
// would retry the statement on the next node.
func (p *process) explain(err error) error {
	if s, ok := status.FromError(err); !ok || s.Code() != codes.Unavailable || fault.FromError(err).Unwrap() == nil {
		return err
	}
	p.stop()
	return fault.Errorf(fault.LimitExceeded, "tarn-sqld ended while it worked on this statement (%s)", p.reason()).
		WithHint("run the statement again; if it fails again, it needs too much memory: select fewer rows, or raise --sqld-memory of the node")
}
