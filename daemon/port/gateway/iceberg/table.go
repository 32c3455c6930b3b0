package iceberg

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// Table presents a Tarn table's retained versions as an Iceberg table. It is immutable.
type Table struct {
	wire.Ledger // without Entries

	root    *trie
	counts  *counts
	bucket  string
	schemas []*Schema       // by id
	heads   map[int64]int64 // see headAt

	formerUUID string // see WithUUID
}

// New builds the Iceberg table from a complete ledger (a table's retained versions and their segments), which it takes
// over. The table's file URLs point into the given S3 bucket.
func New(bucket string, ledger wire.Ledger) (*Table, error) {
	return (&Table{bucket: bucket}).Update(ledger)
}

// EntryBytes estimates the memory size of the table's entries.
func (t *Table) EntryBytes() int { return 64 * (int(t.counts.entries) + t.counts.deltas.Len()) }

// Newest returns the table's newest version number.
func (t *Table) Newest() int64 { return t.Kept[len(t.Kept)-1].Last }

// SnapshotID returns the snapshot id of a version: the id that an engine has committed, or else the version number.
func (t *Table) SnapshotID(version int64) int64 {
	return cmp.Or(t.SnapshotIDs[version], version) ^ t.idMask()
}

// idMask gives each restriction its own snapshot ids. A stream's offset is the number of a file within a snapshot, so
// it would skip or repeat rows after a policy has changed which files are visible.
func (t *Table) idMask() int64 {
	if t.Restriction == "" {
		return 0
	}
	return derivedID(t.Restriction)
}

// versionOf is the inverse of SnapshotID. ok is false unless the version is retained.
func (t *Table) versionOf(snapshot int64) (_ int64, ok bool) {
	snapshot ^= t.idMask()
	for version, id := range t.SnapshotIDs {
		if id == snapshot {
			return version, true
		}
	}
	_, err := t.SchemaAt(snapshot)
	return snapshot, err == nil && t.SnapshotIDs[snapshot] == 0
}

// current returns the schema of the newest version.
func (t *Table) current() *Schema { return t.Schema(t.Kept[len(t.Kept)-1].Schema) }

// Schema returns the schema with an id, or nil.
func (t *Table) Schema(id int) *Schema {
	i, found := slices.BinarySearchFunc(t.schemas, id, func(s *Schema, id int) int { return cmp.Compare(s.ID, id) })
	if !found {
		return nil
	}
	return t.schemas[i]
}

// SchemaAt returns the schema of a version. It fails with fault.VersionNotFound unless the version is retained.
func (t *Table) SchemaAt(version int64) (*Schema, error) {
	i := sort.Search(len(t.Kept), func(i int) bool { return t.Kept[i].Last >= version })
	if i == len(t.Kept) || version < t.Kept[i].First {
		return nil, fault.Errorf(fault.VersionNotFound, "table %q does not retain version %d", t.Name, version).
			WithHint("tarn table history %s", fault.ShellWord(t.Name))
	}
	return t.Schema(t.Kept[i].Schema), nil
}

// EntriesOf returns the version history (wire.Entry) of the segments with ids from first to last.
func (t *Table) EntriesOf(first, last uint64) (found []wire.Entry) {
	for leaf := range t.root.leaves(first, last) {
		from := sort.Search(len(leaf.entries), func(i int) bool { return leaf.entries[i].Segment >= first })
		end := sort.Search(len(leaf.entries), func(i int) bool { return leaf.entries[i].Segment > last })
		found = append(found, leaf.entries[from:max(from, end)]...)
	}
	return found
}

// ParseSegmentID parses the segment id at the start of text.
func ParseSegmentID(text string) (segment uint64, ok bool) {
	var epoch, n uint32
	_, err := fmt.Sscanf(text, "%8x-%8x", &epoch, &n)
	return uint64(epoch)<<32 | uint64(n), err == nil
}
