package fuse

import (
	"context"
	"io"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/fuse/staging"
)

// objectNode is the inode of a file in a bucket.
type objectNode struct {
	keyNode
	ref      objectRef
	table    *wire.TableInfo
	changing chan struct{} // see lock

	// objectInodes.mu guards these fields.
	state         fileState
	confirmed     time.Time         // when state.object was known to be current
	listedAs      string            // its name in the last lookup or listing
	listedIn      *wire.TableInfo   // the bucket before that request; each commit replaces this pointer
	currentIn     wire.TableVersion // of the bucket at the last open; see findCurrent
	handles       []*objectHandle
	hasStalePages bool // the content has changed since the last open for reading
	awaitsUnlock  bool // it was discarded during a change, which may still modify the state
	wasRevived    bool
}

// fileState is the state of an objectNode:
//
//	clean --write--> dirty --fsync or last close--> clean
//	                   |
//	                   +--killed writer or error--> failed
type fileState struct {
	keyAttributes
	size   int64
	object wire.Object   // the version that the next publication replaces; see hasObject
	staged *staging.File // the whole content; nil: it is that of the object

	isDirty     bool  // the staged content is not published
	isRewritten bool  // it is dirty, and contains nothing of the object
	isUnlinked  bool  // this mount has removed its name, so it is never published
	failure     error // why its changes were discarded; see objectInodes.revive
}

func (s fileState) hasObject() bool { return s.object.Sequence != 0 }

// setObject records the published version. A dirty file keeps its own attributes.
func (s *fileState) setObject(o wire.Object) {
	s.object = o
	if !s.isDirty {
		s.size = o.Size
		s.keyAttributes = attributesOf(&o, syscall.S_IFREG|fileMode)
	}
}

var (
	_ fs.NodeGetattrer   = (*objectNode)(nil)
	_ fs.NodeOpener      = (*objectNode)(nil)
	_ fs.NodeGetxattrer  = (*objectNode)(nil)
	_ fs.NodeListxattrer = (*objectNode)(nil)
)

// load returns a copy of the state.
func (n *objectNode) load() (s fileState) {
	n.guarded(func() { s = n.state })
	return s
}

func (n *objectNode) path() string { return "/" + dirOf(n.table) + "/" + n.load().object.Key }

// fill sets the attributes, and returns how long the kernel may cache them. Those of a dirty file may be discarded.
func (n *objectNode) fill(out *fuse.Attr) time.Duration {
	s := n.load()
	n.m.attr(out, s.mode, s.size, s.mtime)
	out.SetTimes(nil, nil, &s.object.Modified)
	out.Ino = n.StableAttr().Ino
	out.Blksize = 128 << 10
	out.Blocks = uint64(s.size+511) / 512
	if s.isUnlinked {
		out.Nlink = 0
	}
	if s.isDirty {
		return 0
	}
	return partTimeout
}

func (n *objectNode) entry(out *fuse.EntryOut) *fs.Inode {
	out.SetAttrTimeout(n.fill(&out.Attr))
	out.SetEntryTimeout(n.m.dirTimeout)
	return &n.Inode
}

// Getattr returns the file's attributes. After ESTALE, here and in other requests, the kernel looks up the name again.
func (n *objectNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	if n.load().failure != nil {
		return syscall.ESTALE
	}
	out.SetTimeout(n.fill(&out.Attr))
	return 0
}

// Access checks the file's mode.
func (n *objectNode) Access(ctx context.Context, mask uint32) syscall.Errno {
	s := n.load()
	if s.failure != nil {
		return syscall.ESTALE
	}
	return n.m.checkMode(ctx, s.mode, mask)
}

// Getxattr returns the object's key or ETag.
func (n *objectNode) Getxattr(_ context.Context, name string, dest []byte) (uint32, syscall.Errno) {
	switch name {
	case "user.tarn.key":
		return copyXattr(dest, n.load().object.Key)
	case "user.tarn.etag":
		return copyXattr(dest, n.load().object.ETag)
	}
	return noXattr(name)
}

// Listxattr returns the names of an object's extended attributes.
func (*objectNode) Listxattr(_ context.Context, dest []byte) (uint32, syscall.Errno) {
	return copyXattr(dest, "user.tarn.key\x00user.tarn.etag\x00")
}

// Open opens the file. If it was overwritten elsewhere since its lookup, the result is ESTALE.
func (n *objectNode) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	if no := n.Access(ctx, accessMaskOf(flags)); no != 0 {
		return nil, 0, no
	}
	if opensForWriting(flags) {
		h, err := n.openWriter(ctx, flags)
		return h, writerFlags, n.m.failKey("open", n.path(), err)
	}

	h, err := n.openReader(ctx)
	if err != nil {
		return nil, 0, n.m.failKey("open", n.path(), err)
	}
	result := uint32(fuse.FOPEN_NOFLUSH)
	n.guarded(func() {
		if !n.hasStalePages { // before Linux 6.6, a direct write leaves cached pages in place
			result |= fuse.FOPEN_KEEP_CACHE
		}
		n.hasStalePages = false
	})
	return h, result, 0
}

func accessMaskOf(flags uint32) (mask uint32) {
	if flags&syscall.O_ACCMODE != syscall.O_WRONLY {
		mask |= fuse.R_OK
	}
	if opensForWriting(flags) {
		mask |= fuse.W_OK
	}
	return mask
}

// objectHandle is an open file of a bucket, which several descriptors and processes may share. objectInodes.mu guards
// its fields.
type objectHandle struct {
	n       *objectNode
	reader  *objectReader // keeps a content readable after an overwrite or a delete; may be nil
	content int64         // the id of that content

	// writers has the processes that have opened or written the handle, until their last close. It is nil if the handle
	// is read-only.
	writers            map[int]bool
	opener             int
	openedAfter        int  // only later processes can inherit the handle; see newestProcess
	foreignDescriptors int  // countDescriptors of the opener before the open, such as inherited ones
	killedChild        int  // see noteKilledChild
	hasWritten         bool // see noteWrite
	hasOpenerWritten   bool
	hasChanges         bool // that are not published
	appends            bool // the mount chooses the offsets, because the kernel may still have a discarded size

	failure error // why the file was discarded while the handle was open
}

func (h *objectHandle) loadFailure() (err error) {
	h.n.guarded(func() { err = h.failure })
	return err
}

var (
	_ fs.FileReader   = (*objectHandle)(nil)
	_ fs.FileFlusher  = (*objectHandle)(nil)
	_ fs.FileReleaser = (*objectHandle)(nil)
)

func (n *objectNode) newHandle() *objectHandle {
	h := &objectHandle{n: n}
	n.guarded(func() {
		h.failure = n.state.failure
		n.handles = append(n.handles, h)
	})
	n.m.opened.nodes.Store(n.ref, nil)
	return h
}

// withState calls use, and repeats it if it has failed while this mount changed the file.
func (n *objectNode) withState(use func(fileState) error) error {
	for {
		before := n.load()
		if before.failure != nil {
			return syscall.ESTALE
		}
		err := use(before)
		if err == nil {
			return nil
		}
		after := n.load()
		isSameSource := after.staged == before.staged && after.object.Sequence == before.object.Sequence
		if isSameSource && after.isDirty == before.isDirty {
			return err
		}
	}
}

// pin opens the object of a clean file.
func (h *objectHandle) pin(ctx context.Context) error {
	return h.n.withState(func(s fileState) error {
		if s.isDirty {
			return nil
		}
		_, err := h.readerOf(ctx, s.object)
		if err == errReplaced {
			return syscall.ESTALE
		}
		return err
	})
}

// readerOf returns a reader of a version's content, which the handle owns.
func (h *objectHandle) readerOf(ctx context.Context, o wire.Object) (r *objectReader, _ error) {
	h.n.guarded(func() {
		if h.content == o.Content {
			r = h.reader
		}
	})
	if r != nil {
		return r, nil
	}

	other, err := h.n.openObject(ctx, o)
	if err != nil {
		return nil, err
	}
	h.n.guarded(func() {
		if h.reader == nil || h.content != o.Content { // unless a concurrent read was faster
			h.reader, other = other, h.reader
			h.content = o.Content
		}
		r = h.reader
	})
	if other != nil {
		other.close()
	}
	return r, nil
}

// Read returns a range of the content. It is shorter than dest only at the end of the file.
func (h *objectHandle) Read(ctx context.Context, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	var data []byte
	err := h.n.withState(func(s fileState) (err error) {
		data, err = h.read(ctx, s, dest, off)
		return err
	})
	if err != nil {
		return nil, h.n.m.failKey("read", h.n.path(), err)
	}
	h.n.m.counters.bytes.Add(int64(len(data)))
	return fuse.ReadResultData(data), 0
}

func (h *objectHandle) read(ctx context.Context, s fileState, dest []byte, off int64) ([]byte, error) {
	if h.loadFailure() != nil {
		return nil, syscall.ESTALE
	}
	if s.staged == nil {
		r, err := h.readerOf(ctx, s.object)
		if err != nil {
			return nil, err
		}
		return r.readPages(ctx, h.n.ref, off, len(dest))
	}

	length := 0
	err := h.n.m.awaitRead(ctx, &pageRead{h.n.ref, off, len(dest)}, func() (err error) {
		length, err = s.staged.ReadAt(dest, off)
		if err == io.EOF {
			return nil
		}
		return err
	})
	return dest[:length], err
}
