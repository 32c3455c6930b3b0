package nodedir

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// RemoveOldCatalogs durably deletes the catalogs that finished or interrupted recoveries have left in a node's
// directory. Their zone maps have values of rows. The caller must hold the lock of the directory.
func RemoveOldCatalogs(dir string) error {
	if err := removeByPrefix(dir, "raft.before-"); err != nil {
		return err
	}
	return removeByPrefix(RaftDir(dir), "store.before-", "store.new-", "store.tmp")
}

func removeByPrefix(dir string, prefixes ...string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(e.Name(), prefix) }) {
			continue
		}
		if err := removeTree(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return SyncDir(dir)
}

// removeTree refuses a symbolic link, whose removal would hide the files without deleting them.
func removeTree(path string) error {
	if target, err := os.Readlink(path); err == nil {
		return fmt.Errorf("the old catalog %s is a link to %s; delete both", path, target)
	}
	return os.RemoveAll(path)
}
