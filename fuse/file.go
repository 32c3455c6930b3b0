package fuse

import (
	"context"
	"io"
	"path"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"golang.org/x/sys/unix"
)

// partTimeout is how long the kernel may cache a data file's name and attributes. The contents never change; the name
// disappears some time after it was last listed.
const partTimeout = time.Minute

// partFile is a segment presented as a data file in one format, such as Parquet. It is never stored on the local disk:
// its size is computed from catalog metadata, and its bytes are rendered on read and kept in the kernel's page cache.
type partFile struct {
	view   *lakeView
	part   *tablePart
	format part.Format
}

func (f partFile) path() string {
	return path.Join("/", f.view.dir, f.part.dir, "…", f.part.name+extension(f.format))
}

// size returns the file's size, if it is known without asking the cluster.
func (f partFile) size() (size int64, known bool) {
	if files, err := f.part.files(f.format); err == nil {
		size, known = files.Size(f.part.segment)
	}
	if known {
		return size, true
	}
	if measured, ok := f.part.measured.Load(f.format); ok {
		return measured.(int64), true
	}
	return 0, false
}

// open is openOnce, but waits through an outage.
func (f partFile) open(ctx context.Context, held wire.TableVersion) (file *part.File, err error) {
	if f.part.cause != nil { // a placeholder never becomes readable
		return nil, f.part.cause
	}
	err = f.view.lake.await(ctx, func() error {
		file, err = f.openOnce(ctx, held)
		return err
	})
	if errnoOf(err) == syscall.EINVAL { // a purge may have replaced the segment since the last poll
		if l, _ := f.view.newest.catalog.listCurrent(ctx); l != nil && l.check(f.part) != nil {
			return nil, l.check(f.part)
		}
	}
	return file, err
}

// openOnce opens the part's contents and caches the file size. They are read at the version held, if that is leased.
func (f partFile) openOnce(ctx context.Context, held wire.TableVersion) (*part.File, error) {
	p := f.part
	if err := f.view.newest.catalog.checkOpen(ctx, p); err != nil {
		return nil, err
	}
	files, err := p.files(f.format)
	if err != nil {
		return nil, err
	}

	at := func(ctx context.Context) expr.At {
		v := held
		if !f.view.lease.Has(v) {
			v = f.refreshedVersion(ctx)
		}
		return expr.At{Table: v.Table, Version: v.Version}
	}
	source := p.source()
	source.At = at
	source.Following = f.following
	file, err := waitThroughSignals(ctx, func(ctx context.Context) (*part.File, error) {
		return files.Open(ctx, f.view.lake, source, f.view.cache)
	})
	if err != nil {
		return nil, err
	}
	if _, known := f.size(); !known {
		p.measured.Store(f.format, file.Size())
	}
	return file, nil
}

// following implements part.Part.Following, with the last loaded snapshot of the table.
func (f partFile) following(n int) (parts []part.Part, at expr.At) {
	t := f.view.catalog.cachedSnapshot(f.part.dir)
	if t.same(f.part) == nil {
		return nil, at
	}
	t.root.ascendParts(f.part.path(), func(p *tablePart) bool {
		if p.identity != f.part.identity && p.cause == nil {
			parts = append(parts, p.source())
		}
		return len(parts) < n
	})
	return parts, expr.At{Table: t.info.ID, Version: t.info.Version}
}

// measureLater queues a directory's files of unknown size, so that their sizes are computed in the background: a
// program that lists files usually stats them next. If the queue is full, stat computes the size.
func (d *dirNode) measureLater(in *treeFolder) {
	var unsized []partFile
	for _, e := range in.entries.Scan {
		f := partFile{d.view, e.part, d.format}
		if f.part == nil || f.part.cause != nil {
			continue
		}
		if _, known := f.size(); !known {
			unsized = append(unsized, f)
		}
	}
	if unsized == nil {
		return
	}

	select {
	case d.m.unsized <- unsized:
	default:
	}
}

// measure computes the sizes of recently listed data files in the background, until the mount ends.
func (m *lakeFS) measure() {
	for {
		select {
		case files := <-m.unsized:
			for _, f := range files {
				if _, known := f.size(); !known && m.life.Err() == nil {
					_, _ = f.openOnce(m.life, wire.TableVersion{}) // stat tries again, and reports the error
				}
			}
		case <-m.life.Done():
			return
		}
	}
}

// partNode is the inode of a table's data file.
type partNode struct {
	baseNode
	partFile
}

var (
	_ fs.NodeGetattrer   = (*partNode)(nil)
	_ fs.NodeOpener      = (*partNode)(nil)
	_ fs.NodeGetxattrer  = (*partNode)(nil)
	_ fs.NodeListxattrer = (*partNode)(nil)
	_ fs.NodeOnForgetter = (*partNode)(nil)
)

// placeholderSize is the reported size of a part whose real size cannot be determined. It exceeds any real size, so
// readers still reach the end of the file.
const placeholderSize = 1 << 40

// fill sets a data file's stat attributes, and reports whether the size is exact. It never fails, because query engines
// silently skip a file that they cannot stat. They do report the error of the Open that follows.
func (n *partNode) fill(ctx context.Context, out *fuse.Attr) (exact bool) {
	if _, known := n.size(); !known && n.part.cause == nil {
		_, err := n.open(ctx, wire.TableVersion{})
		n.m.fail("stat", n.path(), err)
	}
	size, exact := n.size()
	if !exact {
		size = placeholderSize
	}

	n.m.attr(out, fileMode, size, n.part.segment.Committed)
	out.Blksize = 4096
	storedBytes := n.part.segment.Bytes + n.part.segment.DeletionBytes
	out.Blocks = uint64(max(1, storedBytes)+511) / 512
	return exact
}

// Getattr returns the data file's size and commit time.
func (n *partNode) Getattr(ctx context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	if n.fill(ctx, &out.Attr) {
		out.SetTimeout(partTimeout)
	}
	return 0
}

// failFile returns the errno for a file's error. It avoids ENOENT, because a reader must not treat a listed file as
// missing.
func (m *lakeFS) failFile(op, path string, err error) syscall.Errno {
	if no := m.fail(op, path, err); no != syscall.ENOENT {
		return no
	}
	return syscall.ESTALE
}

// Open opens the file for reading.
func (n *partNode) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	if opensForWriting(flags) {
		return nil, 0, syscall.EROFS
	}
	by := n.m.threads.callerOf(ctx)
	key := walkKey{process: by.process, format: n.format, table: n.part.dir}
	if err := n.view.walks.openFile(key, by.thread, n.part); err != nil {
		return nil, 0, n.m.failFile("open", n.path(), err)
	}

	n.m.opened.nodes.Store(n, nil)
	held, release, err := n.hold(ctx)
	if err != nil {
		return nil, 0, n.m.failFile("open", n.path(), err)
	}
	file, err := n.open(ctx, held)
	if err != nil {
		release()
		return nil, 0, n.m.failFile("open", n.path(), err)
	}
	return &partHandle{n, file, release}, fuse.FOPEN_KEEP_CACHE | fuse.FOPEN_NOFLUSH, 0
}

func opensForWriting(flags uint32) bool {
	return flags&syscall.O_ACCMODE != syscall.O_RDONLY || flags&syscall.O_TRUNC != 0
}

// partHandle is an open data file.
type partHandle struct {
	n       *partNode
	file    *part.File
	release func() // see partFile.hold
}

var (
	_ fs.FileReader   = (*partHandle)(nil)
	_ fs.FileLseeker  = (*partHandle)(nil)
	_ fs.FileReleaser = (*partHandle)(nil)
)

// Release is called when the file is neither open nor mapped any more.
func (h *partHandle) Release(context.Context) syscall.Errno {
	h.release()
	return 0
}

// Read fills dest. It returns fewer bytes only at the end of the file.
func (h *partHandle) Read(ctx context.Context, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	if len(dest) == 0 { // go-fuse does not call Done for an empty answer
		return fuse.ReadResultData(nil), 0
	}

	var l part.Loan
	err := h.n.m.awaitRead(ctx, &pageRead{h.n, off, len(dest)}, func() (err error) {
		l, err = h.readOnce(ctx, dest, off)
		return err
	})
	if err != nil && err != io.EOF {
		return nil, h.n.m.failFile("read", h.n.path(), err)
	}
	h.n.m.counters.bytes.Add(int64(len(l.Bytes)))
	return lentResult{l}, 0
}

func (h *partHandle) readOnce(ctx context.Context, dest []byte, off int64) (part.Loan, error) {
	return waitThroughSignals(ctx, func(ctx context.Context) (part.Loan, error) {
		first, err := h.file.Borrow(ctx, off, len(dest))
		if err != nil || len(first.Bytes) == len(dest) { // within one piece, so nothing is copied
			return first, err
		}
		n := copy(dest, first.Bytes)
		first.Return()
		more, err := h.file.ReadAt(ctx, dest[n:], off+int64(n))
		return part.Loan{Bytes: dest[:n+more]}, err
	})
}

// lentResult is a read result that borrows its bytes from the cache.
type lentResult struct{ loan part.Loan }

// Size implements fuse.ReadResult.
func (r lentResult) Size() int { return len(r.loan.Bytes) }

// Slices returns the bytes without a copy. go-fuse prefers it to Bytes, and calls Done when the kernel has them.
func (r lentResult) Slices() ([][]byte, fuse.Status) { return [][]byte{r.loan.Bytes}, fuse.OK }

// Bytes implements fuse.ReadResult. It copies, because go-fuse calls Done before it writes this result.
func (r lentResult) Bytes(dest []byte) ([]byte, fuse.Status) {
	return dest[:copy(dest, r.loan.Bytes)], fuse.OK
}

// Done implements fuse.ReadResult.
func (r lentResult) Done() { r.loan.Return() }

// Lseek reports the padding before a data file's footer as a hole (SEEK_HOLE), so that cp and rsync do not copy it.
func (h *partHandle) Lseek(_ context.Context, off uint64, whence uint32) (uint64, syscall.Errno) {
	at, ok := h.file.SeekData(int64(off), whence == unix.SEEK_HOLE)
	if !ok {
		return 0, syscall.ENXIO
	}
	return uint64(at), 0
}
