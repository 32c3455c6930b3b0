package flightsql

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	gen "github.com/apache/arrow-go/v18/arrow/flight/gen/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/tarnlake/tarn/internal/receive"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// Config describes a Server.
type Config struct {
	Dial    func(ctx context.Context, token string) (*rpc.Client, error) // connects a user to a node
	Tokens  bool                                                         // each call needs a token
	TLS     *tls.Config                                                  // nil: no TLS
	Memory  *budget.Budget
	Version string // of this program
}

const (
	maxMessage     = 64 << 20 // bytes of a batch that a client loads
	maxHeaderBytes = 64 << 10
	maxStreams     = 1024 // calls on a connection
	prefaceTime    = 10 * time.Second
)

// connections limits the connections. Each that has logged in has a second one, to a node.
var connections = share.PortConfig{Anonymous: 1024, Users: 500}

// Server is an Arrow Flight SQL server. It is safe for concurrent use.
type Server struct {
	cfg        Config
	calls      *grpc.Server
	port       *share.Port
	unverified *share.Pool // calls that wait for the verification of their token, by connection
}

// New returns a server that is not listening yet. Stop it with Close.
func New(cfg Config) (*Server, error) {
	schema.RegisterTypes()
	answers := &service{}
	answers.Alloc = memory.DefaultAllocator
	if err := answers.describe(cfg.Version); err != nil {
		return nil, err
	}

	s := &Server{cfg: cfg, port: share.NewPort(connections), unverified: share.NewAnonymous(connections.Anonymous)}
	messages := receive.New(2*maxMessage, maxMessage, budget.Flag)
	opts := []grpc.ServerOption{
		grpc.StatsHandler(sessions{s.port}), grpc.ConnectionTimeout(prefaceTime),
		grpc.MaxHeaderListSize(maxHeaderBytes), grpc.MaxConcurrentStreams(maxStreams),
		grpc.InitialWindowSize(receive.CallBytes), grpc.InitialConnWindowSize(transport.PutAhead),
		grpc.InTapHandle(private.Tap(func(_ string, _ net.Addr, reason error) error { return plain(reason) })),
		grpc.ForceServerCodecV2(transport.Codec()), grpc.UnaryInterceptor(s.reserveUnary),
		grpc.ChainStreamInterceptor(
			s.guardStream, messages.Interceptor(gen.FlightService_ServiceDesc.ServiceName), s.reserveStream,
		),
	}
	if cfg.TLS != nil {
		opts = append(opts, grpc.Creds(credentials.NewTLS(cfg.TLS)))
	}
	s.calls = grpc.NewServer(opts...)
	s.calls.RegisterService(s.guardMethods(messages.Service(gen.FlightService_ServiceDesc)), &counting{
		flightsql.NewFlightServer(answers), answers, messages, cfg.Memory,
	})
	return s, nil
}

// Serve answers calls until the listener is closed or Close is called.
func (s *Server) Serve(l net.Listener) error { return s.calls.Serve(s.port.Listen(l)) }

// Close ends all calls.
func (s *Server) Close() { s.calls.Stop() }

// service implements the calls of Flight SQL.
type service struct{ flightsql.BaseServer }

// describe registers the server's SqlInfo metadata.
func (s *service) describe(version string) error {
	for id, value := range map[flightsql.SqlInfo]any{
		flightsql.SqlInfoFlightSqlServerName:         "Tarn",
		flightsql.SqlInfoFlightSqlServerVersion:      version,
		flightsql.SqlInfoFlightSqlServerArrowVersion: "1.5.0",
		flightsql.SqlInfoFlightSqlServerReadOnly:     false,
		flightsql.SqlInfoFlightSqlServerSql:          true,
		flightsql.SqlInfoFlightSqlServerSubstrait:    false,
		flightsql.SqlInfoFlightSqlServerTransaction:  int32(flightsql.SqlTransactionTransaction),
		flightsql.SqlInfoIdentifierQuoteChar:         `"`,
	} {
		if err := s.RegisterSqlInfo(id, value); err != nil {
			return err
		}
	}
	return nil
}
