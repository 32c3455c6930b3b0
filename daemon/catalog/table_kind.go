package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
)

// Traits returns the declaration of the table's kind.
func (t *Snapshot) Traits() *tablekind.Traits { return tablekind.Of(t.Kind) }

func (t *tableState) traits() *tablekind.Traits { return tablekind.Of(t.kind) }

// Companion returns the newest snapshot of a table's companion of one kind, or nil. A companion that a transaction asks
// for exists only after the commit.
func (ts *TableStore) Companion(parent TableID, kind wire.TableKind) *Snapshot {
	if c := ts.companion(parent, kind); c != nil {
		return c.newest
	}
	return nil
}

func (ts *TableStore) companion(parent TableID, kind wire.TableKind) *tableState {
	for _, c := range ts.companionsOf(parent) {
		if c.kind == kind {
			return c
		}
	}
	return nil
}

// companionsOf returns the companions of a table that are not dropped, ordered by id.
func (ts *TableStore) companionsOf(parent TableID) (all []*tableState) {
	ids, _ := ts.companions.Get(parent)
	for _, id := range ids {
		c, _ := ts.tables.Get(id)
		all = append(all, c)
	}
	return all
}

// indexCompanion adds a table to the companions of its parent, or removes it.
func (ts *TableStore) indexCompanion(t *tableState, exists bool) {
	if t.parent == 0 {
		return
	}
	ids, _ := ts.companions.Get(t.parent)
	i, isListed := slices.BinarySearch(ids, t.id)
	switch {
	case isListed == exists:
	case exists:
		edit(&ts.companions).Set(t.parent, slices.Insert(slices.Clone(ids), i, t.id))
	case len(ids) == 1:
		edit(&ts.companions).Delete(t.parent)
	default:
		edit(&ts.companions).Set(t.parent, slices.Delete(slices.Clone(ids), i, i+1))
	}
}
