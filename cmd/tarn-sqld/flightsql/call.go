package flightsql

import (
	"context"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/share"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// guardMethods makes the unary calls of a service authenticate first. An interceptor would run after their message was
// read.
func (s *Server) guardMethods(service *grpc.ServiceDesc) *grpc.ServiceDesc {
	for i, method := range service.Methods {
		service.Methods[i].Handler = func(
			srv any, ctx context.Context, read func(any) error, around grpc.UnaryServerInterceptor,
		) (answer any, err error) {
			err = s.guard(ctx, func(ctx context.Context) (err error) {
				answer, err = method.Handler(srv, ctx, read, around)
				return err
			})
			return answer, err
		}
	}
	return service
}

func (s *Server) guardStream(
	srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler,
) error {
	return s.guard(stream.Context(), func(ctx context.Context) error {
		return handle(srv, &contextStream{stream, ctx})
	})
}

// guard runs an authenticated call, and converts its error or panic for drivers.
func (s *Server) guard(ctx context.Context, call func(context.Context) error) error {
	return survive(func() error { return s.runAuthenticated(ctx, call) })
}

func (s *Server) runAuthenticated(ctx context.Context, call func(context.Context) error) error {
	ctx, done, err := s.authenticate(ctx)
	if err != nil {
		return plain(err)
	}
	defer done()
	return plain(call(ctx))
}

// contextStream is a gRPC stream with a replaced context.
type contextStream struct {
	grpc.ServerStream
	ctx context.Context
}

// Context implements grpc.ServerStream.
func (s *contextStream) Context() context.Context { return s.ctx }

const (
	maxRequest    = 16 << 20 // bytes of a command, ticket or action
	requestGrowth = 64       // bytes of memory for each of these bytes, after parsing
)

// reserve waits for the memory to parse and run a request. The caller must call release.
func (s *Server) reserve(ctx context.Context, request any) (release func(), err error) {
	if rows, ok := request.(*flight.FlightData); ok {
		request = rows.GetFlightDescriptor()
	}
	size := proto.Size(request.(proto.Message))
	if size > maxRequest {
		return nil, fault.Errorf(fault.LimitExceeded, "the request has %d bytes; the limit is %d", size, maxRequest).
			WithHint("load large values into a table")
	}
	return s.cfg.Memory.Statement(ctx, share.CallerOf(ctx).User, requestGrowth*int64(size))
}

func (s *Server) reserveUnary(
	ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (any, error) {
	release, err := s.reserve(ctx, request)
	if err != nil {
		return nil, err
	}
	defer release()
	return handle(ctx, request)
}

func (s *Server) reserveStream(
	srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler,
) error {
	requested := &requestStream{ServerStream: stream, server: s}
	defer requested.close()
	err := handle(srv, requested)
	if err != nil && requested.isEmpty {
		return errNothing
	}
	return err
}

// errNothing is the error for an empty ingest stream: for an empty DataFrame, ADBC drivers send neither the schema nor
// the table name.
var errNothing = fault.Errorf(fault.InvalidArgument, "the client sent neither rows nor a table name").
	WithHint("load an empty DataFrame as a batch: cursor.adbc_ingest(name, pyarrow.RecordBatch.from_pandas(frame), …)")

// requestStream reserves the memory for the request in a stream's first message.
type requestStream struct {
	grpc.ServerStream
	server  *Server
	release func() // nil: nothing is reserved
	isEmpty bool   // the client has closed the stream without a message
}

// RecvMsg implements grpc.ServerStream.
func (r *requestStream) RecvMsg(m any) error {
	err := r.ServerStream.RecvMsg(m)
	if r.release != nil {
		return err
	}
	r.isEmpty = errors.Is(err, io.EOF)
	if err == nil {
		r.release, err = r.server.reserve(r.Context(), m)
	}
	return err
}

func (r *requestStream) close() {
	if r.release != nil {
		r.release()
	}
}
