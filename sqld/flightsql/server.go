// Package flightsql lets programs query and load tables through Arrow Flight SQL, with drivers for ADBC or JDBC:
//
//	s := flightsql.New(flightsql.Config{Dial: dial, Version: "v1.2.3"})
//	err := s.Serve(listener)
//
// Nodes answer the statements; see docs/guides/sql-clients.md. The server keeps no statements: the handle of a prepared statement
// carries its text and bound parameters.
//
// The protocol: https://arrow.apache.org/docs/format/FlightSql.html
package flightsql

import (
	"context"
	"crypto/tls"
	"net"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// Config describes a Server.
type Config struct {
	Dial    func(ctx context.Context, token string) (*client.Client, error) // connects a user to a node
	Tokens  bool                                                            // each call needs a token
	TLS     *tls.Config                                                     // nil: no TLS
	Version string                                                          // of this program
}

// maxMessage limits a batch that a client loads, in bytes.
const maxMessage = 64 << 20

// Server is an Arrow Flight SQL server. It is safe for concurrent use.
type Server struct {
	calls   *grpc.Server
	clients *clients
}

// New returns a server that is not listening yet. Stop it with Close.
func New(cfg Config) (*Server, error) {
	s := &Server{clients: newClients(cfg.Dial)}
	answers := &service{clients: s.clients}
	answers.Alloc = memory.DefaultAllocator
	if err := answers.describe(cfg.Version); err != nil {
		return nil, err
	}

	opts := []grpc.ServerOption{
		grpc.MaxRecvMsgSize(maxMessage), grpc.StatsHandler(sessions{}), grpc.ChainUnaryInterceptor(plainUnary), grpc.ChainStreamInterceptor(plainStream),
	}
	if cfg.TLS != nil {
		opts = append(opts, grpc.Creds(credentials.NewTLS(cfg.TLS)))
	}
	if cfg.Tokens {
		auth := flight.CreateServerBasicAuthMiddleware(passwords{})
		opts = append(opts, grpc.ChainUnaryInterceptor(auth.Unary), grpc.ChainStreamInterceptor(auth.Stream))
	}
	s.calls = grpc.NewServer(opts...)
	flight.RegisterFlightServiceServer(s.calls, flightsql.NewFlightServer(answers))
	return s, nil
}

// Serve answers calls until the listener is closed or Close is called.
func (s *Server) Serve(l net.Listener) error { return s.calls.Serve(l) }

// Close ends all calls.
func (s *Server) Close() {
	s.calls.Stop()
	s.clients.close()
}

// passwords accepts an access token as the password of any user, or as a bearer token. The node verifies it on each call.
type passwords struct{}

func (passwords) Validate(_, password string) (string, error) { return password, nil }
func (passwords) IsValid(bearerToken string) (any, error)     { return bearerToken, nil }

// service implements the calls of Flight SQL.
type service struct {
	flightsql.BaseServer
	clients *clients
}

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

// node returns a cluster client that uses the Flight SQL call's access token. The caller must release it.
func (s *service) node(ctx context.Context) (*client.Client, func(), error) {
	return s.clients.get(ctx, accessToken(ctx))
}

// accessToken returns the call's access token, or "" on a server without tokens.
func accessToken(ctx context.Context) string {
	bearer, _ := flight.AuthFromContext(ctx).(string)
	token, _, _ := strings.Cut(bearer, zoneSeparator)
	return token
}
