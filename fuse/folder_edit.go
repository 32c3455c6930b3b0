package fuse

import (
	"slices"
	"strings"
	"time"
)

// treeEdit derives a directory tree from another by path copying, so its cost follows the changed partitions.
type treeEdit struct {
	root    *treeFolder
	owned   map[*treeFolder]bool // the copies, which no other tree shares yet
	copies  []copiedFolder       // parents before their children
	removed removedEntries
}

type copiedFolder struct {
	*treeFolder
	parent *treeFolder
	path   []string
}

// editTree starts to edit a copy of a tree. Edits of one tree must not be concurrent; reads may be.
func editTree(root *treeFolder) *treeEdit {
	return &treeEdit{root: root.clone(), owned: map[*treeFolder]bool{}, removed: removedEntries{}}
}

// clone returns a copy-on-write clone, or an empty directory for nil.
func (f *treeFolder) clone() *treeFolder {
	if f == nil {
		return &treeFolder{}
	}
	return &treeFolder{mtime: f.mtime, entries: *f.entries.Copy()}
}

// open returns a directory that may be changed, and creates it if necessary.
func (e *treeEdit) open(dirs []string) *treeFolder {
	at := e.root
	for i, name := range dirs {
		next := at.get(name).folder
		if !e.owned[next] {
			next = next.clone()
			at.entries.Set(name, treeEntry{folder: next})
			e.owned[next] = true
			e.copies = append(e.copies, copiedFolder{next, at, dirs[:i+1]})
		}
		at = next
	}
	return at
}

func (e *treeEdit) add(p *tablePart) { e.open(p.dirs).entries.Set(p.name, treeEntry{part: p}) }

func (e *treeEdit) remove(p *tablePart) { e.unlink(e.open(p.dirs), p.path()) }

func (e *treeEdit) unlink(parent *treeFolder, path []string) {
	if old, ok := parent.entries.Delete(path[len(path)-1]); ok {
		e.removed["/"+strings.Join(path, "/")] = old
	}
}

// finish removes the partitions that have become empty, sets the modification times, and returns the new tree.
func (e *treeEdit) finish(committed time.Time) *treeFolder {
	for _, f := range slices.Backward(e.copies) {
		if f.entries.Len() == 0 {
			e.unlink(f.parent, f.path)
			continue
		}
		f.mtime = time.Time{}
		for _, child := range f.entries.Scan {
			f.mtime = later(f.mtime, child.mtime())
		}
	}
	e.root.mtime = committed
	return e.root
}
