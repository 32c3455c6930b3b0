package replica

import (
	"maps"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
)

// AddReads adds reads of the transaction's own state to its read set, as reads of its Base. It leaves out those of
// older versions and of the tables that it has created, because no other commit can change them.
func (t *Transaction) AddReads(reads ...readset.Read) {
	base := t.Base()
	for _, r := range reads {
		committed, err := base.TableByID(r.Table)
		if err != nil || r.Version < committed.Version {
			continue
		}
		r.Version = committed.Version
		t.reads.Add(r)
	}
}

// Reads returns the reads that the commit may have to check: those of writing statements, or all if IsSerializable.
func (t *Transaction) Reads() []readset.Read { return t.reads.All() }

// NoteRead records that any statement of the transaction may have read rows of a table. A rollback to a savepoint does
// not undo that, because the client keeps what it has seen.
func (t *Transaction) NoteRead(table catalog.TableID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.resolved[table] != 0 {
		return
	}
	committed, err := t.base.TableByID(table)
	if err != nil {
		return
	}
	if t.resolved == nil {
		t.resolved = map[catalog.TableID]catalog.Version{}
	}
	t.resolved[table] = committed.Version
}

// TablesRead returns the tables of NoteRead, each with the first version that the transaction has seen.
func (t *Transaction) TablesRead() map[catalog.TableID]catalog.Version {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.resolved)
}
