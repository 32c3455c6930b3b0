package tiering

import (
	"io"
	"io/fs"
	"math"
	"os"

	"golang.org/x/sys/unix"
)

// FS is the filesystem under a disk. Paths are those of the operating system. Errors are *fs.PathError or wrap a
// syscall error; errors.Is works for fs.ErrNotExist and fs.ErrExist. Implementations are safe for concurrent use.
//
// OSFS is the real filesystem. Guard adds time limits. Package crashfs, for tests, loses unsynced data.
type FS interface {
	Create(path string, mode fs.FileMode) (Handle, error) // a new file to write; fs.ErrExist if it exists
	Append(path string) (Handle, error)                   // an existing file to write at its end
	Open(path string) (Handle, error)                     // an existing file to read
	Rename(from, to string) error                         // atomic; replaces to
	Remove(path string) error                             // a file or an empty directory
	Mkdir(path string, mode fs.FileMode) error            // fs.ErrExist if it exists
	ReadDir(path string) ([]fs.DirEntry, error)
	SyncDir(path string) error // makes the names in a directory durable
	Space(path string) (Space, error)
}

// File modes. Only the node may read its files, because they contain rows and keys. Only
// a pack is ever opened for writing again.
const (
	modeShard      fs.FileMode = 0o400
	modePack       fs.FileMode = 0o600
	modeCheckpoint fs.FileMode = 0o600
	modeDir        fs.FileMode = 0o700
)

// Handle is an open file. Write appends. Sync makes written data durable; after a failed
// Sync the file must be discarded. *os.File has these methods.
type Handle interface {
	io.Writer
	io.ReaderAt
	io.Closer
	Sync() error
	Stat() (fs.FileInfo, error)
}

// OSFS is the filesystem of the operating system.
type OSFS struct{}

// Host is the filesystem of a node's directory and disks. Only capacity.Install changes it, so that tests can fill it.
var Host FS = OSFS{}

// osFile syncs with fdatasync: data and size, but not timestamps.
type osFile struct{ *os.File }

func (f osFile) Sync() error {
	for {
		err := unix.Fdatasync(int(f.Fd()))
		if err == unix.EINTR { // interrupted before it started, so not a failed sync
			continue
		}
		if err != nil {
			return &fs.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
		return nil
	}
}

// openFile is os.OpenFile without the attempt to register the file with the poller, which takes five system calls.
func openFile(path string, flags int, mode fs.FileMode) (*os.File, error) {
	for {
		fd, err := unix.Open(path, flags|unix.O_CLOEXEC, uint32(mode.Perm()))
		if err == nil {
			return os.NewFile(uintptr(fd), path), nil
		}
		if err != unix.EINTR {
			return nil, &fs.PathError{Op: "open", Path: path, Err: err}
		}
	}
}

// Create creates a file for writing.
func (OSFS) Create(path string, mode fs.FileMode) (Handle, error) {
	f, err := openFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// Append opens a file for writing at its end.
func (OSFS) Append(path string) (Handle, error) {
	f, err := openFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// Open opens a file for reading.
func (OSFS) Open(path string) (Handle, error) {
	f, err := openFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Rename renames a file.
func (OSFS) Rename(from, to string) error { return os.Rename(from, to) }

// Remove removes a file or an empty directory.
func (OSFS) Remove(path string) error { return os.Remove(path) }

// Mkdir creates a directory.
func (OSFS) Mkdir(path string, mode fs.FileMode) error { return os.Mkdir(path, mode) }

// ReadDir lists a directory, by name.
func (OSFS) ReadDir(path string) ([]fs.DirEntry, error) { return os.ReadDir(path) }

// SyncDir makes the names in a directory durable.
func (OSFS) SyncDir(path string) error {
	d, err := openFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer d.Close() // read-only, so Close cannot lose data
	return d.Sync()
}

// Space returns the space on the filesystem that holds path.
func (OSFS) Space(path string) (Space, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return Space{}, &fs.PathError{Op: "statfs", Path: path, Err: err}
	}
	unit := int64(s.Bsize)
	space := Space{Total: int64(s.Blocks-s.Bfree+s.Bavail) * unit, Free: int64(s.Bavail) * unit}
	if s.Ffree <= s.Files && s.Files <= math.MaxInt64 { // CephFS and others report -1 for "no limit"
		space.Inodes = int64(s.Files)
		space.FreeInodes = int64(s.Ffree)
	}
	return space, nil
}
