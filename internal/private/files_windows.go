package private

import (
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// Windows has only what clients need. It checks no owners or modes: a client's files are in the user's profile, and
// inherit its access control list, which excludes other users.

// Dir creates the directory base/names…, if it does not exist, and returns its path without symbolic links.
func Dir(base string, names ...string) (string, error) {
	dir := filepath.Join(base, filepath.Join(names...))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	return Resolve(dir)
}

// Resolve returns the absolute path of an existing file, without symbolic links.
func Resolve(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// Lock waits for an exclusive lock on a file, and takes ownership of it: the file is closed with the lock, or after an
// error.
func Lock(f *os.File) (io.Closer, error) {
	err := windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK, 0, 1, 0, new(windows.Overlapped))
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}
