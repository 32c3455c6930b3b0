package fuse

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"time"
	"weak"

	"github.com/hanwen/go-fuse/v2/fs"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
)

// objectName identifies a file in all buckets.
type objectName struct{ tableID, key string }

// objectInodes maps keys to the inodes that the kernel knows. A file keeps its inode while this mount changes or
// renames it. A version that was written elsewhere gets a new inode, so that open files keep their content.
type objectInodes struct {
	retries sync.Map // by openRetry; see setPrepared

	// mu also guards the mutable fields of objectNode, objectHandle and folderNode. It is never held during I/O.
	mu        sync.Mutex
	current   map[objectName]objectRef
	unlisted  map[*objectNode]bool       // the current files whose keys have no object yet
	discarded map[objectName]*objectNode // the files that are still open after a discard; see revive
	snapshots map[string]recentSnapshot  // by the id of the bucket's table
	removed   time.Time                  // when this mount last deleted or renamed a key
	stale     time.Time                  // when a request last failed with ESTALE
	created   uint64                     // number of inodes so far
	sweepAt   uint64                     // the value of created at the next sweep

	// salt varies the inode numbers of a writable mount, because a number must identify the descriptors of one inode.
	salt int64
}

func newObjectInodes(isWritable bool) *objectInodes {
	t := &objectInodes{
		current:   map[objectName]objectRef{},
		unlisted:  map[*objectNode]bool{},
		discarded: map[objectName]*objectNode{},
		snapshots: map[string]recentSnapshot{},
	}
	if isWritable {
		t.salt = time.Now().UnixNano()
	}
	return t
}

// add makes an inode the current one of its key. The caller holds mu.
func (t *objectInodes) add(n *objectNode) {
	name := objectName{n.table.ID, n.state.object.Key}
	delete(t.unlisted, t.current[name].Value())
	delete(t.discarded, name)
	t.current[name] = n.ref
	n.confirmed = time.Now()
	n.currentIn = wire.TableVersion{}
	if !n.state.hasObject() {
		t.unlisted[n] = true
	}
}

// remove separates an inode from its key. The caller holds mu.
func (t *objectInodes) remove(n *objectNode) {
	if name := (objectName{n.table.ID, n.state.object.Key}); t.current[name] == n.ref {
		delete(t.current, name)
	}
	delete(t.unlisted, n)
}

// discard separates an open inode from its key until it is revived. The caller holds mu.
func (t *objectInodes) discard(n *objectNode) {
	if name := (objectName{n.table.ID, n.state.object.Key}); t.current[name] == n.ref {
		t.discarded[name] = n
	}
	t.remove(n)
	t.salt++
}

// revivable returns the discarded inode that a key gets instead of a new one, or nil. The caller holds mu.
func (t *objectInodes) revivable(table *wire.TableInfo, key string) *objectNode {
	n := t.discarded[objectName{table.ID, key}]
	if n == nil || part.Generation(n.table) != part.Generation(table) {
		return nil
	}
	return n
}

// revive gives a discarded inode a new state, because the kernel's locks belong to the inode. It stays failed while an
// earlier change is running. The caller holds mu.
func (t *objectInodes) revive(n *objectNode, state fileState) {
	if n.awaitsUnlock {
		return
	}
	n.state = state
	n.hasStalePages = true
	n.wasRevived = true
	t.add(n)
}

// get returns the current inode of a key, or nil.
func (t *objectInodes) get(table *wire.TableInfo, key string) *objectNode {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current[objectName{table.ID, key}].Value()
}

// unlistedIn returns the files of a directory that a node cannot list yet, by name.
func (t *objectInodes) unlistedIn(table *wire.TableInfo, prefix string) map[string]wire.Object {
	t.mu.Lock()
	defer t.mu.Unlock()
	files := map[string]wire.Object{}
	for n := range t.unlisted {
		component, hasPrefix := strings.CutPrefix(n.state.object.Key, prefix)
		if n.table.ID == table.ID && hasPrefix && !strings.Contains(component, "/") {
			files[nameOf(component, false)] = n.state.object
		}
	}
	return files
}

func (t *objectInodes) hasUnlistedBelow(table *wire.TableInfo, prefix string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for n := range t.unlisted {
		if n.table.ID == table.ID && strings.HasPrefix(n.state.object.Key, prefix) {
			return true
		}
	}
	return false
}

func (t *objectInodes) hasRemovedSince(at time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.removed.After(at)
}

// match returns the inode for a version that was current at a time, or nil if it needs a new inode. Unpublished changes
// and later information take precedence over the version. The caller holds mu.
func (t *objectInodes) match(table *wire.TableInfo, o *wire.Object, at time.Time) *objectNode {
	n := t.current[objectName{table.ID, o.Key}].Value()
	if n == nil || n.state.isDirty || n.confirmed.After(at) {
		return n
	}
	if !isSameVersion(&n.state.object, o) || part.Generation(n.table) != part.Generation(table) {
		return nil
	}
	n.state.object.Metadata = o.Metadata
	n.state.setObject(n.state.object)
	n.confirmed = at
	return n
}

func isSameVersion(a, b *wire.Object) bool {
	return a.Sequence == b.Sequence && a.Modified.Equal(b.Modified)
}

// numberOf returns the number of the inode that resolve would return.
func (t *objectInodes) numberOf(table *wire.TableInfo, o *wire.Object, at time.Time) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := cmp.Or(t.match(table, o, at), t.revivable(table, o.Key)); n != nil {
		return n.StableAttr().Ino
	}
	return t.newNumber(table, o)
}

func (t *objectInodes) newNumber(table *wire.TableInfo, o *wire.Object) uint64 {
	version := fmt.Sprintln(t.salt, table.ID, part.Generation(table), o.Sequence, o.Modified.UnixNano(), o.Key)
	return stableAttr(syscall.S_IFREG, version).Ino
}

// resolve returns the inode for a directory entry that was requested at a time, and after the table's description.
func (t *objectInodes) resolve(
	ctx context.Context, parent *folderNode, table *wire.TableInfo, e keyEntry, at time.Time,
) *objectNode {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.match(table, e.object, at)
	if n == nil {
		var state fileState
		state.setObject(*e.object)
		n = t.create(ctx, parent, table, state)
		n.confirmed = at
	}
	n.listedAs = e.name
	n.listedIn = table
	return n
}

// needsNoLookup reports whether a file has unpublished changes, or its bucket is unchanged since a node listed its
// name. A restricted user may not learn of all commits.
func (t *objectInodes) needsNoLookup(n *objectNode, table *wire.TableInfo, name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	isUnchanged := n.listedIn == table && !table.Restricted && n.confirmed.After(t.stale)
	return n.state.isDirty || (isUnchanged && n.listedAs == name)
}

// noteStale makes the lookup that follows ESTALE reach a node.
func (t *objectInodes) noteStale() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stale = time.Now()
}

// create adds a new inode, or revives one. The caller holds mu.
func (t *objectInodes) create(
	ctx context.Context, parent *folderNode, table *wire.TableInfo, state fileState,
) *objectNode {
	if n := t.revivable(table, state.object.Key); n != nil {
		t.revive(n, state)
		return n
	}

	n := &objectNode{table: table, changing: make(chan struct{}, 1), state: state}
	n.m = parent.m
	n.ref = objectRef{weak.Make(n)}
	t.created++ // as the generation, it keeps go-fuse from substituting an older inode with the same number
	parent.NewInode(ctx, n, fs.StableAttr{
		Mode: syscall.S_IFREG,
		Ino:  t.newNumber(table, &state.object),
		Gen:  t.created,
	})
	t.add(n)
	if t.created >= t.sweepAt {
		t.sweep(&n.m.opened)
	}
	return n
}
