package fuse

import (
	"context"
	"io"
	"sync"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sync/singleflight"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/format/files/part"
)

// maxOpenObjects leaves some of a connection's 1,024 calls to other requests, because an open object may hold one.
const maxOpenObjects = 900

// objectNode is the inode of one version of an object.
type objectNode struct {
	baseNode
	table  *wire.TableInfo
	object wire.Object
}

var (
	_ fs.NodeGetattrer   = (*objectNode)(nil)
	_ fs.NodeOpener      = (*objectNode)(nil)
	_ fs.NodeGetxattrer  = (*objectNode)(nil)
	_ fs.NodeListxattrer = (*objectNode)(nil)
	_ fs.NodeOnForgetter = (*objectNode)(nil)
)

func newObjectNode(m *lakeFS, table *wire.TableInfo, o *wire.Object) *objectNode {
	return &objectNode{
		baseNode: baseNode{m: m},
		table:    table,
		object:   wire.Object{Key: o.Key, Size: o.Size, ETag: o.ETag, Modified: o.Modified, Sequence: o.Sequence},
	}
}

func (n *objectNode) path() string { return "/" + dirOf(n.table) + "/" + n.object.Key }

func (n *objectNode) fill(out *fuse.Attr) {
	n.m.attr(out, 0o444, n.object.Size, n.object.Modified)
	out.Blksize = 128 << 10
	out.Blocks = uint64(n.object.Size+511) / 512
}

// Getattr returns the object's size and time.
func (n *objectNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.fill(&out.Attr)
	out.SetTimeout(partTimeout)
	return 0
}

// Getxattr returns the object's key or ETag.
func (n *objectNode) Getxattr(_ context.Context, name string, dest []byte) (uint32, syscall.Errno) {
	switch name {
	case "user.tarn.key":
		return copyXattr(dest, n.object.Key)
	case "user.tarn.etag":
		return copyXattr(dest, n.object.ETag)
	}
	return noXattr(name)
}

// Listxattr returns the names of an object's extended attributes.
func (*objectNode) Listxattr(_ context.Context, dest []byte) (uint32, syscall.Errno) {
	return copyXattr(dest, "user.tarn.key\x00user.tarn.etag\x00")
}

// OnForget is called when the kernel has dropped the inode and its pages.
func (n *objectNode) OnForget() { n.m.opened.nodes.Delete(n) }

func (n *objectNode) checkIn(l *tableListing) error {
	return l.checkTable(n.table.Name, n.table.ID, part.Generation(n.table))
}

var (
	errReplaced       = fault.Errorf(fault.VersionNotFound, "the object was overwritten or deleted")
	errTooManyObjects = fault.Errorf(fault.LimitExceeded, "a mount can have at most %d objects open", maxOpenObjects)
)

// Open opens the object. If it was overwritten since its lookup, the result is ESTALE, and the kernel looks up the name
// again.
func (n *objectNode) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	if opensForWriting(flags) {
		return nil, 0, syscall.EROFS
	}

	h := &objectHandle{n: n}
	h.life, h.cancel = context.WithCancel(n.m.life)
	if n.m.objects.Add(1) > maxOpenObjects {
		h.Release(ctx)
		return nil, 0, n.m.fail("open", n.path(), errTooManyObjects)
	}

	n.m.opened.nodes.Store(n, nil)
	if _, err := h.read(ctx, 0, 0); err != nil {
		h.Release(ctx)
		if err == errReplaced {
			return nil, 0, syscall.ESTALE
		}
		return nil, 0, n.m.failFile("open", n.path(), err)
	}
	return h, fuse.FOPEN_KEEP_CACHE | fuse.FOPEN_NOFLUSH, 0
}

// objectHandle is an open object. Its call keeps the content readable after an overwrite or a delete.
type objectHandle struct {
	n      *objectNode
	life   context.Context
	cancel context.CancelFunc

	mu     sync.Mutex           // serializes reads, and guards the fields below
	reader *client.ObjectReader // nil: the next read opens the object
	end    context.CancelFunc   // ends the reader's call
}

var (
	_ fs.FileReader   = (*objectHandle)(nil)
	_ fs.FileReleaser = (*objectHandle)(nil)
)

// Release closes the object.
func (h *objectHandle) Release(context.Context) syscall.Errno {
	h.cancel()
	h.n.m.objects.Add(-1)
	return 0
}

// Read returns a range of the content. It is shorter than dest only at the end of the file.
func (h *objectHandle) Read(ctx context.Context, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	data, err := h.read(ctx, off, len(dest))
	if err != nil {
		return nil, h.n.m.failFile("read", h.n.path(), err)
	}
	h.n.m.counters.bytes.Add(int64(len(data)))
	return fuse.ReadResultData(data), 0
}

// read uses its own buffer, because it continues if the calling process is killed.
func (h *objectHandle) read(ctx context.Context, off int64, length int) ([]byte, error) {
	m := h.n.m
	if err := h.n.checkIn(m.newest.catalog.latest()); err != nil {
		return nil, err
	}
	return runShared(ctx, new(singleflight.Group), "", func() (data []byte, _ error) {
		err := m.lake.persist(h.life, func(attempt context.Context) (err error) {
			data, err = h.readOnce(attempt, off, length)
			return err
		})
		return data, err
	})
}

// readOnce ends the call after a failure. The next attempt opens the object again, perhaps on another node.
func (h *objectHandle) readOnce(attempt context.Context, off int64, length int) (_ []byte, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	var call context.Context
	if h.reader == nil {
		call, h.end = context.WithCancel(h.life)
	}
	defer context.AfterFunc(attempt, h.end)()
	if h.reader == nil {
		h.reader, err = h.n.open(call)
		if err != nil {
			h.end()
			return nil, err
		}
	}

	data := make([]byte, length)
	n, err := h.reader.ReadAt(data, off)
	if err != nil && err != io.EOF {
		h.end()
		h.reader = nil
		return nil, err
	}
	return data[:n], nil
}

// open opens the inode's version, if that is still the current version. The call ends with ctx.
func (n *objectNode) open(ctx context.Context) (*client.ObjectReader, error) {
	r, err := n.m.opts.Buckets.OpenObject(ctx, wire.BucketOf(n.table.Name), wire.ObjectVersion{Key: n.object.Key})
	switch {
	case err != nil:
		return nil, err
	case r.Refusal != "" || r.Object.Sequence != n.object.Sequence || !r.Object.Modified.Equal(n.object.Modified):
		return nil, errReplaced
	case r.Object.IsArchived:
		return nil, fault.Errorf(fault.Archived, "the object is archived in a vault; "+
			"restore it with S3's RestoreObject, or the whole bucket with: tarn tier restore %s", n.table.Name)
	}
	return r, nil
}
