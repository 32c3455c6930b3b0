package nodedir

import (
	"io/fs"
	"os"

	"github.com/tarnlake/tarn/internal/private"
)

// groupAndOtherBits are the permission bits for group and other users. A node's files never have them, because they
// contain rows and keys.
const groupAndOtherBits fs.FileMode = 0o077

// closeToOthers removes the permissions of group and others from a directory that the operator
// has created. If that fails it only warns, because a mount point may belong to root. It rejects a directory
// with files of other users, who could read or replace the node's files.
func (n *Dir) closeToOthers(dir string) error {
	if err := makeOwnerOnly(dir); err != nil {
		n.Logger.Warn("other users of this machine may be able to read the node's files", "dir", dir, "error", err)
	}
	return private.CheckOwners(dir)
}

func makeOwnerOnly(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if info.Mode().Perm()&groupAndOtherBits == 0 {
		return nil
	}
	return os.Chmod(dir, info.Mode()&^groupAndOtherBits)
}
