package fuse

import (
	"slices"
	"strings"
	"time"
)

// treeEdit derives a directory tree from another by path copying, so its cost follows the changed partitions.
type treeEdit struct {
	root    *folder
	owned   map[*folder]bool
	copies  []copiedFolder // parents before their children
	removed removals
}

type copiedFolder struct {
	*folder
	parent *folder
	path   []string
}

// editTree starts to edit a copy of a tree. Edits of one tree must not be concurrent; reads may be.
func editTree(root *folder) *treeEdit {
	return &treeEdit{root: root.clone(), owned: map[*folder]bool{}, removed: removals{}}
}

// clone returns a copy-on-write clone, or an empty directory for nil.
func (f *folder) clone() *folder {
	if f == nil {
		return &folder{}
	}
	return &folder{mtime: f.mtime, entries: *f.entries.Copy()}
}

// open returns a directory that may be changed, and creates it if necessary.
func (e *treeEdit) open(dirs []string) *folder {
	at := e.root
	for i, name := range dirs {
		next := at.get(name).folder
		if !e.owned[next] {
			next = next.clone()
			at.entries.Set(name, entry{folder: next})
			e.owned[next] = true
			e.copies = append(e.copies, copiedFolder{next, at, dirs[:i+1]})
		}
		at = next
	}
	return at
}

func (e *treeEdit) add(p *tablePart) { e.open(p.dirs).entries.Set(p.name, entry{part: p}) }

func (e *treeEdit) remove(p *tablePart) { e.unlink(e.open(p.dirs), p.path()) }

func (e *treeEdit) unlink(parent *folder, path []string) {
	if old, ok := parent.entries.Delete(path[len(path)-1]); ok {
		e.removed["/"+strings.Join(path, "/")] = old
	}
}

// finish removes the partitions that have become empty, sets the modification times, and returns the new tree.
func (e *treeEdit) finish(committed time.Time) *folder {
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
