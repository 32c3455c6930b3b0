package fuse

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
)

// bucketsName is the directory with a subdirectory for each bucket. The directory of a table never begins with a dot.
const (
	bucketsName = ".buckets"
	bucketsDir  = bucketsName + "/"
)

// bucketsNode is the inode of the directory .buckets.
type bucketsNode struct{ baseNode }

var (
	_ fs.NodeLookuper  = (*bucketsNode)(nil)
	_ fs.NodeReaddirer = (*bucketsNode)(nil)
	_ fs.NodeGetattrer = (*bucketsNode)(nil)
)

// Lookup returns the directory of a bucket.
func (n *bucketsNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if _, err := n.m.bucket(ctx, name); err != nil {
		return nil, n.m.fail("lookup", "/"+bucketsDir+name, err)
	}
	return n.folderChild(ctx, keyFolder{bucket: name}, out), 0
}

// Readdir lists the buckets that the user may read.
func (n *bucketsNode) Readdir(ctx context.Context) (fs.DirStream, syscall.Errno) {
	l, err := n.m.newest.catalog.list(ctx)
	if err != nil {
		return nil, n.m.fail("list", "/"+bucketsName, err)
	}
	var entries []fuse.DirEntry
	for _, name := range l.buckets() {
		entries = append(entries, fuse.DirEntry{
			Name: name,
			Mode: syscall.S_IFDIR,
			Ino:  keyFolder{bucket: name}.stable().Ino,
		})
	}
	return fs.NewListDirStream(entries), 0
}

// Getattr returns the attributes of the directory .buckets.
func (n *bucketsNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.m.attr(&out.Attr, 0o555, 0, n.m.newest.treeTime())
	return 0
}

// bucket returns the table of a bucket, or ENOENT.
func (m *lakeFS) bucket(ctx context.Context, name string) (*wire.TableInfo, error) {
	l, err := m.newest.catalog.list(ctx)
	if err != nil {
		return nil, err
	}
	if info := l.Table(bucketsDir + name); info != nil {
		return info, nil
	}
	return nil, syscall.ENOENT
}

func (f keyFolder) stable() fs.StableAttr { return stableAttr(syscall.S_IFDIR, f.path()) }

// folderNode is the inode of a bucket, or of a directory in it.
type folderNode struct {
	baseNode
	keyFolder
}

var (
	_ fs.NodeLookuper       = (*folderNode)(nil)
	_ fs.NodeGetattrer      = (*folderNode)(nil)
	_ fs.NodeOpendirHandler = (*folderNode)(nil)
)

func (n *baseNode) folderChild(ctx context.Context, f keyFolder, out *fuse.EntryOut) *fs.Inode {
	child := &folderNode{baseNode{m: n.m}, f}
	n.m.attr(&out.Attr, 0o555, 0, child.mtime())
	out.SetEntryTimeout(n.m.dirTimeout)
	out.SetAttrTimeout(n.m.dirTimeout)
	return n.NewInode(ctx, child, f.stable())
}

// mtime returns the time of the bucket's newest known commit.
func (n *folderNode) mtime() time.Time {
	if info := n.m.newest.catalog.latest().Table(bucketsDir + n.bucket); info != nil {
		return info.Committed
	}
	return n.m.started
}

// Getattr returns the directory's attributes.
func (n *folderNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.m.attr(&out.Attr, 0o555, 0, n.mtime())
	out.SetTimeout(n.m.dirTimeout)
	return 0
}

// Lookup returns the inode of a subdirectory, or of the current version of an object.
func (n *folderNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	table, err := n.m.bucket(ctx, n.bucket)
	if err != nil {
		return nil, n.m.fail("lookup", n.path()+name, err)
	}
	e, err := callCluster(ctx, n.m, func(ctx context.Context) (keyEntry, error) {
		return n.find(ctx, n.m.opts.Buckets, name)
	})
	if err != nil {
		return nil, n.m.fail("lookup", n.path()+name, err)
	}
	return n.child(ctx, table, e, out), 0
}

func (n *folderNode) child(ctx context.Context, table *wire.TableInfo, e keyEntry, out *fuse.EntryOut) *fs.Inode {
	if e.object == nil {
		return n.folderChild(ctx, keyFolder{n.bucket, e.prefix}, out)
	}
	child := newObjectNode(n.m, table, e.object)
	child.fill(&out.Attr)
	out.SetEntryTimeout(n.m.opts.Refresh)
	out.SetAttrTimeout(partTimeout)
	return n.NewInode(ctx, child, n.stableChild(table, e))
}

// stableChild gives each version of an object its own inode, so that the size and the bytes of an inode never change.
func (n *folderNode) stableChild(table *wire.TableInfo, e keyEntry) fs.StableAttr {
	if o := e.object; o != nil {
		version := fmt.Sprintln(
			bucketsName, table.ID, part.Generation(table), o.Sequence, o.Modified.UnixMilli(), o.Key,
		)
		return stableAttr(syscall.S_IFREG, version)
	}
	return keyFolder{n.bucket, e.prefix}.stable()
}

// OpendirHandle opens the directory. Its entries are fetched while they are read.
func (n *folderNode) OpendirHandle(ctx context.Context, _ uint32) (fs.FileHandle, uint32, syscall.Errno) {
	table, err := n.m.bucket(ctx, n.bucket)
	if err != nil {
		return nil, 0, n.m.fail("list", n.path(), err)
	}
	return &folderHandle{n: n, table: table}, 0, 0
}

// folderHandle is an open directory of a bucket. It keeps one page in memory.
type folderHandle struct {
	n     *folderNode
	table *wire.TableInfo

	page   keyPage
	next   int    // index of the next entry in page
	offset uint64 // number of entries that were read
}

var (
	_ fs.FileReaddirenter = (*folderHandle)(nil)
	_ fs.FileLookuper     = (*folderHandle)(nil)
	_ fs.FileSeekdirer    = (*folderHandle)(nil)
)

// Readdirent returns the next entry, or nil after the last.
func (h *folderHandle) Readdirent(ctx context.Context) (*fuse.DirEntry, syscall.Errno) {
	n := h.n
	for h.next == len(h.page.entries) {
		if h.page.isLast {
			return nil, 0
		}
		after := h.page.after
		page, err := callCluster(ctx, n.m, func(ctx context.Context) (keyPage, error) {
			return n.page(ctx, n.m.opts.Buckets, "", after)
		})
		if err != nil {
			return nil, n.m.failFile("list", n.path(), err) // programs take ENOENT for the end of the directory
		}
		h.page = page
		h.next = 0
	}

	e := h.page.entries[h.next]
	h.next++
	h.offset++
	id := n.stableChild(h.table, e)
	return &fuse.DirEntry{Name: e.name, Mode: id.Mode, Ino: id.Ino, Off: h.offset}, 0
}

// Lookup supplies the attributes of the entry that was just read (READDIRPLUS). The kernel fetches any others on
// demand.
func (h *folderHandle) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if h.next == 0 || h.page.entries[h.next-1].name != name {
		return nil, syscall.ENOENT
	}
	return h.n.child(ctx, h.table, h.page.entries[h.next-1], out), 0
}

// Seekdir resumes the listing after off entries. To go back beyond the page, it lists the directory again.
func (h *folderHandle) Seekdir(ctx context.Context, off uint64) syscall.Errno {
	if first := h.offset - uint64(h.next); off > 0 && off >= first {
		h.offset = first
		h.next = 0
	} else {
		*h = folderHandle{n: h.n, table: h.table}
	}
	for h.offset < off {
		if e, no := h.Readdirent(ctx); e == nil {
			return no
		}
	}
	return 0
}
