package fuse

import (
	"context"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// readOnly rejects every modifying operation with EROFS. The kernel mounts the
// filesystem read-only, too, unless it is writable. Some defaults of go-fuse
// report success (unlink and rmdir).
type readOnly struct{}

var (
	_ fs.NodeCreater       = readOnly{}
	_ fs.NodeTmpfiler      = readOnly{}
	_ fs.NodeMkdirer       = readOnly{}
	_ fs.NodeMknoder       = readOnly{}
	_ fs.NodeSymlinker     = readOnly{}
	_ fs.NodeLinker        = readOnly{}
	_ fs.NodeUnlinker      = readOnly{}
	_ fs.NodeRmdirer       = readOnly{}
	_ fs.NodeRenamer       = readOnly{}
	_ fs.NodeSetattrer     = readOnly{}
	_ fs.NodeSetxattrer    = readOnly{}
	_ fs.NodeRemovexattrer = readOnly{}
	_ fs.NodeWriter        = readOnly{}
	_ fs.NodeAllocater     = readOnly{}
	_ fs.NodeFsyncer       = readOnly{}
)

// Create returns EROFS.
func (readOnly) Create(
	context.Context, string, uint32, uint32, *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return nil, nil, 0, syscall.EROFS
}

// Tmpfile returns EROFS.
func (readOnly) Tmpfile(
	context.Context, uint32, uint32, *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return nil, nil, 0, syscall.EROFS
}

// Mkdir returns EROFS.
func (readOnly) Mkdir(context.Context, string, uint32, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EROFS
}

// Mknod returns EROFS.
func (readOnly) Mknod(context.Context, string, uint32, uint32, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EROFS
}

// Symlink returns EROFS.
func (readOnly) Symlink(context.Context, string, string, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EROFS
}

// Link returns EROFS.
func (readOnly) Link(context.Context, fs.InodeEmbedder, string, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EROFS
}

// Unlink returns EROFS.
func (readOnly) Unlink(context.Context, string) syscall.Errno { return syscall.EROFS }

// Rmdir returns EROFS.
func (readOnly) Rmdir(context.Context, string) syscall.Errno { return syscall.EROFS }

// Rename returns EROFS.
func (readOnly) Rename(context.Context, string, fs.InodeEmbedder, string, uint32) syscall.Errno {
	return syscall.EROFS
}

// Setattr returns EROFS for chmod, chown, utimes and truncate.
func (readOnly) Setattr(context.Context, fs.FileHandle, *fuse.SetAttrIn, *fuse.AttrOut) syscall.Errno {
	return syscall.EROFS
}

// Setxattr returns EROFS.
func (readOnly) Setxattr(context.Context, string, []byte, uint32) syscall.Errno {
	return syscall.EROFS
}

// Removexattr returns EROFS.
func (readOnly) Removexattr(context.Context, string) syscall.Errno { return syscall.EROFS }

// Write returns EROFS.
func (readOnly) Write(context.Context, fs.FileHandle, []byte, int64) (uint32, syscall.Errno) {
	return 0, syscall.EROFS
}

// Allocate returns EROFS for fallocate.
func (readOnly) Allocate(context.Context, fs.FileHandle, uint64, uint64, uint32) syscall.Errno {
	return syscall.EROFS
}

// Fsync succeeds, because all files are already durable.
func (readOnly) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return 0 }
