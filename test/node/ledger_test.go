package node_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestLedgerOfArchivedRows: a gateway can make every file but the data file, so queries of other rows still work.
func TestLedgerOfArchivedRows(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := newArchivingNode(t, &testnode.FakeClock{}, "hot for 1 year, then vault tape; by at", 2)

		ledger, err := r.Client.Ledger(t.Context(), wire.GetLedger{Name: "t"})
		if err != nil {
			t.Fatal(err)
		}
		e := ledger.Entries[slices.IndexFunc(ledger.Entries, func(e wire.Entry) bool { return e.Until == 0 })]
		id := catalog.SegmentID(e.Segment).String()
		stored, err := r.Client.Stored(t.Context(), wire.GetStored{
			Table:    ledger.Table,
			Schema:   1,
			Segments: []string{id},
		})
		if err != nil || stored[0].Rows != 3 || len(stored[0].Archived) != 1 || !stored[0].Zones[0].Known {
			t.Errorf("stored: %+v, %v", stored, err)
		}
		deleted, err := r.Client.Deleted(t.Context(), wire.GetDeleted{Table: ledger.Table, Segment: id, Since: e.Since})
		if err != nil {
			t.Fatal(err)
		}
		rows, err := index.RowNumbers(deleted).Bitmap()
		if err != nil || rows.GetCardinality() != 1 || rows.Maximum() >= 3 {
			t.Errorf("deleted: %v, %v", deleted, err)
		}
		_, err = r.Client.Query(t.Context(), &expr.Query{Table: "t", Segments: []string{id}, Stored: 1})
		if !fault.IsCode(err, fault.Archived) {
			t.Errorf("the rows: %v", err)
		}
	})
}

func TestGatewaysKeepOnlyRealVersions(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE kept (id BIGINT)")
	table, err := r.Engine.Catalog.View().Table("kept")
	if err != nil {
		t.Fatal(err)
	}
	id := fmt.Sprint(table.ID)
	versions := []wire.TableVersion{{Table: id, Version: 1}, {Table: id, Version: -1}, {Table: "99", Version: 1}}
	req := wire.UpdateLease{ID: "0123456789abcdef", Client: "gateway", Add: versions}
	if got := testnode.Call(t, r.Client, wire.ActionGatewayLease, req).Missing; !slices.Equal(got, versions[1:]) {
		t.Errorf("missing: %v", got)
	}
}
