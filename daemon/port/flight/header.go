package flight

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

func headerOf(ctx context.Context, name string) string {
	values := metadata.ValueFromIncomingContext(ctx, name)
	if len(values) == 0 {
		return ""
	}
	return values[0]
}

// contextStream is a gRPC stream with a replaced context.
type contextStream struct {
	grpc.ServerStream
	ctx context.Context
}

// Context implements grpc.ServerStream.
func (s *contextStream) Context() context.Context { return s.ctx }

// sessionOf returns the session of a call: its caller, its transaction once entered, and the settings in its headers.
func sessionOf(ctx context.Context) session.Session {
	sess := session.Default(ctx)
	sess.TransactionID = headerOf(ctx, transport.TransactionHeader)
	sess.StatementID = headerOf(ctx, transport.StatementHeader)
	sess.Waited, _ = time.ParseDuration(headerOf(ctx, transport.WaitedHeader)) // absent in the first attempt
	sess.TimeZone = headerOf(ctx, transport.TimeZoneHeader)
	sess.Archived = headerOf(ctx, transport.ArchivedHeader)
	sess.IsDryRun = headerOf(ctx, transport.DryRunHeader) != ""
	sess.IsSuspect = headerOf(ctx, transport.SuspectHeader) != ""
	if caller, _ := auth.PrincipalOf(ctx); caller.Role == auth.Node {
		sess.QuotaUser = headerOf(ctx, transport.UserHeader)
	}
	return sess
}

// enter returns the context of a call, with its progress id and its transaction. Call leave when the call ends.
func (s *service) enter(ctx context.Context) (_ context.Context, leave func(), _ error) {
	if id := headerOf(ctx, transport.ProgressHeader); id != "" {
		ctx = activity.WithProgressID(ctx, id)
	}
	transaction := headerOf(ctx, transport.TransactionHeader)
	ctx, leave, err := s.executor.Transactions.Enter(ctx, transaction)
	if err != nil {
		return nil, nil, err
	}

	if statement := headerOf(ctx, transport.RefreshHeader); statement != "" && transaction != "" {
		number, _ := strconv.ParseInt(statement, 10, 64) // 0 refreshes nothing
		if err := s.executor.Transactions.Refresh(ctx, transaction, number); err != nil {
			leave()
			return nil, nil, err
		}
	}
	return s.executor.Planner.InStatement(ctx, headerOf(ctx, transport.DelegateHeader)), leave, nil
}

// enterUnary runs a call in its transaction.
func (s *service) enterUnary(
	ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (any, error) {
	ctx, leave, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	return handle(ctx, req)
}

// enterStream is enterUnary for a stream. A failed write aborts the transaction.
func (s *service) enterStream(
	srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler,
) error {
	ctx, leave, err := s.enter(stream.Context())
	if err != nil {
		return err
	}
	defer leave()

	call := &hangUpStream{ServerStream: &contextStream{stream, ctx}}
	err = handle(srv, call)
	if isStatement(ctx, info.FullMethod) && !call.hasHungUp.Load() {
		s.executor.Transactions.EndStatement(ctx, sessionOf(ctx), err)
	}
	return err
}

// hangUpStream records that the client has canceled a call, as it does after an append's receipt. The call's context
// does not tell that reliably, because a derived context ends a moment after the stream has failed.
type hangUpStream struct {
	grpc.ServerStream
	hasHungUp atomic.Bool
}

// RecvMsg implements grpc.ServerStream.
func (s *hangUpStream) RecvMsg(m any) error { return s.note(s.ServerStream.RecvMsg(m)) }

// SendMsg implements grpc.ServerStream.
func (s *hangUpStream) SendMsg(m any) error { return s.note(s.ServerStream.SendMsg(m)) }

func (s *hangUpStream) note(err error) error {
	_, isFromNode := errors.AsType[*fault.Error](err)
	if !isFromNode && status.Code(err) == codes.Canceled {
		s.hasHungUp.Store(true)
	}
	return err
}

// isStatement reports whether a call is a write or a client's SQL statement, and not a scan on behalf of tarn-sqld.
func isStatement(ctx context.Context, method string) bool {
	if strings.HasSuffix(method, "/DoGet") {
		return headerOf(ctx, transport.DelegateHeader) == ""
	}
	return strings.HasSuffix(method, "/DoPut")
}

// auditUnary audits a call that is refused.
func (s *service) auditUnary(
	ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (any, error) {
	res, err := handle(ctx, req)
	s.recordRefusal(ctx, err)
	return res, err
}

// auditStream is auditUnary for a stream.
func (s *service) auditStream(
	srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler,
) error {
	err := handle(srv, stream)
	s.recordRefusal(stream.Context(), err)
	return err
}
