package tiering

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
)

// Deletes work on full and suspect disks, because they only affect garbage. If the filesystem has no block or inode
// left for an entry in the trash, the file is removed instead: the trash of such a disk is emptied at once anyway.

// trashAt returns the trash directory for files that were deleted at a catalog log index. Its name has 16 hexadecimal
// digits, so that names sort like indexes.
func (d *Disk) trashAt(index uint64) string {
	return filepath.Join(d.dir, trashDir, fmt.Sprintf("%016x", index))
}

// Trash moves a file to the trash. index is the catalog log index that authorizes the deletion. Trash is idempotent. If
// the file is neither on the disk nor in the trash of that index, the error satisfies IsNotExist.
func (d *Disk) Trash(name string, index uint64) error {
	return d.TrashAll([]string{name}, index)[0]
}

// TrashIf is like Trash, but first calls isGarbage, and reports whether it has trashed the file. No Keep succeeds
// between that call and the move.
func (d *Disk) TrashIf(name string, index uint64, isGarbage func() bool) (trashed bool, err error) {
	d.trashMu.Lock()
	defer d.trashMu.Unlock()
	if !isGarbage() {
		return false, nil
	}
	err = d.trashAllLocked([]string{name}, index)[0]
	return err == nil, err
}

// TrashAll moves several files to the disk's trash, with one sync per directory. It returns an error or nil for each
// file.
func (d *Disk) TrashAll(names []string, index uint64) []error {
	d.trashMu.Lock()
	defer d.trashMu.Unlock()
	return d.trashAllLocked(names, index)
}

func (d *Disk) trashAllLocked(names []string, index uint64) []error {
	errs := make([]error, len(names))
	bin := d.trashAt(index)
	mkdirErr := mkdir(d.fs, bin)
	for i, name := range names {
		switch err := checkName(name); {
		case err != nil:
			errs[i] = err
		case isNoSpace(mkdirErr):
			errs[i] = d.fs.Remove(d.Path(name))
		case mkdirErr != nil:
			errs[i] = mkdirErr
		default:
			errs[i] = d.trashOne(name, bin)
		}
	}

	// Sync the trash first, so that no crash can lose a file.
	synced := map[string]error{}
	sync := func(dir string) error {
		if _, done := synced[dir]; !done {
			synced[dir] = d.syncDir(dir)
		}
		return synced[dir]
	}

	var trashDirs []string
	if mkdirErr == nil {
		trashDirs = []string{filepath.Join(d.dir, trashDir), bin}
	}
	for i, name := range names {
		for _, dir := range append(trashDirs, d.dataDirOf(name)) {
			if errs[i] == nil {
				errs[i] = sync(dir)
			}
		}
	}

	return errs
}

func (d *Disk) trashOne(name, bin string) error {
	err := d.fs.Rename(d.Path(name), filepath.Join(bin, name))
	if isNoSpace(err) {
		err = d.fs.Remove(d.Path(name))
	}
	if IsNotExist(err) && d.isTrashed(name, bin) {
		return nil // moved by an earlier attempt, which may not have synced
	}
	if err != nil {
		return fmt.Errorf("trash shard: %w", err)
	}
	return nil
}

func (d *Disk) isTrashed(name, bin string) bool {
	f, err := d.fs.Open(filepath.Join(bin, name))
	if err != nil {
		return false
	}
	f.Close()
	return true
}

// Undelete moves a file back from a catalog index's trash directory. It never replaces an existing file.
func (d *Disk) Undelete(name string, index uint64) error {
	if err := checkName(name); err != nil {
		return err
	}

	d.trashMu.Lock()
	defer d.trashMu.Unlock()
	exists, err := d.has(name)
	if exists {
		return &fs.PathError{Op: "undelete shard", Path: d.Path(name), Err: fs.ErrExist}
	}
	if err != nil {
		return err
	}

	if err := d.fs.Rename(filepath.Join(d.trashAt(index), name), d.Path(name)); err != nil {
		return fmt.Errorf("undelete shard: %w", err)
	}
	return errors.Join(d.syncDir(d.dataDirOf(name)), d.syncBin(index))
}

// syncBin syncs a catalog index's trash directory, unless it has been removed concurrently.
func (d *Disk) syncBin(index uint64) error {
	if bins, err := d.bins(); err == nil && !slices.Contains(bins, index) {
		return nil
	}
	return d.syncDir(d.trashAt(index))
}

// EmptyTrash permanently deletes the trash of every catalog index for which ripe returns true, in ascending order. It
// does not sync: files that reappear after a crash are deleted by the next call.
func (d *Disk) EmptyTrash(ripe func(index uint64) bool) error {
	d.trashMu.Lock()
	defer d.trashMu.Unlock()
	bins, err := d.bins()
	if err != nil {
		return err
	}
	for _, index := range bins {
		if !ripe(index) {
			continue
		}
		if err := d.emptyBin(d.trashAt(index)); err != nil {
			return err
		}
	}
	return nil
}

// Purge permanently deletes the named files from the trash of a catalog index. Missing files are ignored. Like
// EmptyTrash it does not sync.
func (d *Disk) Purge(index uint64, names ...string) error {
	d.trashMu.Lock()
	defer d.trashMu.Unlock()
	bin := d.trashAt(index)
	for _, name := range names {
		if err := checkName(name); err != nil {
			return err
		}
		if err := d.fs.Remove(filepath.Join(bin, name)); err != nil && !IsNotExist(err) {
			return fmt.Errorf("purge trash: %w", err)
		}
	}

	left, err := d.fs.ReadDir(bin)
	if err != nil || len(left) > 0 {
		return ignoreNotExist(err)
	}
	return ignoreNotExist(d.fs.Remove(bin))
}

func ignoreNotExist(err error) error {
	if IsNotExist(err) {
		return nil
	}
	return err
}

// bins returns the catalog indexes that have a trash directory, in ascending order.
func (d *Disk) bins() ([]uint64, error) {
	entries, err := d.fs.ReadDir(filepath.Join(d.dir, trashDir))
	if err != nil {
		return nil, err
	}
	var all []uint64
	for _, e := range entries {
		index, err := strconv.ParseUint(e.Name(), 16, 64)
		if err == nil && e.IsDir() && filepath.Base(d.trashAt(index)) == e.Name() {
			all = append(all, index)
		}
	}
	slices.Sort(all)
	return all, nil
}

// EmptyTrashEarly permanently deletes trash, oldest first, while the disk is short of space. It returns the number of
// catalog indexes whose trash was deleted. Like EmptyTrash it does not sync.
func (d *Disk) EmptyTrashEarly() (emptied int, err error) {
	err = d.EmptyTrash(func(uint64) bool { // called in ascending order of index
		if !d.NeedsCleanup() {
			return false
		}
		emptied++
		return true
	})
	_, spaceErr := d.Space() // updates the fill level, so that writes resume
	return emptied, errors.Join(err, spaceErr)
}

func (d *Disk) emptyBin(bin string) error {
	entries, err := d.fs.ReadDir(bin)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := d.fs.Remove(filepath.Join(bin, e.Name())); err != nil && !IsNotExist(err) { // undeleted meanwhile
			return fmt.Errorf("empty trash: %w", err)
		}
	}
	if err := d.fs.Remove(bin); err != nil {
		return fmt.Errorf("empty trash: %w", err)
	}
	return nil
}

// Trashed lists the files in the disk's trash that were deleted at the given catalog log index.
func (d *Disk) Trashed(index uint64) ([]Entry, error) {
	entries, err := d.list(d.trashAt(index))
	if IsNotExist(err) {
		return nil, nil
	}
	return entries, err
}

// Deleted is a file in the trash.
type Deleted struct {
	Entry
	Index uint64 // the catalog index that allowed the delete
}

// Deleted lists all files in the trash, in ascending order of catalog index.
func (d *Disk) Deleted() ([]Deleted, error) {
	bins, err := d.bins()
	if err != nil {
		return nil, err
	}
	var all []Deleted
	for _, index := range bins {
		files, err := d.Trashed(index)
		if err != nil {
			return all, err
		}
		for _, f := range files {
			all = append(all, Deleted{f, index})
		}
	}
	return all, nil
}
