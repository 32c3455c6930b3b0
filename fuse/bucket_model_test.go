package fuse

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tarnlake/tarn/test/kit"
)

// randomUser makes random system calls in a directory. Users with equal seeds and results make the same calls.
type randomUser struct {
	dir    string
	source *rand.ChaCha8
	files  [3]*os.File
}

func pickOne[T any](u *randomUser, values ...T) T {
	return values[rand.New(u.source).IntN(len(values))]
}

// step makes one call, and describes it with its result.
func (u *randomUser) step() string {
	names := []string{"/a", "/a.csv", "/a-1", "/d/a", "/d/ö %20", "/d/e/a"}
	path := u.dir + pickOne(u, names...)
	other := u.dir + pickOne(u, names...)
	folder := u.dir + pickOne(u, "/d", "/d", "/d/e", "/a")
	slot := pickOne(u, 0, 1, 2)
	offset := pickOne[int64](u, 0, 0, 0, 3, 4096, 65_535, 65_536, 200_000, 1<<20+1)
	data := make([]byte, pickOne(u, 1, 10, 5000, 140_000))
	u.source.Read(data)
	f := u.files[slot]

	operation := pickOne(
		u, "write", "write", "pwrite", "pread", "pread", "seek", "ftruncate", "fsync", "fstat", "close",
	)
	if f == nil {
		operation = "open"
	}
	if pickOne(u, false, true) {
		operation = pickOne(
			u, "save", "truncate", "unlink", "rename", "rename", "mkdir", "rmdir", "chmod", "utimes", "walk",
		)
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() && (operation == "rename" || operation == "open") {
		operation = "walk"
	}

	var result any
	var err error
	switch operation {
	case "open":
		flags := pickOne(u, os.O_RDONLY, os.O_RDWR, os.O_RDWR, os.O_WRONLY|os.O_APPEND, os.O_RDWR|os.O_TRUNC)
		flags |= pickOne(u, 0, os.O_CREATE, os.O_CREATE, os.O_CREATE|os.O_EXCL)
		u.files[slot], err = os.OpenFile(path, flags, 0o640)
		result = flags
	case "write":
		result, err = f.Write(data)
	case "pwrite":
		result, err = f.WriteAt(data, offset)
	case "pread":
		_, err = f.ReadAt(data, offset)
		result = etagOf(data)
	case "seek":
		result, err = f.Seek(offset, pickOne(u, io.SeekStart, io.SeekEnd))
	case "ftruncate":
		err = f.Truncate(offset)
	case "fsync":
		err = f.Sync()
	case "fstat":
		result = describeInfo(f.Stat())
	case "close":
		err = f.Close()
		u.files[slot] = nil
	case "save":
		err = os.WriteFile(path, data, 0o644)
	case "truncate":
		if info, err := os.Stat(path); err == nil && !info.IsDir() && info.Size() == offset {
			offset++ // otherwise ext4 changes the modification time, and tmpfs does not
		}
		err = os.Truncate(path, offset)
	case "unlink":
		err = unix.Unlink(path)
	case "rename":
		err = unix.Rename(path, other)
	case "mkdir":
		err = unix.Mkdir(folder, 0o750)
	case "rmdir":
		err = unix.Rmdir(folder)
	case "chmod":
		err = unix.Chmod(pickOne(u, path, folder), pickOne[uint32](u, 0o700, 0o754))
	case "utimes":
		err = os.Chtimes(path, time.Time{}, time.Unix(offset, 123_456_789))
	case "walk":
		result = describeTree(u.dir)
	}
	text := fmt.Sprintln(operation, path, other, folder, slot, offset, len(data), "=", result, err)
	return strings.ReplaceAll(text, u.dir, "")
}

func (u *randomUser) closeAll() (err error) {
	for _, f := range u.files {
		if f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	return err
}

// describeInfo includes the modification time of a file if utimes has set it.
func describeInfo(info fs.FileInfo, err error) string {
	switch {
	case err != nil:
		return err.Error()
	case info.IsDir():
		return info.Mode().String()
	case info.ModTime().Year() > 2000:
		return fmt.Sprint(info.Mode(), info.Size())
	}
	return fmt.Sprint(info.Mode(), info.Size(), info.ModTime().UnixNano())
}

func describeTree(dir string) string {
	var lines []string
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		var content []byte
		if err == nil && !info.IsDir() {
			content, err = os.ReadFile(path)
		}
		if path != dir {
			lines = append(lines, path[len(dir):], describeInfo(info, err), etagOf(content))
		}
		return err
	})
	return fmt.Sprint(lines, err)
}

// TestBucketAgreesWithLocalDirectory runs with and without the kernel's cache of names.
func TestBucketAgreesWithLocalDirectory(t *testing.T) {
	for seed := range kit.Size[byte](2, 8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l := newBucketLake(t)
			dir := l.mountWritable(Options{Refresh: []time.Duration{time.Hour, 2 * time.Nanosecond}[seed%2]})
			mounted := &randomUser{dir: dir, source: rand.NewChaCha8([32]byte{seed})}
			local := &randomUser{dir: t.TempDir(), source: rand.NewChaCha8([32]byte{seed})}
			defer mounted.closeAll()
			defer local.closeAll()

			var history []string
			for range kit.Size(300, 1000) {
				want := local.step()
				if got := mounted.step(); got != want {
					t.Fatalf("after\n%s\ngot  %swant %s", history[max(0, len(history)-40):], got, want)
				}
				history = append(history, want)
			}
			kit.NoError(t, mounted.closeAll())
			kit.WantEqual(t, "the files in another mount", describeTree(l.mount(0)), describeTree(local.dir))
			kit.Await(t, "an empty staging area", func() bool {
				var space unix.Statfs_t
				return unix.Statfs(dir, &space) == nil && int64(space.Bfree)*space.Bsize == DefaultStagingBytes
			})
		})
	}
}
