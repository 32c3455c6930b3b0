package nodedir

import (
	"os"
	"path/filepath"

	"github.com/tarnlake/tarn/tiering"
)

// Enclosing returns the directory of any node or disk on this machine that is dir or contains dir, or "". A node
// removes files in these directories, so they cannot hold a vault or a further disk. dir is absolute and has no
// symbolic links.
func Enclosing(dir string) string {
	for ; dir != "/"; dir = filepath.Dir(dir) {
		isNodeDir := exists(filepath.Join(dir, IdentityName)) && exists(filepath.Join(dir, LockName))
		if isNodeDir || exists(filepath.Join(dir, tiering.HeaderName)) {
			return dir
		}
	}
	return ""
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
