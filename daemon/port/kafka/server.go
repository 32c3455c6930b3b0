package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/daemon/service/topic/record"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/share"
)

// Config has the dependencies of a Server.
type Config struct {
	Topics  *topic.Service
	Cluster string
	TLS     *tls.Config // nil: plain TCP
	Guard   *auth.Guard // nil: the node has no logins
	Memory  int64       // in bytes, for each of raw requests, decoded requests and responses
	Logger  *slog.Logger
	Metrics

	// Do runs an action of package wire with the rights of the caller in the context.
	Do func(ctx context.Context, action string, request any) error
}

// Metrics are the counters of a Server.
type Metrics struct{ produced, fetched prometheus.Counter }

// NewMetrics registers the counters. A node without a Kafka port has them too.
func NewMetrics(r prometheus.Registerer) Metrics {
	m := Metrics{
		produced: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "tarn_kafka_produced_records_total",
			Help: "Records that were acknowledged to Kafka producers.",
		}),
		fetched: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "tarn_kafka_fetched_bytes_total",
			Help: "Bytes of record batches that were sent to Kafka consumers.",
		}),
	}
	r.MustRegister(m.produced, m.fetched)
	return m
}

// Server is a Kafka broker. It is safe for concurrent use.
type Server struct {
	Config
	port        *share.Port
	coordinator *coordinator
	sockets     sync.Map // a set of *share.Conn

	requests, decoding, decoded, responses *share.Pool // bytes

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// Limits for connections.
const (
	anonymousConnections = 1024
	userConnections      = 4096
)

// Serve accepts connections in the background, until Close. It takes ownership of l.
func Serve(cfg Config, l net.Listener) *Server {
	s := &Server{
		Config: cfg, port: share.NewPort(share.PortConfig{Anonymous: anonymousConnections, Users: userConnections}),
		requests: share.NewPool(share.WithReserve(cfg.Memory)), responses: share.NewPool(share.WithReserve(cfg.Memory)),
		decoded:  share.NewPool(share.WithReserve(cfg.Memory)),
		decoding: share.NewPool(share.Limits{Max: max(cfg.Memory, 2*record.DecompressionBytes)}),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.coordinator = newCoordinator(s)

	l = s.port.Listen(l)
	context.AfterFunc(s.ctx, func() { l.Close() })
	s.wg.Go(func() { s.accept(l) })
	s.wg.Go(func() { contain.Loop(s.ctx, "the group coordinator", s.coordinator.run) })
	s.wg.Go(s.disconnectWhileCutOff)
	return s
}

// disconnectWhileCutOff sends the clients of a node without a quorum to the brokers that have taken over. Otherwise
// they would wait for their request timeout, while this node still takes itself for the leader of their topics.
func (s *Server) disconnectWhileCutOff() {
	for retry.Sleep(s.ctx, time.Second) == nil {
		if !s.Topics.Engine.Catalog.IsCutOff() {
			continue
		}
		for socket := range s.sockets.Range {
			socket.(*share.Conn).Close()
		}
	}
}

// acceptPause is the delay after a failure to accept a connection, such as a lack of file descriptors.
const acceptPause = 100 * time.Millisecond

func (s *Server) accept(l net.Listener) {
	for {
		socket, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			s.Logger.Warn("cannot accept a Kafka connection", "error", err)
			time.Sleep(acceptPause)
			continue
		}
		s.wg.Go(func() { s.serve(socket.(*share.Conn)) })
	}
}

// Close closes the port and all connections. Batches that wait for their commit get no response.
func (s *Server) Close() {
	s.cancel()
	s.wg.Wait()
}

// view returns the local catalog state, which may lag.
func (s *Server) view() *catalog.State { return s.Topics.Engine.Catalog.View() }

// readTimeout limits the wait for a quorum, so that clients turn to another broker.
const readTimeout = 5 * time.Second

// read returns the newest catalog state.
func (s *Server) read(ctx context.Context) (*catalog.State, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	view, err := s.Topics.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, code.Errorf(code.NotLeaderOrFollower, "this node cannot reach the cluster: %v", err)
	}
	return view, nil
}

// codeOf returns the Kafka code for an error, which may be nil. It audits refusals, and logs the failures that a code
// cannot explain.
func (s *Server) codeOf(ctx context.Context, err error) code.Code {
	c := code.Of(err)
	if p, guarded := auth.PrincipalOf(ctx); guarded && err != nil && s.Guard.Refused != nil {
		s.Guard.Refused(ctx, p, err)
	}
	if (c == code.StorageError || c == code.UnknownServerError) && ctx.Err() == nil {
		s.Logger.Warn("a Kafka request has failed", "error", err)
	}
	return c
}

// messageOf returns the text of an error with its hint, or nil.
func messageOf(err error) *string {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*fault.Error](err); ok && e.Hint != "" {
		return new(e.Message + "; try: " + e.Hint)
	}
	return new(err.Error())
}
