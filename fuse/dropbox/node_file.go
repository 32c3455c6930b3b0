package dropbox

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// fileNode is the inode of a spooled file or a load receipt.
type fileNode struct {
	baseNode
	file    *spooledFile // nil for a receipt
	receipt string       // its path in the spool
}

var (
	_ fs.NodeGetattrer = (*fileNode)(nil)
	_ fs.NodeSetattrer = (*fileNode)(nil)
	_ fs.NodeOpener    = (*fileNode)(nil)
)

// path returns the file's local spool path. For a deleted file it returns ESTALE, so that the kernel looks the name up
// again. The caller holds the mutex.
func (n *fileNode) path() (string, error) {
	switch {
	case n.file == nil:
		return n.receipt, nil
	case n.file.removed:
		return "", syscall.ESTALE
	}
	return n.file.path(), nil
}

// stat returns the file's attributes, even if it was removed while open. The caller holds the mutex.
func (n *fileNode) stat(open fs.FileHandle) (os.FileInfo, error) {
	if h, ok := open.(*fileHandle); ok && (n.file == nil || n.file.removed) {
		return h.data.Stat()
	}
	path, err := n.path()
	if err != nil {
		return nil, err
	}
	return os.Stat(path)
}

func (n *fileNode) fill(open fs.FileHandle, out *fuse.Attr) error {
	info, err := n.stat(open)
	if err != nil {
		return err
	}
	n.box.setAttr(out, 0o600, info.Size(), info.ModTime())
	return nil
}

// Getattr returns the file's size and modification time.
func (n *fileNode) Getattr(_ context.Context, open fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	return errnoOf(n.box.locked(func() error { return n.fill(open, &out.Attr) }))
}

// Open opens a spooled file or a load receipt. Receipts are read-only.
func (n *fileNode) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	if flags&syscall.O_ACCMODE == syscall.O_RDONLY {
		h, no := n.openReader(ctx)
		return h, readFlags, no
	}
	h, no := n.openWriter(ctx)
	return h, writeFlags, no
}

func (n *fileNode) openReader(ctx context.Context) (*fileHandle, syscall.Errno) {
	h := &fileHandle{box: n.box}
	return h, n.box.serve(ctx, func() error {
		path, err := n.path()
		if err != nil {
			return err
		}
		h.data, err = os.Open(path)
		return err
	})
}

func (n *fileNode) openWriter(ctx context.Context) (h *fileHandle, no syscall.Errno) {
	no = n.box.serve(ctx, func() error {
		path, err := n.path()
		switch {
		case err != nil:
			return err
		case n.file == nil:
			return syscall.EPERM
		case n.file.busy():
			return syscall.EBUSY
		}

		data, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		h = n.file.addWriter(ctx, data)
		return nil
	})
	return h, no
}

// Setattr changes the file's size and modification time. It accepts and ignores mode and owner.
func (n *fileNode) Setattr(
	ctx context.Context, open fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut,
) syscall.Errno {
	size, resizes := in.GetSize()
	if resizes {
		if no := n.truncate(ctx, open, int64(size)); no != 0 {
			return no
		}
	}

	return n.box.serve(ctx, func() error {
		if mtime, ok := in.GetMTime(); ok && !resizes {
			if err := n.touch(mtime, in.Valid&fuse.FATTR_MTIME_NOW != 0); err != nil {
				return err
			}
		}
		return n.fill(open, &out.Attr)
	})
}

func (n *fileNode) truncate(ctx context.Context, open fs.FileHandle, size int64) syscall.Errno {
	if h, ok := open.(*fileHandle); ok && h.file != nil {
		return errnoOf(h.truncate(ctx, size))
	}

	h, no := n.openWriter(ctx)
	if no != 0 {
		return no
	}
	err := h.truncate(ctx, size)
	if no := h.Release(ctx); no != 0 {
		err = errors.Join(err, no)
	}
	return errnoOf(err)
}

// touch sets the modification time. Setting the current time, as touch(1) does, retries a rejected file. The caller
// holds the mutex.
func (n *fileNode) touch(mtime time.Time, now bool) error {
	path, err := n.path()
	if err != nil {
		return err
	}
	if err := os.Chtimes(path, time.Time{}, mtime); err != nil {
		return err
	}
	if now && n.file != nil && n.file.mark == rejected {
		return n.file.retry()
	}
	return nil
}
