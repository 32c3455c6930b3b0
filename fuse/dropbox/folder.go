package dropbox

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// tableFolder is one table's drop box directory. Unless noted otherwise, callers of its methods hold the box's mutex.
type tableFolder struct {
	box    *Box
	name   string // the directory's name in the mount
	table  string
	stored bool                    // it exists in the spool
	files  map[string]*spooledFile // without receipts
}

// folderOf returns a table's drop box directory, and creates its in-memory state if necessary.
func (b *Box) folderOf(name, table string) *tableFolder {
	if b.folders[name] == nil {
		b.folders[name] = &tableFolder{box: b, name: name, table: table, files: map[string]*spooledFile{}}
	}
	return b.folders[name]
}

func (d *tableFolder) spoolPath(names ...string) string {
	return filepath.Join(d.box.spool.tablesDir(), d.name, filepath.Join(names...))
}

// path returns the local spool path of a data file or load receipt; for "", their directory.
func (d *tableFolder) path(name string) string { return d.spoolPath("files", name) }

func (d *tableFolder) attemptPath(name string) string { return d.spoolPath("attempts", name) }

// store creates a table's directory in the local spool. The file that records the table name is written last, so a
// directory without it has no data files.
func (d *tableFolder) store() error {
	if d.stored {
		return nil
	}
	if err := errors.Join(makeDirs(d.path("")), makeDirs(d.attemptPath(""))); err != nil {
		return err
	}

	if err := d.box.spool.write(d.spoolPath("table"), []byte(d.table)); err != nil {
		return err
	}
	d.stored = true
	return nil
}

// isEmpty reports whether a table's drop box directory has neither data files nor load receipts.
func (d *tableFolder) isEmpty() bool {
	dir, err := os.Open(d.path(""))
	if err != nil {
		return true
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(1) // an error leaves none
	return len(names) == 0
}

func (d *tableFolder) add(name string, m fileMark) *spooledFile {
	d.box.lastID++
	d.box.files++
	f := &spooledFile{folder: d, id: d.box.lastID, name: name, mark: m, writers: map[*fileHandle]bool{}}
	d.files[name] = f
	return f
}

// create creates and opens an empty data file in the spool.
func (d *tableFolder) create(name string) (*spooledFile, *os.File, error) {
	if d.box.files >= maxFiles {
		return nil, nil, syscall.ENOSPC
	}
	if err := d.store(); err != nil {
		return nil, nil, err
	}

	data, err := os.OpenFile(d.path(name), os.O_CREATE|os.O_EXCL|os.O_RDWR, fs.FileMode(incomplete))
	if err != nil {
		return nil, nil, err
	}

	f := d.add(name, incomplete)
	f.changed = true
	d.removeReceipts(name)
	return f, data, nil
}

// removeReceipts removes the NAME.done and NAME.rejected of an earlier file with this name, so that they are not
// mistaken for the new file's.
func (d *tableFolder) removeReceipts(name string) {
	os.Remove(d.path(name + doneSuffix)) // most names have none
	os.Remove(d.path(name + rejectedSuffix))
}

// remove deletes a spooled file or a load receipt. It fails with EBUSY while the file is being loaded.
func (d *tableFolder) remove(name string) error {
	f := d.files[name]
	if f != nil && f.loading {
		return syscall.EBUSY
	}
	if err := os.Remove(d.path(name)); err != nil {
		return err
	}
	if f == nil { // it was a receipt
		return nil
	}

	f.forget()
	return removeIfExists(d.attemptPath(name))
}

// rename renames a spooled file, replacing any file with the new name. If its load was rejected, it is retried.
func (d *tableFolder) rename(from, to string) error {
	f := d.files[from]
	replaced := d.files[to]
	switch {
	case f == nil:
		return syscall.ENOENT
	case f.busy() || (replaced != nil && replaced.busy()):
		return syscall.EBUSY
	}
	if err := os.Rename(d.path(from), d.path(to)); err != nil {
		return err
	}

	if replaced != nil {
		replaced.forget()
	}
	delete(d.files, from)
	d.files[to] = f
	f.name = to
	d.removeReceipts(to)
	if f.mark == rejected {
		d.removeReceipts(from)
		return f.retry()
	}

	f.schedule(d.box.opts.Delay)
	return nil
}

// readSpool finds the files that earlier mounts have left in the spool, and schedules them for loading.
func (b *Box) readSpool() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	dirs, err := os.ReadDir(b.spool.tablesDir())
	if err != nil {
		return err
	}

	for _, dir := range dirs {
		table, err := os.ReadFile(filepath.Join(b.spool.tablesDir(), dir.Name(), "table"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}

		d := b.folderOf(dir.Name(), string(table))
		d.stored = true
		if err := errors.Join(d.readFiles(), d.readAttempts()); err != nil {
			return err
		}
	}
	return nil
}

func (d *tableFolder) readFiles() error {
	entries, err := os.ReadDir(d.path(""))
	if err != nil {
		return err
	}

	for _, e := range entries {
		if isReceipt(e.Name()) {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return err
		}

		m := fileMark(info.Mode())
		if m != complete && m != rejected {
			m = incomplete
		}
		f := d.add(e.Name(), m)
		if m == incomplete && info.Size() > 0 {
			f.damage = notClosed
		}
		f.schedule(d.box.opts.Delay)
	}
	return nil
}

// readAttempts restores the on-disk records of load attempts that a restart interrupted, and deletes records that are
// no longer needed.
func (d *tableFolder) readAttempts() error {
	entries, err := os.ReadDir(d.attemptPath(""))
	if err != nil {
		return err
	}

	for _, e := range entries {
		path := d.attemptPath(e.Name())
		if f := d.files[e.Name()]; f != nil && f.mark == complete {
			err = readJSON(path, &f.first)
		} else {
			err = os.Remove(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func readJSON(path string, v any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, v); err != nil {
		return &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return nil
}
