package fuse

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/fuse/staging"
)

// Fsync publishes the file.
func (n *objectNode) Fsync(ctx context.Context, f fs.FileHandle, _ uint32) syscall.Errno {
	h := f.(*objectHandle)
	if !h.isWritable() && n.m.admitWriter(ctx) != 0 {
		return 0 // another user must not publish an incomplete file
	}
	return n.m.runChange(ctx, "fsync", n.path(), h.publish, n)
}

func (h *objectHandle) isWritable() (is bool) {
	h.n.guarded(func() { is = h.writers != nil })
	return is
}

// Flush publishes the handle's changes at the last close of its writers, or discards them if a writer was killed.
//
// The kernel sends FLUSH at each close(2), which waits for the answer. It sends RELEASE after the last one, but that is
// too late to report an error.
func (h *objectHandle) Flush(ctx context.Context) syscall.Errno {
	n := h.n
	caller := n.m.threads.callerOf(ctx)
	var isWriter, hasWritten bool
	n.guarded(func() {
		isWriter = h.writers[caller.process]
		hasWritten = h.hasWritten
		h.noteForeignUse(caller.process)
	})
	if !isWriter {
		if !hasWritten && h.isWritable() {
			h.noteKilledChild(caller)
		}
		return 0
	}
	if failure := h.loadFailure(); failure != nil {
		h.noteClose(caller)
		return n.m.failKey("close", n.path(), failure)
	}

	if h.killSignal(caller) != 0 && h.isLostByKill() {
		return n.m.failKey("close", n.path(), n.discard(killedWriterError(caller.process)))
	}
	if caller.isPrivileged() && !caller.isExiting() && h.isLostByKill() { // it has called execve since the open
		return n.m.failKey("close", n.path(), n.discard(errPrivilegedWriter))
	}
	if !h.noteClose(caller) {
		return 0
	}
	return n.m.runChange(ctx, "close", n.path(), h.publishChanges, n)
}

// killSignal returns the signal that has cut a caller's output short, or 0. SIGTERM is the normal end of a forked
// worker, as in Python's multiprocessing.Pool. So if its parent still has the file open, the parent becomes the writer
// instead.
func (h *objectHandle) killSignal(caller callerID) syscall.Signal {
	signal := caller.killedBy()
	if signal == syscall.SIGTERM && h.adopt(caller.forkedFrom()) {
		return 0
	}
	return signal
}

// adopt makes a process a writer if it has a descriptor of the handle, and reports that. The process is examined again
// after it was added, so that its own close cannot pass unnoticed.
func (h *objectHandle) adopt(process int) bool {
	c := callerID{process, process}
	if !h.isHeldBy(c) {
		return false
	}
	var wasWriter bool
	h.n.guarded(func() {
		wasWriter = h.writers[process]
		h.writers[process] = true
	})
	if wasWriter || h.isHeldBy(c) {
		return true
	}
	h.n.guarded(func() { delete(h.writers, process) })
	return false
}

func killedWriterError(process int) error {
	return fmt.Errorf("the file was not published, because its writer, process %d, was killed", process)
}

// noteKilledChild records a process that has inherited the handle, and is killed before anything was written. If the
// file stays empty, that process counts as its writer. SIGPIPE shows that its output was elsewhere.
func (h *objectHandle) noteKilledChild(caller callerID) {
	if signal := h.killSignal(caller); signal != 0 && signal != syscall.SIGPIPE {
		h.n.guarded(func() { h.killedChild = caller.process })
	}
}

// isLostByKill reports whether a killed writer of the handle discards the file's changes. A lock file, which stays
// empty, is exempt if others can be using it, so that their descriptors keep working.
func (h *objectHandle) isLostByKill() (is bool) {
	h.n.guarded(func() {
		s := &h.n.state
		staysEmpty := s.size == 0 && s.object.Size == 0
		isShared := s.hasObject() || len(h.n.handles) > 1
		isLockFile := staysEmpty && isShared
		is = h.hasChanges && !s.isUnlinked && !isLockFile
	})
	return is
}

// noteClose records that a writer has closed a descriptor, and reports whether that publishes the file: no writer has
// a descriptor left, or the opener has written and has none left.
func (h *objectHandle) noteClose(caller callerID) (isLast bool) {
	n := h.n
	if h.isHeldBy(caller) {
		return false
	}

	// A process that closes a file without writing may have opened it as the output of a child. A new file is
	// published unless that is certain, because an empty version replaces nothing.
	var hasWritten bool
	n.guarded(func() { hasWritten = h.hasWritten })
	if !hasWritten {
		for _, id := range processesAfter(h.openedAfter) {
			if n.load().hasObject() || n.isOutputOf(id) {
				h.adopt(id)
			}
		}
	}
	n.guarded(func() {
		delete(h.writers, caller.process)
		isLast = len(h.writers) == 0 || (caller.process == h.opener && h.hasOpenerWritten)
	})
	return isLast
}

// isOutputOf reports whether the file is the standard output or the standard error of a process.
func (n *objectNode) isOutputOf(process int) bool {
	descriptors := writeDescriptors(process, n.StableAttr().Ino)
	return slices.Contains(descriptors, "1") || slices.Contains(descriptors, "2")
}

// isHeldBy reports whether a process has a descriptor of the handle.
func (h *objectHandle) isHeldBy(c callerID) bool {
	count := h.countDescriptors(c)
	if c.process == h.opener {
		h.n.guarded(func() { count -= h.foreignDescriptors })
	}
	return count > 0
}

// countDescriptors estimates a process's descriptors of the handle. /proc does not tell the handles of an inode apart,
// so each other handle of which the process is a writer is assumed to have one descriptor.
func (h *objectHandle) countDescriptors(c callerID) int {
	others := map[*objectHandle]bool{}
	collect := func() {
		for _, other := range h.n.handles {
			if other != h && other.writers[c.process] {
				others[other] = true
			}
		}
	}
	h.n.guarded(collect)
	descriptors := writeDescriptors(c.thread, h.n.StableAttr().Ino)
	h.n.guarded(collect) // other threads may have opened the file meanwhile
	return max(0, len(descriptors)-len(others))
}

// noteForeignUse corrects the other handles of a process when countDescriptors stops counting one of its descriptors of
// h: it has closed that descriptor, or become a writer. The caller holds objectInodes.mu.
func (h *objectHandle) noteForeignUse(process int) {
	for _, other := range h.n.handles {
		if other != h && other.foreignDescriptors > 0 && other.opener == process {
			other.foreignDescriptors--
		}
	}
}

// Release closes the handle. It publishes the changes if Flush did not recognize the last close. It does not wait,
// because the kernel limits the number of background requests, which include reads.
func (h *objectHandle) Release(context.Context) syscall.Errno {
	n := h.n
	var reader *objectReader
	n.guarded(func() {
		reader = h.reader
		h.reader = nil
		clear(h.writers)
	})
	if reader != nil {
		reader.close()
	}

	go func() {
		n.changing <- struct{}{}
		defer n.unlock()
		if h.loadFailure() == nil {
			n.m.failKey("close", n.path(), h.publishChanges())
		}
		n.guarded(func() {
			n.handles = slices.DeleteFunc(n.handles, func(other *objectHandle) bool { return other == h })
			if len(n.handles) == 0 {
				maps.DeleteFunc(n.m.inodes.discarded, func(_ objectName, other *objectNode) bool { return other == n })
			}
		})
		n.unstage()
	}()
	return 0
}

// publishChanges publishes the file if this handle has changed it. The caller holds the file's lock.
func (h *objectHandle) publishChanges() error {
	defer h.n.unstage()
	var hasChanges bool
	var killedChild int
	h.n.guarded(func() {
		hasChanges = h.hasChanges
		if !h.hasWritten && h.n.state.size == 0 {
			killedChild = h.killedChild
		}
	})
	if err := h.loadFailure(); err != nil || !hasChanges {
		return err
	}
	if killedChild != 0 && h.isLostByKill() {
		return h.n.discard(killedWriterError(killedChild))
	}
	return h.publish()
}

// publish uploads a dirty file, and returns when it is durable. The caller holds the file's lock.
func (h *objectHandle) publish() error {
	n := h.n
	s := n.load()
	if err := h.loadFailure(); err != nil || !s.isDirty || s.isUnlinked {
		return err
	}
	o, err := n.store().withCurrentMetadata(s.object, func(current wire.Object) (wire.Object, error) {
		return n.store().put(s.withMetadataOf(current).nextObject(current), s.staged, current)
	})
	if err != nil {
		return n.discard(err)
	}

	n.guarded(func() {
		n.state.isDirty = false
		n.state.isRewritten = false
		n.state.setObject(o)
		n.confirmed = time.Now()
		delete(n.m.inodes.unlisted, n)
		for _, h := range n.handles {
			h.hasChanges = false
		}
	})
	return nil
}

// withMetadataOf returns the state with the tags, metadata and mode that other clients have given its version.
func (s fileState) withMetadataOf(current wire.Object) fileState {
	const defaultMode = syscall.S_IFREG | fileMode
	if s.mode == attributesOf(&s.object, defaultMode).mode {
		s.mode = attributesOf(&current, defaultMode).mode
	}
	s.setObject(current)
	return s
}

// nextObject describes the version with which the file replaces an object.
func (s fileState) nextObject(old wire.Object) wire.Object {
	metadata := s.addTo(old.Metadata)
	delete(metadata, md5Key)
	return wire.Object{
		Key:         old.Key,
		Size:        s.size,
		Metadata:    metadata,
		ContentType: old.ContentType,
		Tags:        old.Tags,
		Headers:     old.Headers,
	}
}

// discard gives up the unpublished changes, and returns cause. The open handles fail from now on. The kernel may have
// the discarded size, so the inode answers ESTALE until its next lookup.
func (n *objectNode) discard(cause error) error {
	var staged *staging.File
	n.guarded(func() {
		staged = n.state.staged
		n.state.failure = cause
		n.awaitsUnlock = len(n.changing) > 0
		for _, h := range n.handles {
			h.failure = cause
		}
		n.m.inodes.discard(n)
	})
	if staged != nil {
		staged.Close()
	}
	n.NotifyContent(-1, 0) // only the attributes, so it cannot block
	return cause
}

// unstage frees the staged content, unless a handle needs it. The caller holds the file's lock.
func (n *objectNode) unstage() {
	var staged *staging.File
	n.guarded(func() {
		if !slices.ContainsFunc(n.handles, (*objectHandle).needsStaged) {
			staged = n.state.staged
			n.state.staged = nil
		}
	})
	if staged != nil {
		staged.Close()
	}
}

func (h *objectHandle) needsStaged() bool {
	s := &h.n.state
	readsStaged := h.writers == nil && h.content != s.object.Content
	return s.isDirty || (h.failure == nil && (len(h.writers) > 0 || readsStaged))
}
