package fuse

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// OpendirHandle opens a directory. Its listing is fixed at that moment, so that later commits do not change it.
func (d *dirNode) OpendirHandle(ctx context.Context, _ uint32) (fs.FileHandle, uint32, syscall.Errno) {
	if d.isLakeRoot() { // df opens the mount point, and must not wait through an outage
		return &dirHandle{d: d}, 0, 0
	}
	if d.path == "" {
		entries, err := d.tables(ctx)
		return &dirHandle{d: d, entries: entries, end: d.m.fail("list", "/", err)}, 0, 0
	}

	f, hold, err := d.visit(ctx)
	if err != nil {
		return nil, 0, d.m.fail("list", d.path, err)
	}
	d.measureLater(f)
	h := &dirHandle{d: d, folder: f, end: errnoOf(f.cause), hold: hold}

	// Directories with subdirectories are listed each time, because that refreshes the attributes of all entries at
	// once.
	if f.hasParts() && f.cause == nil {
		invalidate := func() bool { return d.NotifyContent(0, 0) == 0 }
		h.kept = d.kept.use(f.entries.Keys(), time.Now(), invalidate)
	}
	if !h.kept {
		return h, 0, 0
	}
	h.hold = nil // the kernel may serve the end of the listing without a request
	return h, fuse.FOPEN_CACHE_DIR, 0
}

// visit returns a table or partition directory as the calling process sees it: at the snapshot pinned for its current
// table traversal, or else at the newest snapshot.
func (d *dirNode) visit(ctx context.Context) (*treeFolder, holdWalk, error) {
	table := d.table()
	by := d.m.threads.callerOf(ctx)
	dir := d.path[1+len(table):]

	var outage error
	loadNewest := func() (*treeFolder, error) {
		root, err := d.view.leasedRoot(ctx, table)
		if err != nil {
			return nil, err
		}
		outage = root.cause
		return root, nil
	}
	key := walkKey{process: by.process, format: d.format, table: table}
	f, source, err := d.view.walks.list(ctx, key, by.thread, dir, loadNewest)
	d.m.fail("list", d.path, outage)
	if err != nil {
		return nil, nil, err
	}
	root := source.snapshot
	if f != nil {
		cause := d.view.keepListed(ctx, table, root, f)
		if cause == nil {
			return f, source.hold, nil
		}
		d.m.fail("list", d.path, cause)
		root, err = d.view.catalog.addOutage(table, cause)
		if err != nil {
			return nil, nil, err
		}
	}

	if f := cmp.Or(root.folderAt(dir), d.view.catalog.outageAt(d.path)); f != nil {
		return f, nil, nil
	}
	if root.cause != nil {
		return d.view.catalog.addOutageAt(table, dir, root), nil, nil
	}
	return nil, nil, syscall.ENOENT
}

func (d *dirNode) entries(f *treeFolder) []fuse.DirEntry {
	entries := make([]fuse.DirEntry, 0, f.entries.Len())
	for name, e := range f.entries.Scan {
		if p := e.part; p != nil {
			entries = append(entries, fuse.DirEntry{
				Name: name + extension(d.format),
				Mode: syscall.S_IFREG,
				Ino:  d.view.stablePart(d.format, p).Ino,
			})
		} else {
			entries = append(entries, fuse.DirEntry{
				Name: name,
				Mode: syscall.S_IFDIR,
				Ino:  d.view.stableDir(d.format, d.path+"/"+name).Ino,
			})
		}
	}
	return entries
}

// tables lists a top-level directory (the mount root, .csv, .at/42, …), which has a subdirectory per table. If the
// cluster fails, it returns the last known tables along with the error.
func (d *dirNode) tables(ctx context.Context) ([]fuse.DirEntry, error) {
	l, err := d.view.catalog.listCurrent(ctx)
	if err != nil {
		l = d.view.catalog.latest()
	}

	var entries []fuse.DirEntry
	if d.IsRoot() && !d.m.opts.Snapshot {
		entries = append(entries,
			fuse.DirEntry{Name: pastName, Mode: syscall.S_IFDIR, Ino: stableAttr(syscall.S_IFDIR, pastName).Ino})
	}
	if d.IsRoot() {
		entries = append(entries,
			fuse.DirEntry{Name: statusName, Mode: syscall.S_IFREG, Ino: stableAttr(syscall.S_IFREG, statusName).Ino})
	}
	if d.isTop() {
		for _, name := range slices.Sorted(maps.Keys(hiddenTrees)) {
			entries = append(entries, fuse.DirEntry{
				Name: name,
				Mode: syscall.S_IFDIR,
				Ino:  d.view.stableDir(hiddenTrees[name], "").Ino,
			})
		}
	}
	if d.IsRoot() && d.m.opts.Buckets != nil && l.buckets() != nil {
		entries = append(entries, fuse.DirEntry{
			Name: bucketsName,
			Mode: syscall.S_IFDIR,
			Ino:  stableAttr(syscall.S_IFDIR, bucketsName).Ino,
		})
	}
	for _, dir := range l.Dirs() {
		if name, isInScope := d.m.opts.Scope.nameOf(dir); isInScope {
			ino := d.view.stableDir(d.format, "/"+dir).Ino
			entries = append(entries, fuse.DirEntry{Name: name, Mode: syscall.S_IFDIR, Ino: ino})
		}
	}
	return entries, err
}

// dirHandle is an open directory. If a cluster error left its listing incomplete, readdir fails after the last entry.
type dirHandle struct {
	d      *dirNode
	folder *treeFolder // nil at the root of a tree
	kept   bool        // uses d.kept

	entries []fuse.DirEntry // filled from folder at the first read
	next    int
	ended   bool          // a request has got the last entry
	end     syscall.Errno // returned after the last entry
	hold    holdWalk      // nil after the first read, or outside a walk
	leave   func()        // ends the hold; nil if there is none
}

var (
	_ fs.FileReaddirenter   = (*dirHandle)(nil)
	_ fs.FileLookuper       = (*dirHandle)(nil)
	_ fs.FileSeekdirer      = (*dirHandle)(nil)
	_ fs.FileReleasedirer   = (*dirHandle)(nil)
	_ fs.NodeOpendirHandler = (*dirNode)(nil)
)

// listRoot fixes the listing of the mount point at its first read. It fails only with EINTR.
func (h *dirHandle) listRoot(ctx context.Context) syscall.Errno {
	if !h.d.isLakeRoot() || h.entries != nil {
		return 0
	}
	entries, err := h.d.tables(ctx)
	if err == syscall.EINTR {
		return syscall.EINTR
	}
	h.entries = entries
	h.end = h.d.m.fail("list", "/", err)
	return 0
}

func (h *dirHandle) allEntries() []fuse.DirEntry {
	if h.entries == nil && h.folder != nil {
		h.entries = h.d.entries(h.folder)
	}
	return h.entries
}

// Lookup supplies an entry's attributes along with the listing (READDIRPLUS), if they are known without a request.
// Otherwise the kernel fetches them on demand.
func (h *dirHandle) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	d := h.d
	if h.folder == nil || h.folder.cause != nil {
		return nil, syscall.ENOENT
	}
	if sub := h.folder.get(name).folder; sub != nil {
		return d.child(ctx, d.format, d.path+"/"+name, sub.mtime, out), 0
	}

	p := h.folder.get(strings.TrimSuffix(name, extension(d.format))).part
	file := partFile{d.view, p, d.format}
	if _, known := file.size(); !known {
		return nil, syscall.ENOENT
	}
	return d.partChild(ctx, p, out), 0
}

// Readdirent returns the next directory entry, or nil after the last. At the end it unpins the snapshot, because
// Releasedir may arrive only after the program's next listing.
func (h *dirHandle) Readdirent(ctx context.Context) (*fuse.DirEntry, syscall.Errno) {
	if no := h.listRoot(ctx); no != 0 {
		return nil, no
	}
	if h.hold != nil {
		h.leave = h.hold()
		h.hold = nil
	}
	if h.next == len(h.allEntries()) {
		if h.ended || h.next == 0 || h.end != 0 {
			h.finish()
		}
		h.ended = true
		return nil, h.end
	}
	e := h.entries[h.next]
	h.next++
	e.Off = uint64(h.next)
	return &e, 0
}

// Seekdir resumes the listing after the entry with offset off, or rewinds it if off is 0.
func (h *dirHandle) Seekdir(ctx context.Context, off uint64) syscall.Errno {
	if no := h.listRoot(ctx); no != 0 {
		return no
	}
	if off > uint64(len(h.allEntries())) {
		return syscall.EINVAL
	}
	h.next = int(off)
	h.ended = false
	return 0
}

// Releasedir closes the directory.
func (h *dirHandle) Releasedir(context.Context, uint32) {
	h.finish()
	if h.kept {
		h.d.kept.done()
	}
}

// finish releases the directory's pinned snapshot. It may be called twice.
func (h *dirHandle) finish() {
	if h.leave != nil {
		h.leave()
	}
}
