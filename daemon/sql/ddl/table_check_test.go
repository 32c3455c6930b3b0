package ddl

import (
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestLargeTables checks the limits of tables.
func TestLargeTables(t *testing.T) {
	if err := checkLimits(wire.CreateTable{Fields: make([]schema.Field, maxColumns)}); err != nil {
		t.Error(err)
	}
	for _, req := range []wire.CreateTable{
		{Fields: make([]schema.Field, maxColumns+1)},
		{PartitionBy: make([]string, maxKeys+1)},
		{SortBy: make([]string, maxKeys+1)},
		{Options: wire.TableOptions{Lookup: make([]string, maxIndexed+1)}},
		{Options: wire.TableOptions{Text: make([]string, maxIndexed+1)}},
	} {
		if err := checkLimits(req); !fault.IsCode(err, fault.LimitExceeded) {
			t.Errorf("%v; want %s", err, fault.LimitExceeded)
		}
	}
}

// TestLongHistoriesAreBounded limits the changes of a wide table, because the catalog
// keeps all schemas.
func TestLongHistoriesAreBounded(t *testing.T) {
	table := func(columns, changes int) *catalog.Snapshot {
		return &catalog.Snapshot{
			Name:   "t",
			Schema: &schema.Schema{ID: changes + 1, Fields: make([]schema.Field, columns)},
		}
	}
	add := wire.AlterTable{Add: &schema.Field{Name: "x"}}
	for _, c := range []struct {
		columns, changes int
		req              wire.AlterTable
		want             bool
	}{
		{10, 10_000, add, true}, {maxColumns - 1, 100, add, true}, {maxColumns, 0, add, false},
		{5_000, 1_000, add, false},
		{5_000, 1_000, wire.AlterTable{Drop: "x"}, false},
		{5_000, 1_000, wire.AlterTable{Options: &wire.TableOptions{}}, true},
	} {
		if err := checkChange(table(c.columns, c.changes), c.req); (err == nil) != c.want {
			t.Errorf("%d columns after %d changes: %v; want it taken: %v", c.columns, c.changes, err, c.want)
		}
	}
}
