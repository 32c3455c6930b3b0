package flight

import (
	"context"
	"log/slog"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/recent"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
)

// gate is the API's admission control: it rejects clients while the node starts, serializes retried calls that may have
// crashed a node, and counts and logs errors.
type gate struct {
	ready      func() bool
	work       *Work
	scanMemory *scan.Pool
	errors     *prometheus.CounterVec
	logger     *slog.Logger
	lastFault  recent.Failure // see Server.CallFailure
}

const (
	doPut      = "/arrow.flight.protocol.FlightService/DoPut"
	doExchange = "/arrow.flight.protocol.FlightService/DoExchange"
)

// guardUnary and guardStream convert a panic into an error of the call, and count and log
// errors.
func (s *gate) guardUnary(
	ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (res any, err error) {
	defer func() { err = s.report(ctx, info.FullMethod, err) }()
	defer contain.Recover(contain.InCall, &err)
	if err := s.admit(ctx, info.FullMethod); err != nil {
		return nil, err
	}
	leave, err := s.waitForTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	s.work.begin()
	defer s.work.end()
	return handle(ctx, req)
}

func (s *gate) guardStream(
	srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler,
) (err error) {
	cpu.GrowStack()
	defer func() { err = s.report(stream.Context(), info.FullMethod, err) }()
	defer contain.Recover(contain.InCall, &err)
	if err := s.admit(stream.Context(), info.FullMethod); err != nil {
		return err
	}
	if info.FullMethod == doPut || info.FullMethod == doExchange {
		// they begin work for each batch, load or ticket, because their streams may be idle
		return handle(srv, stream)
	}
	leave, err := s.waitForTurn(stream.Context())
	if err != nil {
		return err
	}
	defer leave()
	s.work.begin()
	defer s.work.end()
	return handle(srv, stream)
}

// protocolHeader has the version of the client protocol that a call needs. Without it, that is version 1.
const protocolHeader = "tarn-protocol"

func checkProtocol(ctx context.Context) error {
	text := headerOf(ctx, protocolHeader)
	if text == "" {
		return nil
	}
	version, err := strconv.Atoi(text)
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "the header %s is not a number: %.20q", protocolHeader, text)
	}
	return compat.ClientRequest.Check(version)
}

// ErrStarting is the error of calls that arrive before the node has started.
var ErrStarting = fault.Errorf(fault.Unavailable, wire.Starting+": it is catching up with its cluster").
	WithHint("try again, or use another node")

// admit rejects a call of a newer protocol, and clients until the node has started. Other nodes are served meanwhile,
// because their own start may depend on this node.
func (s *gate) admit(ctx context.Context, method string) error {
	if err := checkProtocol(ctx); err != nil {
		return err
	}
	if s.ready() || strings.HasPrefix(method, "/"+peer.ServiceName+"/") {
		return nil
	}
	return ErrStarting
}

// waitForTurn serializes the calls that may have crashed a node; see transport.SuspectHeader. The caller must call
// leave.
func (s *gate) waitForTurn(ctx context.Context) (leave func(), err error) {
	isSuspect := headerOf(ctx, transport.SuspectHeader) != ""
	if !isSuspect || headerOf(ctx, transport.LoginHeader) != "" { // an anonymous caller must not stall queries
		return func() {}, nil
	}
	return s.scanMemory.Alone(ctx)
}

func (s *gate) report(ctx context.Context, method string, err error) error {
	if err == nil {
		return nil
	}
	e := fault.FromError(err)
	s.errors.WithLabelValues(string(e.Code)).Inc()
	if (e.Code == fault.Internal && ctx.Err() == nil) || e.Code == fault.Corrupt {
		// gRPC reports a disconnected client as internal
		s.logger.Error("call failed", "method", method, "error", err)
		s.lastFault.Record(e)
	}
	return e
}

// newErrorCounter returns the registered metric of failed calls.
func newErrorCounter(registry prometheus.Registerer) *prometheus.CounterVec {
	errors := prometheus.NewCounterVec(
		prometheus.CounterOpts{Name: "tarn_call_errors_total", Help: "Calls that failed, by error code."},
		[]string{"code"},
	)
	for _, code := range []fault.Code{fault.Corrupt, fault.Internal} { // so that the first error is an increase
		errors.WithLabelValues(string(code))
	}
	registry.MustRegister(errors)
	return errors
}
