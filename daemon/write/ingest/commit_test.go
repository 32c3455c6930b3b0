package ingest

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// TestRefusedAfterUnknown has a rejection after an attempt without an answer. The first
// attempt may have succeeded, so its files must stay.
func TestRefusedAfterUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(Config{Logger: slog.New(slog.DiscardHandler)})
		defer g.Close()
		answers := []error{
			fault.Errorf(fault.OutcomeUnknown, "unknown"), fault.Errorf(fault.DiskFull, "no room for the entry"), nil,
		}
		tries := 0
		r, err := g.proposeUntilAnswered(t.Context(), catalog.CommitSegments{Txn: "1"},
			func(context.Context, catalog.Command) (catalog.Result, error) {
				tries++
				return catalog.Result{Version: 7}, answers[tries-1]
			})
		if err != nil || r.Version != 7 || tries != 3 {
			t.Errorf("got version %d, %v after %d tries; want 7 after 3", r.Version, err, tries)
		}
	})
}

// TestCommitEndsWithContext ends the caller of a commit without an answer. The error must
// not be retryable, because the rows may be committed.
func TestCommitEndsWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(Config{Logger: slog.New(slog.DiscardHandler)})
		defer g.Close()
		ctx, cancel := context.WithCancel(t.Context())
		go func() { synctest.Wait(); cancel() }()
		_, err := g.proposeUntilAnswered(ctx, catalog.CommitSegments{Txn: "1"},
			func(ctx context.Context, _ catalog.Command) (catalog.Result, error) {
				<-ctx.Done()
				return catalog.Result{}, fault.Errorf(fault.OutcomeUnknown, "unknown")
			})
		if !fault.IsCode(err, fault.OutcomeUnknown) {
			t.Errorf("got %v; want %s", err, fault.OutcomeUnknown)
		}
	})
}
