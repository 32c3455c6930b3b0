package catalog

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

func TestTransactionChecksSnapshotRequirements(t *testing.T) {
	w := newWorld(t)
	epoch := w.must(openEpoch("n1")).Epoch
	read := w.must(createTable("read")).Table
	written := w.must(createTable("written")).Table
	requiring := func(after Version, segment uint32) Command {
		return Command{Change: &Transaction{
			Requirements: []SnapshotRequirement{{Table: read.ID, After: after}},
			Changes:      []Command{commitOf(epoch, written, segment)},
		}}
	}

	w.must(commitOf(epoch, read, 1))
	w.must(requiring(read.Version, 2))

	byEngine := commitOf(epoch, read, 3)
	byEngine.Change.(*CommitSegments).Snapshot = &NewSnapshot{IcebergSnapshot: wire.IcebergSnapshot{ID: 1 << 40}}
	snapshot := w.must(byEngine).Version
	w.refuse(requiring(read.Version, 4), fault.Conflict)

	// The engine's snapshot expires, and the node restarts.
	w.must(commitOf(epoch, read, 5))
	inUse := []TableVersion{{read.ID, read.Version}}
	w.must(Command{Change: &ExpireEarly{Before: testStart.Add(time.Hour), InUse: inUse}})
	w.s = reencoded(t, w.s)
	w.refuse(Command{Change: &RollbackTable{Name: read.Name, To: snapshot}}, fault.VersionNotFound)
	w.refuse(requiring(read.Version, 6), fault.Conflict)
	w.must(requiring(snapshot, 7))

	rollback := w.must(Command{Change: &RollbackTable{Name: read.Name, To: read.Version, ByEngine: true}}).Version
	w.refuse(requiring(snapshot, 8), fault.Conflict)
	w.must(requiring(rollback, 9))

	w.must(dropTable(read.Name))
	w.refuse(requiring(rollback, 10), fault.Conflict)
}
