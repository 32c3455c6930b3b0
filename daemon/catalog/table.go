package catalog

import (
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/retention"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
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
	webhooks      []objdef.Webhook                        // only in a change feed; sorted by name
	layouts       []tabledef.FeedLayout                   // only in a change feed, which has at least one; oldest first
	sources       []TableID                               // clone ancestry: the source table, its source, and so on
	inputs        []TableID                               // see Provenance
	sourceNames   []string                                // likewise
	viewHashes    []uint64                                // likewise
	formerNames   []string                                // likewise
	originals     []tabledef.Original                     // the sources of a restored table, oldest first

	// predecessors are the tables that this table has replaced, directly or not, oldest first. It is nil once the table
	// is replaced itself.
	predecessors []TableID

	formerPartitions schema.PartitionHistory
	layout           mvcc.Layout
	rewrite          *Rewrite // the running rewrite, or else the last one if it has failed; nil: none

	tombstoneMark   retention.Mark // for the age of tombstones that no version contains
	tombstoneMerges []tombstoneMerge

	keyedSince int // the first schema whose versions have the primary key; 0: all have it

	mvcc.History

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

// publish creates the snapshot of the table's newest version, after a change. t is immutable from then on.
func (t *tableState) publish() *tableState {
	t.rules = rights.WithoutDropped(t.rules, t.schemas[t.LastCommit().SchemaID])
	t.newest = t.Attach(t.snapshot(t.LastCommit()))
	t.History = t.SortedFor(t.newest)
	return t
}

// snapshot returns the table at a version, without its segments.
func (t *tableState) snapshot(c Commit) *Snapshot {
	var lastPurge Version
	if len(t.Commits()) > 0 {
		lastPurge = t.LastCommit().LastPurge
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
		SortBy:      t.layout.SortAt(c.SchemaID, t.sort),
		Options:     tablerules.WithDefaults(t.options),
		Rules:       t.rules,

		FormerPartitions: t.formerPartitions,
		Layout:           t.layout,
	}
}

// snapshotAt returns the snapshot of a retained table version, with the current options.
func (t *tableState) snapshotAt(c Commit) *Snapshot {
	if c.Version == t.newest.Version {
		return t.newest
	}
	old := t.Attach(t.snapshot(c))
	if old.Schema != t.newest.Schema {
		old.Rules = rights.ForSchema(t.rules, t.schemas, old.Schema)
	}
	return old
}
