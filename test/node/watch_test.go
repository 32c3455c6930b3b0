package node_test

import (
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"google.golang.org/grpc/metadata"
)

func TestWatchContinuesOnAnotherNode(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		c.CreateNumbers(0)
		first := (c.Leader() + 1) % 3
		lake, _ := c.Dial(first).Watch(t.Context(), wire.Cursor{})
		table, _ := c.Dial(first).WatchTable(t.Context(), wire.WatchTable{Name: "t"})
		if err := c.AppendNumbers(first, 0, 10); err != nil || !lake.Reset || !table.Reset {
			t.Fatalf("%+v, %+v, %v", lake, table, err)
		}
		c.Stop(first)

		other := c.Dial((first + 1) % 3)
		for _, recovered := range []bool{false, true} {
			got, err := other.Watch(t.Context(), lake.Cursor)
			if err != nil || got.Reset != recovered || len(got.Tables) != 1 || got.Tables[0].Rows != 10 {
				t.Errorf("tables: %+v, %v", got, err)
			}
			if got, err := other.WatchTable(t.Context(), wire.WatchTable{Name: "t", After: table.Cursor}); err != nil ||
				got.Reset != recovered || len(got.Added) != 1 {
				t.Errorf("segments: %+v, %v", got, err)
			}
			lake.Cursor.Lineage = "other"
			table.Cursor.Lineage = "other"
		}
	})
}

func TestWatchAndFindCheckAccess(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE plain (id BIGINT)")
	start, _ := r.Client.Watch(t.Context(), wire.Cursor{})

	const key = transport.SessionKey("user:one")
	name := key.Schema() + ".secret"
	owner := metadata.AppendToOutgoingContext(t.Context(), transport.SessionHeader, string(key))
	for _, text := range []string{"CREATE SCHEMA " + key.Schema(), "CREATE TABLE " + name + " (id BIGINT)"} {
		if _, err := r.Client.SQL(owner, text); err != nil {
			t.Fatal(err)
		}
	}
	own, err := r.Client.Watch(owner, start.Cursor)
	if err != nil || len(own.Tables) != 1 || own.Tables[0].Name != name {
		t.Fatalf("the owner's changes: %+v, %v", own, err)
	}

	for after, want := range map[wire.Cursor]int{{}: 1, start.Cursor: 0} {
		if got, err := r.Client.Watch(t.Context(), after); err != nil || len(got.Tables) != want {
			t.Errorf("another session's changes: %+v, %v", got, err)
		}
	}
	_, err = r.Client.WatchTable(t.Context(), wire.WatchTable{At: expr.At{Table: own.Tables[0].ID}})
	if !fault.IsCode(err, fault.PermissionDenied) {
		t.Errorf("another session's segments: %v", err)
	}
	if got, err := r.Client.Find(t.Context(), name); err != nil || len(got.Tables) != 0 {
		t.Errorf("another session finds %+v, %v", got, err)
	}
}

func TestWatchRejectsTransactions(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	tx, err := r.Client.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Client.Watch(tx.In(t.Context()), wire.Cursor{}); !fault.IsCode(err, fault.Unsupported) {
		t.Errorf("got %v; want UNSUPPORTED", err)
	}
}
