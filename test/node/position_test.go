package node_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// beginBatch returns an open transaction that has inserted a row into the table p, and the result of moving its
// position.
func beginBatch(r *testnode.Node, from, to string) (*rpc.Transaction, error) {
	r.T.Helper()
	tx, err := r.Client.Begin(r.T.Context())
	if err != nil {
		r.T.Fatal(err)
	}
	ctx := tx.In(r.T.Context())
	result, err := r.Client.SQL(ctx, "INSERT INTO p VALUES ("+to+")")
	if err != nil {
		r.T.Fatal(err)
	}
	for _, err := range result.Batches() {
		r.WantCode(err, "")
	}
	return tx, rpc.Do(ctx, r.Client, wire.ActionMovePosition, wire.MovePosition{
		Table: "p",
		Name:  "source",
		From:  from,
		To:    to,
	})
}

// wantPositions compares a table's rows and positions.
func wantPositions(r *testnode.Node, table, want string) {
	r.T.Helper()
	all, err := r.Client.Positions(r.T.Context(), table)
	got := r.Query("SELECT x FROM " + table + " ORDER BY x")
	for _, p := range all {
		got = append(got, fmt.Sprintf("%s=%s%s", p.Name, p.Value, map[bool]string{true: "(lost)"}[p.Lost]))
	}
	if err != nil || strings.Join(got, " ") != want {
		r.T.Fatalf("table %s has %q, %v; want %s", table, got, err, want)
	}
}

func TestPositionMovesWithRows(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	ctx := t.Context()
	r.Queries("CREATE TABLE p (x BIGINT)")

	first, err := beginBatch(r, "", "1")
	r.WantCode(err, "")
	concurrent, err := beginBatch(r, "", "1")
	r.WantCode(err, "")
	wantPositions(r, "p", "")
	r.WantCode(first.Commit(ctx), "")
	r.WantCode(concurrent.Commit(ctx), fault.Conflict)

	stale, err := beginBatch(r, "0", "2")
	r.WantCode(err, fault.Conflict)
	r.WantCode(stale.Commit(ctx), fault.Conflict)
	wantPositions(r, "p", "1 source=1")

	r.Queries("DELETE FROM p")
	_, err = r.Client.RollbackTable(ctx, "p", expr.At{Version: 1})
	r.WantCode(err, fault.InvalidArgument)
	_, err = r.Client.RollbackTable(ctx, "p", expr.At{Version: 2})
	r.WantCode(err, "")

	r.Queries("CREATE TABLE c CLONE p", "ALTER TABLE p RENAME TO q", "DROP TABLE q", "UNDROP TABLE q")
	r.Stop()
	r.Start()
	wantPositions(r, "c", "1")
	wantPositions(r, "q", "1 source=1")
}

func TestPositionsInBackups(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	r := s.primary
	s.step("CREATE TABLE p (x BIGINT)", "INSERT INTO p VALUES (1)")
	r.WantCode(r.Client.MovePosition(t.Context(), wire.MovePosition{Table: "p", Name: "source", To: "1"}), "")
	r.WantCode(r.Client.MovePosition(t.Context(), wire.MovePosition{Table: "p", Name: "feed", To: "2", Retain: 2}), "")
	s.step()
	wantPositions(s.second, "p", "1 feed=2(lost) source=1")
	if err := s.second.Client.MovePosition(t.Context(), wire.MovePosition{
		Table: "p",
		Name:  "source",
		From:  "1",
	}); err == nil {
		t.Error("a second site has dropped a position")
	}

	_, err := r.Restore(wire.RestoreBackup{Vault: s.vault, Table: "p", As: "q"})
	r.WantCode(err, "")
	wantPositions(r, "p", "1 feed=2 source=1")
	wantPositions(r, "q", "1 feed=2(lost) source=1")
}

func TestRollbackIntoTransactionOfPosition(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	tx := kit.Must(r.Client.Begin(t.Context()))
	in := tx.In(t.Context())
	kit.Must(testnode.TrySQL(in, r.Client, "CREATE TABLE p (x BIGINT)"))
	kit.Must(testnode.TrySQL(in, r.Client, "INSERT INTO p VALUES (1)"))
	r.WantCode(
		rpc.Do(in, r.Client, wire.ActionMovePosition, wire.MovePosition{Table: "p", Name: "source", To: "1"}), "",
	)
	r.WantCode(tx.Commit(t.Context()), "")
	_, err := r.Client.RollbackTable(t.Context(), "p", expr.At{Version: 1})
	r.WantCode(err, fault.InvalidArgument)
}

func TestRollbackToTheRowsOfAPosition(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE p (x BIGINT)", "INSERT INTO p VALUES (1)")
	r.WantCode(r.Client.MovePosition(t.Context(), wire.MovePosition{Table: "p", Name: "source", To: "1"}), "")
	kit.Must(r.Client.RollbackTable(t.Context(), "p", expr.At{Version: 2}))
	r.Queries("DELETE FROM p")
	_, err := r.Client.RollbackTable(t.Context(), "p", expr.At{Version: 1})
	r.WantCode(err, fault.InvalidArgument)
	kit.Must(r.Client.RollbackTable(t.Context(), "p", expr.At{Version: 2}))
	wantPositions(r, "p", "1 source=1")
}

func TestEarlyExpiryKeepsPositions(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE p (x BIGINT)", "INSERT INTO p VALUES (1)", "INSERT INTO p VALUES (2)")
	r.WantCode(
		r.Client.MovePosition(t.Context(), wire.MovePosition{Table: "p", Name: "behind", To: "2", Retain: 2}), "",
	)
	r.WantCode(
		r.Client.MovePosition(t.Context(), wire.MovePosition{Table: "p", Name: "current", To: "3", Retain: 3}), "",
	)
	done := kit.Must(rpc.Call(t.Context(), r.Client, wire.ActionExpire, wire.Expire{Table: "p"}))
	if got := fmt.Sprint(done.Versions, done.Positions); got != "1 [p/behind]" {
		t.Errorf("expired versions and retaining positions: %s; want 1 and p/behind", got)
	}
	rows := r.Query("SELECT table_name, name, value, retained_version, is_lost FROM system.positions ORDER BY name")
	kit.WantEqual(t, "system.positions", fmt.Sprint(rows), "[p|behind|2|2|false p|current|3|3|false]")

	done = kit.Must(rpc.Call(t.Context(), r.Client, wire.ActionExpire, wire.Expire{Table: "p", Force: true}))
	kit.WantEqual(t, "forced expiry", fmt.Sprint(done.Versions, done.Positions, done.LostPositions), "1 [] [p/behind]")
	kit.WantEqual(
		t, "lost positions", testnode.Execute(t, r.Client, "SELECT name FROM system.positions WHERE is_lost"), "behind",
	)
}
