// Package tablekind declares the kinds of tables: their operations, companions, encoding, merging and retention.
//
//	if err := t.Check(tablekind.Rollback); err != nil { // t is a catalog.Snapshot
//		return err
//	}
//
// A declaration only permits. So a new kind allows nothing, and a new operation is refused for all kinds, until it is
// declared. Code outside a kind's own feature reads Traits instead of comparing kinds, names or options.
//
// Each feature has one file with its kinds and their rules; start with table.go. All functions are pure, because the
// catalog calls them while it applies a command. See docs/internals/catalog.md.
package tablekind

import (
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

// Traits is the declaration of a table kind. It is shared, and must not be changed.
type Traits struct {
	Kind wire.TableKind

	allows   Operation      // the operations of clients
	internal Operation      // further operations, for the service that maintains the rows
	becomes  wire.TableKind // the kind into which ALTER TABLE can turn the table; "": none

	// reason and hint explain a refusal. {table} stands for the table, or for the parent of a companion.
	reason, hint string

	// The rules for definitions. Each may be nil.
	layout       func(wire.CreateTable) (wire.CreateTable, error) // adds fixed columns and keys
	checkName    func(name string) error
	checkOptions func(wire.TableOptions) error
	checkAlter   func(name string, old, changed wire.TableOptions) error

	// companions are the kinds of the table's companions, besides those that AddFeed and Copy add.
	companions []wire.TableKind

	Companion
	Storage

	HasOffsets       bool // Kafka clients consume the rows, and the positions hold their offsets
	HasManyPositions bool // it has positions for each partition, consumer group or replica
	DecodesRecords   bool // its rows come from records, so commits record when a client last wrote to it directly
	IsRefreshed      bool // a query computes its rows as its owner, and a position orders these refreshes
	SkipsWriteAudit  bool // its writes only follow writes that the audit log already has
}

// Companion declares how a companion table follows its parent. It is zero for other kinds.
type Companion struct {
	// Suffix follows the name of the parent in the name of the companion.
	Suffix string

	// Rules derives the companion's access rules from those of its parent, which may be nil.
	Rules func(parent *wire.Rules) *wire.Rules

	// ParentPositions is the prefix of the parent's positions that begin and end with the companion; "": none.
	ParentPositions string

	IsInseparable      bool // it is expired, restored and reported together with its parent
	IgnoresParentHolds bool // its rows may be deleted while the parent has a legal hold
	HasOwnReaders      bool // SELECT is granted on it separately, instead of following from Rules

	define   func(c *wire.CreateTable, parent wire.TableOptions) // sets the columns, keys and options
	isNeeded func(parent wire.TableOptions) bool                 // nil: always
}

// Storage declares how the rows of a kind are encoded, merged, retained and recovered.
type Storage struct {
	IsEventLog     bool // each commit appends one segment, whose compression is left to a merge
	SkipsIndexes   bool // zone maps find its rows, so segments have only the indexes that the options ask for
	KeepsSchemas   bool // rows stay in the schema with which they were written, also in a merge
	HasLargeValues bool // its last column is streamed instead of being held in memory

	// ContentIn is the kind of the companion that stores the values of wire.ContentColumn, and to which the storage
	// policy applies; "": the table stores all its columns.
	ContentIn wire.TableKind

	smallSegments bool // see Traits.HasSmallSegments

	retainFor      time.Duration // the default of wire.TableOptions.RetainFor; 0: that of ordinary tables
	IsPurgedAtDrop bool          // a drop deletes it at once

	hasDisposableHistory bool // see Traits.HasDisposableHistory

	LaterRows LaterRows
}

// LaterRows says what happens to the rows that a recovery finds on the disks, but not in the recovered catalog.
type LaterRows uint8

// The treatments of later rows.
const (
	RefuseLaterRows    LaterRows = iota // they can only be copied to another table
	LoadLaterRows                       // they are loaded if their table is missing
	LoadLaterObjects                    // they are loaded together with those of the other tables of their bucket
	RecomputeLaterRows                  // they are skipped, because they follow from the rows of other tables
	DiscardLaterRows                    // they are expendable, and are not reported
)

// shortRetention is for tables whose rows are deleted steadily, so that old versions would double their size.
const shortRetention = time.Hour

var declared = []*Traits{
	&ordinaryTable, &temporaryTable, &systemTable, &syncState, &loadHistory, &shadowTable,
	&rawTopic, &typedTopic, &topicLog, &topicRejects,
	&changeFeed,
	&bucketObjects, &bucketVersions, &bucketUploads, &bucketParts, &bucketChunks,
	&materializedView, &viewState,
}

var undeclared = Traits{reason: "its kind is unknown", hint: "tarn table show {table}"}

// All returns the declarations of all kinds.
func All() []*Traits { return slices.Clone(declared) }

// Of returns the declaration of a kind. An unknown kind allows no operation.
func Of(kind wire.TableKind) *Traits {
	for _, k := range declared {
		if k.Kind == kind {
			return k
		}
	}
	return &undeclared
}

// IsCompanion reports whether the tables of this kind have a parent.
func (k *Traits) IsCompanion() bool { return k.Suffix != "" }

// ParentName returns the name of a table without the suffix of its kind. It is for messages, backups and segment files.
// In the catalog, only the id identifies the parent, because a transaction may have renamed or replaced it.
func (k *Traits) ParentName(name string) string { return strings.TrimSuffix(name, k.Suffix) }

// ReportedName is ParentName for an inseparable companion. For any other table it returns the name.
func (k *Traits) ReportedName(name string) string {
	if k.IsInseparable {
		return k.ParentName(name)
	}
	return name
}

// HasSmallSegments reports whether merges stop at a small segment size, which saves one encoding of each row. They do
// not if a compaction will shrink the segments.
func (k *Traits) HasSmallSegments(o wire.TableOptions) bool {
	return k.smallSegments && !strings.Contains(o.Topic.Cleanup, wire.CleanupCompact)
}

// HasDisposableHistory reports whether old versions expire early when space is short, because the kind's own protocol
// cannot undo a delete. A retention that was raised above the default is honored.
func (k *Traits) HasDisposableHistory(o wire.TableOptions) bool {
	return k.hasDisposableHistory && o.RetainFor <= shortRetention
}

// Companions returns the kinds of the companions that a table with these options must have.
func (k *Traits) Companions(o wire.TableOptions, hasLoadHistory bool) (all []*Traits) {
	for _, kind := range k.companions {
		if c := Of(kind); c.isNeeded == nil || c.isNeeded(o) {
			all = append(all, c)
		}
	}
	if o.Changes != "" && k.Allows(AddFeed) {
		all = append(all, &changeFeed)
	}
	if hasLoadHistory && k.Allows(Copy) {
		all = append(all, &loadHistory)
	}
	return all
}
