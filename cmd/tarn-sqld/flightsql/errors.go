package flightsql

import (
	"errors"
	"log/slog"
	"runtime/debug"

	"github.com/tarnlake/tarn/api/fault"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// plain returns an error without the machine-readable details that nodes attach, which Flight SQL drivers would show to
// users.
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

// survive turns a panic into the error of a single call.
func survive(err *error) {
	if p := recover(); p != nil {
		slog.Error("panic in a Flight SQL call", "panic", p, "stack", string(debug.Stack()))
		*err = status.Errorf(codes.Internal, "internal error: %v", p)
	}
}
