package postgres

import (
	"context"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
)

// TestUnknownOutcome: a write that may have been committed is never reported as canceled, or with a code that clients
// retry.
func TestUnknownOutcome(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errTimeout)
	for code, want := range map[fault.Code]string{fault.OutcomeUnknown: "08007", fault.Canceled: "57014"} {
		if got := response(because(ctx, fault.Errorf(code, "%w", ctx.Err())), "ERROR").Code; got != want {
			t.Errorf("%s: SQLSTATE %s; want %s", code, got, want)
		}
	}
}
