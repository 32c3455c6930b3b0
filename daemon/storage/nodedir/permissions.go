package nodedir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// others are the permissions of group and others. Files of a node never have them, because
// they contain rows and keys.
const others fs.FileMode = 0o077

// closeToOthers removes the permissions of others from a directory and everything below it,
// which older versions created with more. If that takes longer than a disk may, it continues
// in the background. It reports errors in the log only, because the owner of a mount point
// may be another user.
func (n *Dir) closeToOthers(dir string) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := errors.Join(removeOthers(dir), closeContent(dir)); err != nil {
			n.Logger.Warn("other users of this machine may be able to read files of the node", "dir", dir, "error", err)
		}
	}()

	select {
	case <-done:
	case <-time.After(n.stallAfter):
	}
}

// closeContent removes the permissions of others below dir. A directory is changed after its
// content, so that the next start can skip it.
func closeContent(dir string) error {
	entries, err := os.ReadDir(dir)
	errs := []error{err}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || info.Mode()&fs.ModeSymlink != 0 || info.Mode().Perm()&others == 0 {
			continue // it may be deleted already
		}
		at := filepath.Join(dir, e.Name())
		if e.IsDir() {
			errs = append(errs, closeContent(at))
		}
		errs = append(errs, removeOthers(at))
	}
	return errors.Join(errs...)
}

func removeOthers(path string) error {
	info, err := os.Stat(path)
	if err == nil && info.Mode().Perm()&others != 0 {
		err = os.Chmod(path, info.Mode()&^others)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
