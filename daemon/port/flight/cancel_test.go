package flight

import (
	"context"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
)

// TestCancelByID checks that a client can cancel its own calls, and no others.
func TestCancelByID(t *testing.T) {
	var r running
	ctx, leave := r.enter(t.Context(), "s1")
	for _, other := range []callID{{"", "s2"}, {"ana", "s1"}} {
		if r.cancel(other) || ctx.Err() != nil {
			t.Errorf("%v has canceled the call", other)
		}
	}

	again, leaveAgain := r.enter(t.Context(), "s1") // the client has sent the statement again
	leave()
	if !r.cancel(callID{"", "s1"}) || !fault.IsCode(context.Cause(again), fault.Canceled) {
		t.Errorf("the call was not canceled: %v", context.Cause(again))
	}
	leaveAgain()
	if r.cancel(callID{"", "s1"}) || len(r.calls) != 0 {
		t.Error("a call that has ended is still there")
	}
}
