package flightsql

import (
	"errors"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/contain"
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
func survive(call func() error) error {
	err := contain.Call("a Flight SQL call", call)
	if contain.IsPanic(err) {
		return plain(err)
	}
	return err
}
