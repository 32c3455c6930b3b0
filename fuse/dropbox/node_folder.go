package dropbox

import (
	"context"
	"errors"
	"os"
	"strconv"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// folderNode is the inode of the directory .ingest/TABLE.
type folderNode struct {
	baseDirNode
	folder *tableFolder
}

var (
	_ fs.NodeGetattrer = (*folderNode)(nil)
	_ fs.NodeSetattrer = (*folderNode)(nil)
	_ fs.NodeLookuper  = (*folderNode)(nil)
	_ fs.NodeReaddirer = (*folderNode)(nil)
	_ fs.NodeCreater   = (*folderNode)(nil)
	_ fs.NodeUnlinker  = (*folderNode)(nil)
	_ fs.NodeRenamer   = (*folderNode)(nil)
)

func (n *folderNode) fill(out *fuse.Attr) {
	mtime := n.box.opened
	if info, err := os.Stat(n.folder.path("")); err == nil {
		mtime = info.ModTime()
	}
	n.box.setAttr(out, 0o700, 0, mtime)
}

// Getattr returns the directory's attributes.
func (n *folderNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.fill(&out.Attr)
	return 0
}

// Setattr changes nothing. It succeeds, because rsync -a sets the mode and modification time of its target directory.
func (n *folderNode) Setattr(ctx context.Context, _ fs.FileHandle, _ *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	n.fill(&out.Attr)
	return n.box.admit(ctx)
}

// inode returns a directory entry's stable inode number, which a file keeps across renames. The caller holds the mutex.
func (d *tableFolder) inode(name string) fs.StableAttr {
	if f := d.files[name]; f != nil {
		return inodeOf(syscall.S_IFREG, "/"+strconv.FormatUint(f.id, 10))
	}
	return inodeOf(syscall.S_IFREG, d.name+"/"+name)
}

// child returns the inode for a directory entry. The caller holds the mutex.
func (n *folderNode) child(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, error) {
	child := &fileNode{file: n.folder.files[name]}
	child.box = n.box
	if child.file == nil {
		child.receipt = n.folder.path(name)
	}
	if err := child.fill(nil, &out.Attr); err != nil {
		return nil, err
	}
	return n.NewInode(ctx, child, n.folder.inode(name)), nil
}

// Lookup finds a spooled file or a load receipt in a table's drop box directory.
func (n *folderNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (child *fs.Inode, no syscall.Errno) {
	no = n.box.serve(ctx, func() (err error) {
		child, err = n.child(ctx, name, out)
		return err
	})
	return child, no
}

// Readdir lists a table's spooled files and load receipts.
func (n *folderNode) Readdir(ctx context.Context) (fs.DirStream, syscall.Errno) {
	stored, err := os.ReadDir(n.folder.path(""))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, errnoOf(err)
	}

	entries := make([]fuse.DirEntry, len(stored))
	no := n.box.serve(ctx, func() error {
		for i, e := range stored {
			entries[i] = fuse.DirEntry{Name: e.Name(), Mode: syscall.S_IFREG, Ino: n.folder.inode(e.Name()).Ino}
		}
		return nil
	})
	return fs.NewListDirStream(entries), no
}

// Create creates a file that is loaded into the directory's table once it is closed.
func (n *folderNode) Create(
	ctx context.Context, name string, _, _ uint32, out *fuse.EntryOut,
) (child *fs.Inode, h fs.FileHandle, flags uint32, no syscall.Errno) {
	if no := checkName(name); no != 0 {
		return nil, nil, 0, no
	}

	no = n.box.serve(ctx, func() error {
		f, data, err := n.folder.create(name)
		if err != nil {
			return err
		}
		child, err = n.child(ctx, name, out)
		if err != nil {
			return errors.Join(err, data.Close(), n.folder.remove(name))
		}
		h = f.addWriter(ctx, data)
		return nil
	})
	return child, h, writeFlags, no
}

// Unlink deletes a spooled file or a load receipt.
func (n *folderNode) Unlink(ctx context.Context, name string) syscall.Errno {
	no := n.box.serve(ctx, func() error { return n.folder.remove(name) })
	if no != 0 || isReceipt(name) {
		return no
	}
	// Without the sync, the file could reappear after a power failure, and be loaded.
	return errnoOf(syncPath(n.folder.path("")))
}

// Rename renames a file within its directory. For a move to another table's directory it returns EXDEV, so that mv
// copies the file.
func (n *folderNode) Rename(
	ctx context.Context, from string, parent fs.InodeEmbedder, to string, flags uint32,
) syscall.Errno {
	target, inBox := parent.(*folderNode)
	switch {
	case !inBox:
		return syscall.EROFS
	case target.folder != n.folder:
		return syscall.EXDEV
	case flags&^unix.RENAME_NOREPLACE != 0: // the kernel has checked that flag
		return syscall.EINVAL
	case isReceipt(from):
		return syscall.EPERM
	}
	if no := checkName(to); no != 0 {
		return no
	}

	if no := n.box.serve(ctx, func() error { return n.folder.rename(from, to) }); no != 0 {
		return no
	}
	return errnoOf(syncPath(n.folder.path("")))
}
