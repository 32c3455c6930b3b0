package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// newHeldNode is a node with the table orders: three from DE, which are held, and two from FR.
func newHeldNode(t *testing.T) *testnode.Node {
	r := testnode.NewManual(t, daemon.Config{MergeTarget: 16 << 10})
	r.AddDisks(1)
	r.Start()
	r.Query(
		"CREATE TABLE orders (id BIGINT PRIMARY KEY, country VARCHAR, at TIMESTAMP) WITH (partition_by = 'country')",
	)
	r.Query("INSERT INTO orders VALUES (1, 'DE', TIMESTAMP '2001-01-01 00:00:00'), (2, 'DE', " +
		"TIMESTAMP '2001-01-01 00:00:00'), (3, 'DE', NULL)")
	r.Query("INSERT INTO orders VALUES (11, 'FR', TIMESTAMP '2001-01-01 00:00:00'), (12, 'FR', NULL)")
	_, err := rpc.Call(t.Context(), r.Client, wire.ActionSetHold, wire.SetHold{
		Name:      "case-4711",
		Table:     "orders",
		Partition: "country=DE",
		Reason:    "lawsuit of Miller",
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// wantHeld checks that an error names the hold.
func wantHeld(t *testing.T, what string, err error) {
	t.Helper()
	if !fault.IsCode(err, fault.Held) || !strings.Contains(err.Error(), `"case-4711" (lawsuit of Miller`) ||
		!strings.Contains(err.Error(), "tarn hold list") {
		t.Errorf("%s: %v; want a refusal that names the hold", what, err)
	}
}

// TestLegalHold: held rows stay whatever clients, administrators and the node itself try. Other rows go on.
func TestLegalHold(t *testing.T) {
	t.Parallel()
	r := newHeldNode(t)
	const all = "SELECT id FROM orders ORDER BY id"
	before := strings.Join(r.Query(all), " ")
	for _, text := range []string{
		"DROP TABLE orders", "TRUNCATE orders", "DELETE FROM orders", "DELETE FROM orders WHERE id = 1",
		"UPDATE orders SET at = NULL WHERE id = 2",
		"INSERT OR REPLACE INTO orders VALUES (3, 'DE', NULL)", "CREATE OR REPLACE TABLE orders (id BIGINT)",
		"CREATE OR REPLACE TABLE orders AS SELECT id FROM orders",
		"ALTER TABLE orders DROP COLUMN at", "INSERT OVERWRITE orders SELECT * FROM orders",
	} {
		_, err := r.Client.SQL(t.Context(), text)
		wantHeld(t, text, err)
	}

	wantHeld(t, "drop", r.Client.DropTable(t.Context(), "orders"))
	_, err := r.Client.RollbackTable(t.Context(), "orders", expr.At{Version: 1})
	wantHeld(t, "rollback", err)
	for mode, query := range map[string]string{
		wire.ModeReplace: "SELECT * FROM orders WHERE id = 1",
		wire.ModeUpsert:  "SELECT * FROM orders WHERE id = 1",
		wire.ModeDelete:  "SELECT id FROM orders WHERE id = 1",
	} {
		rows, err := r.Client.SQL(t.Context(), query)
		if err != nil {
			t.Fatal(err)
		}
		_, err = r.Client.LoadChanges(t.Context(), "orders", rpc.Changes{Mode: mode}, rows.Batches())
		wantHeld(t, "a load with the mode "+mode, err)
	}
	if got := strings.Join(r.Query(all), " "); got != before {
		t.Errorf("the table has the rows %s; want %s", got, before)
	}

	r.Query("INSERT INTO orders VALUES (4, 'DE', NULL), (13, 'FR', NULL)")
	r.Query("DELETE FROM orders WHERE id = 12")
	r.Query("UPDATE orders SET at = NULL WHERE id = 13")
	err = rpc.Do(t.Context(), r.Client, wire.ActionReleaseHold, wire.ReleaseHold{Name: "case-4711"})
	if err != nil {
		t.Fatal(err)
	}
	r.Query("DELETE FROM orders WHERE id < 4")
	if got := strings.Join(r.Query(all), " "); got != "4 11 13" {
		t.Errorf("after the release the table has the rows %s; want 4 11 13", got)
	}
	r.Query("DROP TABLE orders")
	_, err = rpc.Call(t.Context(), r.Client, wire.ActionSetHold, wire.SetHold{Name: "late", Table: "orders"})
	if !fault.IsCode(err, fault.TableNotFound) {
		t.Errorf("a hold on a dropped table: %v", err)
	}
}

// TestHeldRowsOutliveTheirPolicy: the storage policy deletes old rows, except held ones, and merges go on.
func TestHeldRowsOutliveTheirPolicy(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := newHeldNode(t)
		_, err := r.Client.AlterTable(t.Context(), wire.AlterTable{
			Name:    "orders",
			Options: &wire.TableOptions{StoragePolicy: "hot; delete after 10 years"},
		})
		if err != nil {
			t.Fatal(err)
		}
		for i := range 10 {
			r.Query(
				"INSERT INTO orders VALUES (" + strings.Repeat("1", i+3) + ", 'DE', TIMESTAMP '2002-01-01 00:00:00')",
			)
		}
		untilMerged(r, 1)
		r.DeleteOldRows(auth.AsNode(t.Context()))
		const counts = "SELECT country, count(*) FROM orders GROUP BY country ORDER BY country"
		if got := strings.Join(r.Query(counts), " "); got != "DE|13 FR|1" {
			t.Errorf("after the policy the table has %s; want all rows of DE, and the one of FR without a date", got)
		}
		version := r.VersionOf("orders")

		_, err = rpc.Call(t.Context(), r.Client, wire.ActionSetHold, wire.SetHold{Name: "all", Table: "orders"})
		if err != nil {
			t.Fatal(err)
		}
		r.Query("INSERT INTO orders VALUES (14, 'FR', TIMESTAMP '2001-01-01 00:00:00')")
		held, err := r.Engine.Catalog.View().Table("orders")
		if err != nil {
			t.Fatal(err)
		}
		err = r.Services.SQL.DeleteUnheld(auth.AsNode(t.Context()), held.Name, r.RowsBefore(held, "at", time.Now()))
		if err != nil {
			t.Errorf("the policy fails because of a hold: %v", err)
		}
		if err := r.Engine.Must(t.Context(), catalog.Command{Change: &catalog.PurgeDropped{}}); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(r.Query(counts), " "); got != "DE|13 FR|2" || r.VersionOf("orders") != version+1 {
			t.Errorf("with a hold on the table it has %s at version %d; want only the new row at %d",
				got, r.VersionOf("orders"), version+1)
		}
		for _, name := range []string{"all", "case-4711"} {
			err := rpc.Do(t.Context(), r.Client, wire.ActionReleaseHold, wire.ReleaseHold{Name: name})
			if err != nil {
				t.Fatal(err)
			}
		}
		r.DeleteOldRows(auth.AsNode(t.Context()))
		if got := strings.Join(r.Query(counts), " "); got != "DE|1 FR|1" {
			t.Errorf("after the release the policy leaves %s; want the rows without a date", got)
		}
	})
}

// TestHoldSurvivesRecovery: a hold is on the disks at once, so that a catalog that is restored from them has it.
func TestHoldSurvivesRecovery(t *testing.T) {
	t.Parallel()
	r := newHeldNode(t)
	held := wire.SetHold{Name: "audit", Table: "orders", Version: 2, Until: time.Now().AddDate(1, 0, 0), Locked: true}
	if _, err := rpc.Call(t.Context(), r.Client, wire.ActionSetHold, held); err != nil {
		t.Fatal(err)
	}
	r.Crash()
	r.RecoverFromDisks()

	_, err := r.Client.SQL(t.Context(), "DELETE FROM orders WHERE id = 1")
	wantHeld(t, "after a recovery", err)
	err = rpc.Do(t.Context(), r.Client, wire.ActionReleaseHold, wire.ReleaseHold{Name: "audit"})
	if !fault.IsCode(err, fault.Held) {
		t.Errorf("release of a locked hold: %v", err)
	}
	if got := firstRow(r, "SELECT count(*) FROM orders AS OF VERSION 2"); got != "[3]" {
		t.Errorf("the held version has %s rows; want 3", got)
	}
	list, err := rpc.Call(t.Context(), r.Client, wire.ActionHolds, wire.None{})
	if err != nil || len(list.Holds) != 2 || list.Holds[0].Name != "audit" || list.Holds[1].Partition != "country=DE" {
		t.Errorf("the holds are %+v, %v", list.Holds, err)
	}
}

func TestHeldViewKeepsItsTypes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll(`CREATE TABLE t (n INTEGER); INSERT INTO t VALUES (2);
			CREATE MATERIALIZED VIEW m AS SELECT n FROM t; REFRESH MATERIALIZED VIEW m`)
		testnode.Call(t, r.Client, wire.ActionSetHold, wire.SetHold{Name: "case", Table: "m"})

		r.RunAll("ALTER TABLE t ALTER n TYPE DECIMAL(12,2)")
		_, err := testnode.TrySQL(t.Context(), r.Client, "REFRESH MATERIALIZED VIEW m")
		r.WantCode(err, fault.Held)
		view := kit.Must(r.Engine.Catalog.View().Snapshot("m", expr.At{}))
		kit.WantEqual(t, "the type", schema.TypeText(view.Schema.Fields[0].Type), "INTEGER")
	})
}
