package fuse

import (
	"maps"
	"syscall"
	"weak"

	"github.com/tarnlake/tarn/format/files/part"
)

// objectRef refers to an inode for as long as the kernel, a handle or a running request has it. FORGET does not mark
// that end, because a concurrent lookup may have found the inode already, and revives it with its response.
type objectRef struct{ weak.Pointer[objectNode] }

func (r objectRef) checkIn(l *tableListing) error {
	n := r.Value()
	if n == nil {
		return nil
	}
	if n.load().isRewritten { // it has no bytes from the lake, which a purge or a new policy could affect
		return l.refusal
	}
	return l.checkTable(n.table.Name, n.table.ID, part.Generation(n.table))
}

// NotifyContent implements revocableNode.
func (r objectRef) NotifyContent(off, size int64) syscall.Errno {
	n := r.Value()
	if n == nil {
		return syscall.ENOENT
	}
	return n.NotifyContent(off, size)
}

// sweep removes the references to inodes that no longer exist. Sweeps are spaced so that their cost for each new inode
// is constant. The caller holds mu.
func (t *objectInodes) sweep(opened *openedFiles) {
	maps.DeleteFunc(t.current, func(_ objectName, r objectRef) bool { return r.Value() == nil })
	remaining := len(t.current)
	for key := range opened.nodes.Range {
		if r, isObject := key.(objectRef); isObject && r.Value() == nil {
			opened.nodes.Delete(key)
		} else {
			remaining++
		}
	}
	t.sweepAt = t.created + uint64(remaining/2)
}
