package dropbox

import (
	"context"
	"slices"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
)

// rootNode is the inode of the drop box directory, .ingest. It has a subdirectory for each table, and for each dropped
// table that still has spooled files or load receipts.
type rootNode struct{ baseDirNode }

var (
	_ fs.NodeGetattrer = (*rootNode)(nil)
	_ fs.NodeLookuper  = (*rootNode)(nil)
	_ fs.NodeOpendirer = (*rootNode)(nil)
	_ fs.NodeReaddirer = (*rootNode)(nil)
	_ fs.NodeRmdirer   = (*rootNode)(nil)
)

// Root returns the inode of the drop box directory as a child of parent, and sets its attributes in out.
func (b *Box) Root(ctx context.Context, parent *fs.Inode, out *fuse.EntryOut) *fs.Inode {
	root := &rootNode{}
	root.box = b
	b.setAttr(&out.Attr, 0o500, 0, b.opened)
	return parent.NewInode(ctx, root, inodeOf(syscall.S_IFDIR, ""))
}

// Entry returns the drop box's entry in its parent's directory listing.
func (b *Box) Entry() fuse.DirEntry {
	return fuse.DirEntry{Name: Name, Mode: syscall.S_IFDIR, Ino: inodeOf(syscall.S_IFDIR, "").Ino}
}

// Getattr returns the attributes to any user, so that ls -la works in the mount.
func (r *rootNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	r.box.setAttr(&out.Attr, 0o500, 0, r.box.opened)
	return 0
}

// Lookup finds a table's directory.
func (r *rootNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if no := r.box.admit(ctx); no != 0 {
		return nil, no
	}
	d := r.box.findFolder(ctx, name)
	if d == nil {
		return nil, syscall.ENOENT
	}

	child := &folderNode{folder: d}
	child.box = r.box
	child.fill(&out.Attr)
	return r.NewInode(ctx, child, inodeOf(syscall.S_IFDIR, name)), 0
}

// findFolder returns a table's drop box directory, or nil. A non-empty directory needs no cluster request, so a hung
// cluster does not delay its writers.
func (b *Box) findFolder(ctx context.Context, name string) *tableFolder {
	b.mu.Lock()
	d := b.folders[name]
	b.mu.Unlock()
	if d != nil && !d.isEmpty() {
		return d
	}

	info := b.findTable(ctx, name)
	if info == nil {
		return nil
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	return b.folderOf(name, info.Name)
}

// findTable returns the table with a directory name, or nil. The mount does not list a table on which the user has only
// INSERT.
func (b *Box) findTable(ctx context.Context, name string) *wire.TableInfo {
	if info := b.opts.Tables(ctx).Table(name); info != nil {
		return info
	}

	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	info, err := b.lake.Table(ctx, name, expr.At{})
	if err != nil || !info.Restricted || info.WithoutFiles {
		return nil
	}
	return &info
}

// findTimeout limits how long a cluster that is down delays the lookup of an unlisted table.
const findTimeout = 2 * time.Second

// Readdir lists the drop box's per-table directories.
func (r *rootNode) Readdir(ctx context.Context) (fs.DirStream, syscall.Errno) {
	names := r.box.opts.Tables(ctx).Dirs()
	no := r.box.serve(ctx, func() error {
		for name, d := range r.box.folders {
			if !d.isEmpty() {
				names = append(names, name)
			}
		}
		return nil
	})

	slices.Sort(names)
	var entries []fuse.DirEntry
	for _, name := range slices.Compact(names) {
		entries = append(entries, fuse.DirEntry{
			Name: name,
			Mode: syscall.S_IFDIR,
			Ino:  inodeOf(syscall.S_IFDIR, name).Ino,
		})
	}
	return fs.NewListDirStream(entries), no
}
