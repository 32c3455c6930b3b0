package tiering

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/tarnlake/tarn/internal/recent"
	"github.com/zeebo/xxh3"
)

// Sentinel errors of disk operations. Test for them with errors.Is.
var (
	ErrDiskFull = errors.New("disk full")       // no space left, except the reserve
	ErrSuspect  = errors.New("disk is suspect") // a write or an fsync failed; no more writes until it is mounted again
)

// IsNotExist reports whether err says that a file does not exist.
func IsNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// Disk is a mounted disk. It is safe for concurrent use. The caller must make sure that
// no second process mounts the same directory.
type Disk struct {
	fs       FS
	dir      string
	header   diskHeader
	reserve  atomic.Int64 // bytes; negative: the default
	marks    atomic.Pointer[Watermarks]
	fill     atomic.Int32 // a Fill
	writing  sync.Map     // name to *Writer, for files that are being written
	suspect  atomic.Pointer[error]
	slow     atomic.Pointer[error] // see SetSlow
	faults   atomic.Int32
	activity atomic.Int32   // see IsIdle
	noRoom   recent.Failure // see NeedsCleanup
	noSpace  recent.Failure // see RecentlyFull
	packs    *packStore

	headroom atomic.Int64                // see SetHeadroom
	refused  atomic.Pointer[refusedFile] // the last; nil: none

	trashLock      ioMutex // held while the trash changes, and while packs are rewritten
	checkpointLock ioMutex // held while checkpoints change
}

// ID returns the UUID of the disk.
func (d *Disk) ID() string { return d.header.Disk }

// Dir returns the directory from which the disk was mounted.
func (d *Disk) Dir() string { return d.dir }

// Check returns an error if the disk is no longer where it was mounted. An unmounted disk
// looks like an empty directory.
func (d *Disk) Check() error {
	h, err := readHeader(d.fs, d.dir)
	if err != nil {
		return err
	}
	if h.Disk != d.header.Disk {
		return fmt.Errorf("disk %s: the directory now has disk %s, but disk %s was mounted",
			d.dir, h.Disk, d.header.Disk)
	}
	return nil
}

// Path returns the path of a file with that name, whether it exists or not. For a file in a pack it returns
// "PACK:OFFSET+SIZE:NAME", which "tarn segment" accepts. It is for messages; use Open to read the file.
func (d *Disk) Path(name string) string {
	r, err := d.packs.find(name)
	if err != nil || r == nil {
		return d.dataPath(name)
	}
	at := d.packs.snapshot(r)
	return fmt.Sprintf("%s:%d+%d:%s", d.packs.path(at.pack.id, packSuffix), at.offset, at.size, name)
}

// dataPath returns the path of a file that is not in a pack.
func (d *Disk) dataPath(name string) string { return filepath.Join(d.dataDirOf(name), name) }

// dataDirOf returns the directory for a file. It hashes the name, because names are sequential, so their prefixes would
// fill one directory at a time.
func (d *Disk) dataDirOf(name string) string {
	return filepath.Join(d.dir, dataDir, dataDirName(byte(xxh3.HashString(name))))
}

func (d *Disk) tmp(name string) string { return filepath.Join(d.dir, tmpDir, name) }

// HeaderName is the file that marks a directory as a disk.
const HeaderName = "disk.json"

const (
	dataDir  = "data"
	tmpDir   = "tmp"
	trashDir = "trash"
	dataDirs = 256
)

func dataDirName(b byte) string { return fmt.Sprintf("%02x", b) }

// checkName allows file names with letters, digits, '-', '_' and '.', but no leading dot, so that a name cannot leave
// its directory.
func checkName(name string) error {
	ok := name != "" && len(name) <= 255 && name[0] != '.'
	for i := 0; ok && i < len(name); i++ {
		c := name[i]
		isLetter := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
		isDigit := '0' <= c && c <= '9'
		ok = isLetter || isDigit || c == '-' || c == '_' || c == '.'
	}
	if !ok {
		return fmt.Errorf("shard name %.80q: expected 1 to 255 characters from a-z, A-Z, 0-9, '-', '_' and '.', "+
			"without a leading dot", name)
	}
	return nil
}

// classifyWriteError classifies a failed write or rename and returns the error for the caller. Any error other than a
// full or stalled disk marks the disk as suspect, which blocks further writes.
func (d *Disk) classifyWriteError(err error) error {
	if errors.Is(err, ErrStalled) { // a stall can be temporary
		return fmt.Errorf("disk %s: %w", d.dir, err)
	}
	if isNoSpace(err) {
		if s, spaceErr := d.Space(); spaceErr == nil && !s.IsBelowReserve() {
			d.noSpace.Record(err)
		}
		return fmt.Errorf("disk %s: %w: %w", d.dir, ErrDiskFull, err)
	}
	return d.markSuspect(err)
}

func isNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// markSuspect marks the disk as suspect because of err, which blocks further writes. Every failed sync must do so,
// because the kernel may have dropped the dirty pages.
func (d *Disk) markSuspect(err error) error {
	if isTransient(err) { // no request has reached the disk, or its Guard reports the outcome later
		return fmt.Errorf("disk %s: %w", d.dir, err)
	}
	d.faults.Add(1)
	d.suspect.CompareAndSwap(nil, &err)
	return fmt.Errorf("disk %s: %w: %w", d.dir, ErrSuspect, err)
}

// SetSuspect marks the disk as suspect, which blocks writes, because of an error that the caller observed.
func (d *Disk) SetSuspect(err error) { _ = d.markSuspect(err) }

// Suspect returns the reason why the disk accepts no writes, or nil.
func (d *Disk) Suspect() error {
	if g, guarded := d.fs.(*Guard); guarded && d.suspect.Load() == nil {
		if err := g.Failed(); err != nil {
			d.SetSuspect(err)
		}
	}
	if p := d.suspect.Load(); p != nil {
		return fmt.Errorf("disk %s: %w since: %w", d.dir, ErrSuspect, *p)
	}
	return nil
}

// SetSlow marks the disk as slower than its peers, with a reason; nil removes the mark.
func (d *Disk) SetSlow(why error) {
	if why == nil {
		d.slow.Store(nil)
		return
	}
	d.slow.Store(&why)
}

// Slow returns why the disk is marked as slower than its peers, or nil. A slow disk works, but should be the last
// choice for I/O.
func (d *Disk) Slow() error {
	if why := d.slow.Load(); why != nil {
		return *why
	}
	return nil
}

// RecentlyStalled returns an error if the disk is stalled, or was stalled within the last minute. Such a disk should be
// a last resort. Without a Guard the result is nil.
func (d *Disk) RecentlyStalled() error {
	if g, guarded := d.fs.(*Guard); guarded {
		return g.RecentlyStalled()
	}
	return nil
}

// RecentlyFull returns an error if the filesystem has just refused a write because of a limit that Space does not show,
// such as a user's quota or the metadata of Btrfs.
func (d *Disk) RecentlyFull() error { return d.noSpace.Err() }

// Hung returns an error if the disk has been stalled for at least a minute, and may never recover. Without a Guard the
// result is nil.
func (d *Disk) Hung() error {
	if g, guarded := d.fs.(*Guard); guarded {
		return g.Hung()
	}
	return nil
}

// Faults returns how many writes and syncs have failed since Mount, excluding disk-full errors.
func (d *Disk) Faults() int { return int(d.faults.Load()) }

func (d *Disk) syncDir(dir string) error {
	if err := d.fs.SyncDir(dir); err != nil {
		return d.markSuspect(fmt.Errorf("fsync %s: %w", dir, err))
	}
	return nil
}

// Space returns the disk's total and free bytes, and updates its fill level.
func (d *Disk) Space() (Space, error) {
	s, err := d.fs.Space(d.dir)
	if err != nil {
		return s, fmt.Errorf("disk %s: %w", d.dir, err)
	}
	s.Reserve = d.reserve.Load()
	if s.Reserve < 0 {
		s.Reserve = min(s.Total/20, 1<<30)
	}
	d.updateFill(s)
	return s, nil
}

// SetReserve sets how many bytes must be free for Create and Write. A negative number
// restores the default: 5 % of the filesystem, but at most 1 GiB. The reserve is for
// deletes and the catalog; see Purpose.
func (d *Disk) SetReserve(bytes int64) { d.reserve.Store(max(bytes, -1)) }
