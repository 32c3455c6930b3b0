package fuse

import (
	"context"
	"log/slog"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/fuse/staging"
	"github.com/tarnlake/tarn/internal/client/lease"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"
)

// lakeFS is the state shared by all inodes of a mount.
type lakeFS struct {
	lake     *failoverLake
	life     context.Context // ends with the mount
	past     pastViews
	newest   *lakeView
	root     fs.InodeEmbedder
	opened   openedFiles
	pins     *share.Pool // see newPinPool
	inodes   *objectInodes
	staging  *staging.Area // nil: the mount is read-only
	cache    *part.Cache
	unsized  chan []partFile // files to be measured in the background
	threads  threadCache
	counters mountCounters
	opts     Options
	log      *slog.Logger
	started  time.Time
	owner    fuse.Owner

	lease     *lease.Lease
	snapshots lakeSnapshots
	results   viewResults

	dirTimeout time.Duration // how long the kernel may cache a directory's name and attributes
}

// lakeView is the mount's set of tables, either at their newest versions or at one past point (.at/POINT). It has one
// directory tree per file format.
type lakeView struct {
	*lakeFS
	dir     string // "" or "/.at/POINT"
	catalog *catalogCache
	walks   *walkTracker

	snapshot    *lakeSnapshot // nil: the view is not that of a snapshot
	versionName string        // the NAME of .at/NAME, if it names versions
}

// newView returns the directory trees for lake's tables, with listings cached for at most maxAge.
func (m *lakeFS) newView(dir string, lake Lake, maxAge time.Duration) *lakeView {
	return &lakeView{
		lakeFS:  m,
		dir:     dir,
		catalog: newCatalogCache(m.life, lake, maxAge, time.Now),
		walks: &walkTracker{
			pause:     m.dirTimeout,
			now:       time.Now,
			sleep:     time.Sleep,
			hasExited: hasExited,
			byProcess: map[walkKey]*processWalks{},
		},
	}
}

// catchUp makes the view show every commit to a table before the call. It needs no request for a past version or time,
// whose rows never change.
func (v *lakeView) catchUp(ctx context.Context, table string) error {
	if v.versionName != "" {
		return v.followName(ctx, table)
	}
	if v != v.newest {
		return nil
	}
	_, err := v.catalog.listCurrent(ctx)
	return err
}

// hiddenTrees maps the dot directories that show the tables in formats other than Parquet to those formats.
var hiddenTrees = map[string]part.Format{".arrow": part.Arrow, ".csv": part.CSV, ".ndjson": part.NDJSON}

func extension(f part.Format) string { return "." + string(f) }

// stableAttr derives an inode number from a name, so that it is the same at all times and in all mounts.
func stableAttr(mode uint32, name string) fs.StableAttr {
	h := xxh3.HashString128(name)
	return fs.StableAttr{Mode: mode, Ino: h.Lo>>1 | 2, Gen: h.Hi} // never 0, 1 or the reserved top
}

func (v *lakeView) stableDir(f part.Format, path string) fs.StableAttr {
	return stableAttr(syscall.S_IFDIR, v.dir+"\x00"+string(f)+"\x00"+path)
}

func (v *lakeView) stablePart(f part.Format, p *tablePart) fs.StableAttr {
	return stableAttr(syscall.S_IFREG, v.dir+"\x00"+string(f)+"\x00"+p.identity)
}

// fail converts an error to an errno, and logs errors that the errno does not
// explain.
func (m *lakeFS) fail(op, path string, err error) syscall.Errno {
	no := errnoOf(err)
	if no != 0 && no != syscall.ENOENT && no != syscall.EINTR {
		m.log.Error("mount: "+op+" failed", "path", path, "errno", no.Error(), "cause", err)
		m.counters.fail(op, path, err)
	}
	return no
}

// attr sets the stat attributes common to all inodes.
func (m *lakeFS) attr(out *fuse.Attr, mode uint32, size int64, mtime time.Time) {
	out.Mode = mode
	out.Size = uint64(size)
	out.Nlink = 1
	out.Owner = m.owner
	out.SetTimes(&mtime, &mtime, &mtime)
}

// The modes of read-only entries let the owner write, because a copy gets the same modes and must be removable.
const (
	dirMode  = 0o755
	fileMode = 0o644
)

// dirAttr sets the attributes of a read-only directory. Its ctime is constant, because tar would otherwise fail after a
// merge or a commit, although its traversal has a snapshot.
func (m *lakeFS) dirAttr(out *fuse.Attr, mtime time.Time) {
	m.attr(out, dirMode, 0, mtime)
	out.SetTimes(nil, nil, &m.started)
}

// baseNode implements the operations common to all files and directories.
type baseNode struct {
	fs.Inode
	readOnly
	m *lakeFS
}

var (
	_ fs.NodeStatfser = (*baseNode)(nil)
	_ fs.NodeAccesser = (*baseNode)(nil)
)

// Access allows everything except writing and executing files. The kernel keeps other users out, unless
// Options.AllowOther is set.
func (n *baseNode) Access(_ context.Context, mask uint32) syscall.Errno {
	switch {
	case mask&unix.W_OK != 0:
		return syscall.EROFS
	case mask&unix.X_OK != 0 && !n.IsDir():
		return syscall.EACCES
	}
	return 0
}

// Statfs reports the total size of all tables, and no free space.
func (n *baseNode) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	const block = 4096
	out.Bsize = block
	out.Frsize = block
	out.NameLen = unix.NAME_MAX
	for _, info := range n.m.newest.catalog.latest().infos.Scan {
		out.Blocks += uint64(info.Bytes+block-1) / block
		out.Files += uint64(info.Segments)
	}
	return 0
}

// unlistedDir is a directory whose entries can only be looked up, so that find and rsync do not read them.
type unlistedDir struct{ baseNode }

var (
	_ fs.NodeReaddirer = (*unlistedDir)(nil)
	_ fs.NodeGetattrer = (*unlistedDir)(nil)
)

// Readdir lists nothing.
func (*unlistedDir) Readdir(context.Context) (fs.DirStream, syscall.Errno) {
	return fs.NewListDirStream(nil), 0
}

// Getattr returns the attributes of the directory.
func (n *unlistedDir) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.m.dirAttr(&out.Attr, n.m.started)
	return 0
}

// dirNode is the inode of a directory that lists tables, a table's directory, or a partition's directory.
type dirNode struct {
	baseNode
	view   *lakeView
	format part.Format
	path   string // below the root of the tree, "" or from "/"
	kept   keptListing
}

var (
	_ fs.NodeLookuper  = (*dirNode)(nil)
	_ fs.NodeGetattrer = (*dirNode)(nil)
)

func (v *lakeView) newDir(f part.Format, path string) *dirNode {
	return &dirNode{baseNode: baseNode{m: v.lakeFS}, view: v, format: f, path: path}
}

// isTop reports whether the directory is the mount root or a time travel root (.at/POINT). Only these contain .csv,
// .ndjson and .arrow.
func (d *dirNode) isTop() bool { return d.path == "" && d.format == part.Parquet }

// isLakeRoot reports whether the directory is the mount point, and lists tables.
func (d *dirNode) isLakeRoot() bool { return d.IsRoot() && d.path == "" }

// table returns the name of the table's directory, for that directory or a partition.
func (d *dirNode) table() string {
	name, _, _ := strings.Cut(d.path[1:], "/")
	return name
}

// Lookup returns the inode of a directory entry.
func (d *dirNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if child := d.lookupHidden(ctx, name, out); child != nil {
		return child, 0
	}

	if d.path == "" {
		dir, isInScope := d.m.opts.Scope.tableDir(name)
		if !isInScope {
			return nil, syscall.ENOENT
		}
		name = dir
	}

	e, err := d.findCurrent(ctx, name)
	switch {
	case err != nil:
		return nil, d.m.fail("lookup", d.path+"/"+name, err)
	case e.folder != nil:
		return d.child(ctx, d.format, d.path+"/"+name, e.folder.mtime, out), 0
	}
	return d.partChild(ctx, e.part, out), 0
}

// lookupHidden returns the inode of a special top-level entry, such as .csv or .status, or nil.
func (d *dirNode) lookupHidden(ctx context.Context, name string, out *fuse.EntryOut) *fs.Inode {
	format, isTree := hiddenTrees[name]
	switch {
	case isTree && (d.isTop() || d.IsRoot()):
		return d.child(ctx, format, d.path, d.m.started, out)
	case name == snapshotName && d.isLakeRoot():
		link := &snapshotLink{baseNode{m: d.m}}
		link.fill(&out.Attr)
		return d.NewInode(ctx, link, stableAttr(syscall.S_IFLNK, name))
	case name == pastName && d.isLakeRoot() && !d.m.opts.Snapshot: // it would show later commits
		d.m.dirAttr(&out.Attr, d.m.started)
		return d.NewInode(ctx, &pastNode{unlistedDir{baseNode{m: d.m}}}, stableAttr(syscall.S_IFDIR, name))
	case name == bucketsName && d.isLakeRoot() && d.m.opts.Buckets != nil:
		d.m.dirAttr(&out.Attr, d.m.started)
		out.SetEntryTimeout(partTimeout)
		return d.NewInode(ctx, &bucketsNode{baseNode{m: d.m}}, stableAttr(syscall.S_IFDIR, name))
	case name == viewsName && d.isLakeRoot() && d.m.opts.Views != nil:
		d.m.dirAttr(&out.Attr, d.m.started)
		out.SetEntryTimeout(partTimeout)
		return d.NewInode(ctx, &viewsNode{unlistedDir{baseNode{m: d.m}}}, stableAttr(syscall.S_IFDIR, name))
	case name == statusName && d.IsRoot():
		d.m.attr(&out.Attr, fileMode, statusBytes, d.m.started)
		return d.NewInode(ctx, &statusNode{baseNode{m: d.m}}, stableAttr(syscall.S_IFREG, name))
	}
	return nil
}

// findCurrent is like find, but also finds a name that a commit has just created.
func (d *dirNode) findCurrent(ctx context.Context, name string) (treeEntry, error) {
	if d.path != "" && part.IsNeverListed(name) {
		return treeEntry{}, syscall.ENOENT
	}
	e, err := d.find(ctx, name)
	if err != syscall.ENOENT {
		return e, err
	}

	if d.path == "" {
		_, err = d.view.catalog.listCurrent(ctx)
	} else {
		err = d.view.catchUp(ctx, d.table())
	}
	if err != nil {
		return treeEntry{}, err
	}
	return d.find(ctx, name)
}

// find resolves a name in the directory to a subdirectory or a data file. A file name must have the directory's format
// extension.
func (d *dirNode) find(ctx context.Context, name string) (treeEntry, error) {
	if base, ok := strings.CutSuffix(name, extension(d.format)); ok {
		e, err := d.view.catalog.find(ctx, d.path+"/"+base)
		if e.part != nil || (err != nil && err != syscall.ENOENT) {
			return e, err
		}
	}
	e, err := d.view.catalog.find(ctx, d.path+"/"+name)
	if err == nil && e.folder == nil {
		return treeEntry{}, syscall.ENOENT // a part without its extension
	}
	return e, err
}

func (d *dirNode) child(
	ctx context.Context, f part.Format, path string, mtime time.Time, out *fuse.EntryOut,
) *fs.Inode {
	d.m.dirAttr(&out.Attr, mtime)
	out.SetAttrTimeout(d.m.attrTimeout(path))
	out.SetEntryTimeout(d.m.dirTimeout)
	if d.path != "" { // the name of a partition has a grace period, like that of a part
		out.SetEntryTimeout(partTimeout)
	}
	return d.NewInode(ctx, d.view.newDir(f, path), d.view.stableDir(f, path))
}

// attrTimeout returns how long the kernel may cache a directory's attributes. It is longer for partitions, because ls
// -lR would otherwise fetch them again before it opens the directory.
func (m *lakeFS) attrTimeout(path string) time.Duration {
	if strings.Count(path, "/") > 1 {
		return 10 * m.dirTimeout
	}
	return m.dirTimeout
}

func (d *dirNode) partChild(ctx context.Context, p *tablePart, out *fuse.EntryOut) *fs.Inode {
	n := &partNode{baseNode{m: d.m}, partFile{d.view, p, d.format}}
	if n.fill(ctx, &out.Attr) {
		out.SetEntryTimeout(partTimeout)
		out.SetAttrTimeout(partTimeout)
	}
	return d.NewInode(ctx, n, d.view.stablePart(d.format, p))
}

// Getattr returns the directory's attributes; the modification time is that of its latest commit.
func (d *dirNode) Getattr(ctx context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	mtime, err := d.mtime(ctx)
	if err != nil {
		return d.m.fail("stat", d.path, err)
	}
	d.m.dirAttr(&out.Attr, mtime)
	out.SetTimeout(d.m.attrTimeout(d.path))
	return 0
}

func (d *dirNode) mtime(ctx context.Context) (time.Time, error) {
	if d.path == "" || d.IsRoot() {
		return d.m.started, nil // without a request, so that the mount point is always accessible
	}
	e, err := d.view.catalog.find(ctx, d.path)
	if err != nil {
		return time.Time{}, err
	}
	if e.folder == nil {
		return time.Time{}, syscall.ENOENT
	}
	return e.folder.mtime, nil
}
