package base

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// Limits for texts in commands, in bytes.
const (
	MaxIDBytes  = 255  // node, transaction, producer, operation
	MaxKeyBytes = 1024 // idempotency key, detail
)

// CheckText returns fault.InvalidArgument if a text is empty or longer than limit bytes. The parameter what labels the
// text in the error.
func CheckText(what, text string, limit int) error {
	if text == "" {
		return fault.Errorf(fault.InvalidArgument, "the %s is empty", what)
	}
	if len(text) > limit {
		return fault.Errorf(fault.InvalidArgument, "the %s has %d bytes; the limit is %d", what, len(text), limit)
	}
	return nil
}

// Invalid returns an error with the code fault.InvalidArgument.
func Invalid(err error) error { return fault.Errorf(fault.InvalidArgument, "%w", err) }

// TimeText formats a time for a message or the audit log.
func TimeText(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }
