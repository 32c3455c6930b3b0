package manifest

import (
	"io/fs"
	"path/filepath"
	"syscall"

	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
)

// Dir is a directory with copies of manifests. It is created on first use.
type Dir struct {
	FS      tiering.FS // must be comparable
	Path    string
	Reserve int64 // free bytes that a write must leave

	disk *tiering.Disk // nil: it is not on a data disk
}

// In returns the manifest directory below a directory of the operating system.
func In(parent string) Dir {
	return Dir{FS: tiering.Host, Path: filepath.Join(parent, tiering.ManifestDir)}
}

// On returns the manifest directories of data disks.
func On(disks ...*tiering.Disk) (dirs []Dir) {
	for _, m := range disks {
		dirs = append(dirs, Dir{FS: m.FS(), Path: filepath.Join(m.Dir(), tiering.ManifestDir), disk: m})
	}
	return dirs
}

// Disk returns the data disk that has the directory, or nil.
func (d Dir) Disk() *tiering.Disk { return d.disk }

// IsIdle reports whether the directory is on an idle disk. Save and Sweep leave it unchanged then.
func (d Dir) IsIdle() bool { return d.disk != nil && d.disk.IsIdle() }

// Names lists the manifests.
func (d Dir) Names() (names []string, _ error) {
	entries, err := d.FS.ReadDir(d.Path)
	if tiering.IsNotExist(err) {
		return nil, nil
	}
	for _, e := range entries {
		if IsName(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// durableNames lists the manifests and syncs the directory, because the previous process may have ended after a rename.
func (d Dir) durableNames() ([]string, error) {
	names, err := d.Names()
	if err != nil || len(names) == 0 {
		return nil, err
	}
	return names, d.sync()
}

// Verify reads a manifest and compares it with its checksums. keys is nil in a lake without encryption.
func (d Dir) Verify(keys *crypt.Keyring, name string) error {
	_, err := d.read(keys, name, fileReader.content)
	return err
}

func (d Dir) read(keys *crypt.Keyring, name string, part func(fileReader) ([]byte, error)) ([]byte, error) {
	f, err := d.FS.Open(filepath.Join(d.Path, name))
	if err != nil {
		return nil, err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	content, err := keys.NewReader(f, info.Size(), 0)
	if err != nil {
		return nil, err
	}
	return part(fileReader{content, name})
}

// Write stores a manifest durably, and replaces an existing copy. Like a checkpoint, it ignores the watermarks of a
// disk. Only one goroutine at a time may write to a directory.
func (d Dir) Write(keys *crypt.Keyring, name string, content []byte) error {
	content = keys.Encrypt(content, 0)
	if err := d.checkSpace(len(content)); err != nil {
		return err
	}
	return d.trackWrite(func() error { return tiering.ReplaceFile(d.FS, filepath.Join(d.Path, name), content) })
}

func (d Dir) checkSpace(bytes int) error {
	if space, err := d.FS.Space(filepath.Dir(d.Path)); err == nil && space.Free-int64(bytes) < d.Reserve {
		return &fs.PathError{Op: "write", Path: d.Path, Err: syscall.ENOSPC}
	}
	return nil
}

// trackWrite makes a failed write count against the directory's data disk.
func (d Dir) trackWrite(write func() error) error {
	if d.disk == nil {
		return write()
	}
	return d.disk.Change(write)
}

func (d Dir) sync() error {
	return d.trackWrite(func() error { return tiering.SyncNames(d.FS, d.Path) })
}

func (d Dir) remove(name string) error {
	if err := d.FS.Remove(filepath.Join(d.Path, name)); !tiering.IsNotExist(err) {
		return err
	}
	return nil
}
