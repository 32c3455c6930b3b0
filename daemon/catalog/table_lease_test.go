package catalog

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// TestTableLeases: a statement keeps merges away from the version that it reads, and a merge keeps everybody away from
// its inputs. Each lease ends with the commit, on request, or by itself.
func TestTableLeases(t *testing.T) {
	w := newWorld(t)
	e := w.must(openEpoch("storage")).Epoch
	table := w.must(commitOf(e, w.must(createTable("t")).Table, 1, 2, 3)).Table
	w.must(commitOf(e, table, 4))
	hold := func(id string, d time.Duration, v Version, segments ...uint32) Command {
		c := &TakeTableLease{Table: table.ID, ID: id, Blocks: BlocksMerges, For: d, Version: v}
		for _, n := range segments {
			c.Blocks = BlocksChanges
			c.Segments = append(c.Segments, base.NewSegmentID(e, n))
		}
		return Command{Change: c}
	}
	next := uint32(10)
	replace := func(operation, id string, segment uint32) Command {
		next++
		cmd := commitOf(e, table, next)
		cmd.Change.(*CommitSegments).Operation = operation
		cmd.Change.(*CommitSegments).Lease = id
		cmd.Change.(*CommitSegments).Remove = []SegmentID{base.NewSegmentID(e, segment)}
		return cmd
	}

	w.must(hold("update", MaxTableLease, table.Version))
	w.refuse(replace(mvcc.OperationMerge, "", 1), fault.Conflict)
	w.refuse(hold("merge", time.Second, 0, 1), fault.Conflict)
	w.must(replace(mvcc.OperationMerge, "", 4)) // newer than the version
	if got := w.s.MergesBlockedUpTo(table.ID, w.s.Time()); got != table.Version {
		t.Errorf("version %d is held; want %d", got, table.Version)
	}
	w.must(replace("update", "update", 1))
	w.must(replace(mvcc.OperationMerge, "", 2))
	w.refuse(hold("late", MaxTableLease, table.Version), fault.Conflict)

	w.must(hold("merge", 5*time.Second, 0, 3, 12))
	w = &world{t, reencoded(t, w.s)}
	w.refuse(replace("delete", "", 3), fault.Conflict)
	w.must(replace(mvcc.OperationMerge, "merge", 3))

	w.must(hold("merge", time.Second, 0, 12))
	w.must(createTable("later"))
	w.must(replace("delete", "", 12))
	w.refuse(hold("long", MaxTableLease+1, 1), fault.InvalidArgument)
	w.refuse(Command{Change: &TakeTableLease{Table: table.ID, ID: "aimless", For: time.Second}}, fault.InvalidArgument)

	w.must(hold("merge", MaxTableLease, 0, 13))
	w.refuse(hold("purge", MaxTableLease, 0, 13), fault.Conflict)
	w.must(Command{Change: &EndTableLease{Table: table.ID, ID: "merge"}})
	w.must(hold("purge", MaxTableLease, 0, 13))
}
