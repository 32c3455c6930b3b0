package vault

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Paths are opened one component at a time, relative to the open parent, so that no symbolic link is followed even if
// the directory changes concurrently. os.Root is not enough, because it follows links in its own path and inside the
// root.

var errOffline = errors.New("the vault is offline")

// ErrNotRegular means that a directory vault has a symbolic link, a device or a pipe in place of a file or folder.
var ErrNotRegular = errors.New("is a symbolic link or a special file, which a vault must not contain")

// dirHandle is an open directory.
type dirHandle struct{ *os.File }

// openFolder opens a folder of the vault, or the vault itself for "". If create is set, it creates a missing folder,
// but never the vault's directory: a missing mount point would fill another disk.
func (d Dir) openFolder(folder string, create bool) (dirHandle, error) {
	top, err := os.Open("/")
	if err != nil {
		return dirHandle{}, err
	}
	root, err := dirHandle{top}.descend(string(d), false)
	if err != nil {
		return root, fmt.Errorf("%w: %w", errOffline, err)
	}
	return root.descend(path.Clean("/"+folder), create)
}

// descend opens a directory below dir for reading, and closes dir.
func (dir dirHandle) descend(below string, create bool) (dirHandle, error) {
	defer dir.Close()
	name, rest, _ := strings.Cut(strings.TrimLeft(below, "/"), "/")
	if name == "" {
		f, err := dir.open(".", unix.O_RDONLY)
		return dirHandle{f}, err
	}
	if create && unix.Mkdirat(dir.fd(), name, 0o700) == nil { // otherwise it exists, or open fails
		if err := dir.sync(); err != nil {
			return dirHandle{}, err
		}
	}

	f, err := dir.open(name, unix.O_PATH|unix.O_DIRECTORY)
	if err != nil {
		return dirHandle{}, err
	}
	return dirHandle{f}.descend(rest, create)
}

// openFile opens a regular file of the vault, and returns its size in bytes.
func (d Dir) openFile(name string, flags int) (*os.File, int64, error) {
	folder, base := path.Split(name)
	dir, err := d.openFolder(folder, false)
	if err != nil {
		return nil, 0, err
	}
	defer dir.Close()

	f, err := dir.open(base, flags|unix.O_NONBLOCK) // opening a pipe would block
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	if !info.Mode().IsRegular() {
		return nil, 0, errors.Join(dir.wrap("open", base, ErrNotRegular), f.Close())
	}
	return f, info.Size(), nil
}

func (d Dir) entries(folder string) ([]fs.DirEntry, error) {
	dir, err := d.openFolder(folder, false)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return dir.ReadDir(-1)
}

func (dir dirHandle) fd() int { return int(dir.Fd()) }

func (dir dirHandle) open(name string, flags int) (*os.File, error) {
	fd, err := unix.Openat(dir.fd(), name, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
	if err == unix.ELOOP || err == unix.ENOTDIR {
		err = ErrNotRegular
	}
	if err != nil {
		return nil, dir.wrap("open", name, err)
	}
	return os.NewFile(uintptr(fd), filepath.Join(dir.Name(), name)), nil
}

func (dir dirHandle) remove(name string) error {
	return dir.wrap("remove", name, unix.Unlinkat(dir.fd(), name, 0))
}

func (dir dirHandle) sync() error {
	f, err := dir.open(".", unix.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Sync(); !errors.Is(err, unix.EINVAL) { // unsupported by some file systems, such as tape file systems
		return err
	}
	return nil
}

// wrap adds the path of an entry to an error, which may be nil.
func (dir dirHandle) wrap(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: filepath.Join(dir.Name(), name), Err: err}
}
