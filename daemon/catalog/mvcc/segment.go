package mvcc

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"unsafe"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Segment is a table's entry for one segment file, valid in the versions from Since() to Removed-1. It is immutable
// except for Removed, which is set once. A segment gets another entry, with the same ID and Added, if some of its rows
// are deleted, or if it comes back with a rollback.
type Segment struct {
	ID        base.SegmentID          `json:"id"`
	SchemaID  int                     `json:"schema"`
	Partition []schema.PartitionValue `json:"partition,omitempty"` // one for each partition expression of the table
	Rows      int64                   `json:"rows"`
	Bytes     int64                   `json:"bytes"`

	// Hash is the xxh3-128 of the file in hexadecimal, computed by the node that wrote it to its disk.
	Hash     string       `json:"hash"`
	Level    int          `json:"level"`
	Zones    index.Zones  `json:"zones,omitempty"` // a missing zone map is unknown
	Added    base.Version `json:"added"`
	From     base.Version `json:"from,omitempty"`    // 0: Added
	Removed  base.Version `json:"removed,omitempty"` // 0: live
	Deleted  *Deleted     `json:"deleted,omitempty"` // nil: no deleted rows
	Archived *Archived    `json:"archived,omitempty"`
	Source   *Source      `json:"source,omitempty"` // set if it was copied from a backup

	// Tombstones marks a segment of deletes with sequence values. It has only keys and sequence values, and all its
	// rows are deleted.
	Tombstones bool `json:"tombstones,omitempty"`

	// Sizes has the data needed to compute the segment's size in other file formats.
	Sizes schema.FileSizes `json:"sizes,omitzero"`

	// Except is the segment's entry in another version, whose rows are excluded. Only Snapshot.Except sets it.
	Except *Segment `json:"-"`
}

// Deleted describes the deleted rows of a segment.
type Deleted struct {
	Version base.Version   `json:"version"`         // version of the most recent deletion
	File    base.SegmentID `json:"file"`            // deletion file with the row bitmap; 0: see Archived.Deleted
	Rows    int64          `json:"rows"`            // including Base.Rows
	Bytes   int64          `json:"bytes,omitempty"` // share of File, which has the bitmaps of several segments
	Base    *Deleted       `json:"base,omitempty"`  // the earlier deletions, if File has only a delta
}

// The memory of a segment's entry, without the bounds of its zone maps.
const (
	entryBytes = 768 // with its stripe
	zoneBytes  = int64(unsafe.Sizeof(index.FieldZone{}))
)

// MinEntryBytes returns the least Segment.MemoryBytes of a new segment with that many columns.
func MinEntryBytes(columns int) int64 { return entryBytes + int64(columns)*zoneBytes }

// MemoryBytes estimates the memory of the entry.
func (s *Segment) MemoryBytes() int64 {
	bytes := MinEntryBytes(len(s.Zones))
	for i := range s.Zones {
		bytes += int64(len(s.Zones[i].Min) + len(s.Zones[i].Max))
	}
	for _, v := range s.Partition {
		bytes += int64(len(v.Text))
	}
	return bytes
}

// LiveRows returns how many rows of the segment are not deleted.
func (s *Segment) LiveRows() int64 {
	if s.Deleted == nil {
		return s.Rows
	}
	return s.Rows - s.Deleted.Rows
}

// DeletedFile returns the newest deletion file, which identifies the set of deleted rows, or 0 if no row is deleted.
func (s *Segment) DeletedFile() base.SegmentID {
	if s.Deleted == nil {
		return 0
	}
	return s.Deleted.File
}

// IsWhole reports whether a scan reads all of the segment's rows: none are deleted, or excluded by a difference of
// versions.
func (s *Segment) IsWhole() bool { return s.Deleted == nil && s.Except == nil }

// Since returns the first table version that contains this segment entry.
func (s *Segment) Since() base.Version { return max(s.From, s.Added) }

// CompareSegments orders a table's segment entries by the version that added the segment, then by id, then by age.
func CompareSegments(a, b *Segment) int {
	return cmp.Or(cmp.Compare(a.Added, b.Added), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Since(), b.Since()))
}

// IsIn reports whether a table version has the entry.
func (s *Segment) IsIn(v base.Version) bool {
	return s.Since() <= v && (s.Removed == 0 || v < s.Removed)
}

// SameRows reports whether two catalog entries of a segment have the same deleted rows. other may be nil.
func (s *Segment) SameRows(other *Segment) bool {
	return other != nil && s.DeletedFile() == other.DeletedFile()
}

// Chain yields d and its bases, the newest first. It is empty for nil and for an archived segment.
func (d *Deleted) Chain() iter.Seq[*Deleted] {
	return func(yield func(*Deleted) bool) {
		for at := d; at != nil && at.File != 0; at = at.Base {
			if !yield(at) {
				return
			}
		}
	}
}

// Files returns the ids of the segment and of its deletion files.
func (s *Segment) Files() []base.SegmentID {
	ids := []base.SegmentID{s.ID}
	for d := range s.Deleted.Chain() {
		ids = append(ids, d.File)
	}
	return ids
}

// DeletionBytes returns the segment's share of its deletion files, in bytes.
func (s *Segment) DeletionBytes() (bytes int64) {
	for d := range s.Deleted.Chain() {
		bytes += d.Bytes
	}
	return bytes
}

// ZoneOf returns the zone map of a column in a segment. An unknown zone map has no bounds.
func ZoneOf(seg *Segment, field int32) index.Zone {
	if z, ok := seg.Zones.Of(field); ok {
		return z
	}
	return index.Zone{Rows: seg.Rows}
}

// fileBlock is the file system's allocation unit.
const fileBlock = 4096

// DiskSpace returns the space that a file of this size takes on a disk.
func DiskSpace(bytes int64) int64 { return (bytes + fileBlock - 1) / fileBlock * fileBlock }

// InOrder yields a map by ascending segment id or position. A loop that looks up each segment needs that order, because
// a random one would decode a page of a manifest for each, in a table that exceeds the cache.
func InOrder[K cmp.Ordered, V any](bySegment map[K]V) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, key := range slices.Sorted(maps.Keys(bySegment)) {
			if !yield(key, bySegment[key]) {
				return
			}
		}
	}
}
