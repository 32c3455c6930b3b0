package tiering

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"
)

// Receipt confirms that a disk has made a file durable, and gives the file's size and hash.
type Receipt struct {
	Size int64
	Hash string // xxh3-128 of the bytes as they were received, hexadecimal
}

// Writer writes one new file. It is not safe for concurrent use. It ends with Commit or
// Abort. The file does not exist before Commit has returned without an error.
type Writer struct {
	disk        *Disk
	name        string
	purpose     Purpose
	file        Handle // the temporary file; nil while the content may still go to a pack, and once it is closed
	hasEnded    bool
	hash        *xxh3.Hasher
	head        []byte // the unwritten bytes of a small file
	size        int64
	sent        int64 // bytes for which kernel writeback has started
	checkedSize int64 // file size up to which free space was checked
	err         error // the first failure
}

// Create starts writing a new file. It fails with ErrDiskFull if free space is below the reserve, with ErrSuspect if
// the disk is suspect (which includes read-only and missing disks), and with fs.ErrExist if the file exists or is being
// written.
func (d *Disk) Create(name string) (*Writer, error) { return d.CreateFor(ForData, name) }

// CreateFor is Create for a file whose purpose may entitle it to a part of the reserve.
func (d *Disk) CreateFor(purpose Purpose, name string) (*Writer, error) {
	w, err := d.CreatePacked(purpose, name)
	if err != nil {
		return nil, err
	}
	if err := w.open(); err != nil {
		w.end()
		return nil, err
	}
	return w, nil
}

// CreatePacked is CreateFor, but stores the file in a pack if it turns out to be small. It then shares a flush with the
// other files that are committed at the same time.
func (d *Disk) CreatePacked(purpose Purpose, name string) (*Writer, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	if err := d.Suspect(); err != nil {
		return nil, err
	}
	if err := d.admit(purpose, 0); err != nil {
		return nil, err
	}

	w := &Writer{disk: d, name: name, purpose: purpose, hash: xxh3.New()}
	if _, taken := d.writing.LoadOrStore(name, w); taken {
		return nil, &fs.PathError{Op: "create shard", Path: d.tmp(name), Err: fs.ErrExist}
	}

	// Check only after the name is claimed, so that no other writer can commit it concurrently.
	exists, err := d.has(name)
	if exists {
		err = &fs.PathError{Op: "create shard", Path: d.Path(name), Err: fs.ErrExist}
	}
	if err != nil {
		return nil, errors.Join(err, w.Abort())
	}

	return w, nil
}

// open creates the shard's temporary file.
func (w *Writer) open() error {
	f, err := createAnew(w.disk.fs, w.disk.tmp(w.name))
	if err != nil {
		return fmt.Errorf("create shard: %w", w.disk.createError(err))
	}
	w.file = f
	return nil
}

// createAnew creates a temporary file. It replaces a stale one that a crash or a stall has left.
func createAnew(on FS, path string) (Handle, error) {
	f, err := on.Create(path, modeShard)
	if !errors.Is(err, fs.ErrExist) {
		return f, err
	}
	if err := ignoreNotExist(on.Remove(path)); err != nil {
		return nil, err
	}
	return on.Create(path, modeShard)
}

// end unregisters the writer from its disk, so that the file name can be used again.
func (w *Writer) end() {
	w.hasEnded = true
	w.disk.writing.CompareAndDelete(w.name, w)
}

// createError classifies a failed create. An existing file or the open file limit does not count as a disk fault.
func (d *Disk) createError(err error) error {
	for _, fine := range []error{fs.ErrExist, syscall.EMFILE, syscall.ENFILE} {
		if errors.Is(err, fine) {
			return err
		}
	}
	return d.classifyWriteError(err)
}

func (d *Disk) has(name string) (bool, error) {
	_, err := d.Locate(name)
	return err == nil, ignoreNotExist(err)
}

// Extent is the place of a file's bytes in the filesystem.
type Extent struct {
	Path         string
	Offset, Size int64
	IsPacked     bool // Path is a pack, which has other files too, and may be replaced at any time
}

// Locate returns where the bytes of a file are now. If it does not exist, the error satisfies IsNotExist.
func (d *Disk) Locate(name string) (Extent, error) {
	if err := checkName(name); err != nil {
		return Extent{}, err
	}
	if at, err := d.packs.locate(name); !IsNotExist(err) {
		return at, err
	}

	f, err := d.openUnpacked(name)
	if err != nil {
		return Extent{}, err
	}
	return Extent{Path: d.dataPath(name), Size: f.Size()}, f.Close()
}

// checkSpaceBytes is the number of bytes written to a file between two free space checks, because the final size is
// unknown.
const checkSpaceBytes = 1 << 20

// Write appends to the file. After an error only Abort may be called. It checks free space once per MiB, and fails with
// ErrDiskFull as Create does.
func (w *Writer) Write(p []byte) (int, error) {
	if w.hasEnded {
		return 0, fmt.Errorf("write shard %s: %w", w.name, fs.ErrClosed)
	}
	if w.err != nil {
		return 0, w.err
	}
	if w.size+int64(len(p)) >= w.checkedSize+checkSpaceBytes {
		w.checkedSize = w.size + int64(len(p))
		w.err = w.disk.admit(w.purpose, int64(len(p)))
		if w.err != nil {
			w.noteRefusal()
			return 0, w.err
		}
	}

	w.hash.Write(p)
	w.size += int64(len(p))
	if w.size <= SmallFileBytes {
		w.head = append(w.head, p...)
		return len(p), nil
	}
	if err := w.flush(p); err != nil {
		return 0, err
	}
	if w.size-w.sent >= writeBehind {
		w.startWriteback()
	}
	return len(p), nil
}

// SmallFileBytes is the size up to which a file is kept in memory until Commit, and so may go to a pack.
const SmallFileBytes = 32 << 10

// flush writes the buffered bytes and p, and returns the writer's first failure.
func (w *Writer) flush(p []byte) error {
	if w.file == nil && w.err == nil {
		w.err = w.open()
	}
	for _, part := range [][]byte{w.head, p} {
		if len(part) == 0 || w.err != nil {
			continue
		}
		if _, err := w.file.Write(part); err != nil {
			w.err = w.disk.classifyWriteError(err)
		}
	}
	w.head = nil
	return w.err
}

// writeBehind is the number of bytes after which kernel writeback is started, to shorten the final sync.
const writeBehind = 8 << 20

// startWriteback starts asynchronous writeback of dirty pages. It hides no error from the final sync.
func (w *Writer) startWriteback() {
	from := w.sent
	w.sent = w.size
	onFile(w.file, func(fd int) {
		_ = unix.SyncFileRange(fd, from, w.size-from, unix.SYNC_FILE_RANGE_WRITE) // only a hint
	})
}

// onFile calls f with the descriptor of a file. It does nothing for files without a descriptor.
func onFile(file any, f func(fd int)) {
	if g, ok := file.(*guardedFile); ok {
		_ = g.guard.run("advise", g.path, func() error {
			onFile(g.file, f)
			return nil
		})
		return
	}
	of, ok := file.(syscall.Conn)
	if !ok {
		return
	}
	conn, err := of.SyscallConn()
	if err != nil {
		return
	}
	_ = conn.Control(func(fd uintptr) { f(int(fd)) })
}

// Commit makes the file durable and visible. After an error the file must not be used: it
// was discarded, or, if a sync failed, it may exist as garbage. A failed sync is never
// repeated.
func (w *Writer) Commit() (Receipt, error) {
	if w.hasEnded {
		return Receipt{}, fmt.Errorf("commit shard %s: %w", w.name, fs.ErrClosed)
	}

	defer w.end()
	w.disk.Wake()
	if err := w.store(); err != nil {
		return Receipt{}, err
	}
	return Receipt{Size: w.size, Hash: HashText(w.hash.Sum128())}, nil
}

// store makes the file durable, in a pack or under its own name.
func (w *Writer) store() error {
	d := w.disk
	isInMemory := w.file == nil && w.err == nil
	if isInMemory && d.packs.hasRoom() {
		return d.packs.append(w.name, w.head)
	}

	if err := w.syncAndClose(); err != nil {
		return errors.Join(err, w.Abort())
	}
	if err := d.fs.Rename(d.tmp(w.name), d.dataPath(w.name)); err != nil {
		return errors.Join(d.classifyWriteError(err), d.fs.Remove(d.tmp(w.name)))
	}

	// The tmp directory needs no sync: after a crash the old name is removed as a leftover, which does not affect the
	// shard.
	return d.syncDir(d.dataDirOf(w.name))
}

// Keep makes an existing file durable, in case its Commit failed or was interrupted. It waits for a running TrashIf. If
// the file is gone, the error satisfies IsNotExist.
func (d *Disk) Keep(name string) error {
	d.trashLock.lock()
	defer d.trashLock.unlock()
	at, err := d.Locate(name)
	if err != nil {
		return err
	}
	if at.IsPacked {
		return d.packs.keep(name)
	}
	return d.syncDir(d.dataDirOf(name))
}

// syncAndClose makes the content durable and closes the file.
func (w *Writer) syncAndClose() error {
	if err := w.flush(nil); err != nil {
		return err
	}
	if err := w.disk.Suspect(); err != nil {
		return err
	}
	if err := w.sync(); err != nil {
		return err
	}

	f := w.file
	w.file = nil
	if err := f.Close(); err != nil {
		return errors.Join(w.disk.markSuspect(err), w.disk.fs.Remove(w.disk.tmp(w.name)))
	}
	return nil
}

// sync flushes the file to the disk. A failure marks the disk as suspect, which blocks further writes.
func (w *Writer) sync() error {
	if err := w.file.Sync(); err != nil {
		return w.disk.markSuspect(err)
	}
	w.disk.noSpace.Record(nil)
	return nil
}

// Abort discards the file. It does nothing after Commit or an earlier Abort.
func (w *Writer) Abort() error {
	defer w.end()
	if w.file == nil {
		return nil
	}
	f := w.file
	w.file = nil
	return errors.Join(f.Close(), w.disk.fs.Remove(w.disk.tmp(w.name)))
}

// File is a file open for reading. It is safe for concurrent use. It stays readable after
// the file was trashed, unless its disk is suspect. Close is optional, because the garbage collector closes it, too.
type File struct {
	io.ReaderAt
	closer io.Closer
	size   int64
	disk   string
	cached *residency // nil: the content is in memory
}

// Size returns the size of the file in bytes.
func (f *File) Size() int64 { return f.size }

// WaitsFor returns the id of the file's disk, or "" if the n bytes at off are in memory. It starts no read. A read
// needs no scratch memory.
func (f *File) WaitsFor(off, n int64) (disk string, scratch int64) {
	if f.cached == nil || f.cached.has(off, n) {
		return "", 0
	}
	return f.disk, 0
}

// Close closes the file.
func (f *File) Close() error {
	f.cached.close()
	return f.closer.Close()
}

// DropCache evicts the file from the page cache, so that the next read comes from the disk. Dirty pages stay.
func (f *File) DropCache() {
	if packed, ok := f.ReaderAt.(*packedFile); ok {
		packed.dropCache()
		return
	}
	onFile(f.ReaderAt, func(fd int) { _ = unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) }) // only a hint
}

// Open opens a file for reading. If the file does not exist, the error satisfies IsNotExist.
func (d *Disk) Open(name string) (*File, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}

	f, err := d.packs.open(name)
	if IsNotExist(err) {
		return d.openUnpacked(name)
	}
	if err != nil {
		return nil, fmt.Errorf("open shard %s: %w", name, err)
	}
	return f, nil
}

func (d *Disk) openUnpacked(name string) (*File, error) {
	f, err := d.fs.Open(d.dataPath(name))
	if err != nil {
		return nil, fmt.Errorf("open shard: %w", err)
	}

	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if d.Suspect() != nil {
		unpinned := unpinnedFile{d.fs, d.dataPath(name)}
		return &File{ReaderAt: unpinned, closer: unpinned, size: info.Size(), disk: d.ID()}, f.Close()
	}
	cached := &residency{file: f, size: info.Size()}
	return &File{ReaderAt: f, closer: f, size: info.Size(), disk: d.ID(), cached: cached}, nil
}

// unpinnedFile opens its file for each read, so that the readers of a failed disk do not keep it from being unmounted.
type unpinnedFile struct {
	fs   FS
	path string
}

func (u unpinnedFile) ReadAt(p []byte, off int64) (int, error) {
	f, err := u.fs.Open(u.path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.ReadAt(p, off)
}

func (unpinnedFile) Close() error { return nil }

// Entry is the name and size of a file on a disk.
type Entry struct {
	Name string
	Size int64

	// IsDamaged says that the file is in a pack, and is known not to match its checksum. Its write was torn by a crash,
	// or it was committed and damaged later; only the catalog knows which.
	IsDamaged bool
}

// Inventory lists all committed shard files on the disk, by name.
func (d *Disk) Inventory() ([]Entry, error) {
	all, err := d.packs.inventory()
	if err != nil {
		return nil, err
	}
	for i := range dataDirs {
		some, err := d.list(filepath.Join(d.dir, dataDir, dataDirName(byte(i))))
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return withoutDuplicates(all), nil
}

// withoutDuplicates sorts entries by name, and keeps the first of each name.
func withoutDuplicates(entries []Entry) []Entry {
	slices.SortStableFunc(entries, func(a, b Entry) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(entries, func(a, b Entry) bool { return a.Name == b.Name })
}

// Temporary lists the files that are being written, and the leftovers of interrupted writes.
func (d *Disk) Temporary() ([]Entry, error) {
	files, err := d.list(filepath.Join(d.dir, tmpDir))
	if err != nil {
		return nil, err
	}
	for name, w := range d.writing.Range { // small files are only in memory
		if w != nil {
			files = append(files, Entry{Name: name.(string)})
		}
	}
	return withoutDuplicates(files), nil
}

// RemoveLeftovers removes the temporary files that no Writer has open, which a crash or a stall leaves.
func (d *Disk) RemoveLeftovers() error {
	files, err := d.Temporary()
	for _, e := range files {
		if _, isOpen := d.writing.LoadOrStore(e.Name, nil); isOpen {
			continue
		}
		if failed := d.fs.Remove(d.tmp(e.Name)); !IsNotExist(failed) {
			err = errors.Join(err, failed)
		}
		d.writing.Delete(e.Name)
	}
	return err
}

// list returns the files in a directory, skipping files that are removed concurrently.
func (d *Disk) list(dir string) ([]Entry, error) {
	entries, err := d.fs.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	files := make([]Entry, 0, len(entries))
	for _, e := range entries {
		info, err := e.Info()
		if IsNotExist(err) || e.IsDir() {
			continue
		}
		if err != nil {
			return nil, err
		}
		files = append(files, Entry{Name: e.Name(), Size: info.Size()})
	}

	return files, nil
}
