package tiering

import (
	"errors"
	"path/filepath"
	"strings"
)

// Erase durably deletes the whole trash, every deleted byte in packs, the temporary files without a Writer, and the
// catalog checkpoints and journals whose names sort before a name. It is for purges.
func (d *Disk) Erase(checkpoint string) error {
	defer d.Wake() // an idle disk may be left without a checkpoint

	// Each step runs even if an earlier one fails, so that as much as possible is erased.
	leftoversErr := d.RemoveLeftovers()
	syncErr := d.syncDir(filepath.Join(d.dir, tmpDir))
	trashErr := d.eraseTrash()
	if err := errors.Join(leftoversErr, syncErr, trashErr); err != nil {
		return err
	}

	defer d.lockCheckpoints()()
	dir := filepath.Join(d.dir, checkpointDir)
	entries, err := d.fs.ReadDir(dir)
	if IsNotExist(err) {
		return d.syncDir(filepath.Join(d.dir, trashDir))
	}
	for _, e := range entries {
		isLeftover := !strings.HasSuffix(e.Name(), checkpointEnd) && !strings.HasSuffix(e.Name(), journalEnd)
		if e.Name() < checkpoint || isLeftover {
			err = errors.Join(err, d.fs.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return errors.Join(err, d.syncDir(dir), d.syncDir(filepath.Join(d.dir, trashDir)))
}

func (d *Disk) eraseTrash() error {
	d.trashLock.lock()
	defer d.trashLock.unlock()
	if err := d.packs.load(); err != nil {
		return err
	}
	if err := d.packs.rescan(); err != nil {
		return err
	}
	emptyErr := d.emptyBins(func(uint64) bool { return true })
	return errors.Join(emptyErr, d.packs.erase())
}
