package replica

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// Savepoint is a point in a transaction to which it can roll back.
type Savepoint struct {
	base, state *catalog.State
	changes     []catalog.Command
	commitCPU   time.Duration
	entryBytes  int64
	modes       []ConstraintMode

	log, claimed, later, reads int // the lengths of these lists
}

// Base returns the transaction's Base at the savepoint.
func (s Savepoint) Base() *catalog.State { return s.base }

// Save returns a savepoint for RollBack.
func (t *Transaction) Save() Savepoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	return Savepoint{
		base:       t.base,
		state:      t.state,
		changes:    slices.Clip(t.changes),
		commitCPU:  t.commitCPU,
		entryBytes: t.entryBytes,
		modes:      t.modes,
		log:        len(t.log),
		claimed:    len(t.claimed),
		later:      len(t.later),
		reads:      len(t.reads.All()),
	}
}

// RollBack undoes all changes since a savepoint, and returns their part of the Log.
func (t *Transaction) RollBack(to Savepoint) (undone []catalog.Command) {
	t.mu.Lock()
	defer t.mu.Unlock()
	undone = slices.Clone(t.log[to.log:])
	t.log = t.log[:to.log]
	t.base = to.base
	t.state = to.state
	t.changes = to.changes
	t.catalog.claims.undo(t, t.claimed[to.claimed:])
	t.claimed = t.claimed[:to.claimed]
	t.later = t.later[:to.later]
	t.commitCPU = to.commitCPU
	t.setEntryBytes(to.entryBytes)
	t.modes = to.modes
	if !t.IsSerializable { // there, it counts that the client keeps what it has seen
		t.reads.Truncate(to.reads)
	}
	t.redoCounters(undone)
	return undone
}
