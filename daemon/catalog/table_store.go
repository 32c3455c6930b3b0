package catalog

import (
	"cmp"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/filemap"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/tuning"
)

// TableStore has the tables by id, with their versions and segments. To find a table by name, use State.Table.
type TableStore struct {
	lastID   TableID // views take their ids from this counter too
	tables   collections.Map[TableID, *tableState]
	dropped  collections.Map[TableID, *droppedTable]
	purging  collections.Map[TableID, *tableState] // see purgeStep
	segments filemap.Map[segmentRef]               // all referenced segments, including old versions and dropped tables
	shared   filemap.Map[[]TableID]                // maps a shared segment to its tables, ordered by id

	topics       tableSet `hash:"-"` // see Topics
	syncStates   tableSet `hash:"-"` // see SyncStates
	materialized tableSet `hash:"-"` // the materialized views
	referencing  tableSet `hash:"-"` // the tables with foreign keys

	companions collections.Map[TableID, []TableID] `hash:"-"` // see companionsOf; derived from tableState.parent

	restores []Restore                              // the unfinished restores, oldest first
	staged   collections.Map[TableID, *stagedTable] // their tables

	formerFeeds  []formerFeed  // oldest first
	formerTables []formerTable // likewise

	unspilled int `hash:"-"` // tree nodes that were changed, and files that were discarded, since the last Spill

	changes changeLog `hash:"-"`
	altered *bool     `hash:"-"` // replaced when the schema of a table changes; only the address matters
}

func newTableStore() TableStore {
	return TableStore{
		tables:       collections.NewMap[TableID, *tableState](),
		topics:       collections.NewMap[TableID, bool](),
		materialized: collections.NewMap[TableID, bool](),
		referencing:  collections.NewMap[TableID, bool](),
		syncStates:   collections.NewMap[TableID, bool](),
		companions:   collections.NewMap[TableID, []TableID](),
		dropped:      collections.NewMap[TableID, *droppedTable](),
		purging:      collections.NewMap[TableID, *tableState](),
		staged:       collections.NewMap[TableID, *stagedTable](),
		segments:     filemap.New((*segmentRef).code),
		shared:       filemap.New(codeTableIDs),
	}
}

// set stores a table under its id, replacing its previous state.
func (ts *TableStore) set(t *tableState) {
	old, ok := collections.Edit(&ts.tables).Set(t.id, t)
	changesAccess := ok && (old.name != t.name || old.rules != t.rules)
	ts.changes.add(t.id, changesAccess)
	unspilled := t.Unspilled()
	if ok {
		unspilled -= old.Unspilled()
	}
	ts.unspilled += max(0, unspilled)
	if ok && (old.newest.Schema != t.newest.Schema || old.rules != t.rules) {
		ts.altered = new(bool)
	}
	if ok && old.parent != t.parent {
		ts.indexCompanion(old, false /* exists */)
	}
	ts.updateTableSets(t, true /* exists */)
}

// tableSet has the ids of the tables of one kind.
type tableSet = collections.Map[TableID, bool]

// updateTableSets updates the sets of tables after a table was stored or dropped.
func (ts *TableStore) updateTableSets(t *tableState, exists bool) {
	ts.indexCompanion(t, exists)
	setMember(&ts.topics, t.id, exists && t.traits().HasOffsets)
	setMember(&ts.referencing, t.id, exists && len(t.options.ForeignKeys) > 0)
	setMember(&ts.syncStates, t.id, exists && t.kind == wire.KindSyncState)
	setMember(&ts.materialized, t.id, exists && t.traits().IsRefreshed)
}

func setMember(set *tableSet, id TableID, isMember bool) {
	switch {
	case isMember == (*set).Contains(id):
	case isMember:
		collections.Edit(set).Set(id, true)
	default:
		collections.Edit(set).Delete(id)
	}
}

// Topics returns the raw topics, the logs of typed topics and the change feeds, sorted by name.
func (ts *TableStore) Topics() []*Snapshot { return ts.snapshotsOf(ts.topics) }

func (ts *TableStore) snapshotsOf(set tableSet) (all []*Snapshot) {
	for _, id := range set.Keys() {
		t, _ := ts.tables.Get(id)
		all = append(all, t.newest)
	}
	slices.SortFunc(all, func(a, b *Snapshot) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// tableEvenDropped returns a table, even if it is dropped but not yet purged, or nil.
func (ts *TableStore) tableEvenDropped(id TableID) *tableState {
	if t, ok := ts.tables.Get(id); ok {
		return t
	}
	if d, ok := ts.dropped.Get(id); ok {
		return d.tableState
	}
	return nil
}

// EvenDropped returns the newest snapshot of a table, even if it is dropped but not yet purged, or nil.
func (ts *TableStore) EvenDropped(id TableID) *Snapshot {
	if t := ts.tableEvenDropped(id); t != nil {
		return t.newest
	}
	return nil
}

// eachTable calls f for all tables, including dropped tables, until f returns false.
func (ts *TableStore) eachTable(f func(*tableState) bool) {
	more := true
	ts.tables.Scan(func(_ TableID, t *tableState) bool {
		more = f(t)
		return more
	})
	if more {
		ts.dropped.Scan(func(_ TableID, d *droppedTable) bool { return f(d.tableState) })
	}
}

// liveEntry returns the entry of a segment in the newest version of a table, or nil.
func (ts *TableStore) liveEntry(t *tableState, id SegmentID) *Segment {
	ref, _ := ts.segments.Get(id)
	return t.LiveEntry(id, ref.added)
}

// SegmentOf returns a segment's newest catalog entry, and its table's newest snapshot. If clones share the segment, it
// prefers the first in which the segment is live, and ignores staged tables. Do not change the results, because they
// are shared.
func (ts *TableStore) SegmentOf(id SegmentID) (seg *Segment, in *Snapshot, ok bool) {
	ref, _ := ts.segments.Get(id)
	for _, table := range ts.tablesOf(id) {
		t := ts.referrer(table)
		next := t.LastEntry(id, ref.added)
		if next == nil || !ts.hasPublished(table, id) { // a deletion file has no entry
			continue
		}
		if !ok || (seg.Removed != 0 && next.Removed == 0) {
			seg = next
			in = t.newest
			ok = true
		}
	}
	return seg, in, ok
}

// Current returns the entry of a segment in the newest version of a table, or nil. moved says whether other segments
// may have its rows after a merge or rollback; otherwise all its rows were deleted.
func (ts *TableStore) Current(table TableID, id SegmentID) (seg *Segment, moved bool) {
	ref, known := ts.segments.Get(id)
	t, ok := ts.tables.Get(table)
	if !known || !ok {
		return nil, true
	}
	last := t.LastEntry(id, ref.added)
	if last == nil {
		return nil, true
	}
	if last.Removed == 0 {
		return last, false
	}

	commits := t.Commits()
	i, kept := mvcc.FindVersion(commits, last.Removed)
	if !kept {
		return nil, true
	}
	operation := commits[i].Operation
	return nil, operation == mvcc.OperationMerge || operation == mvcc.OperationRollback
}

// CommittedBatch reports whether a batch was committed to a table. It returns the version of the producer's newest
// batch, which may be later than this batch. The catalog remembers the producerWindow most recent producers of each
// table.
func (ts *TableStore) CommittedBatch(id TableID, batch wire.BatchID) (Version, bool) {
	t, ok := ts.tables.Get(id)
	if !ok {
		return 0, false
	}
	return t.committedBatch(batch)
}

func (t *tableState) committedBatch(batch wire.BatchID) (Version, bool) {
	p, ok := t.producers.Get(batch.Producer)
	if !ok || batch.Seq > p.seq || failpoint.On(failpoint.ForgetBatches) {
		return 0, false
	}
	return p.version, true
}

// MayHaveForgotten reports whether a batch may have been committed although the table has no record of it: the table
// has evicted producers from its deduplication window since the batch was first sent.
func (ts *TableStore) MayHaveForgotten(id TableID, sent time.Time) bool {
	t, ok := ts.tables.Get(id)
	return ok && !t.producersEvictedAt.IsZero() && !t.producersEvictedAt.Before(sent)
}

// MayHaveForgottenAfter is MayHaveForgotten for a batch that was first sent when the table had the given version.
func (ts *TableStore) MayHaveForgottenAfter(id TableID, v Version) bool {
	t, ok := ts.tables.Get(id)
	if !ok || t.producers.Len() < tuning.Window(producerWindow) {
		return false
	}
	oldest, _ := t.producers.Oldest()
	return oldest.version > v
}

// CommittedKey returns a table's commit with this idempotency key.
func (ts *TableStore) CommittedKey(id TableID, key string) (Keyed, bool) {
	t, ok := ts.tables.Get(id)
	if !ok || key == "" || failpoint.On(failpoint.ForgetKeys) {
		return Keyed{}, false
	}
	return t.keys.Get(key)
}
