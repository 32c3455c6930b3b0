package catalog

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
)

func (t *tableState) traits() *tablekind.Traits { return tablekind.Of(t.kind) }

func (t *tableState) checkDefinition() error {
	return tablerules.CheckDefinition(t.traits(), t.name, t.options)
}

// assignKind gives t, an unpublished copy, the kind that its new name and options ask for. It is then no companion.
func (t *tableState) assignKind() error {
	t.kind = tablekind.Requested(t.name, t.options)
	t.parent = 0
	return t.checkDefinition()
}

// alterKind is assignKind for ALTER TABLE, which allows only the declared changes of the kind.
func (t *tableState) alterKind() error {
	if err := t.traits().CheckBecomes(t.newest.Name, tablekind.Requested(t.name, t.options)); err != nil {
		return err
	}
	return t.assignKind()
}

// checkKindAllows rejects a commit that no writer of the table's kind may make. Package access tells clients from the
// service that maintains the table.
func (t *tableState) checkKindAllows(c *CommitSegments) error {
	kind := t.traits()
	switch {
	case c.Operation == mvcc.OperationMerge:
		return nil
	case c.Operation == OperationObjects:
		return kind.CheckInternal(t.name, tablekind.WriteObjects)
	case len(c.Segments) == 0:
		return kind.CheckInternal(t.name, tablekind.Delete)
	case len(c.Positions) > 0 && kind.AllowsInternal(tablekind.Produce): // the positions hold the new offsets
		return nil
	}
	return kind.CheckInternal(t.name, tablekind.Insert)
}

// checkCompanions verifies that each table has exactly the companions that it needs, and each companion a parent.
func (ts *TableStore) checkCompanions() error {
	for _, t := range ts.tables.Scan {
		if t.traits().IsCompanion() != ts.tables.Contains(t.parent) {
			return fmt.Errorf("table %q of kind %q has the invalid parent %d", t.name, t.kind, t.parent)
		}
		needed := t.companionKinds()
		if found := len(ts.companionsOf(t.id)); found != len(needed) {
			return fmt.Errorf("table %q has %d companions; want %d", t.name, found, len(needed))
		}
		for _, kind := range needed {
			if c := ts.companion(t.id, kind.Kind); c == nil || c.name != t.name+kind.Suffix {
				return fmt.Errorf("table %q lacks its companion %s", t.name, kind.Suffix)
			}
		}
	}
	return nil
}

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
	if t.parent == 0 || t.isShadow() {
		return
	}
	ids, _ := ts.companions.Get(t.parent)
	i, isListed := slices.BinarySearch(ids, t.id)
	switch {
	case isListed == exists:
	case exists:
		collections.Edit(&ts.companions).Set(t.parent, slices.Insert(slices.Clone(ids), i, t.id))
	case len(ids) == 1:
		collections.Edit(&ts.companions).Delete(t.parent)
	default:
		collections.Edit(&ts.companions).Set(t.parent, slices.Delete(slices.Clone(ids), i, i+1))
	}
}
