package daemon

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// beginBatch returns an open transaction that has inserted a row into the table p, and the result of moving its position.
func (r *testNode) beginBatch(from, to string) (*client.Transaction, error) {
	r.t.Helper()
	tx, err := r.c.Begin(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	ctx := tx.In(r.t.Context())
	result, err := r.c.SQL(ctx, "INSERT INTO p VALUES ("+to+")")
	if err != nil {
		r.t.Fatal(err)
	}
	for _, err := range result.Batches() {
		r.wantCode(err, "")
	}
	return tx, client.Do(ctx, r.c, wire.ActionMovePosition, wire.MovePosition{Table: "p", Name: "source", From: from, To: to})
}

// wantCode expects an error code, or success if the code is "".
func (r *testNode) wantCode(err error, code fault.Code) {
	r.t.Helper()
	if (err != nil || code != "") && !fault.IsCode(err, code) {
		r.t.Fatalf("got %v; want %q", err, code)
	}
}

// wantPositions compares a table's rows and positions.
func (r *testNode) wantPositions(table, want string) {
	r.t.Helper()
	all, err := r.c.Positions(r.t.Context(), table)
	got := r.query("SELECT x FROM " + table + " ORDER BY x")
	for _, p := range all {
		got = append(got, fmt.Sprintf("%s=%s%s", p.Name, p.Value, map[bool]string{true: "(lost)"}[p.Lost]))
	}
	if err != nil || strings.Join(got, " ") != want {
		r.t.Fatalf("table %s has %q, %v; want %s", table, got, err, want)
	}
}

func TestPositionMovesWithRows(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	ctx := t.Context()
	r.queries("CREATE TABLE p (x BIGINT)")

	first, err := r.beginBatch("", "1")
	r.wantCode(err, "")
	concurrent, err := r.beginBatch("", "1")
	r.wantCode(err, "")
	r.wantPositions("p", "")
	r.wantCode(first.Commit(ctx), "")
	r.wantCode(concurrent.Commit(ctx), fault.Conflict)

	stale, err := r.beginBatch("0", "2")
	r.wantCode(err, fault.Conflict)
	r.wantCode(stale.Commit(ctx), fault.Conflict)
	r.wantPositions("p", "1 source=1")

	r.queries("DELETE FROM p")
	_, err = r.c.RollbackTable(ctx, "p", expr.At{Version: 1})
	r.wantCode(err, fault.InvalidArgument)
	_, err = r.c.RollbackTable(ctx, "p", expr.At{Version: 2})
	r.wantCode(err, "")

	r.queries("CREATE TABLE c CLONE p", "ALTER TABLE p RENAME TO q", "DROP TABLE q", "UNDROP TABLE q")
	r.stop()
	r.start()
	r.wantPositions("c", "1")
	r.wantPositions("q", "1 source=1")
}

func TestPositionsInBackups(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	r := s.primary
	s.step("CREATE TABLE p (x BIGINT)", "INSERT INTO p VALUES (1)")
	r.wantCode(r.c.MovePosition(t.Context(), wire.MovePosition{Table: "p", Name: "source", To: "1"}), "")
	r.wantCode(r.c.MovePosition(t.Context(), wire.MovePosition{Table: "p", Name: "feed", To: "2", Retain: 2}), "")
	s.step()
	s.second.wantPositions("p", "1 feed=2(lost) source=1")
	if err := s.second.c.MovePosition(t.Context(), wire.MovePosition{Table: "p", Name: "source", From: "1"}); err == nil {
		t.Error("a second site has dropped a position")
	}

	_, err := r.restore(wire.RestoreBackup{Vault: s.vault, Table: "p", As: "q"})
	r.wantCode(err, "")
	r.wantPositions("p", "1 feed=2 source=1")
	r.wantPositions("q", "1 feed=2(lost) source=1")
}

func TestRollbackIntoTransactionOfPosition(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	tx := orPanic(r.c.Begin(t.Context()))
	in := tx.In(t.Context())
	orPanic(trySQL(in, r.c, "CREATE TABLE p (x BIGINT)"))
	orPanic(trySQL(in, r.c, "INSERT INTO p VALUES (1)"))
	r.wantCode(client.Do(in, r.c, wire.ActionMovePosition, wire.MovePosition{Table: "p", Name: "source", To: "1"}), "")
	r.wantCode(tx.Commit(t.Context()), "")
	_, err := r.c.RollbackTable(t.Context(), "p", expr.At{Version: 1})
	r.wantCode(err, fault.InvalidArgument)
}

func TestRollbackToTheRowsOfAPosition(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.queries("CREATE TABLE p (x BIGINT)", "INSERT INTO p VALUES (1)")
	r.wantCode(r.c.MovePosition(t.Context(), wire.MovePosition{Table: "p", Name: "source", To: "1"}), "")
	orPanic(r.c.RollbackTable(t.Context(), "p", expr.At{Version: 2}))
	r.queries("DELETE FROM p")
	_, err := r.c.RollbackTable(t.Context(), "p", expr.At{Version: 1})
	r.wantCode(err, fault.InvalidArgument)
	orPanic(r.c.RollbackTable(t.Context(), "p", expr.At{Version: 2}))
	r.wantPositions("p", "1 source=1")
}

func TestEarlyExpiryKeepsPositions(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.queries("CREATE TABLE p (x BIGINT)", "INSERT INTO p VALUES (1)", "INSERT INTO p VALUES (2)")
	r.wantCode(r.c.MovePosition(t.Context(), wire.MovePosition{Table: "p", Name: "behind", To: "2", Retain: 2}), "")
	r.wantCode(r.c.MovePosition(t.Context(), wire.MovePosition{Table: "p", Name: "current", To: "3", Retain: 3}), "")
	done := orPanic(client.Call(t.Context(), r.c, wire.ActionExpire, wire.Expire{Table: "p"}))
	if got := fmt.Sprint(done.Versions, done.Positions); got != "1 [p/behind]" {
		t.Errorf("expired versions and retaining positions: %s; want 1 and p/behind", got)
	}
	rows := r.query("SELECT table_name, name, value, retained_version, is_lost FROM system.positions ORDER BY name")
	wantEqual(t, "system.positions", fmt.Sprint(rows), "[p|behind|2|2|false p|current|3|3|false]")

	done = orPanic(client.Call(t.Context(), r.c, wire.ActionExpire, wire.Expire{Table: "p", Force: true}))
	wantEqual(t, "forced expiry", fmt.Sprint(done.Versions, done.Positions, done.LostPositions), "1 [] [p/behind]")
	wantEqual(t, "lost positions", execute(t, r.c, "SELECT name FROM system.positions WHERE is_lost"), "behind")
}
