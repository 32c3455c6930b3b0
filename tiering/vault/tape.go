package vault

import (
	"errors"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// LTFS, the file system of tapes, keeps all names in an index that it writes only every five minutes. fsync does not
// write it. These are its virtual attributes, from annex C of the LTFS Format Specification.
const (
	tapeAttribute = "user.ltfs.volumeUUID" // every file and directory has it
	syncAttribute = "user.ltfs.sync"       // setting it on the root writes the index
)

// tapeRoot returns the mount point of the tape that has the directory, or "" if it is not on LTFS.
func (d Dir) tapeRoot() (root string, _ error) {
	for dir := filepath.Clean(string(d)); dir != root; dir = filepath.Dir(dir) {
		_, err := unix.Lgetxattr(dir, tapeAttribute, make([]byte, 256))
		if errors.Is(err, unix.EIO) || errors.Is(err, unix.ENOTCONN) {
			return "", &fs.PathError{Op: "getxattr", Path: dir, Err: err}
		}
		if err != nil { // file systems have many errors for an unknown attribute
			break
		}
		root = dir
	}
	return root, nil
}

// syncTape makes the names in the directory durable if it is on LTFS.
func (d Dir) syncTape() error {
	root, err := d.tapeRoot()
	if root == "" {
		return err
	}
	if err := unix.Lsetxattr(root, syncAttribute, []byte("1"), 0); err != nil {
		return &fs.PathError{Op: "write the index of the tape at", Path: root, Err: err}
	}
	return nil
}

// isOnTape reports whether the vault is on LTFS, where a removal frees no space.
func (v *Vault) isOnTape() bool {
	base, _ := baseOf(v.store)
	dir, ok := base.(Dir)
	if !ok {
		return false
	}
	root, _ := dir.tapeRoot() // the next write reports the error
	return root != ""
}
