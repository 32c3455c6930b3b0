package tiering

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// Checkpoints are copies of the catalog, from which it can be restored if it is lost.
// They may contain secrets, so only their owner can read them.
const (
	checkpointDir  = "catalog"
	checkpointEnd  = ".ckpt"
	checkpointKeep = 2 // number of checkpoints retained
)

// ManifestDir is the directory for the manifests to which checkpoints refer. The catalog writes it through FS.
const ManifestDir = "manifests"

// FS returns the disk's filesystem.
func (d *Disk) FS() FS { return d.fs }

// PutCheckpoint writes a catalog checkpoint to the disk and makes it durable, replacing any checkpoint of the same
// name. Only the two checkpoints whose names sort last are kept. It may use the reserve of a full disk, because garbage
// is collected only after a checkpoint.
func (d *Disk) PutCheckpoint(name string, content []byte) error {
	if err := checkName(name); err != nil {
		return err
	}

	defer d.lockCheckpoints()()
	path := filepath.Join(d.dir, checkpointDir, name+checkpointEnd)
	if err := d.Change(func() error { return ReplaceFile(d.fs, path, content) }); err != nil {
		return err
	}
	return d.keepCheckpoints(checkpointKeep)
}

// ReadCheckpoint calls read with the content of a catalog checkpoint, given a path from Checkpoints.
func (d *Disk) ReadCheckpoint(path string, read func(*io.SectionReader) error) error {
	f, err := d.fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return read(io.NewSectionReader(f, 0, info.Size()))
}

// DropCheckpoints removes all catalog checkpoints and journals from a disk that leaves the cluster.
func (d *Disk) DropCheckpoints() error {
	defer d.lockCheckpoints()()
	return errors.Join(d.keepCheckpoints(0), d.DropJournals(nil))
}

func (d *Disk) lockCheckpoints() (unlock func()) {
	d.checkpointLock.lock()
	return d.checkpointLock.unlock
}

func (d *Disk) keepCheckpoints(newest int) error {
	all, err := d.Checkpoints()
	if err != nil {
		return err
	}
	for _, path := range all[min(newest, len(all)):] {
		if err := d.fs.Remove(path); err != nil {
			return err
		}
	}
	return nil
}

// Checkpoints returns the paths of the disk's catalog checkpoints, in descending order of name.
func (d *Disk) Checkpoints() ([]string, error) { return d.catalogFiles(checkpointEnd) }

func (d *Disk) catalogFiles(suffix string) ([]string, error) {
	entries, err := d.fs.ReadDir(filepath.Join(d.dir, checkpointDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var all []string
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			all = append(all, filepath.Join(d.dir, checkpointDir, e.Name()))
		}
	}

	slices.Sort(all)
	slices.Reverse(all)
	return all, nil
}
