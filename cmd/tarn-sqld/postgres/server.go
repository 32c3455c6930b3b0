package postgres

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/share"
)

// Config describes a Server.
type Config struct {
	Dial        func(ctx context.Context, token string) (*rpc.Client, error) // connects a session to a node
	Tokens      bool                                                         // each session needs a token
	TLS         *tls.Config                                                  // nil: no TLS
	MaxSessions int
	Memory      *budget.Budget
	Logger      *slog.Logger
	Version     string // of this program
}

// Server is a PostgreSQL protocol server. It is safe for concurrent use.
type Server struct {
	cfg     Config
	ctx     context.Context
	stop    context.CancelFunc
	port    *share.Port
	running sync.WaitGroup

	name string // distinguishes its temporary schemas from those of other servers

	mu       sync.Mutex
	sessions map[uint32]*session
}

// New returns a server that is not listening yet. Stop it with Close.
func New(cfg Config) *Server {
	ctx, stop := context.WithCancel(context.Background())
	port := share.NewPort(share.PortConfig{Anonymous: maxAnonymous, Users: cfg.MaxSessions, Linger: time.Second})
	return &Server{cfg: cfg, port: port, ctx: ctx, stop: stop, sessions: map[uint32]*session{}}
}

// Serve accepts clients until the listener is closed.
func (s *Server) Serve(l net.Listener) error {
	s.name = serverName(l)
	l = s.port.Listen(l)
	for {
		accepted, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			s.cfg.Logger.Warn("cannot accept a connection", "error", err) // too many open files, for example
			time.Sleep(100 * time.Millisecond)
			continue
		}

		s.running.Go(func() { contain.Do(inSession, func() { s.serve(accepted.(*share.Conn)) }) })
	}
}

// Close ends all sessions. The listener must be closed.
func (s *Server) Close() {
	s.stop()
	s.running.Wait()
}

// inSession names sessions in the reports of panics. A panic ends its session, whose protocol state is then unknown.
const inSession = "a PostgreSQL session"

// serve serves one client.
func (s *Server) serve(accepted *share.Conn) {
	disconnect := context.AfterFunc(s.ctx, func() { accepted.Close() })
	defer disconnect()
	defer accepted.Close()

	contain.Point("a PostgreSQL login")
	opened := s.greet(accepted)
	if opened == nil {
		return
	}

	defer opened.close()
	_ = opened.conn.SetDeadline(time.Time{})
	opened.serve()
}

// register assigns a session the id and secret for cancel requests.
func (s *Server) register(n *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for n.id == 0 || s.sessions[n.id] != nil {
		n.id = randomNumber() >> 1 // some clients take it for a signed number
	}
	n.secret = randomNumber()
	s.sessions[n.id] = n
}

func (s *Server) unregister(n *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, n.id)
}

// cancel ends the running statement of a session if the client knows its secret.
func (s *Server) cancel(id, secret uint32) {
	s.mu.Lock()
	n := s.sessions[id]
	s.mu.Unlock()
	if n != nil && subtle.ConstantTimeEq(int32(n.secret), int32(secret)) == 1 {
		n.interrupt(errCanceled)
	}
}

func randomNumber() uint32 {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint32(b[:])
}
