package action

import (
	"context"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/test/kit"
)

func TestRequestsAreChecked(t *testing.T) {
	h := Handlers{}
	end := func(context.Context, wire.EndLease) (wire.None, error) { return wire.None{}, nil }
	HandleOutsideTransactions(h, wire.ActionEndLease, WithoutSession(end))
	run := h[wire.ActionEndLease.Name]

	kit.NoError(t, h.Do(t.Context(), wire.ActionEndLease.Name, wire.EndLease{ID: "l1"}))
	for body, want := range map[string]fault.Code{
		`{`:              fault.InvalidArgument,
		`{"newer":true}`: fault.Unsupported,
		`{"id":"` + strings.Repeat("x", MaxRequestBytes) + `"}`: fault.LimitExceeded,
	} {
		if _, err := run(t.Context(), session.Session{}, []byte(body)); !fault.IsCode(err, want) {
			t.Errorf("%.20s: %v; want %s", body, err, want)
		}
	}
	if _, err := run(t.Context(), session.Session{TransactionID: "t1"}, []byte("{}")); err == nil {
		t.Error("the action has run in a transaction")
	}
}
