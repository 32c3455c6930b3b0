package tiering

import (
	"errors"
	"path/filepath"
	"strings"
)

// Erase durably deletes the whole trash, the temporary files without a Writer, and the catalog checkpoints whose names
// sort before a name. It is for purges.
func (m *Disk) Erase(checkpoint string) error {
	err := errors.Join(
		m.RemoveLeftovers(), m.syncDir(filepath.Join(m.dir, tmpDir)), m.EmptyTrash(func(uint64) bool { return true }),
	)
	if err != nil {
		return err
	}

	defer m.lockCheckpoints()()
	dir := filepath.Join(m.dir, checkpointDir)
	entries, err := m.fs.ReadDir(dir)
	if IsNotExist(err) {
		return m.syncDir(filepath.Join(m.dir, trashDir))
	}
	for _, e := range entries {
		if e.Name() < checkpoint || !strings.HasSuffix(e.Name(), checkpointEnd) {
			err = errors.Join(err, m.fs.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return errors.Join(err, m.syncDir(dir), m.syncDir(filepath.Join(m.dir, trashDir)))
}
