package mvcc

import (
	"iter"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/internal/schema"
)

// Layout tells by a segment's schema whether it has the table's sort key and indexes, because each change of these
// begins a new schema. Its JSON is part of the disk format.
type Layout struct {
	// Since is the first schema whose segments have the current layout. Merges rewrite the segments of earlier ones.
	Since int `json:"since,omitempty"`

	FormerSorts []FormerSort `json:"former_sorts,omitempty"` // oldest first
}

// FormerSort is the sort key that a table had up to a schema. Its JSON is part of the disk format.
type FormerSort struct {
	LastSchema int              `json:"last_schema"`
	By         []schema.SortKey `json:"by,omitempty"`
}

// SortAt returns the sort key of the versions and segments that have a schema.
func (l Layout) SortAt(schemaID int, current []schema.SortKey) []schema.SortKey {
	for _, former := range l.FormerSorts {
		if schemaID <= former.LastSchema {
			return former.By
		}
	}
	return current
}

// UpTo returns the layout of a table whose newest schema is an earlier one.
func (l Layout) UpTo(schemaID int) (earlier Layout) {
	if l.Since <= schemaID {
		earlier.Since = l.Since
	}
	for _, former := range l.FormerSorts {
		if former.LastSchema < schemaID {
			earlier.FormerSorts = append(earlier.FormerSorts, former)
		}
	}
	return earlier
}

// ImpliesOrder reports whether rows that are sorted by one key are sorted by another.
func ImpliesOrder(sortedBy, other []schema.SortKey) bool {
	return len(other) <= len(sortedBy) && slices.Equal(sortedBy[:len(other)], other)
}

// IsSorted reports whether a segment's rows are in the order of the snapshot's sort key.
func (t *Snapshot) IsSorted(seg *Segment) bool {
	return ImpliesOrder(t.Layout.SortAt(seg.SchemaID, t.SortBy), t.SortBy)
}

// IsOutdated reports whether a segment waits for the table's sort key or indexes. Rows in vaults stay as they are.
func (t *Snapshot) IsOutdated(seg *Segment) bool {
	return seg.SchemaID < t.Layout.Since && seg.Archived == nil && seg.LiveRows() > 0
}

// OutdatedRows returns the live rows of the outdated segments. It visits only the entries in vaults.
func (t *Snapshot) OutdatedRows() (rows int64) {
	if t.Layout.Since == 0 {
		return 0
	}
	for _, bounds := range t.Bounds() {
		if bounds.SchemaID < t.Layout.Since {
			rows += bounds.LiveRows()
		}
	}
	for seg := range t.InVaults() {
		if seg.SchemaID < t.Layout.Since {
			rows -= seg.LiveRows()
		}
	}
	return rows
}

// HasOnlyNewLayout reports whether a writer with an earlier schema has missed only a new sort key or index.
func (t *Snapshot) HasOnlyNewLayout(schemaID int) bool {
	earlier := t.Schemas[schemaID]
	hasNewSort := len(t.Layout.UpTo(schemaID).FormerSorts) < len(t.Layout.FormerSorts)
	if earlier == nil || (schemaID >= t.Layout.Since && !hasNewSort) {
		return false
	}
	return reflect.DeepEqual(earlier.Fields, t.Schema.Fields) && t.ConstraintsAfter(schemaID).IsEmpty() &&
		!t.FormerPartitions.ChangesBetween(schemaID, t.Schema.ID)
}

// After yields the segments that follow an entry in table order. The entry need not be in the snapshot.
func (t *Snapshot) After(last *Segment) iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) {
		for seg := range t.set().tree(byPosition).from(last) {
			if seg.ID != last.ID && !yield(seg) {
				return
			}
		}
	}
}
