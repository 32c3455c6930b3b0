package fuse

import (
	"slices"
	"strings"
	"time"

	"github.com/tidwall/btree"

	"github.com/tarnlake/tarn/api/wire"
)

// treeFolder is a table or partition directory. Except in an outage, it has either subdirectories or parts. It is
// immutable once built, and table snapshots share it until a commit changes it.
type treeFolder struct {
	mtime   time.Time
	entries btree.Map[string, treeEntry] // the key is the name without its extension
	cause   error                        // why the listing is not complete, see newOutage
	version wire.TableVersion            // only in the directory of a table
}

// treeEntry is the result of a path lookup: either a directory or a data file.
type treeEntry struct {
	folder *treeFolder
	part   *tablePart
}

func (e treeEntry) ok() bool { return e.folder != nil || e.part != nil }

func (e treeEntry) mtime() time.Time {
	if e.folder != nil {
		return e.folder.mtime
	}
	return e.part.segment.Committed
}

func (f *treeFolder) get(name string) treeEntry {
	e, _ := f.entries.Get(name)
	return e
}

func (f *treeFolder) hasParts() bool {
	_, first, _ := f.entries.Min()
	return first.part != nil
}

// firstPart returns the first data file below f, or nil.
func (f *treeFolder) firstPart() *tablePart {
	_, first, _ := f.entries.Min()
	if first.folder != nil {
		return first.folder.firstPart()
	}
	return first.part
}

// ascendParts visits the data files below f in the order of their paths, beginning at a path. It stops and returns
// false when visit does.
func (f *treeFolder) ascendParts(from []string, visit func(*tablePart) bool) (more bool) {
	var first string
	if len(from) > 0 {
		first, from = from[0], from[1:]
	}
	more = true
	f.entries.Ascend(first, func(_ string, e treeEntry) bool {
		if e.folder != nil {
			more = e.folder.ascendParts(from, visit)
		} else {
			more = visit(e.part)
		}
		from = nil
		return more
	})
	return more
}

// isRevokedBy reports whether a snapshot's files cannot be opened, because the newest snapshot has another table id or
// part.Generation.
func (f *treeFolder) isRevokedBy(newest *treeFolder) bool {
	old := f.firstPart()
	next := newest.firstPart()
	if old == nil || next == nil || newest.cause != nil {
		return false
	}
	return old.tableID != next.tableID || old.generation != next.generation
}

// find returns the entry at a path relative to f, which may be nil.
func (f *treeFolder) find(path []string) treeEntry {
	e := treeEntry{folder: f}
	for _, name := range path {
		if e.folder == nil {
			return treeEntry{}
		}
		e = e.folder.get(name)
	}
	return e
}

// folderAt returns the directory at a path such as "/year_part=_2025/month_part=_3", or nil. The path "" is f.
func (f *treeFolder) folderAt(dir string) *treeFolder {
	return f.find(strings.Split(dir, "/")[1:]).folder
}

// subdirectories returns the number of subdirectories of f, which may be nil.
func (f *treeFolder) subdirectories() int {
	if f == nil || f.hasParts() {
		return 0
	}
	return f.entries.Len()
}

// hasSameNames reports whether two directories have the same listing, or are both nil.
func (f *treeFolder) hasSameNames(other *treeFolder) bool {
	if f == other {
		return true
	}
	return f != nil && other != nil && slices.Equal(f.entries.Keys(), other.entries.Keys())
}

// every reports whether test is true for f and all directories below it.
func (f *treeFolder) every(test func(*treeFolder) bool) bool {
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

// removedEntries has the entries that have left a table's tree, by path: "" is the table's directory, and
// "/country_part=_SE" a partition.
type removedEntries map[string]treeEntry

// addMissing adds the entries at and below old that next lacks.
func (r removedEntries) addMissing(path string, old, next treeEntry) {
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
