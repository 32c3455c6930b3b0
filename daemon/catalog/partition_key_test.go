package catalog

import (
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

func TestNewPartitionKey(t *testing.T) {
	w := newWorld(t)
	epoch := w.must(openEpoch("n1")).Epoch
	partitionBy := func(key ...string) Command { return Command{Change: &AlterTable{Name: "t", PartitionBy: key}} }
	created := w.must(createTable("t")).Table
	byID := w.must(partitionBy("bucket(4, id)")).Table
	filled := w.must(commitOf(epoch, byID, 1)).Version
	w.refuse(partitionBy("day"), fault.Unsupported)
	w.must(partitionBy("bucket(4, id)"))

	w.must(Command{Change: &RollbackTable{Name: "t", To: created.Version}})
	w.must(partitionBy("day"))
	w.refuse(commitOf(epoch, byID, 2), fault.Conflict) // it has as many values as the new key
	w.must(commitOf(epoch, w.must(partitionBy("day", "price")).Table, 3))
	w.s = reencoded(t, w.s)
	w.refuse(Command{Change: &RollbackTable{Name: "t", To: filled}}, fault.InvalidArgument)

	old, err := w.s.Snapshot("t", expr.At{Version: int64(filled)})
	if err != nil || !slices.Equal(old.PartitionBy, byID.PartitionBy) {
		t.Errorf("the old version is %+v, %v; want the old key", old, err)
	}
	clone := w.must(Command{Change: &CloneTable{Name: "t", As: "u", At: filled}}).Table
	if !slices.Equal(clone.PartitionBy, byID.PartitionBy) {
		t.Errorf("its clone has the key %v; want the old key", clone.PartitionBy)
	}
	w.must(commitOf(epoch, clone, 4))
}
