package gateway

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
)

// TestGatewayFollowsChanges compares a gateway that applies changes with one that fetches everything.
func TestGatewayFollowsChanges(t *testing.T) {
	l := newTestLake(t)
	l.create("t")
	newReader := func() reader { return newGateway(l.admin, wire.Hello{}, Config{}).readerFor(wire.User{}) }
	follower := newReader()
	random := rand.New(rand.NewPCG(1, 2))

	partial := 0
	for step := range 60 {
		for range 1 + random.IntN(3) {
			l.changeRandomly(random)
		}
		got := l.describe(follower)
		if want := l.describe(newReader()); !slices.Equal(got, want) {
			t.Fatalf("step %d: got %q; want %q", step, got, want)
		}
		if kit.Must(follower.newest(t.Context(), wire.GetLedger{Name: "t"})).Partial {
			partial++
		}
	}
	if partial < 20 {
		t.Errorf("only %d ledgers were partial", partial)
	}
}

func (l *testLake) changeRandomly(random *rand.Rand) {
	switch random.IntN(16) {
	case 0, 1, 2:
		l.sql(fmt.Sprint("DELETE FROM t WHERE id = ", random.IntN(6)))
	case 3:
		l.sql("TRUNCATE t")
	case 4:
		l.sql(fmt.Sprintf("ALTER TABLE t ADD c%d INT", random.Uint32()))
	case 5:
		kit.Must(rpc.Call(l.Context(), l.admin, wire.ActionExpire, wire.Expire{Table: "t", Force: true}))
	case 6:
		l.sql("ALTER TABLE t RENAME TO old")
		l.sql("CREATE TABLE t CLONE old")
		l.sql("DROP TABLE old")
	case 7, 8:
		commits := kit.Must(l.admin.History(l.Context(), "t"))
		// it may be the newest
		_, _ = l.admin.RollbackTable(l.Context(), "t", expr.At{Version: commits[random.IntN(len(commits))].Version})
	default:
		l.append("t", 0, 6, "a", fmt.Sprint("b", random.IntN(3)))
	}
}

// describe returns the S3 paths, live entries and manifests of the table t.
func (l *testLake) describe(r reader) []string {
	t := kit.Must(r.newest(l.Context(), wire.GetLedger{Name: "t"}))
	v := kit.Must(r.version(l.Context(), t, t.Newest()))
	live := slices.DeleteFunc(t.EntriesOf(0, math.MaxUint64), func(e wire.Entry) bool { return e.Until != 0 })
	return append(v.parts.Keys(), fmt.Sprint(live, kit.Must(t.Manifests(iceberg.List{Version: t.Newest()}))))
}

// TestGatewayForgetsPurgedRows compares an old version in a running gateway with a new gateway.
func TestGatewayForgetsPurgedRows(t *testing.T) {
	l := newTestLake(t)
	l.create("t")
	l.append("t", 0, 6, "a", "b")
	newReader := func() reader { return newGateway(l.admin, wire.Hello{}, Config{}).readerFor(wire.User{}) }
	old := func(r reader) string {
		table := kit.Must(r.newest(t.Context(), wire.GetLedger{Name: "t"}))
		return fmt.Sprint(
			table.Lineage,
			kit.Must(r.version(t.Context(), table, 2)).parts.Keys(),
			kit.Must(table.Manifests(iceberg.List{Version: 2})),
		)
	}
	running := newReader()
	before := old(running)

	kit.Must(rpc.Call(t.Context(), l.admin, wire.ActionPurge, wire.Purge{
		Table:  "t",
		Column: "id",
		Values: []string{"1"},
	}))
	for kit.Must(rpc.Call(
		t.Context(), l.admin, wire.ActionReceipts, wire.None{},
	)).Receipts[0].State == wire.PurgeRunning {
		time.Sleep(50 * time.Millisecond)
	}
	want := old(newReader())
	if got := old(running); got != want || got == before {
		t.Errorf("after the purge: %s; want %s", got, want)
	}
	snapshots := l.load("t").Metadata.Snapshots
	if base := snapshots[len(snapshots)-2]; base.Summary["tarn.role"] != "base" {
		t.Errorf("the purge follows %+v; want a base, because the offsets of streams have moved", base)
	}
}
