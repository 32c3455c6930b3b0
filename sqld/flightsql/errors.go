package flightsql

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"runtime/debug"

	"github.com/tarnlake/tarn/fault"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// plain returns an error without the machine-readable details that nodes attach, which Flight SQL drivers would show to users.
func plain(err error) error {
	e, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return err
	}
	text := e.Message
	if e.Hint != "" {
		text += " (try: " + e.Hint + ")"
	}
	return status.Error(e.GRPCStatus().Code(), text)
}

func plainUnary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (answer any, err error) {
	defer survive(&err)
	answer, err = handle(ctx, req)
	return answer, plain(err)
}

func plainStream(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
	defer survive(&err)
	watched := &watchedStream{ServerStream: stream}
	err = handle(srv, watched)
	if err != nil && watched.isEmpty {
		err = errNothing
	}
	return plain(err)
}

// errNothing is the error for an empty ingest stream: for an empty DataFrame, ADBC drivers send neither the schema nor the
// table name.
var errNothing = fault.Errorf(fault.InvalidArgument, "the client sent neither rows nor a table name").
	WithHint("load an empty DataFrame as a batch: cursor.adbc_ingest(name, pyarrow.RecordBatch.from_pandas(frame), …)")

// watchedStream records whether a client closes its stream without sending a message.
type watchedStream struct {
	grpc.ServerStream
	begun   bool
	isEmpty bool
}

// RecvMsg implements grpc.ServerStream.
func (w *watchedStream) RecvMsg(m any) error {
	err := w.ServerStream.RecvMsg(m)
	w.isEmpty = w.isEmpty || !w.begun && errors.Is(err, io.EOF)
	w.begun = true
	return err
}

// survive turns a panic into the error of a single call.
func survive(err *error) {
	if p := recover(); p != nil {
		slog.Error("panic in a Flight SQL call", "panic", p, "stack", string(debug.Stack()))
		*err = status.Errorf(codes.Internal, "internal error: %v", p)
	}
}
