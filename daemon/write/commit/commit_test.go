package commit

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/test/kit/testwrite"
)

// TestRefusedAfterUnknown has a rejection after an attempt without an answer. The first
// attempt may have succeeded, so its files must stay.
func TestRefusedAfterUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(t.Context(), Config{Logger: slog.New(slog.DiscardHandler)})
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
		g := New(t.Context(), Config{Logger: slog.New(slog.DiscardHandler)})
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

// newCommitter returns the Committer of a node with one disk and the table t.
func newCommitter(t *testing.T) (*Committer, *testwrite.Node) {
	n := testwrite.Start(t)
	segments := segment.NewWriter(t.Context(), segment.Config{
		Catalog: n.Catalog,
		Shards:  n.Shards,
		Epoch:   n.Epoch,
		Logger:  n.Logger,
	})
	cfg := Config{Catalog: n.Catalog, Segments: segments, Logger: n.Logger, Open: n.Open}
	return New(auth.AsNode(t.Context()), cfg), n
}
