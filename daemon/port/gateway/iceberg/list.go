package iceberg

import (
	"fmt"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/zeebo/xxh3"
)

// List identifies the manifest list of a snapshot. Its content does not depend on which other versions are retained.
type List struct {
	Version int64 // 0 for emptyList and gapList
	kind    listKind
}

// listKind says which files a List has, and which of them count as added or deleted.
type listKind int

const (
	plainList     listKind = iota // the files of a version; those of its transaction are added
	removingList                  // also the files that the transaction has removed, as deleted
	olderRowsList                 // the live rows that are older than the transaction, as added files
	allRowsList                   // all live rows, as added files
	emptyList                     // no files
	gapList                       // files that do not exist; see gap.go
	listKindsCount
)

var listSuffixes = [listKindsCount]string{"", "-removing", "-older", "-all", "-empty", "-gap"}

// isBase reports whether the list belongs to a base snapshot; see history.go.
func (l List) isBase() bool { return l.kind == olderRowsList || l.kind == allRowsList }

// schemaOfList fails with fault.VersionNotFound unless the table retains the versions from which a list is built.
func (t *Table) schemaOfList(l List) (*Schema, error) {
	if l.kind == emptyList || l.kind == gapList {
		if l.Version != 0 {
			return nil, t.errNoFile()
		}
		return t.schemas[0], nil
	}
	if l.kind == removingList {
		if _, err := t.SchemaAt(t.versionBefore(l.Version)); err != nil {
			return nil, err
		}
	}
	return t.snapshotSchema(l.Version)
}

// ListName returns the file name of a manifest list, which must exist.
func (t *Table) ListName(l List) string {
	s, _ := t.schemaOfList(l)
	name := fmt.Sprintf("metadata/snap-%d-%s%s", l.Version, s.seal(), listSuffixes[l.kind])
	if s.Format > 2 { // an upgrade changes the lists of all versions
		name += fmt.Sprint("-v", s.Format)
	}
	return name + ".avro"
}

func (t *Table) listURL(l List) string { return t.Location() + "/" + t.ListName(l) }

// FindList returns the manifest list with a file name. It returns false unless its versions are retained.
func (t *Table) FindList(name string) (l List, ok bool) {
	if _, err := fmt.Sscanf(name, "metadata/snap-%d-", &l.Version); err != nil {
		return l, false
	}
	for l.kind = range listKindsCount {
		if _, err := t.schemaOfList(l); err == nil && name == t.ListName(l) {
			return l, true
		}
	}
	return l, false
}

// idOf returns the id of the snapshot with a list. A stream's offset counts files within a snapshot, so the id of a
// base changes with anything that changes its files.
func (t *Table) idOf(l List) int64 {
	switch {
	case l.isBase():
		return derivedID(fmt.Sprint(t.Table, l, t.Lineage, t.Restriction))
	case l.kind == emptyList:
		return rootSnapshot
	case l.kind == gapList:
		return gapSnapshot
	}
	return t.SnapshotID(l.Version)
}

// derivedID returns a snapshot id of 63 bits. The constant length keeps the sizes of metadata files independent of it.
func derivedID(text string) int64 { return int64(xxh3.HashString(text)>>2) | 1<<62 }

// VersionsToLease returns versions that have all files of a list. For a run of appends that is the last, so that a
// stream does not lease every commit.
func (t *Table) VersionsToLease(l List) []int64 {
	switch l.kind {
	case emptyList, gapList:
		return nil
	case removingList:
		return []int64{t.versionBefore(l.Version), l.Version}
	case olderRowsList, allRowsList:
		return []int64{l.Version}
	}

	last := l.Version
	onlyAddsToLast := func(c wire.ListedCommit) bool {
		return c.Operation == "append" && t.versionBefore(c.Version) == last
	}
	for i, _ := t.findCommit(last + 1); i < len(t.Commits) && onlyAddsToLast(t.Commits[i]); i++ {
		last = t.Commits[i].Version
	}
	return []int64{last}
}
