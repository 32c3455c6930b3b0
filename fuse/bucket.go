package fuse

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/tarnlake/tarn/api/wire"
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
	table, err := n.m.bucket(ctx, name)
	if err == syscall.ENOENT { // a script may have created it a moment ago
		table, err = n.m.currentBucket(ctx, name)
	}
	if err != nil {
		return nil, n.m.fail("lookup", "/"+bucketsDir+name, err)
	}
	return n.folderChild(ctx, name, keyFolder{bucket: name}, table).entry(out), 0
}

// Readdir lists the buckets that the user may read.
func (n *bucketsNode) Readdir(ctx context.Context) (fs.DirStream, syscall.Errno) {
	l, err := n.m.newest.catalog.listCurrent(ctx)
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
	n.m.dirAttr(&out.Attr, n.m.started)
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

// currentBucket is like bucket, but includes every commit before the call.
func (m *lakeFS) currentBucket(ctx context.Context, name string) (*wire.TableInfo, error) {
	if _, err := m.newest.catalog.listCurrent(ctx); err != nil {
		return nil, err
	}
	return m.bucket(ctx, name)
}

func (f keyFolder) stable() fs.StableAttr { return stableAttr(syscall.S_IFDIR, f.path()) }

// folderNode is the inode of a bucket, or of a directory in it.
type folderNode struct {
	keyNode
	keyFolder

	// objectInodes.mu guards these fields.
	state         folderState
	confirmed     time.Time       // when the state was known to be current
	createChecked time.Time       // see checkCreate
	edited        time.Time       // see noteEdit
	listedBeside  map[string]bool // see checkBeside
}

// folderState has the attributes of a directory. They do not follow its entries, because a node does not know when a
// prefix last changed.
type folderState struct {
	keyAttributes
	hasMarker bool
}

// folderStateOf returns the state of a directory with a marker, which may be nil.
func folderStateOf(table *wire.TableInfo, marker *wire.Object) folderState {
	const mode = syscall.S_IFDIR | dirMode
	if marker == nil {
		return folderState{keyAttributes: keyAttributes{mode: mode, mtime: table.Created}}
	}
	return folderState{keyAttributes: attributesOf(marker, mode), hasMarker: true}
}

var (
	_ fs.NodeLookuper       = (*folderNode)(nil)
	_ fs.NodeGetattrer      = (*folderNode)(nil)
	_ fs.NodeOpendirHandler = (*folderNode)(nil)
)

// folderChild returns the inode of a subdirectory, and creates it if the kernel has none.
func (n *baseNode) folderChild(ctx context.Context, name string, f keyFolder, table *wire.TableInfo) *folderNode {
	if known := n.GetChild(name); known != nil && known.IsDir() {
		return known.Operations().(*folderNode)
	}
	child := n.m.newFolder(f, table)
	n.NewInode(ctx, child, f.stable())
	return child
}

func (m *lakeFS) newFolder(f keyFolder, table *wire.TableInfo) *folderNode {
	n := &folderNode{keyFolder: f, state: folderStateOf(table, nil), listedBeside: map[string]bool{}}
	n.m = m
	return n
}

func (n *folderNode) load() (s folderState) {
	n.guarded(func() { s = n.state })
	return s
}

// setState records a state that was current at a time, unless a later one is known.
func (n *folderNode) setState(s folderState, at time.Time) {
	n.guarded(func() {
		if n.confirmed.After(at) {
			return
		}
		if !s.mtime.Equal(n.state.mtime) {
			n.edited = time.Time{}
		}
		n.state = s
		n.confirmed = at
	})
}

// noteEdit advances the modification time after this mount has changed the entries, because programs such as Python
// cache a listing until then. It is not stored, which would take another commit.
func (n *folderNode) noteEdit() {
	n.guarded(func() { n.edited = time.Now() })
}

func (n *folderNode) fill(out *fuse.Attr) {
	s := n.load()
	n.guarded(func() { s.mtime = cmp.Or(n.edited, s.mtime) })
	n.m.attr(out, s.mode, 0, s.mtime)
	out.Ino = n.StableAttr().Ino
}

func (n *folderNode) entry(out *fuse.EntryOut) *fs.Inode {
	n.fill(&out.Attr)
	out.SetEntryTimeout(n.m.dirTimeout)
	out.SetAttrTimeout(n.m.dirTimeout)
	return &n.Inode
}

// Getattr returns the directory's attributes.
func (n *folderNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.fill(&out.Attr)
	out.SetTimeout(n.m.dirTimeout)
	return 0
}

// Access ignores the directory's mode, because the kernel resolves cached names without asking the mount.
func (n *folderNode) Access(ctx context.Context, mask uint32) syscall.Errno {
	return n.m.checkMode(ctx, permissionBits, mask)
}

// Lookup returns the inode of a subdirectory or a file.
func (n *folderNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	table, err := n.m.bucket(ctx, n.bucket)
	if err != nil {
		return nil, n.m.fail("lookup", n.path()+name, err)
	}
	if file := n.cachedFile(table, name); file != nil && file.prepareRetry(ctx) {
		return file.entry(out), 0
	}

	for lookups := 1; ; lookups++ {
		begun := time.Now()
		e, err := callCluster(ctx, n.m, func(ctx context.Context) (keyEntry, error) {
			return n.find(ctx, n.m.opts.Buckets, name)
		})
		if err == syscall.ENOENT {
			e, err = n.findUnlisted(table, name)
		}
		if err != nil {
			return nil, n.m.fail("lookup", n.path()+name, err)
		}
		if e.object == nil {
			child := n.folderChild(ctx, name, keyFolder{n.bucket, e.prefix}, table)
			child.setState(folderStateOf(table, e.marker), begun)
			return child.entry(out), 0
		}
		if err := n.checkBeside(ctx, e); err != nil {
			return nil, n.m.fail("lookup", n.path()+name, err)
		}
		file := n.m.inodes.resolve(ctx, n, table, e, begun)
		if file.prepareRetry(ctx) || lookups == maxRetryLookups {
			return file.entry(out), 0
		}
	}
}

// findUnlisted returns a subdirectory that has only unpublished files, or ENOENT.
func (n *folderNode) findUnlisted(table *wire.TableInfo, name string) (keyEntry, error) {
	prefix, err := n.keyOf(name, "/")
	if err != nil || !n.m.inodes.hasUnlistedBelow(table, prefix) {
		return keyEntry{}, syscall.ENOENT
	}
	return keyEntry{name: name, prefix: prefix}, nil
}

// checkBeside returns ENOENT for the name a%file unless the directory a exists, so that a new file with that name
// cannot overwrite the object a. A name that was listed stays valid, because rm -r may remove the directory first.
func (n *folderNode) checkBeside(ctx context.Context, e keyEntry) error {
	var wasListed bool
	n.guarded(func() { wasListed = n.listedBeside[e.name] })
	if wasListed || !strings.HasSuffix(e.name, fileSuffix) {
		return nil
	}
	below, err := n.firstKeys(ctx, e.object.Key+"/")
	if err != nil {
		return err
	}
	if len(below) == 0 {
		return syscall.ENOENT
	}
	return nil
}

// cachedFile returns the file with a name if it is known without a request, or else nil.
func (n *folderNode) cachedFile(table *wire.TableInfo, name string) *objectNode {
	child := n.GetChild(name)
	if child == nil || child.IsDir() {
		return nil
	}
	file := child.Operations().(*objectNode)
	key, err := n.keyOf(name, "")
	if err != nil || n.m.inodes.get(table, key) != file || !n.m.inodes.needsNoLookup(file, table, name) {
		return nil
	}
	return file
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

	unlisted map[string]wire.Object // the unpublished files, which are added to the first page
	fetched  time.Time              // when the page was requested
	page     keyPage
	next     int           // index of the next entry in page
	offset   uint64        // number of entries that were read
	failure  syscall.Errno // ends the listing until it is rewound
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
		if h.failure != 0 {
			return nil, h.failure
		}
		if err := h.fetch(ctx); err != nil {
			if h.offset > 0 { // go-fuse would lose entries if the listing continued, as it does after EINTR
				h.failure = syscall.EIO
			}
			return nil, n.m.failFile("list", n.path(), err) // programs take ENOENT for the end of the directory
		}
	}

	e := h.page.entries[h.next]
	h.next++
	h.offset++
	if strings.HasSuffix(e.name, fileSuffix) {
		n.guarded(func() { n.listedBeside[e.name] = true })
	}
	entry := &fuse.DirEntry{Name: e.name, Off: h.offset}
	if e.object == nil {
		entry.Mode = syscall.S_IFDIR
		entry.Ino = keyFolder{n.bucket, e.prefix}.stable().Ino
	} else {
		entry.Mode = syscall.S_IFREG
		entry.Ino = n.m.inodes.numberOf(h.table, e.object, h.fetched)
	}
	return entry, 0
}

// fetch reads the next page. Unpublished files are collected first, so that a concurrent close cannot hide one.
func (h *folderHandle) fetch(ctx context.Context) error {
	n := h.n
	after := h.page.after
	begun := time.Now()
	if after == "" {
		h.unlisted = n.m.inodes.unlistedIn(h.table, n.prefix)
	}
	page, err := callCluster(ctx, n.m, func(ctx context.Context) (keyPage, error) {
		return n.page(ctx, n.m.opts.Buckets, "", after)
	})
	if err != nil {
		return err
	}

	page.entries = slices.DeleteFunc(page.entries, func(e keyEntry) bool {
		_, isDuplicate := h.unlisted[e.name]
		return isDuplicate
	})
	if after == "" {
		for name, o := range h.unlisted {
			page.entries = append(page.entries, keyEntry{name: name, object: &o})
		}
	}
	h.page = page
	h.next = 0
	h.fetched = begun
	return nil
}

// Lookup supplies the attributes of the entry that was just read (READDIRPLUS). The kernel fetches any others on
// demand.
func (h *folderHandle) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if h.next == 0 || h.page.entries[h.next-1].name != name {
		return nil, syscall.ENOENT
	}
	e := h.page.entries[h.next-1]
	isPublishedFile := e.object != nil && e.object.Sequence != 0 // a page lacks the markers of subdirectories
	if !isPublishedFile || h.n.m.inodes.hasRemovedSince(h.fetched) {
		return nil, syscall.ENOENT
	}
	return h.n.m.inodes.resolve(ctx, h.n, h.table, e, h.fetched).entry(out), 0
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
