package node_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func changeOf(table, mode string, ids ...int) rpc.TableWrite {
	return rpc.TableWrite{
		Table: table,
		Mode:  mode,
		Rows:  testnode.Accounts(len(ids), func(row int) int { return ids[row] }),
	}
}

// wantWritten compares the ids in the tables a and b.
func wantWritten(r *testnode.Node, want string) {
	r.T.Helper()
	got := fmt.Sprint(r.Query("SELECT id FROM a ORDER BY id"), r.Query("SELECT id FROM b ORDER BY id"))
	if got != want {
		r.T.Fatalf("the tables have %s; want %s", got, want)
	}
}

func TestWriteTables(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	ctx := t.Context()
	r.Queries("CREATE TABLE a "+testnode.AccountColumns, "CREATE TABLE b "+testnode.AccountColumns)
	move := wire.MovePosition{Table: "a", Name: "source", To: "1"}
	r.WantCode(r.Client.Write(ctx, nil), "")
	r.WantCode(r.Client.Write(ctx, []rpc.TableWrite{
		changeOf("a", "", 1, 2, 3), changeOf("b", wire.ModeUpsert, 7), changeOf("a", wire.ModeDelete, 2),
		changeOf("b", ""),
	}, move), "")
	wantWritten(r, "[1 3] [7]")

	valid := changeOf("a", wire.ModeDelete, 1)
	r.WantCode(r.Client.Write(ctx, []rpc.TableWrite{valid}, move), fault.Conflict)
	move.From = "1"
	move.To = "2"
	r.WantCode(r.Client.Write(ctx, []rpc.TableWrite{valid}, move, move), fault.InvalidArgument)
	for invalid, code := range map[rpc.TableWrite]fault.Code{
		changeOf("b", "", 7):       fault.KeyExists,
		changeOf("missing", "", 7): fault.TableNotFound,
		{Table: "b"}:               fault.InvalidArgument,

		// rejected while the client is sending
		changeOf("b", wire.ModeReplace, make([]int, 500_000)...): fault.InvalidArgument,
	} {
		r.WantCode(r.Client.Write(ctx, []rpc.TableWrite{valid, invalid, valid}, move), code)
	}
	wantWritten(r, "[1 3] [7]")

	tx, err := r.Client.Begin(ctx)
	r.WantCode(err, "")
	r.WantCode(r.Client.Write(tx.In(ctx), []rpc.TableWrite{valid, changeOf("b", "", 8)}, move), "")
	wantWritten(r, "[1 3] [7]")
	r.WantCode(tx.Commit(ctx), "")
	wantWritten(r, "[3] [7 8]")
}

// TestWriteTablesConcurrently runs several copies of a writer. The position admits each batch once.
func TestWriteTablesConcurrently(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE a (id BIGINT, n BIGINT, noise BIGINT)",
		"CREATE TABLE b (id BIGINT, n BIGINT, noise BIGINT)")
	r.WantCode(r.Client.MovePosition(t.Context(), wire.MovePosition{Table: "a", Name: "source", To: "0"}), "")
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for n := range 5 {
				move := wire.MovePosition{Table: "a", Name: "source", From: fmt.Sprint(n), To: fmt.Sprint(n + 1)}
				err := r.Client.Write(
					t.Context(), []rpc.TableWrite{changeOf("a", "", n), changeOf("b", "", n)}, move,
				)
				if err != nil && !fault.IsCode(err, fault.Conflict) {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	wantWritten(r, "[0 1 2 3 4] [0 1 2 3 4]")
}

// TestDuplicateKeyOnBusyTable expects KEY_EXISTS although other rows change all the time, because a client would retry
// CONFLICT.
func TestDuplicateKeyOnBusyTable(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE a (id BIGINT PRIMARY KEY, n BIGINT)",
		"INSERT INTO a VALUES (0, 0), (1, 0), (2, 0), (3, 0), (8, 0), (9, 0)")
	var writers sync.WaitGroup
	var stop atomic.Bool
	for id := range 4 {
		writers.Go(func() {
			for !stop.Load() {
				_, err := testnode.TrySQL(t.Context(), r.Client, fmt.Sprint("UPDATE a SET n = n + 1 WHERE id = ", id/2))
				r.WantCode(err, "")
			}
		})
	}
	for _, statement := range []string{
		"UPDATE a SET id = 9 WHERE id = 8", "INSERT INTO a VALUES (8, 9) ON CONFLICT (id) DO UPDATE SET id = 9",
	} {
		_, err := testnode.TrySQL(t.Context(), r.Client, statement)
		r.WantCode(err, fault.KeyExists)
	}
	stop.Store(true)
	writers.Wait()
}

func TestPositionsAreUTF8(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE a (id BIGINT)")
	move := wire.MovePosition{Table: "a", Name: "source", To: "\xff"}
	r.WantCode(r.Client.MovePosition(t.Context(), move), fault.InvalidArgument)
	r.WantCode(r.Client.Write(t.Context(), nil, move), fault.InvalidArgument)
}
