package fuse

import (
	"cmp"
	"context"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// keyNode implements the operations common to the files and directories of buckets.
type keyNode struct{ baseNode }

// guarded calls f while it holds objectInodes.mu.
func (n *keyNode) guarded(f func()) {
	n.m.inodes.mu.Lock()
	defer n.m.inodes.mu.Unlock()
	f()
}

// Statfs reports the unused part of the staging limit as free space, because it bounds the size of the next file.
func (n *keyNode) Statfs(ctx context.Context, out *fuse.StatfsOut) syscall.Errno {
	if no := n.baseNode.Statfs(ctx, out); no != 0 || !n.m.opts.Writable {
		return no
	}
	out.Blocks += uint64(n.m.opts.StagingBytes) / uint64(out.Bsize)
	out.Bfree = uint64(n.m.opts.StagingBytes-n.m.staging.UsedBytes()) / uint64(out.Bsize)
	out.Bavail = out.Bfree
	return 0
}

func (n *keyNode) unsupported(ctx context.Context) syscall.Errno {
	return cmp.Or(n.m.admitWriter(ctx), syscall.EOPNOTSUPP)
}

// Tmpfile is not supported.
func (n *keyNode) Tmpfile(
	ctx context.Context, _, _ uint32, _ *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return nil, nil, 0, n.unsupported(ctx)
}

// Mknod is not supported.
func (n *keyNode) Mknod(ctx context.Context, _ string, _, _ uint32, _ *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, n.unsupported(ctx)
}

// Symlink is not supported.
func (n *keyNode) Symlink(ctx context.Context, _, _ string, _ *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, n.unsupported(ctx)
}

// Link is not supported.
func (n *keyNode) Link(ctx context.Context, _ fs.InodeEmbedder, _ string, _ *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, n.unsupported(ctx)
}

// Setxattr is not supported.
func (n *keyNode) Setxattr(ctx context.Context, _ string, _ []byte, _ uint32) syscall.Errno {
	return n.unsupported(ctx)
}

// Removexattr is not supported.
func (n *keyNode) Removexattr(ctx context.Context, _ string) syscall.Errno { return n.unsupported(ctx) }

// Allocate is not supported. The C library's posix_fallocate then writes zeros.
func (n *keyNode) Allocate(ctx context.Context, _ fs.FileHandle, _, _ uint64, _ uint32) syscall.Errno {
	return n.unsupported(ctx)
}
