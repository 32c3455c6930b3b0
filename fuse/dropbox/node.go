package dropbox

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/zeebo/xxh3"
)

// baseNode is the base of all drop box inodes. The kernel caches nothing about them, because a file disappears as soon
// as it is loaded.
type baseNode struct {
	fs.Inode
	box *Box
}

var (
	_ fs.NodeAccesser   = (*baseNode)(nil)
	_ fs.NodeStatfser   = (*baseNode)(nil)
	_ fs.NodeSetxattrer = (*baseNode)(nil)
)

// admit allows access only for the mount's owner and root, because files are loaded with the mount's credentials.
func (b *Box) admit(ctx context.Context) syscall.Errno {
	if caller, ok := fuse.FromContext(ctx); !ok || (caller.Uid != b.owner && caller.Uid != 0) {
		return syscall.EACCES
	}
	return 0
}

// locked runs f with the drop box's mutex held. After Close it fails, because another mount may then own the spool
// directory.
func (b *Box) locked(f func() error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return syscall.ENOTCONN
	}
	return f()
}

// serve checks the calling user's access, then runs f with the mutex held.
func (b *Box) serve(ctx context.Context, f func() error) syscall.Errno {
	if no := b.admit(ctx); no != 0 {
		return no
	}
	return errnoOf(b.locked(f))
}

// errnoOf returns the errno in an error; 0 for nil. It never returns ENOSYS,
// after which the kernel would stop sending that kind of request.
func errnoOf(err error) syscall.Errno {
	var no syscall.Errno
	if err != nil && (!errors.As(err, &no) || no == syscall.ENOSYS) {
		return syscall.EIO
	}
	return no
}

// inodeOf derives a stable inode number from a name. Bit 1 is clear in the drop box and set in the rest of the mount,
// so they never collide.
func inodeOf(mode uint32, name string) fs.StableAttr {
	h := xxh3.HashString128(name)
	return fs.StableAttr{Mode: mode, Ino: h.Lo>>1&^2 | 4, Gen: h.Hi}
}

func (b *Box) setAttr(out *fuse.Attr, mode uint32, size int64, mtime time.Time) {
	out.Mode = mode
	out.Size = uint64(size)
	out.Nlink = 1
	out.Owner = fuse.Owner{Uid: b.owner, Gid: uint32(os.Getegid())}
	out.SetTimes(&mtime, &mtime, &mtime)
}

// Access answers access(2) and chdir(2).
func (n *baseNode) Access(ctx context.Context, mask uint32) syscall.Errno {
	if mask&fuse.X_OK != 0 && !n.IsDir() {
		return syscall.EACCES
	}
	return n.box.admit(ctx)
}

// Statfs returns the free space of the spool.
func (n *baseNode) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	var s syscall.Statfs_t
	if err := syscall.Statfs(n.box.spool.dir, &s); err != nil {
		return errnoOf(err)
	}
	out.FromStatfsT(&s)
	return 0
}

// Setxattr returns EOPNOTSUPP, which cp and mv accept.
func (*baseNode) Setxattr(context.Context, string, []byte, uint32) syscall.Errno {
	return syscall.EOPNOTSUPP
}

// baseDirNode is the base of drop box directories, in which only regular files can be created.
type baseDirNode struct{ baseNode }

// Mkdir returns EPERM.
func (*baseDirNode) Mkdir(context.Context, string, uint32, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EPERM
}

// Rmdir returns EPERM.
func (*baseDirNode) Rmdir(context.Context, string) syscall.Errno { return syscall.EPERM }

// Mknod returns EPERM.
func (*baseDirNode) Mknod(context.Context, string, uint32, uint32, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EPERM
}

// Symlink returns EPERM.
func (*baseDirNode) Symlink(context.Context, string, string, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EPERM
}

// Link returns EPERM.
func (*baseDirNode) Link(context.Context, fs.InodeEmbedder, string, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EPERM
}

// Fsync succeeds, because new names are durable already.
func (*baseDirNode) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return 0 }

// Opendir checks that the calling user may access the drop box.
func (d *baseDirNode) Opendir(ctx context.Context) syscall.Errno { return d.box.admit(ctx) }
