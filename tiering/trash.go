package tiering

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Deletes work on full and suspect disks, because they only affect garbage. If the filesystem has no block or inode
// left for an entry in the trash, the file is removed instead: the trash of such a disk is emptied at once anyway. A
// file in a pack needs room for the pack's index. Without it the move fails, but emptying the trash still frees it.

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

// TrashIf is TrashAll for the files for which isGarbage returns true, and returns how many it has trashed. No Keep
// succeeds between that call and the move. A file that is gone is no error, because several sweeps may have listed it.
func (d *Disk) TrashIf(names []string, index uint64, isGarbage func(name string) bool) (trashed int, _ error) {
	d.trashLock.lock()
	defer d.trashLock.unlock()
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isGarbage(name) })
	if len(names) == 0 {
		return 0, nil
	}

	errs := d.trashAllLocked(names, index)
	for _, err := range errs {
		if err == nil {
			trashed++
		}
	}
	return trashed, cmp.Or(slices.DeleteFunc(errs, IsNotExist)...)
}

// TrashAll moves several files to the disk's trash, with one sync per directory. It returns an error or nil for each
// file.
func (d *Disk) TrashAll(names []string, index uint64) []error {
	d.trashLock.lock()
	defer d.trashLock.unlock()
	return d.trashAllLocked(names, index)
}

func (d *Disk) trashAllLocked(names []string, index uint64) []error {
	if err := d.packs.load(); err != nil {
		return slices.Repeat([]error{err}, len(names))
	}

	packed := map[string]bool{}
	var unpacked []string
	for _, name := range names {
		packed[name] = d.packs.trash(name, index)
		// A packed file can also have a file of its own, if it was undeleted and its pack has lost the index since.
		if !packed[name] || !d.isMissing(d.dataPath(name)) {
			unpacked = append(unpacked, name)
		}
	}
	saveErr := d.packs.save()
	unpackedErrs := d.trashUnpacked(unpacked, index)

	errs := make([]error, len(names))
	for i, name := range names {
		errs[i] = unpackedErrs[name]
		// A file that seems not to exist may be in a pack, where an earlier deletion is not durable yet.
		mayBePacked := packed[name] || IsNotExist(errs[i])
		if saveErr != nil && mayBePacked {
			errs[i] = fmt.Errorf("trash shard %s: %w", name, saveErr)
		}
	}
	return errs
}

// trashUnpacked is TrashAll for the files that are not in packs. It returns the errors by name.
func (d *Disk) trashUnpacked(names []string, index uint64) map[string]error {
	if len(names) == 0 {
		return nil
	}
	errs := map[string]error{}
	bin := d.trashAt(index)
	mkdirErr := mkdir(d.fs, bin)
	for _, name := range names {
		switch err := checkName(name); {
		case err != nil:
			errs[name] = err
		case isNoSpace(mkdirErr):
			errs[name] = d.fs.Remove(d.dataPath(name))
		case mkdirErr != nil:
			errs[name] = mkdirErr
		default:
			errs[name] = d.trashOne(name, bin)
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
	for _, name := range names {
		for _, dir := range append(trashDirs, d.dataDirOf(name)) {
			if errs[name] == nil {
				errs[name] = sync(dir)
			}
		}
	}

	return errs
}

func (d *Disk) trashOne(name, bin string) error {
	err := d.fs.Rename(d.dataPath(name), filepath.Join(bin, name))
	if isNoSpace(err) {
		err = d.fs.Remove(d.dataPath(name))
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

func (d *Disk) isMissing(path string) bool {
	f, err := d.fs.Open(path)
	if err == nil {
		f.Close()
	}
	return IsNotExist(err)
}

// Undelete moves a file back from the trash of a catalog index. It never replaces an existing file. A file in a pack is
// copied to a file of its own and also stays in the trash, so Undelete is safe while another process uses the disk.
func (d *Disk) Undelete(name string, index uint64) error {
	if err := checkName(name); err != nil {
		return err
	}

	d.trashLock.lock()
	defer d.trashLock.unlock()
	exists, err := d.has(name)
	if exists {
		return &fs.PathError{Op: "undelete shard", Path: d.Path(name), Err: fs.ErrExist}
	}
	if err != nil {
		return err
	}

	err = d.fs.Rename(filepath.Join(d.trashAt(index), name), d.dataPath(name))
	if IsNotExist(err) && d.packs.findTrashed(name, index) != nil {
		return d.unpack(name, index)
	}
	if err != nil {
		return fmt.Errorf("undelete shard: %w", err)
	}
	return errors.Join(d.syncDir(d.dataDirOf(name)), d.syncBin(index))
}

// unpack copies a record in the trash to a file of its own.
func (d *Disk) unpack(name string, index uint64) error {
	content, err := d.packs.readTrashed(name, index)
	if err != nil {
		return fmt.Errorf("undelete shard %s: %w", name, err)
	}
	w, err := d.CreateFor(ForDeletion, name)
	if err != nil {
		return err
	}
	if _, err := w.Write(content); err != nil {
		return errors.Join(err, w.Abort())
	}
	_, err = w.Commit()
	return err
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
//
// It then rewrites the packs that are mostly deleted, and indexes the full ones, so it should be called regularly.
func (d *Disk) EmptyTrash(ripe func(index uint64) bool) error {
	d.trashLock.lock()
	defer d.trashLock.unlock()
	if err := d.packs.load(); err != nil {
		return err
	}
	emptyErr := d.emptyBins(ripe)
	return errors.Join(emptyErr, d.packs.reclaim())
}

func (d *Disk) emptyBins(ripe func(index uint64) bool) error {
	dirs, err := d.bins()
	if err != nil {
		return err
	}
	bins := append(d.packs.bins(), dirs...)
	slices.Sort(bins)
	for _, index := range slices.Compact(bins) {
		if !ripe(index) {
			continue
		}
		d.packs.emptyBin(index)
		if _, hasDir := slices.BinarySearch(dirs, index); !hasDir {
			continue
		}
		if err := d.emptyBin(d.trashAt(index)); err != nil {
			return err
		}
	}
	return nil
}

// Purge permanently deletes the named files from the trash of a catalog index. Missing files are ignored. Like
// EmptyTrash it does not sync. The space of files in packs is freed by a later EmptyTrash.
func (d *Disk) Purge(index uint64, names ...string) error {
	d.trashLock.lock()
	defer d.trashLock.unlock()
	if err := d.packs.load(); err != nil {
		return err
	}

	bin := d.trashAt(index)
	for _, name := range names {
		if err := checkName(name); err != nil {
			return err
		}
		if d.packs.purge(name, index) {
			continue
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
	// Packs shrink only at the end of a round. Its error may be for lack of the space that the next round frees.
	for limit := 1; emptied == limit/2; limit *= 2 {
		err = d.EmptyTrash(func(uint64) bool { // called in ascending order of index
			if emptied == limit || !d.NeedsCleanup() {
				return false
			}
			emptied++
			return true
		})
	}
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

// Deleted is a file in the trash.
type Deleted struct {
	Entry
	Index uint64 // the catalog index that allowed the delete
}

// IsFragment reports whether d is not a file, but bytes of a pack whose header is torn or damaged.
func (d Deleted) IsFragment() bool { return strings.HasSuffix(d.Name, fragmentSuffix) }

// Deleted lists all files in the trash, in ascending order of catalog index and name.
func (d *Disk) Deleted() ([]Deleted, error) {
	if err := d.packs.load(); err != nil {
		return nil, err
	}
	all, err := d.deletedUnpacked()
	all = append(all, d.packs.deleted()...)
	slices.SortFunc(all, func(a, b Deleted) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Name, b.Name))
	})
	return all, err
}

// deletedUnpacked lists the files in the trash directories.
func (d *Disk) deletedUnpacked() ([]Deleted, error) {
	bins, err := d.bins()
	if err != nil {
		return nil, err
	}
	var all []Deleted
	for _, index := range bins {
		files, err := d.list(d.trashAt(index))
		if ignoreNotExist(err) != nil {
			return all, err
		}
		for _, f := range files {
			all = append(all, Deleted{f, index})
		}
	}
	return all, nil
}
