package catalog

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
)

// tableState is one table at its newest version, with the history that retention has kept. It is immutable once it is
// in a State: a command changes a copy, and stores that with TableStore.set.
type tableState struct {
	id            TableID
	name          string
	kind          wire.TableKind
	parent        TableID           // see Snapshot.Parent
	created       time.Time         // zero: unknown
	options       wire.TableOptions // the options as set by the user; zero means the default
	lastField     int32
	schemas       map[int]*schema.Schema // every schema that the table ever had, by id
	partition     []schema.Transform
	sort          []schema.SortKey
	rules         *wire.Rules // nil: none
	leases        []tableLease
	legalHolds    []legalHold
	namedVersions []wire.NamedVersion
	positions     collections.Map[string, storedPosition] // maps names to positions
	webhooks      []wire.Webhook                          // only in a change feed; sorted by name
	layouts       []FeedLayout                            // only in a change feed, which has at least one; oldest first
	sources       []TableID                               // clone ancestry: the source table, its source, and so on
	inputs        []TableID                               // see Provenance
	sourceNames   []string                                // likewise
	viewHashes    []uint64                                // likewise
	formerNames   []string                                // likewise
	originals     []Original                              // the sources of a restored table, oldest first

	// predecessors are the tables that this table has replaced, directly or not, oldest first. It is nil once the table
	// is replaced itself.
	predecessors []TableID

	formerPartitions schema.PartitionHistory

	keyedSince int // the first schema whose versions have the primary key; 0: all have it

	commits            collections.List[Commit] // kept versions, oldest first
	all                *Tree                    // the entries of all kept versions, in the order of compareSegments
	live               segmentTrees             // the segment entries in the newest version
	producers          collections.Window[producerState]
	keys               collections.Window[Keyed]
	producersEvictedAt time.Time // time of the newest commit of an evicted producer; zero: none was evicted

	newest *Snapshot `hash:"-"`
}

// producerState records a producer's newest committed batch.
type producerState struct {
	seq      int64
	version  Version
	at       time.Time // commit time
	affected int64     // see CommitSegments.Affected
}

func (t *tableState) lastCommit() Commit { return t.commits.View()[t.commits.Len()-1] }

// setSegments gives a new table its segments, which are all live.
func (t *tableState) setSegments(all []*Segment) {
	t.all = newTree(treeOrder{}, all)
	t.live = segmentTrees{t.all, t.all, t.all, t.all} // publish sorts them
}

// publish creates the snapshot of the table's newest version, after a change. t is immutable from then on.
func (t *tableState) publish() *tableState {
	t.rules = rights.WithoutDropped(t.rules, t.schemas[t.lastCommit().SchemaID])
	t.newest = t.snapshot(t.lastCommit(), t.segmentsAt(t.lastCommit().Version))
	t.live = t.live.sortedBy(t.newest.treeOrders())
	return t
}

func (t *tableState) snapshot(c Commit, segments *segmentSet) *Snapshot {
	var lastPurge Version
	if t.commits.Len() > 0 {
		lastPurge = t.lastCommit().LastPurge
	}
	return &Snapshot{
		LastPurge:   lastPurge,
		ID:          t.id,
		Name:        t.name,
		Kind:        t.kind,
		Parent:      t.parent,
		Created:     t.created,
		Version:     c.Version,
		Commit:      c,
		Schema:      t.schemas[c.SchemaID],
		Schemas:     t.schemas,
		PartitionBy: t.partitionAt(c.SchemaID),
		SortBy:      t.sort,
		Options:     tablerules.WithDefaults(t.options),
		Rules:       t.rules,
		segments:    segments,

		FormerPartitions: t.formerPartitions,
	}
}

// snapshotAt returns the snapshot of a retained table version, with the current options.
func (t *tableState) snapshotAt(c Commit) *Snapshot {
	if c.Version == t.newest.Version {
		return t.newest
	}
	old := t.snapshot(c, t.segmentsAt(c.Version))
	if old.Schema != t.newest.Schema {
		old.Rules = rights.ForSchema(t.rules, t.schemas, old.Schema)
	}
	return old
}

// findVersion returns the position of a version in commits, or where it would be inserted.
func findVersion(commits []Commit, v Version) (i int, found bool) {
	return slices.BinarySearchFunc(commits, v, func(c Commit, v Version) int { return cmp.Compare(c.Version, v) })
}

// lastEntry returns a segment's newest catalog entry in the table, or nil. added is the table version that added the
// segment.
func (t *tableState) lastEntry(id SegmentID, added Version) (last *Segment) {
	for seg := range t.all.from(&Segment{ID: id, Added: added}) {
		if seg.ID != id {
			break
		}
		last = seg
	}
	return last
}

// lastEntries returns the newest catalog entry of each segment in the table. A segment gets a new entry when rows are
// deleted from it.
func (t *tableState) lastEntries() iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) {
		var last *Segment
		for seg := range t.all.All() {
			if last != nil && last.ID != seg.ID && !yield(last) {
				return
			}
			last = seg
		}
		if last != nil {
			yield(last)
		}
	}
}
