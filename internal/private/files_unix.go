//go:build unix

package private

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/flock"
)

// Dir creates the directory base/names… durably with mode 0700, if it does not exist, and returns its path without
// symbolic links. It fails with fault.PermissionDenied if another user could have put a file into it, or could replace
// it (see Resolve). So the caller may use plain paths below it. No link below base is followed.
func Dir(base string, names ...string) (string, error) {
	dir, err := resolve(base, true)
	if err != nil {
		return "", err
	}

	for _, name := range names {
		dir = filepath.Join(dir, name)
		if err := mkdir(dir); err != nil {
			return "", err
		}
		if err := checkPrivate(dir); err != nil {
			return "", err
		}
	}

	return dir, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = checkPrivate(path)
		}
		return ignoreMissing(err) // another process of this user may work here
	})
}

// checkPrivate rejects a symbolic link, and a file or directory that another user can change.
func checkPrivate(path string) error {
	info, err := os.Lstat(path)
	switch {
	case err != nil:
		return err
	case info.Mode()&fs.ModeSymlink != 0:
		return fault.Errorf(fault.PermissionDenied, "%s is a symbolic link", path).
			WithHint("remove it, or choose another directory")
	case stat(info).Uid != self():
		return ownerError(path, info)
	}
	return checkMode(path, info)
}

// Resolve returns the absolute path of an existing file, without symbolic links. It fails with fault.PermissionDenied
// if another user could redirect the path: each directory and link on the way must belong to this user or root, and a
// directory that other users can write must be sticky, like /tmp. These are the rules of OpenSSH's StrictModes.
func Resolve(path string) (string, error) { return resolve(path, false) }

// maxLinks limits the symbolic links in a path, as Linux does.
const maxLinks = 40

// resolve implements Resolve. With create, it creates missing directories.
func resolve(path string, create bool) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}

	done := "/"
	rest := strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		next := filepath.Join(done, rest[0])
		rest = rest[1:]
		target, err := checkStep(next, create)
		switch {
		case err != nil:
			return "", err
		case target == "":
			done = next
			continue
		case links == maxLinks:
			return "", &fs.PathError{Op: "resolve", Path: path, Err: syscall.ELOOP}
		case filepath.IsAbs(target):
			done = "/"
		}
		links++
		rest = append(strings.Split(target, "/"), rest...)
	}
	return done, nil
}

// checkStep checks one element of a path. It returns the target if the element is a symbolic link.
func checkStep(path string, create bool) (target string, err error) {
	info, err := os.Lstat(path)
	if create && errors.Is(err, fs.ErrNotExist) {
		if err := mkdir(path); err != nil {
			return "", err
		}
		info, err = os.Lstat(path)
	}

	switch {
	case err != nil:
		return "", err
	case !hasTrustedOwner(info):
		return "", ownerError(path, info)
	case info.Mode()&fs.ModeSymlink != 0:
		return os.Readlink(path)
	case info.IsDir() && info.Mode()&fs.ModeSticky != 0:
		return "", nil
	}
	return "", checkMode(path, info)
}

// mkdir creates a directory durably, unless the name exists.
func mkdir(path string) error {
	err := os.Mkdir(path, 0o700)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}

	parent, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(parent.Sync(), parent.Close())
}

// CheckOwners fails with fault.PermissionDenied if a directory, or an entry of it, belongs to a user other than this
// user and root.
func CheckOwners(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	paths := []string{filepath.Clean(dir), dir + "/."} // a link, and its target
	for _, e := range entries {
		paths = append(paths, filepath.Join(dir, e.Name()))
	}
	for _, path := range paths {
		if info, err := os.Lstat(path); err == nil && !hasTrustedOwner(info) {
			return ownerError(filepath.Clean(path), info)
		}
	}
	return nil
}

// OpenLog opens a file for appending, or creates it with mode 0600. It fails with fault.PermissionDenied if the path is
// another user's file or symbolic link.
func OpenLog(path string) (*os.File, error) {
	flags := os.O_WRONLY | os.O_CREATE | os.O_APPEND
	info, err := os.Lstat(path)
	switch {
	case err != nil:
		flags |= os.O_EXCL
	case !hasTrustedOwner(info):
		return nil, ownerError(path, info)
	case info.Mode()&fs.ModeSymlink == 0: // otherwise a link such as /dev/stdout
		flags |= syscall.O_NOFOLLOW
	}
	return os.OpenFile(path, flags, 0o600)
}

// Lock waits for an exclusive lock on a file, and takes ownership of it: the file is closed with the lock, or after an
// error.
func Lock(f *os.File) (io.Closer, error) { return flock.Wait(f, flock.Exclusive) }

func stat(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

// hasTrustedOwner reports whether a file belongs to this user or root. In a user namespace, root's files have the owner
// of "/".
func hasTrustedOwner(info fs.FileInfo) bool {
	owner := stat(info).Uid
	if owner == self() || owner == 0 {
		return true
	}
	root, err := os.Stat("/")
	return err == nil && owner == stat(root).Uid
}

func ownerError(path string, info fs.FileInfo) error {
	me := userName(self())
	return fault.Errorf(fault.PermissionDenied, "%s belongs to user %s, not to %s", path, userName(stat(info).Uid), me).
		WithHint("choose another path; or, if you trust its contents: chown -hR %s %s", me, path)
}

// checkMode rejects a file that other users can write.
func checkMode(path string, info fs.FileInfo) error {
	if mode := info.Mode(); mode&0o002 == 0 && (mode&0o020 == 0 || isPersonalGroup(stat(info).Gid)) {
		return nil
	}
	return fault.Errorf(fault.PermissionDenied, "other users can write to %s", path).
		WithHint("choose another path, or: chmod go-w %s", path)
}

// isPersonalGroup reports whether a group is named after this user. Systems with such groups make new files
// group-writable.
func isPersonalGroup(id uint32) bool {
	group, err := user.LookupGroupId(fmt.Sprint(id))
	return err == nil && group.Name == userName(self())
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
