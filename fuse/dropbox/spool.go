package dropbox

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/zeebo/xxh3"
)

// spoolDir is the local directory that holds a drop box's files until they are loaded:
//
//	CACHE/ingest/CLUSTER-HASH/
//	    lock                       locked by the mount; has the path of the mount
//	    tmp/                       emptied at each start
//	    tables/DIR/table           the name of the table
//	    tables/DIR/files/NAME      what .ingest/DIR shows: files and receipts
//	    tables/DIR/attempts/NAME   see loadAttempt
type spoolDir struct {
	dir  string
	lock *os.File
}

// fileMark is a spooled file's durable state: incomplete, complete or rejected. It is stored as the file's mode, so
// that one rename moves name, contents and state together. The mode bits grant nothing, because other users cannot
// enter the spool directory.
type fileMark fs.FileMode

const (
	incomplete fileMark = 0o600 // being written, or its writer has failed
	complete   fileMark = 0o640 // closed and durable
	rejected   fileMark = 0o644 // not loaded, until the user changes it
)

// lockWait is how long a mount waits for the previous mount to release the spool.
const lockWait = 10 * time.Second

func openSpool(ctx context.Context, cacheDir, cluster, mountDir string) (*spoolDir, error) {
	name := fmt.Sprintf("%s-%016x", url.PathEscape(cluster), xxh3.HashString(mountDir))
	dir, err := private.Dir(cacheDir, "ingest", name)
	if err != nil {
		return nil, CacheDirError(cacheDir, err)
	}

	s := &spoolDir{dir: dir}
	if err := makeDirs(s.tablesDir()); err != nil {
		return nil, CacheDirError(dir, err)
	}
	if err := s.acquire(ctx); err != nil {
		return nil, err
	}
	if err := s.prepare(mountDir); err != nil {
		s.close()
		return nil, CacheDirError(dir, err)
	}

	return s, nil
}

// CacheDirError explains why a mount cannot keep its files in dir, which is its cache directory or below it.
func CacheDirError(dir string, err error) error {
	hint := "--cache-dir DIR, with a writable directory on a local disk"
	if reason, ok := errors.AsType[*fault.Error](err); ok {
		err = reason.WithHint("")
		hint = reason.Hint
	}
	return fault.Errorf(fault.InvalidArgument, "the mount cannot keep its files in %s (--cache-dir): %w", dir, err).
		WithHint("%s", hint)
}

func (s *spoolDir) tablesDir() string { return filepath.Join(s.dir, "tables") }

func (s *spoolDir) tmpDir() string { return filepath.Join(s.dir, "tmp") }

// acquire takes an exclusive file lock on the spool directory, so that only one mount uses it.
func (s *spoolDir) acquire(ctx context.Context) (err error) {
	s.lock, err = os.OpenFile(filepath.Join(s.dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return CacheDirError(s.dir, err)
	}

	ctx, cancel := context.WithTimeout(ctx, lockWait)
	defer cancel()
	for {
		err := syscall.Flock(int(s.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return nil
		}
		if err != syscall.EWOULDBLOCK || retry.Sleep(ctx, 20*time.Millisecond) != nil {
			s.close()
			return fault.Errorf(fault.Conflict, "the drop box cannot lock %s, which another mount may be using: %w",
				s.dir, err).
				WithHint("tarn mount list")
		}
	}
}

// prepare empties tmp, and checks that the filesystem preserves file modes, which store the file states.
func (s *spoolDir) prepare(mountDir string) error {
	_, err := s.lock.WriteAt([]byte(mountDir+"\n"), 0)
	err = errors.Join(err, os.Chmod(s.dir, 0o700), os.RemoveAll(s.tmpDir()), os.Mkdir(s.tmpDir(), 0o700))
	if err != nil {
		return err
	}

	for _, m := range []fileMark{complete, incomplete} {
		if err := s.lock.Chmod(fs.FileMode(m)); err != nil {
			return err
		}
		if info, err := s.lock.Stat(); err != nil || fileMark(info.Mode()) != m {
			return errors.Join(err, errors.New("its filesystem does not preserve file modes"))
		}
	}
	return nil
}

func (s *spoolDir) close() { s.lock.Close() }

// stage writes and syncs a temporary file, which the caller renames.
func (s *spoolDir) stage(data []byte) (path string, err error) {
	f, err := os.CreateTemp(s.tmpDir(), "")
	if err != nil {
		return "", err
	}

	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		os.Remove(f.Name())
		return "", err
	}
	return f.Name(), nil
}

// write replaces a small file atomically and durably.
func (s *spoolDir) write(path string, data []byte) error {
	staged, err := s.stage(data)
	if err != nil {
		return err
	}
	if err := os.Rename(staged, path); err != nil {
		os.Remove(staged)
		return err
	}
	return syncPath(filepath.Dir(path))
}

// makeDirs is os.MkdirAll with durable directories.
func makeDirs(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	parent := filepath.Dir(dir)
	if err := makeDirs(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncPath(parent)
}

// syncPath makes a file or a directory durable.
func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// removeIfExists is like os.Remove, but ignores a missing file.
func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
