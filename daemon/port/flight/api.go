package flight

import (
	"context"
	"log/slog"
	"slices"
	"time"

	gen "github.com/apache/arrow-go/v18/arrow/flight/gen/flight"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/daemon/service/copy"
	"github.com/tarnlake/tarn/daemon/service/iceberg"
	"github.com/tarnlake/tarn/daemon/service/loads"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/exec"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/receive"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/experimental"
)

// Config has the dependencies of the port. All fields are required.
type Config struct {
	MaxReceive  int64         // bytes of a received message, which must fit in memory as a whole
	SendTimeout time.Duration // time limit for a client to receive a batch
	Logger      *slog.Logger
	Metrics     prometheus.Registerer

	Engine   *engine.Engine
	Executor *exec.Executor
	Actions  action.Handlers // New adds wire.ActionCancel
	Buckets  *bucket.Service
	Uploads  *iceberg.Service
	Loads    *loads.Service
	Copies   *copy.Service

	Memory     *receive.Memory // accounts for received messages
	ScanMemory *scan.Pool
	Registry   *activity.Registry
	Committed  *activity.Writes
	Work       *Work

	Ready         func() bool  // reports whether the node has started
	CheckLogSpace func() error // rejects rows while the catalog's disk is nearly full

	// Login serves a caller without credentials. RecordRefusal audits the error of a call, which may be nil.
	Login         func(context.Context, transport.Login) (transport.LoginResult, error)
	RecordRefusal func(context.Context, error)
}

// Server is the Flight port of one node. It is safe for concurrent use.
type Server struct {
	service    *service
	gate       *gate
	login      func(context.Context, transport.Login) (transport.LoginResult, error)
	maxReceive int64
}

// New returns a Server.
func New(c Config) *Server {
	w := &writes{
		engine:        c.Engine,
		executor:      c.Executor,
		loads:         c.Loads,
		copies:        c.Copies,
		registry:      c.Registry,
		sendTimeout:   c.SendTimeout,
		memory:        c.Memory,
		committed:     c.Committed,
		work:          c.Work,
		checkLogSpace: c.CheckLogSpace,
	}
	s := &service{
		engine:        c.Engine,
		executor:      c.Executor,
		handlers:      c.Actions,
		writes:        w,
		objects:       &objects{Service: c.Buckets, writes: w, uploads: c.Uploads},
		sending:       sendLimits{timeout: c.SendTimeout, catalog: c.Engine.Catalog},
		work:          c.Work,
		recordRefusal: c.RecordRefusal,
	}
	action.Handle(c.Actions, wire.ActionCancel, s.cancelQuery)

	return &Server{
		service: s,
		gate: &gate{
			ready:      c.Ready,
			work:       c.Work,
			scanMemory: c.ScanMemory,
			errors:     newErrorCounter(c.Metrics),
			logger:     c.Logger,
		},
		login:      c.Login,
		maxReceive: c.MaxReceive,
	}
}

// NewGRPC returns a gRPC server for the API. The interceptors in options, which authenticate the caller, run after
// admission control (gate) and before the lookup of the caller's transaction.
func (s *Server) NewGRPC(options ...grpc.ServerOption) *grpc.Server {
	messages := s.service.writes.memory
	server := grpc.NewServer(slices.Concat([]grpc.ServerOption{
		grpc.MaxRecvMsgSize(int(s.maxReceive)),
		grpc.NumStreamWorkers(uint32(2 * cpu.Count())), // reused, because their stacks have grown already
		grpc.ForceServerCodecV2(transport.Codec()),
		grpc.InitialWindowSize(receive.CallBytes), grpc.InitialConnWindowSize(transport.PutAhead),
		grpc.ReadBufferSize(transport.SocketBytes), grpc.WriteBufferSize(transport.SocketBytes),
		experimental.BufferPool(transport.Buffers()),
		grpc.ChainUnaryInterceptor(s.gate.guardUnary),
		grpc.ChainStreamInterceptor(
			s.gate.guardStream, messages.Interceptor(gen.FlightService_ServiceDesc.ServiceName),
		),
	}, options, []grpc.ServerOption{
		// A handler's panic is audited, and aborts its transaction, like any other error.
		grpc.ChainUnaryInterceptor(
			s.service.auditUnary, s.service.enterUnary, contain.Unary,
		),
		grpc.ChainStreamInterceptor(
			s.service.auditStream, s.service.enterStream, contain.Stream,
		),
	})...)
	server.RegisterService(messages.Service(gen.FlightService_ServiceDesc), s.service)
	return server
}

// CallFailure returns the error of a recent call that has met damaged data or a bug, or nil.
func (s *Server) CallFailure() error { return s.gate.lastFault.Err() }
