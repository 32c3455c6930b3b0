package rpc_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"google.golang.org/grpc/metadata"
)

// writes has each kind of write. The function that it returns adds one row to the empty table log, or drops the table.
var writes = map[string]func(*testing.T, *rpc.Client) func(context.Context) error{
	"append": func(_ *testing.T, c *rpc.Client) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := c.Append(ctx, "log", ids(1, 1))
			return err
		}
	},
	"load": func(_ *testing.T, c *rpc.Client) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := c.Load(ctx, "log", "", func(yield func(arrow.RecordBatch, error) bool) { yield(ids(1, 1), nil) })
			return err
		}
	},
	"statement": func(_ *testing.T, c *rpc.Client) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := c.SQL(ctx, "INSERT INTO log VALUES (1)")
			return err
		}
	},
	"action": func(_ *testing.T, c *rpc.Client) func(context.Context) error {
		return func(ctx context.Context) error { return c.DropTable(ctx, "log") }
	},
	"transaction": func(t *testing.T, c *rpc.Client) func(context.Context) error {
		tx, err := c.Begin(t.Context())
		if err == nil {
			_, err = c.Append(tx.In(t.Context()), "log", ids(1, 1))
		}
		if err != nil {
			t.Fatal(err)
		}
		return tx.Commit
	},
}

// TestLostAnswer loses the answer to each kind of write after its commit. The client finds out the outcome from another
// address, even if its context has ended. Without one it reports an unknown outcome, never a failure.
func TestLostAnswer(t *testing.T) {
	t.Parallel()
	direct := dial(t, startNode(t, t.TempDir(), "127.0.0.1:0").Addr())
	for name, prepare := range writes {
		for _, how := range []string{"failover", "canceled", "alone"} {
			_ = direct.DropTable(t.Context(), "log") // of the previous case
			createLog(t, direct)
			m := newMute(t, direct.Addr())
			addrs := m.listener.Addr().String()
			if how != "alone" {
				addrs += "," + direct.Addr()
			}
			c, err := rpc.Dial(t.Context(), addrs, rpc.WithDialTimeout(time.Second))
			if err != nil {
				t.Fatal(err)
			}

			write := prepare(t, c)
			ctx, cancel := context.WithCancel(t.Context())
			m.hush()
			answer := make(chan error)
			go func() { answer <- write(ctx) }()
			kit.Until(t, func() error {
				if !hasChanged(t, direct) {
					return fmt.Errorf("%s, %s: the write has no effect", name, how)
				}
				return nil
			})
			if how != "failover" {
				cancel()
			}
			m.die()

			err = <-answer
			if (how == "alone" && !fault.IsCode(err, fault.OutcomeUnknown)) || (how != "alone" && err != nil) {
				t.Errorf("%s, %s: %v", name, how, err)
			}
			if name != "action" && counts(t, direct) != "1 of 1" {
				t.Errorf("%s, %s: %s rows", name, how, counts(t, direct))
			}
			cancel()
			c.Close()
		}
	}
}

// TestCanceledAfterCommit: a cancellation between a write's commit and the reading of its row count is not an error.
func TestCanceledAfterCommit(t *testing.T) {
	t.Parallel()
	c := dial(t, startNode(t, t.TempDir(), "127.0.0.1:0").Addr())
	createLog(t, c)
	ctx, cancel := context.WithCancel(t.Context())
	result, err := c.SQL(ctx, "INSERT INTO log VALUES (1), (2)")
	cancel()
	if err != nil {
		t.Fatal(err)
	}

	for range 2 { // the first range may find the count in a buffer
		var got []string
		for batch, err := range result.Batches() {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, batch.Column(0).ValueStr(0))
		}
		if !slices.Equal(got, []string{"2"}) || counts(t, c) != "2 of 2" {
			t.Errorf("the count is %q, and the table has %s rows; want 2", got, counts(t, c))
		}
	}
}

func hasChanged(t *testing.T, c *rpc.Client) bool {
	history, err := c.History(t.Context(), "log")
	return fault.IsCode(err, fault.TableNotFound) || len(history) > 1
}

// TestLateAttempt: after a write was reported as failed, an attempt that arrives late has no effect.
func TestLateAttempt(t *testing.T) {
	t.Parallel()
	c := dial(t, startNode(t, t.TempDir(), "127.0.0.1:0").Addr())
	createLog(t, c)
	id := transport.NewID(time.Now())
	outcome, err := rpc.Call(t.Context(), c, wire.ActionResolve, wire.Sent{BatchID: wire.BatchID{
		Producer: id,
		Seq:      1,
	}})
	if err != nil || outcome.Committed {
		t.Fatal(outcome, err)
	}

	for _, text := range []string{
		"INSERT INTO log VALUES (1)", "CREATE OR REPLACE TABLE log AS SELECT id FROM log", "DROP TABLE log",
		"ALTER TABLE log ADD a INT, ADD b INT",
	} {
		_, err := c.Execute(t.Context(), wire.Statement{SQL: text, ID: id})
		if !fault.IsCode(err, fault.Conflict) || hasChanged(t, c) {
			t.Errorf("%s: %v", text, err)
		}
	}
	late := metadata.AppendToOutgoingContext(t.Context(), transport.StatementHeader, id)
	if err := c.DropTable(late, "log"); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("action: %v", err)
	}
}

// TestUnansweredRollback: the client remembers a failed write only for as long as its transaction could be committed.
func TestUnansweredRollback(t *testing.T) {
	t.Parallel()
	c := dial(t, startNode(t, t.TempDir(), "127.0.0.1:0").Addr())
	createLog(t, c)
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	failAndRollBack := func(tx *rpc.Transaction) {
		move := wire.MovePosition{Table: "log", Name: "source", To: "1"}
		if c.MovePosition(tx.In(canceled), move) == nil || tx.Rollback(canceled) == nil {
			t.Fatal("a canceled call has succeeded")
		}
	}

	own := kit.Must(c.Begin(t.Context()))
	failAndRollBack(own)
	kit.WantEqual(t, "the failure of a transaction without another handle is kept", c.IsAborted(own.ID()), false)

	id := kit.Must(c.Begin(t.Context())).ID()
	failAndRollBack(c.Transaction(id))
	if err := c.Transaction(id).Commit(t.Context()); err == nil {
		t.Error("another handle has committed a transaction with a failed write")
	}
	kit.WantEqual(t, "the failure of an ended transaction is kept", c.IsAborted(id), false)
}
