package tiering

import (
	"errors"
	"io/fs"
	"path/filepath"
)

// replaceTmp is a fixed name, so that the next write replaces the leftover of a crash.
const replaceTmp = "new.tmp"

// syncError is a failed fsync, after which the kernel may have dropped dirty pages.
type syncError struct{ error }

func (e syncError) Unwrap() error { return e.error }

// ReplaceFile atomically and durably writes a file that only its owner can read. It creates the file's directory if
// necessary. Only one goroutine at a time may write to a directory.
func ReplaceFile(on FS, path string, content []byte) error {
	dir := filepath.Dir(path)
	if err := on.Mkdir(dir, modeDir); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	tmp := filepath.Join(dir, replaceTmp)
	if err := on.Remove(tmp); err != nil && !IsNotExist(err) {
		return err
	}

	f, err := on.Create(tmp, modeCheckpoint)
	if err != nil {
		return err
	}
	if err := errors.Join(writeAndSync(f, content), f.Close()); err != nil {
		return errors.Join(err, on.Remove(tmp))
	}
	if err := on.Rename(tmp, path); err != nil {
		return err
	}
	return SyncNames(on, dir)
}

func writeAndSync(f Handle, content []byte) error {
	if _, err := f.Write(content); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return syncError{err}
	}
	return nil
}

// SyncNames makes a directory's own name and its entries durable.
func SyncNames(on FS, dir string) error {
	if err := errors.Join(on.SyncDir(filepath.Dir(dir)), on.SyncDir(dir)); err != nil {
		return syncError{err}
	}
	return nil
}

// Change runs ReplaceFile or SyncNames on the disk, unless it is suspect. It ignores the disk's watermarks. A failed
// fsync, and any failure except a full or stalled disk, makes the disk suspect.
func (d *Disk) Change(change func() error) error {
	if err := d.Suspect(); err != nil {
		return err
	}
	err := change()
	if _, failedSync := errors.AsType[syncError](err); failedSync {
		return d.markSuspect(err)
	}
	if err != nil {
		return d.classifyWriteError(err)
	}
	return nil
}
