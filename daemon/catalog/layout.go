package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/schema"
)

// A new sort key or index applies to new segments at once, and merges rewrite the older ones. Until then a version has
// segments of both layouts, which no reader needs to know. See docs/internals/writes.md#changing-the-layout.

// alterSort sets the sort key of t, an unpublished copy.
func (t *tableState) alterSort(texts []string) error {
	key, err := tablerules.ParseSort(t.newest.Schema, texts)
	if err != nil || slices.Equal(key, t.sort) {
		return err
	}
	if err := t.checkNotArchived(); err != nil {
		return err
	}

	keepsOrder := mvcc.ImpliesOrder(t.sort, key)
	t.replaceSort(key)
	next := t.repeatSchema()
	if !keepsOrder {
		t.layout.Since = next
	}
	return nil
}

// replaceSort gives t, an unpublished copy, a sort key from its next schema on.
func (t *tableState) replaceSort(key []schema.SortKey) {
	former := mvcc.FormerSort{LastSchema: t.newest.Schema.ID, By: t.sort}
	t.layout.FormerSorts = append(slices.Clip(t.layout.FormerSorts), former)
	t.sort = key
}

// outdateUnindexed outdates all segments of t, an unpublished copy, if it has gained an index. It does so even without
// rows, because a transaction must get the same schemas at its commit.
func (t *tableState) outdateUnindexed() {
	old, next := t.newest, t.preview()
	hasGained := func(before, after []string) bool {
		return slices.ContainsFunc(after, func(name string) bool { return !slices.Contains(before, name) })
	}
	hasNewIndex := hasGained(old.IndexedLookups(), next.IndexedLookups()) ||
		hasGained(old.Options.Text, next.Options.Text)
	if !hasNewIndex || !t.traits().Allows(tablekind.AlterColumns) {
		return
	}

	t.layout.Since = next.Schema.ID
	if next.Schema == old.Schema {
		t.layout.Since = t.repeatSchema()
	}
}
