package fuse

import (
	"strings"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"

	"github.com/tarnlake/tarn/internal/client/lease"
	"github.com/tarnlake/tarn/internal/retry"
)

// The kernel keeps an unused directory entry until the machine is short of memory, however long ago its timeout has
// passed. Until then the mount must keep the inode, and with it a part or a snapshot. So a mount that follows commits
// would grow with each name that it has ever shown, unless it invalidates the old ones.

// inodeBytes is about the memory of an inode, including its share of a snapshot.
const inodeBytes = 2 << 10

// kernelEntry is a name that the kernel has looked up.
type kernelEntry struct {
	parent, inode *fs.Inode
	name          string
}

// inodeCensus sorts the kernel's entries by whether they may be invalidated.
type inodeCensus struct {
	m         *lakeFS
	idleSince time.Time

	count int
	gone  []kernelEntry // a lookup would no longer find them
	idle  []kernelEntry // they may still exist, and would lose their cached pages
}

// pruneInodes calls prune once in each grace period, until the mount ends.
func (m *lakeFS) pruneInodes() {
	for retry.Sleep(m.life, lease.GracePeriod) == nil {
		m.prune(time.Now().Add(-lease.GracePeriod))
	}
}

// prune makes the kernel forget the names that are gone. If the other inodes take more than a quarter of
// Options.MemoryBytes, it also forgets those that are idle. The kernel locks the directory for an invalidation, so no
// request may wait for this call.
func (m *lakeFS) prune(idleSince time.Time) {
	census := inodeCensus{m: m, idleSince: idleSince}
	census.visit(m.root.EmbeddedInode())
	entries := census.gone
	if int64(census.count)*inodeBytes > m.opts.MemoryBytes/4 {
		entries = append(entries, census.idle...)
	}
	if len(entries) == 0 {
		return
	}

	// getcwd fails in a directory that was invalidated.
	dirs := workingDirectories()
	for _, e := range entries {
		if !e.inode.IsDir() || !strings.Contains(dirs, "/"+e.inode.Path(nil)) {
			e.parent.NotifyEntry(e.name) // it fails only if the kernel no longer has the entry
		}
	}
}

func (c *inodeCensus) visit(dir *fs.Inode) {
	for name, child := range dir.Children() {
		e := kernelEntry{parent: dir, inode: child, name: name}
		if c.isGone(child) { // its descendants go with it
			c.gone = append(c.gone, e)
			continue
		}
		c.count++
		if c.isIdle(child) {
			c.idle = append(c.idle, e)
		}
		if child.IsDir() {
			c.visit(child)
		}
	}
}

// isGone reports whether an inode is a released snapshot, or a part or directory after its grace period.
func (c *inodeCensus) isGone(inode *fs.Inode) bool {
	switch n := inode.Operations().(type) {
	case *partNode:
		return n.view == c.m.newest && !n.view.catalog.findCached(n.part.pathFromRoot()).ok()
	case *dirNode:
		if n.isTop() {
			return n.view.snapshot != nil && c.m.snapshots.find(n.view.snapshot.name) == nil
		}
		return n.view == c.m.newest && n.path != "" && !n.view.catalog.findCached(strings.Split(n.path[1:], "/")).ok()
	}
	return false
}

// isIdle reports whether an inode is an unused directory of .at, or an unused entry of a bucket. Only a request could
// tell whether a key still exists.
func (c *inodeCensus) isIdle(inode *fs.Inode) bool {
	var isUnused bool
	switch n := inode.Operations().(type) {
	case *dirNode:
		return n.isTop() && !c.m.past.isLoaded(n.view)
	case *objectNode:
		n.guarded(func() { isUnused = len(n.handles) == 0 && n.confirmed.Before(c.idleSince) })
		return isUnused
	case *folderNode:
		n.guarded(func() { isUnused = n.confirmed.Before(c.idleSince) })
		return isUnused && len(n.Children()) == 0
	}
	return false
}
