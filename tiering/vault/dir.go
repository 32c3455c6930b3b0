package vault

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Dir is a Store in a local directory. An object is written under a temporary name, synced and renamed.
type Dir string

// partSuffix is the file name suffix of a vault object that is still being written.
const partSuffix = ".part"

func (d Dir) at(name string) string { return filepath.Join(string(d), filepath.FromSlash(name)) }

// Create implements Store.
func (d Dir) Create(name string) (Object, error) {
	at := d.at(name)
	if _, err := os.Stat(at); err == nil {
		return nil, &fs.PathError{Op: "create", Path: at, Err: fs.ErrExist}
	}
	if _, err := os.Stat(string(d)); err != nil { // an empty mount point would fill another disk
		return nil, fmt.Errorf("the vault is offline: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(at), 0o700); err != nil {
		return nil, err
	}
	_ = os.Remove(at + partSuffix)                                                 // left by a killed process
	f, err := os.OpenFile(at+partSuffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // O_EXCL follows no symbolic link
	if err != nil {
		return nil, err
	}
	return &dirObject{File: f, at: at}, nil
}

type dirObject struct {
	*os.File
	at    string
	ended bool
}

// Commit implements Object.
func (o *dirObject) Commit() error {
	o.ended = true
	err := errors.Join(o.Sync(), o.Close())
	if err == nil {
		err = os.Rename(o.Name(), o.at)
	}
	if err != nil {
		return errors.Join(err, os.Remove(o.Name()))
	}
	return syncDir(filepath.Dir(o.at))
}

// Abort implements Object.
func (o *dirObject) Abort() error {
	if o.ended {
		return nil
	}
	o.ended = true
	return errors.Join(o.Close(), os.Remove(o.Name()))
}

func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	err = f.Sync()
	if errors.Is(err, unix.EINVAL) { // unsupported by some file systems, such as tape file systems
		err = nil
	}
	return errors.Join(err, f.Close())
}

// Open implements Store. It drops the file from the page cache, so that reads come from the disk.
func (d Dir) Open(name string) (Source, error) {
	f, err := os.Open(d.at(name))
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // a hint
	return dirSource{f, info.Size()}, nil
}

type dirSource struct {
	*os.File
	size int64
}

// Size implements Source.
func (s dirSource) Size() int64 { return s.size }

// List implements Store.
func (d Dir) List(folder string) (names []string, err error) {
	if _, err := os.Stat(string(d)); err != nil {
		return nil, fmt.Errorf("the vault is offline: %w", err)
	}
	entries, err := os.ReadDir(d.at(folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.Type().IsRegular() && !strings.HasSuffix(e.Name(), partSuffix) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

const lockName = "lock"

// Lock implements Store. Taking an exclusive lock also removes unfinished objects.
func (d Dir) Lock(shared bool) (unlock func(), err error) {
	if _, err := os.Stat(string(d)); err != nil {
		return nil, fmt.Errorf("the vault is offline: %w", err)
	}
	f, err := os.OpenFile(d.at(lockName), os.O_RDWR|os.O_CREATE, 0o600)
	if shared && err != nil { // the disk is read-only
		return func() {}, nil
	}
	if err != nil {
		return nil, err
	}
	how := unix.LOCK_EX
	if shared {
		how = unix.LOCK_SH
	}
	if err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		f.Close()
		return nil, ErrInUse
	} // other errors mean that the file system has no locks
	if !shared {
		d.removeParts()
	}
	return func() { f.Close() }, nil
}

func (d Dir) removeParts() {
	parts, _ := filepath.Glob(d.at("*/*" + partSuffix)) // the pattern is valid
	for _, name := range parts {
		_ = os.Remove(name) // otherwise the next call tries again
	}
}

// Remove implements Store.
func (d Dir) Remove(name string) error { return os.Remove(d.at(name)) }
