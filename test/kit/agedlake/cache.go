package agedlake

import (
	"archive/tar"
	"bufio"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/tarnlake/tarn/internal/flock"
	"github.com/tarnlake/tarn/internal/tuning"
	"github.com/tarnlake/tarn/test/kit"
)

// sources has everything in the repository on which the content of a lake can depend.
var sources = []string{
	"go.mod", "go.sum", "api", "client", "daemon", "format", "index", "internal", "tiering", "test/kit",
}

// today is part of the cache key, because versions expire and schedules fall due. It is read outside virtual time.
var today = time.Now().UTC().Format(time.DateOnly)

// cacheKey identifies the lake that this program would build.
var cacheKey = sync.OnceValue(func() string {
	program := kit.Must(os.Stat(kit.Must(os.Executable())))
	return today + "-" + kit.Must(kit.SourceKey(os.DirFS(kit.Path()), sources, program.ModTime()))
})

// tuningName returns the value of TARN_TUNING that selects the tuning of this process.
func tuningName() string {
	if tuning.IsTest() {
		return "test"
	}
	return "production"
}

// openArchive returns the tar archive of a lake. If the cache lacks it, one caller builds it while the others wait, in
// any process. The cache keeps one archive for each size and tuning.
func openArchive(size Size) (*os.File, error) {
	if size == Large && tuning.IsTest() {
		return nil, errors.New("the large lake needs TARN_TUNING=production")
	}
	dir := kit.Path("bin", "aged", size.Name+"-"+tuningName())
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return nil, err
	}
	file, err := os.Create(dir + ".lock")
	if err != nil {
		return nil, err
	}
	lock, err := flock.Wait(file, flock.Exclusive)
	if err != nil {
		return nil, err
	}
	defer lock.Close()

	path := filepath.Join(dir, cacheKey()+".tar")
	if archive, err := os.Open(path); !errors.Is(err, fs.ErrNotExist) {
		return archive, err
	}
	if err := os.RemoveAll(dir); err != nil {
		return nil, err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	if err := runBuilder(buildRequest{Size: size, Archive: path}); err != nil {
		return nil, err
	}
	return os.Open(path)
}

// pack writes the files below root to an archive, which has its name only when it is complete.
func pack(root, path string) error {
	file, err := os.Create(path + ".tmp")
	if err != nil {
		return err
	}
	defer file.Close()

	buffer := bufio.NewWriterSize(file, 1<<20)
	archive := tar.NewWriter(buffer)
	if err := archive.AddFS(os.DirFS(root)); err != nil {
		return err
	}
	if err := errors.Join(archive.Close(), buffer.Flush(), file.Sync()); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}

// unpack creates the files of an archive below root.
func unpack(file io.Reader, root string) error {
	archive := tar.NewReader(bufio.NewReaderSize(file, 1<<20))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := unpackEntry(archive, header.FileInfo(), filepath.Join(root, header.Name)); err != nil {
			return err
		}
	}
}

func unpackEntry(archive io.Reader, info fs.FileInfo, path string) error {
	if info.IsDir() {
		return os.Mkdir(path, info.Mode().Perm())
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.CopyN(file, archive, info.Size())
	return errors.Join(err, file.Close())
}
