// Package sidecar runs tarn-sqld beside a node, in child processes that may crash or run out of memory without harm to
// the node. Each user has a separate process, which starts with the user's first statement and never serves another
// user.
//
//	s := sidecar.New(sidecar.Config{Path: "/usr/bin/tarn-sqld", SpillDir: dir, MemoryBytes: 1 << 30, Serve: serve})
//	defer s.Close()
//	err := s.Query(ctx, caller, transport.Forward("SELECT …"), send)
//
// A user is a token or a certificate, identified by its id, because names can be reused.
package sidecar

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// Config configures the tarn-sqld processes.
type Config struct {
	Path string // tarn-sqld executable
	// has a directory for each process, for data that does not fit in memory; removed by New and Close
	SpillDir     string
	SpillBytes   int64              // for all processes together
	EncryptSpill bool               // a statement fails rather than spill rows in plain text
	MemoryBytes  int64              // for all processes together
	Serve        func(net.Listener) // answers the calls of a process, until the listener is closed
	Logger       *slog.Logger

	// Recheck rejects a user whose token or certificate is no longer valid. It is nil on a node without logins, which
	// has one user.
	Recheck func(auth.Principal) error
}

// Sidecar starts tarn-sqld processes on demand. It is safe for concurrent use.
type Sidecar struct {
	cfg       Config
	scheduler *scheduler
	running   sync.WaitGroup // processes, until their files are removed

	mu        sync.Mutex
	processes map[string]*process // by user id
	watching  bool
	closed    bool
}

// New returns a Sidecar without starting a process. It removes temporary files left by a killed node.
func New(cfg Config) *Sidecar {
	_ = os.RemoveAll(cfg.SpillDir) // no process gets an existing directory
	return &Sidecar{
		cfg:       cfg,
		scheduler: newScheduler(cfg.MemoryBytes, cfg.Recheck != nil),
		processes: map[string]*process{},
	}
}

var errStopping = fault.Errorf(fault.Unavailable, "the node is stopping")

// Close stops all processes.
func (s *Sidecar) Close() {
	s.mu.Lock()
	s.closed = true
	for _, p := range s.processes {
		s.stop(p, errStopping)
	}
	s.mu.Unlock()

	s.running.Wait()
	_ = os.Remove(s.cfg.SpillDir) // it may never have been created
}

// Installed reports whether the tarn-sqld executable exists.
func (s *Sidecar) Installed() bool {
	_, err := os.Stat(s.cfg.Path)
	return err == nil
}

// Query runs a statement in the user's process, and sends the rows to out. It waits while other users have all the
// memory. The gRPC metadata in ctx is passed on.
func (s *Sidecar) Query(
	ctx context.Context, user auth.Principal, statement transport.Forwarded, out func(*flight.FlightData) error,
) error {
	demand := fairShare
	if statement.Postgres != nil {
		demand = smallShare
	}
	return s.run(ctx, user, demand, func(p *process, t *ticket) (sent bool, err error) {
		err = p.query(ctx, s.withLimits(statement, t), func(m *flight.FlightData) error {
			sent = true
			defer s.scheduler.stall(t)()
			return out(m)
		})
		return sent, err
	})
}

// Schema returns the result schema of a statement, as GetSchema does.
func (s *Sidecar) Schema(
	ctx context.Context,
	user auth.Principal,
	statement transport.Forwarded,
) (found []byte, err error) {
	err = s.run(ctx, user, smallShare, func(p *process, t *ticket) (_ bool, err error) {
		found, err = p.schema(ctx, s.withLimits(statement, t))
		return false, err
	})
	return found, err
}

// withLimits adds the user's share of the memory to a statement, unless it has a lower limit, and the same fraction of
// the spill space.
func (s *Sidecar) withLimits(statement transport.Forwarded, t *ticket) transport.Forwarded {
	limit := statement.MemoryBytes
	statement.MemoryBytes = min(t.share, cmp.Or(limit, t.share))
	statement.OverdraftBytes = 0
	if t.overdraws && limit == 0 {
		statement.OverdraftBytes = t.share / 4 * 3
	}
	statement.SpillBytes = int64(float64(t.share) / float64(s.cfg.MemoryBytes) * float64(s.cfg.SpillBytes))
	return statement
}

// call runs an admitted statement. sent reports whether a part of the result has reached the consumer.
type call func(*process, *ticket) (sent bool, err error)

// run calls the user's process. If a partial share is not enough, it repeats the call with the full share, and then
// with an overdraft that stays below the watchdog's limit. That is safe, because tarn-sqld only reads.
func (s *Sidecar) run(ctx context.Context, user auth.Principal, demand demand, f call) error {
	if s.cfg.Recheck == nil {
		user = auth.Principal{}
	}

	first := ticket{
		user:   user.ID,
		demand: demand,
		nested: len(metadata.ValueFromIncomingContext(ctx, transport.DelegateHeader)) > 0,
		isView: user.Via == auth.ViaView && auth.IsDelegated(ctx),
	}
	t := new(first)
	final, err := s.attempt(ctx, user, t, f)

	retry := first
	retry.demand = fullShare
	if !final && t.share < s.scheduler.full && fault.IsCode(err, fault.LimitExceeded) {
		final, err = s.attempt(ctx, user, new(retry), f)
	}
	if !final && isOutOfMemory(err) {
		retry.overdraws = true
		_, err = s.attempt(ctx, user, &retry, f)
	}
	return err
}

// attempt waits for a share, and calls the user's process. final is true if the call must not be repeated.
func (s *Sidecar) attempt(ctx context.Context, user auth.Principal, t *ticket, f call) (final bool, _ error) {
	if err := s.scheduler.admit(ctx, t); err != nil {
		return true, fault.Errorf(fault.FromError(err).Code,
			"the statement was waiting for tarn-sqld memory that is in use by other users: %w", err).
			WithHint("try again later, or raise --memory-limit of the node, up to half of the machine")
	}
	defer s.scheduler.release(t)

	p, err := s.acquire(user, t.share)
	if err != nil {
		return true, err
	}
	defer s.release(p)
	defer p.charge(progress.From(ctx))()

	sent, err := f(p, t)
	return sent || (p.exited.Load() && !isOutOfMemory(err)), err
}

// isOutOfMemory reports whether DuckDB has reached its own memory limit.
func isOutOfMemory(err error) bool {
	return err != nil && fault.FromError(err).State == fault.OutOfMemory
}

// acquire returns the user's process, starting it if necessary. The caller must release it.
func (s *Sidecar) acquire(user auth.Principal, share int64) (*process, error) {
	if err := s.recheck(user); err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errStopping
	}

	p := s.processes[user.ID]
	if p == nil || p.exited.Load() {
		var err error
		p, err = s.start(user)
		if err != nil {
			return nil, fault.Errorf(fault.Internal, "starting %s: %w", s.cfg.Path, err)
		}
	}
	p.statements++
	p.share = share
	return p, nil
}

func (s *Sidecar) release(p *process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.statements--
	p.lastUsed = time.Now()
}

func (s *Sidecar) recheck(user auth.Principal) error {
	if s.cfg.Recheck == nil {
		return nil
	}
	return s.cfg.Recheck(user)
}

// start starts a process for a user. The caller holds s.mu.
func (s *Sidecar) start(user auth.Principal) (*process, error) {
	p := &process{cfg: s.cfg, user: user, ended: make(chan struct{})}
	started := make(chan error)
	s.running.Go(func() {
		p.run(started)

		s.mu.Lock()
		defer s.mu.Unlock()
		if s.processes[user.ID] == p {
			delete(s.processes, user.ID)
		}
	})
	if err := <-started; err != nil {
		return nil, err
	}

	s.processes[user.ID] = p
	if !s.watching {
		s.watching = true
		go s.watch()
	}
	return p, nil
}

// stop kills a process, whose statements then fail with cause. The caller holds s.mu.
func (s *Sidecar) stop(p *process, cause error) {
	delete(s.processes, p.user.ID)
	p.cause.Store(&cause)
	p.kill()
}
