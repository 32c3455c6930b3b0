package transaction

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
)

func TestLifecycle(t *testing.T) {
	ctx := auth.AsLocalClient(t.Context())
	c, err := replica.Open(replica.Config{
		Dir:       t.TempDir(),
		Node:      "n",
		Cluster:   "c",
		Bootstrap: true,
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	commits := 0
	released := make(chan bool, 2)
	o := &Open{
		Catalog: c, Idle: time.Hour, Discard: func([]catalog.Command) {},
		CommitChanges: func(context.Context, *replica.Transaction, string) error { commits++; return nil },
		Keep:          func(*catalog.State) func() { return func() { released <- true } },
	}
	id, err := o.Begin(ctx, "ada", false)
	if err != nil {
		t.Fatal(err)
	}

	for i, step := range []struct {
		err  error
		want fault.Code
	}{
		{o.Save("ada", id, "a"), ""},
		{o.Save("ada", id, "b"), ""},
		{o.Save("bob", id, "c"), fault.Conflict}, // another user
		{o.Commit(ctx, "bob", id), fault.PermissionDenied},
		{o.RollBackTo("ada", id, "a"), ""},
		{o.RollBackTo("ada", id, "b"), fault.InvalidArgument}, // rolled back
		{o.Release("ada", id, "a"), ""},
		{o.RollBackTo("ada", id, "a"), fault.InvalidArgument}, // released
		{o.Commit(ctx, "ada", id), ""},
		{o.RollBack(ctx, "ada", id), fault.Conflict},
	} {
		if (step.err == nil) != (step.want == "") || (step.err != nil && !fault.IsCode(step.err, step.want)) {
			t.Errorf("step %d: got %v; want code %q", i, step.err, step.want)
		}
	}
	if commits != 1 || len(released) != 1 {
		t.Fatalf("%d commits and %d released snapshots; want 1 each", commits, len(released))
	}

	<-released
	var ids []string
	for _, user := range []string{"ada", "bob", "ada"} {
		id, _ = o.Begin(ctx, user, false)
		o.SetWriter(ctx, user, id, "loader")
		ids = append(ids, id)
	}
	<-released
	if o.RollBack(ctx, "ada", ids[0]) == nil || o.RollBack(ctx, "bob", ids[1]) != nil ||
		o.RollBack(ctx, "ada", ids[2]) != nil {
		t.Error("a named writer must replace only its own user's previous transaction")
	}
	<-released
	<-released

	o.Idle = time.Millisecond
	id, _ = o.Begin(ctx, "ada", false)
	<-released
	if err := o.Commit(ctx, "ada", id); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("commit after the idle timeout: %v", err)
	}
}

// TestRetryOvertakesCommit retries a commit on another node while the first call is under way. Only the owner can do
// that, and "not committed" stays true.
func TestRetryOvertakesCommit(t *testing.T) {
	ctx := auth.AsLocalClient(t.Context())
	c, err := replica.Open(replica.Config{
		Dir:       t.TempDir(),
		Node:      "n",
		Cluster:   "c",
		Bootstrap: true,
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	for user, want := range map[string]fault.Code{"ada": fault.Conflict, "bob": fault.PermissionDenied} {
		second := &Open{Catalog: c}
		first := &Open{
			Catalog: c,
			Idle:    time.Hour,
			CommitChanges: func(ctx context.Context, _ *replica.Transaction, id string) error {
				if err := second.Commit(ctx, user, id); !fault.IsCode(err, want) {
					t.Errorf("the retry of %s: %v; want %s", user, err, want)
				}
				_, err := c.Change(ctx, catalog.Command{Statement: id, Change: &catalog.Transaction{}})
				return err
			},
		}
		id, err := first.Begin(ctx, "ada", false)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := first.Enter(ctx, "bob", id); err == nil || first.RollBack(ctx, "bob", id) == nil {
			t.Error("another user has joined or ended the transaction")
		}

		committed := first.Commit(ctx, "ada", id) == nil
		if committed != (user == "bob") || committed != (second.Commit(ctx, "ada", id) == nil) {
			t.Errorf("after the retry of %s: committed is %v", user, committed)
		}
	}
}
