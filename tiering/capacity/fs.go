package capacity

import (
	"errors"
	"io/fs"
	"os"

	"github.com/tarnlake/tarn/tiering"
)

// FS is the operating system's filesystem, within the limits. An operation that exceeds one fails with ENOSPC.
type FS struct{ tiering.OSFS }

// Space returns the figures of the limit, if the path has one.
func (f FS) Space(path string) (tiering.Space, error) {
	space, err := f.OSFS.Space(path)
	if err != nil {
		return space, err
	}

	mu.Lock()
	defer mu.Unlock()
	v := volumeOf(path)
	if v == nil {
		return space, nil
	}
	if v.entries < fewEntries {
		v.count()
	}
	return tiering.Space{
		Total:      roundDown(v.Total.Bytes),
		Free:       roundDown(v.free().Bytes),
		Inodes:     v.Total.Inodes,
		FreeInodes: v.free().Inodes,
	}, nil
}

// Create takes an inode.
func (f FS) Create(path string, mode fs.FileMode) (tiering.Handle, error) {
	if err := take("open", path, Usage{Inodes: 1}); err != nil {
		return nil, err
	}
	file, err := f.OSFS.Create(path, mode)
	if err != nil || journal.Load() == nil {
		return file, err
	}
	return &limitedFile{Handle: file, path: path}, nil
}

// Append takes the blocks by which the file grows.
func (f FS) Append(path string) (tiering.Handle, error) {
	file, err := f.OSFS.Append(path)
	if err != nil || journal.Load() == nil {
		return file, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &limitedFile{Handle: file, path: path, size: info.Size()}, nil
}

// Rename frees the space of the file that it replaces.
func (f FS) Rename(from, to string) error {
	release(to)
	return f.OSFS.Rename(from, to)
}

// Remove frees the space of the file.
func (f FS) Remove(path string) error {
	release(path)
	return f.OSFS.Remove(path)
}

func release(path string) {
	if journal.Load() == nil {
		return
	}
	if info, err := os.Lstat(path); err == nil && !info.IsDir() {
		_ = take("remove", path, Usage{Bytes: -roundUp(info.Size()), Inodes: -1}) // a negative amount always fits
	}
}

// limitedFile takes blocks before it grows.
type limitedFile struct {
	tiering.Handle
	path string
	size int64
}

func (f *limitedFile) Write(p []byte) (int, error) {
	size := f.size + int64(len(p))
	if err := take("write", f.path, Usage{Bytes: roundUp(size) - roundUp(f.size)}); err != nil {
		return 0, err
	}
	f.size = size
	return f.Handle.Write(p)
}
