package fuse

import (
	"slices"
	"strings"
	"time"

	"github.com/tidwall/btree"
)

// folder is a table or partition directory. Except in an outage, it has either subdirectories or parts. It is immutable
// once built, and table snapshots share it until a commit changes it.
type folder struct {
	mtime   time.Time
	entries btree.Map[string, entry] // by name, without extension
	cause   error                    // why the listing is not complete, see newOutage
}

// entry is the result of a path lookup: either a directory or a data file.
type entry struct {
	folder *folder
	part   *tablePart
}

func (e entry) ok() bool { return e.folder != nil || e.part != nil }

func (e entry) mtime() time.Time {
	if e.folder != nil {
		return e.folder.mtime
	}
	return e.part.segment.Committed
}

func (f *folder) get(name string) entry {
	e, _ := f.entries.Get(name)
	return e
}

func (f *folder) hasParts() bool {
	_, first, _ := f.entries.Min()
	return first.part != nil
}

// firstPart returns the first data file below f, or nil.
func (f *folder) firstPart() *tablePart {
	_, first, _ := f.entries.Min()
	if first.folder != nil {
		return first.folder.firstPart()
	}
	return first.part
}

// isRevokedBy reports whether a snapshot's files cannot be opened, because the newest snapshot has another table id or
// part.Generation.
func (f *folder) isRevokedBy(newest *folder) bool {
	old := f.firstPart()
	next := newest.firstPart()
	return old != nil && next != nil && newest.cause == nil &&
		(old.tableID != next.tableID || old.generation != next.generation)
}

// find returns the entry at a path relative to f, which may be nil.
func (f *folder) find(path []string) entry {
	e := entry{folder: f}
	for _, name := range path {
		if e.folder == nil {
			return entry{}
		}
		e = e.folder.get(name)
	}
	return e
}

// at returns the directory at a path such as "/year=2025/month=3", or nil. The path "" is f.
func (f *folder) at(dir string) *folder { return f.find(strings.Split(dir, "/")[1:]).folder }

// subdirectories returns the number of subdirectories of f, which may be nil.
func (f *folder) subdirectories() int {
	if f == nil || f.hasParts() {
		return 0
	}
	return f.entries.Len()
}

// hasSameNames reports whether two directories have the same listing, or are both nil.
func (f *folder) hasSameNames(other *folder) bool {
	return f == other || (f != nil && other != nil && slices.Equal(f.entries.Keys(), other.entries.Keys()))
}

// every reports whether test is true for f and all directories below it.
func (f *folder) every(test func(*folder) bool) bool {
	for _, e := range f.entries.Scan {
		if e.folder == nil {
			break
		}
		if !e.folder.every(test) {
			return false
		}
	}
	return test(f)
}

// removals has the entries that have left a table's tree, by path: "" is the table's directory, and "/country=SE" a
// partition.
type removals map[string]entry

// addMissing adds the entries at and below old that next lacks.
func (r removals) addMissing(path string, old, next entry) {
	if !next.ok() || old.part != next.part {
		r[path] = old
	}
	if old.folder == nil {
		return
	}
	for name, e := range old.folder.entries.Scan {
		r.addMissing(path+"/"+name, e, next.folder.find([]string{name}))
	}
}
