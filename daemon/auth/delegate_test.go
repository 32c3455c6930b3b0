package auth

import (
	"log/slog"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// TestDelegates: tarn-sqld may do what the caller of a statement may do, as long as that runs.
func TestDelegates(t *testing.T) {
	g := &Guard{Refusals: NewRefusals(slog.New(slog.DiscardHandler), time.Now), Delegates: &Delegates{}}
	id, end := g.Delegates.Begin(Principal{Name: "anna", Role: Reader})
	call := func(id, method string) error {
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(transport.DelegateHeader, id))
		ctx, err := g.authorize(ctx, method)
		if p, ok := PrincipalOf(ctx); err == nil && (!ok || p.Name != "anna") {
			t.Errorf("the caller is %+v; want anna", p)
		}
		return err
	}
	if err := call(id, doGet); err != nil {
		t.Errorf("a read for a reader: %v", err)
	}
	if err := call(id, flightService+"DoPut"); !fault.IsCode(err, fault.PermissionDenied) {
		t.Errorf("a write for a reader: got %v", err)
	}
	if err := call("another", doGet); !fault.IsCode(err, fault.Unauthenticated) {
		t.Errorf("a call for an unknown statement: got %v", err)
	}
	end()
	if err := call(id, doGet); !fault.IsCode(err, fault.Unauthenticated) {
		t.Errorf("a call after the end of the statement: got %v", err)
	}
}
