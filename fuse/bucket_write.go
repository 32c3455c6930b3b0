package fuse

import (
	"context"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/fuse/staging"
)

// writerFlags make writes bypass the page cache, so that each write identifies its process, and none arrives after
// close.
const writerFlags = fuse.FOPEN_DIRECT_IO

// lock serializes the changes of a file. It may be held during requests to the cluster, so the wait is interruptible.
// Lookups and reads do not need it.
func (n *objectNode) lock(ctx context.Context) error {
	begun := time.Now()
	for wait := patience; ; wait = signalPoll {
		select {
		case n.changing <- struct{}{}:
			return nil
		case <-time.After(wait):
		}
		if err := interruptError(ctx, begun); err != nil {
			return err
		}
	}
}

func (n *objectNode) unlock() {
	n.guarded(func() {
		n.awaitsUnlock = false
		<-n.changing
	})
}

func (n *objectNode) store() objectStore { return objectStore{n.m, n.table} }

// openWriter opens an existing file for writing.
func (n *objectNode) openWriter(ctx context.Context, flags uint32) (*objectHandle, error) {
	opener, err := n.m.writerOf(ctx)
	if err != nil {
		return nil, err
	}
	if err := n.checkOverwrite(ctx); err != nil {
		return nil, err
	}

	h := n.newWriter(opener)
	n.guarded(func() { h.appends = n.wasRevived && flags&syscall.O_APPEND != 0 })
	if flags&syscall.O_TRUNC != 0 {
		err = h.truncate(ctx, 0)
	} else {
		err = h.pin(ctx)
	}
	if err != nil {
		h.Release(ctx)
		return nil, err
	}
	return h, nil
}

// checkOverwrite checks that the inode's version is current, and that the user may replace it. It also fetches the tags
// and headers, which a listing lacks.
func (n *objectNode) checkOverwrite(ctx context.Context) error {
	if err := n.lock(ctx); err != nil {
		return err
	}
	defer n.unlock()
	s := n.load()
	if s.isDirty {
		return nil
	}

	current, err := n.store().head(ctx, s.object.Key)
	if err != nil {
		return err
	}
	if !isSameVersion(&current, &s.object) || n.m.inodes.get(n.table, s.object.Key) != n {
		return syscall.ESTALE
	}
	n.guarded(func() { n.state.setObject(current) })
	return n.store().checkPut(ctx, s.nextObject(current))
}

func (n *objectNode) newWriter(opener callerID) *objectHandle {
	h := n.newHandle()
	h.opener = opener.process
	h.openedAfter = newestProcess()
	var isShared bool
	n.guarded(func() {
		h.writers = map[int]bool{opener.process: true}
		isShared = len(n.handles) > 1
	})
	if isShared {
		count := h.countDescriptors(opener)
		n.guarded(func() { h.foreignDescriptors = count })
	}
	return h
}

// Write writes to the staged content.
func (n *objectNode) Write(ctx context.Context, f fs.FileHandle, data []byte, off int64) (uint32, syscall.Errno) {
	h := f.(*objectHandle)
	err := h.change(ctx, func(s fileState) (int64, error) {
		staged, err := h.stage(ctx, s, s.size)
		if err != nil {
			return 0, err
		}
		if h.appends {
			off = s.size
		}
		_, err = staged.WriteAt(data, off)
		return max(s.size, off+int64(len(data))), err
	})
	if err != nil {
		return 0, n.m.failKey("write", n.path(), err)
	}
	h.noteWrite(ctx)
	return uint32(len(data)), 0
}

// noteWrite records a write or an ftruncate. O_TRUNC does not count, because a shell uses it for a child's output.
func (h *objectHandle) noteWrite(ctx context.Context) {
	isOpener := h.n.m.threads.callerOf(ctx).process == h.opener
	h.n.guarded(func() {
		h.hasWritten = true
		h.hasOpenerWritten = h.hasOpenerWritten || isOpener
	})
}

func (h *objectHandle) truncate(ctx context.Context, size int64) error {
	return h.change(ctx, func(s fileState) (int64, error) {
		staged, err := h.stage(ctx, s, min(s.size, size))
		if err != nil {
			return 0, err
		}
		return size, staged.Truncate(size)
	})
}

// change runs a write or a truncation, which returns the new size. If it fails, the file's changes are discarded,
// because most programs close the incomplete file afterwards.
func (h *objectHandle) change(ctx context.Context, apply func(fileState) (size int64, _ error)) error {
	n := h.n
	if err := n.lock(ctx); err != nil {
		return err
	}
	defer n.unlock()
	s := n.load()
	if err := h.loadFailure(); err != nil {
		return err
	}
	writer, err := n.m.writerOf(ctx)
	if err != nil {
		return n.discard(err)
	}

	size, err := apply(s)
	if err == syscall.EINTR { // during the download, so nothing has changed
		return err
	}
	if err != nil {
		return n.discard(err)
	}

	n.guarded(func() {
		if !h.writers[writer.process] {
			h.noteForeignUse(writer.process)
		}
		h.writers[writer.process] = true
		h.hasChanges = true
		n.hasStalePages = true
		n.state.size = size
		n.state.mtime = time.Now()
		n.state.isDirty = true
		n.state.isRewritten = s.isRewritten || size == 0 || s.size == 0
	})
	return nil
}

// stage returns the staged content. If there is none, it downloads the first bytes of the object. The caller holds the
// file's lock.
func (h *objectHandle) stage(ctx context.Context, s fileState, bytes int64) (*staging.File, error) {
	if s.staged != nil {
		return s.staged, nil
	}
	staged := h.n.m.staging.NewFile()
	if err := h.download(ctx, s.object, staged, bytes); err != nil {
		staged.Close()
		return nil, err
	}
	h.n.guarded(func() { h.n.state.staged = staged })
	return staged, nil
}

func (h *objectHandle) download(ctx context.Context, o wire.Object, to *staging.File, bytes int64) error {
	if err := to.Truncate(bytes); err != nil { // reaches the limit before the transfer
		return err
	}
	for off := int64(0); off < bytes; off += wire.ChunkBytes {
		r, err := h.readerOf(ctx, o)
		if err != nil {
			return err
		}
		data, err := r.read(ctx, off, int(min(wire.ChunkBytes, bytes-off)))
		if err != nil {
			return err
		}
		if _, err := to.WriteAt(data, off); err != nil {
			return err
		}
	}
	return nil
}

// Setattr changes the size, the mode or the modification time. It accepts and ignores the owner, because tar and rsync
// set it whenever root runs them.
func (n *objectNode) Setattr(
	ctx context.Context, f fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut,
) syscall.Errno {
	var no syscall.Errno
	if size, resizes := in.GetSize(); resizes {
		no = n.resize(ctx, f, int64(size))
	} else {
		no = n.setAttributes(ctx, in)
	}
	if no != 0 {
		return no
	}
	return n.Getattr(ctx, f, out)
}

// resize handles ftruncate, and truncate, which has no handle and is published at once unless the file is being
// written.
func (n *objectNode) resize(ctx context.Context, f fs.FileHandle, size int64) syscall.Errno {
	if h, ok := f.(*objectHandle); ok {
		h.noteWrite(ctx)
		return n.m.failKey("truncate", n.path(), h.truncate(ctx, size))
	}

	f, _, no := n.Open(ctx, syscall.O_WRONLY)
	if no != 0 {
		return no
	}
	h := f.(*objectHandle)
	defer h.Release(ctx)
	if no := n.resize(ctx, h, size); no != 0 {
		return no
	}

	hasOtherWriter := false
	n.guarded(func() {
		for _, other := range n.handles {
			hasOtherWriter = hasOtherWriter || (other != h && other.hasChanges && other.failure == nil)
		}
		h.hasChanges = !hasOtherWriter
		clear(h.writers)
	})
	return n.m.runChange(ctx, "truncate", n.path(), h.publishChanges, n)
}

func (n *objectNode) setAttributes(ctx context.Context, in *fuse.SetAttrIn) syscall.Errno {
	if no := n.m.admitWriter(ctx); no != 0 {
		return no
	}
	request := *in // go-fuse reuses it after an interruption
	return n.m.runChange(ctx, "setattr", n.path(), func() error {
		s := n.load()
		if s.failure != nil {
			return syscall.ESTALE
		}
		next := s.with(&request)
		if s.isDirty || s.isUnlinked || next.equal(s.keyAttributes) {
			n.guarded(func() { n.state.keyAttributes = next })
			return nil
		}

		o, err := n.store().withCurrentMetadata(s.object, func(current wire.Object) (wire.Object, error) {
			return n.store().setAttributes(current, s.withMetadataOf(current).with(&request))
		})
		if err != nil {
			return err
		}
		n.guarded(func() {
			n.state.setObject(o)
			n.confirmed = time.Now()
		})
		return nil
	}, n)
}
