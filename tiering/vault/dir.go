package vault

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tarnlake/tarn/internal/flock"
)

// Dir is a Store in a local directory. An object is written under a temporary name, synced and renamed.
//
// A vault may be a stranger's disk, so Dir follows no symbolic link, not even in its own path, and reads only regular
// files.
type Dir string

// partSuffix is the file name suffix of a vault object that is still being written.
const partSuffix = ".part"

// Create implements Store.
func (d Dir) Create(name string) (Object, error) {
	folder, base := path.Split(name)
	dir, err := d.openFolder(folder, true)
	if err != nil {
		return nil, err
	}
	if unix.Fstatat(dir.fd(), base, &unix.Stat_t{}, unix.AT_SYMLINK_NOFOLLOW) == nil {
		return nil, errors.Join(dir.wrap("create", base, fs.ErrExist), dir.Close())
	}

	_ = dir.remove(base + partSuffix) // left by a killed process
	f, err := dir.open(base+partSuffix, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL)
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return &dirObject{File: f, vault: d, dir: dir, base: base}, nil
}

type dirObject struct {
	*os.File
	vault Dir
	dir   dirHandle
	base  string
	ended bool
}

// Commit implements Object.
func (o *dirObject) Commit() error {
	o.ended = true
	defer o.dir.Close()

	unfinished := o.base + partSuffix
	if err := errors.Join(o.Sync(), o.Close()); err != nil {
		return errors.Join(err, o.dir.remove(unfinished))
	}
	if err := unix.Renameat(o.dir.fd(), unfinished, o.dir.fd(), o.base); err != nil {
		return errors.Join(o.dir.wrap("rename", o.base, err), o.dir.remove(unfinished))
	}
	if err := o.dir.sync(); err != nil {
		return err
	}
	return o.vault.syncTape()
}

// Abort implements Object.
func (o *dirObject) Abort() error {
	if o.ended {
		return nil
	}
	o.ended = true
	return errors.Join(o.Close(), o.dir.remove(o.base+partSuffix), o.dir.Close())
}

// Open implements Store. It drops the file from the page cache, so that reads come from the disk.
func (d Dir) Open(name string) (Source, error) {
	f, size, err := d.openFile(name, unix.O_RDONLY)
	if err != nil {
		return nil, err
	}
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // a hint
	return dirSource{f, size}, nil
}

type dirSource struct {
	*os.File
	size int64
}

// Size implements Source.
func (s dirSource) Size() int64 { return s.size }

// List implements Store.
func (d Dir) List(folder string) (names []string, err error) {
	entries, err := d.entries(folder)
	if errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errOffline) {
		return nil, nil
	}
	for _, e := range entries {
		if e.Type().IsRegular() && !strings.HasSuffix(e.Name(), partSuffix) {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return names, err
}

// CheckEmpty returns an error if the directory has files or folders, apart from lost+found and an unfinished object
// whose name starts with first.
func (d Dir) CheckEmpty(first string) error {
	entries, err := d.entries("")
	for _, e := range entries {
		isUnfinished := strings.HasPrefix(e.Name(), first) && strings.HasSuffix(e.Name(), partSuffix)
		if e.Name() != "lost+found" && !isUnfinished {
			return fmt.Errorf("%s: %w", d, unix.ENOTEMPTY)
		}
	}
	return err
}

const lockName = "lock"

// Lock implements Store. Taking an exclusive lock also removes unfinished objects.
func (d Dir) Lock(shared bool) (unlock func(), err error) {
	f, _, err := d.openFile(lockName, unix.O_RDWR|unix.O_CREAT)
	if shared && IsReadOnly(err) {
		return func() {}, nil
	}
	if err != nil {
		return nil, err
	}

	mode := flock.Exclusive
	if shared {
		mode = flock.Shared
	}
	lock, err := flock.Try(f, mode)
	if errors.Is(err, flock.ErrHeld) {
		return nil, ErrInUse
	}
	unlock = func() { lock.Close() }
	if err != nil { // the file system has no locks
		unlock = func() {}
	}

	if !shared {
		for _, folder := range dataFolders {
			d.removeUnfinished(folder)
		}
	}
	return unlock, nil
}

// removeUnfinished removes the objects in a folder that a killed process was writing. After an error, the next call
// tries again.
func (d Dir) removeUnfinished(folder string) {
	entries, _ := d.entries(folder)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), partSuffix) {
			_ = d.Remove(path.Join(folder, e.Name()))
		}
	}
}

// Remove implements Store.
func (d Dir) Remove(name string) error {
	folder, base := path.Split(name)
	dir, err := d.openFolder(folder, false)
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.remove(base)
}
