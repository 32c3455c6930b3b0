package daemon

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/index"
)

// TestLedgerOfArchivedRows: a gateway can make every file but the data file, so queries of other rows still work.
func TestLedgerOfArchivedRows(t *testing.T) {
	var f fakeClock
	r := &testNode{t: t, dir: t.TempDir(), clock: f.config()}
	r.addDisks(2)
	r.start()
	r.addVault("tape")
	r.query("CREATE TABLE t (id BIGINT, at DATE)")
	today := r.node.clock.Now().UTC().Format(time.DateOnly)
	r.query(fmt.Sprintf("INSERT INTO t VALUES (1, DATE '%s'), (2, DATE '%[1]s'), (3, DATE '%[1]s')", today))
	r.query("DELETE FROM t WHERE id = 2")
	r.alter(wire.TableOptions{StoragePolicy: "hot for 1 year, then vault tape; by at"})
	f.passed.Store(int64(10 * 365 * 24 * time.Hour))
	r.untilArchived(2)

	ledger, err := r.c.Ledger(t.Context(), wire.GetLedger{Name: "t"})
	if err != nil {
		t.Fatal(err)
	}
	e := ledger.Entries[slices.IndexFunc(ledger.Entries, func(e wire.Entry) bool { return e.Until == 0 })]
	id := catalog.SegmentID(e.Segment).String()
	stored, err := r.c.Stored(t.Context(), wire.GetStored{Table: ledger.Table, Schema: 1, Segments: []string{id}})
	if err != nil || stored[0].Rows != 3 || len(stored[0].Archived) != 1 || !stored[0].Zones[0].Known {
		t.Errorf("stored: %+v, %v", stored, err)
	}
	deleted, err := r.c.Deleted(t.Context(), wire.GetDeleted{Table: ledger.Table, Segment: id, Since: e.Since})
	if err != nil || index.RowNumbers(deleted).Check(1, 3) != nil {
		t.Errorf("deleted: %v, %v", deleted, err)
	}
	if _, err := r.c.Query(t.Context(), &expr.Query{Table: "t", Segments: []string{id}, Stored: 1}); !fault.IsCode(err, fault.Archived) {
		t.Errorf("the rows: %v", err)
	}
}

func TestGatewaysKeepOnlyRealVersions(t *testing.T) {
	r := newTestNode(t, 1)
	r.query("CREATE TABLE kept (id BIGINT)")
	table, err := r.node.engine.Catalog.View().Table("kept")
	if err != nil {
		t.Fatal(err)
	}
	id := fmt.Sprint(table.ID)
	if err := r.c.KeepVersions(t.Context(), []wire.TableVersion{{Table: id, Version: -1}, {Table: id, Version: 1}, {Table: "99", Version: 1}}); err != nil {
		t.Fatal(err)
	}
	if got := r.node.engine.InUse.List(); !slices.Equal(got, []catalog.TableVersion{{Table: table.ID, Version: 1}}) {
		t.Errorf("in use: %v", got)
	}
}
