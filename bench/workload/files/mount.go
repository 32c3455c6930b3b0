package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// mount is a running tarn mount.
type mount struct {
	dir string
	pid int
}

// withMount calls use with a new mount, whose caches are all cold.
func (b *fixture) withMount(ctx context.Context, use func(mount) error, flags ...string) error {
	home, err := os.MkdirTemp("", "tarn-bench-files")
	if err != nil {
		return err
	}
	defer os.RemoveAll(home)
	dir := filepath.Join(home, "mnt")
	child, err := b.node.Mount(ctx, dir, append(flags, "--cache-dir", filepath.Join(home, "cache"))...)
	if err != nil {
		return err
	}

	err = use(mount{dir, child.PID()})
	if err := errors.Join(err, child.Stop()); err != nil {
		return fmt.Errorf("%w\n%s", err, child.Output())
	}
	return nil
}

// table returns a table's directory in the mount, for one file format.
func (m mount) table(format, name string) string {
	if format == "parquet" {
		return filepath.Join(m.dir, name)
	}
	return filepath.Join(m.dir, "."+format, name)
}

// file is a file with its size.
type file struct {
	path string
	size int64
}

func filesBelow(dir string) (files []file, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			files = append(files, file{path, info.Size()})
		}
		return err
	})
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s has no files", dir)
	}
	return files, err
}

// eachExtent calls use for each range of a file that is not a hole.
func (f file) eachExtent(use func(f *os.File, start, end int64) error) error {
	open, err := os.Open(f.path)
	if err != nil {
		return err
	}
	defer open.Close()

	for end := int64(0); end < f.size; {
		start, err := open.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) { // the rest is a hole
			return nil
		}
		if err != nil {
			return err
		}
		end, err = open.Seek(start, unix.SEEK_HOLE)
		if err != nil {
			return err
		}
		if err := use(open, start, end); err != nil {
			return err
		}
	}
	return nil
}
