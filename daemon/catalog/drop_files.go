package catalog

import (
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// purgeStep is the number of segment entries that one command purges of a table. A larger table waits in
// TableStore.purging, where users cannot see it, and ExpireVersions continues. That bounds the memory of a command, and
// the garbage list.
var purgeStep = 4 * mvcc.WindowSize

// purge deletes a dropped table: its segments become garbage.
func (s *State) purge(d *droppedTable) {
	collections.Edit(&s.TableStore.dropped).Delete(d.id)
	s.purgeSequences(d.id)
	s.purgeEntries(d.tableState)
}

// purgeEntries removes the references of a deleted table's first entries.
func (s *State) purgeEntries(t *tableState) {
	var gone []*Segment
	for seg := range t.Entries().All() {
		if len(gone) == purgeStep {
			break
		}
		gone = append(gone, seg)
	}

	rest := *t
	rest.History = t.Purge(gone)
	s.discard(t.id, mvcc.UnreferencedFiles(gone, rest.SharingFiles(gone)), false /* replaced */)
	if rest.hasRows() {
		collections.Edit(&s.TableStore.purging).Set(t.id, rest.publish())
	} else {
		collections.Edit(&s.TableStore.purging).Delete(t.id)
	}
}

// purgeIsDue reports whether a purge is unfinished, and the nodes have collected most of its garbage.
func (s *State) purgeIsDue() bool {
	return s.TableStore.purging.Len() > 0 && s.Topology.GarbageCount() <= purgeStep
}

// continuePurge takes one step of the unfinished purges, and reports whether there were any.
func (s *State) continuePurge() bool {
	unfinished := s.TableStore.purging.Values()
	entries := 0
	for _, t := range unfinished {
		if entries >= purgeStep {
			break
		}
		entries += t.Entries().Len()
		s.purgeEntries(t)
	}
	return len(unfinished) > 0
}

// referrer returns a table that tablesOf lists. Of a staged table with a base, it returns the base.
func (ts *TableStore) referrer(id TableID) *tableState {
	if t, ok := ts.purging.Get(id); ok {
		return t
	}
	if t, ok := ts.staged.Get(id); ok && t.Base == 0 {
		return t.tableState
	}
	return ts.tableEvenDropped(id)
}

// referrers yields all tables that may have segment entries.
func (ts *TableStore) referrers(yield func(*tableState) bool) {
	for _, t := range ts.purging.Scan {
		if !yield(t) {
			return
		}
	}
	for _, t := range ts.staged.Scan {
		if !yield(t.tableState) {
			return
		}
	}
	ts.eachTable(yield)
}
