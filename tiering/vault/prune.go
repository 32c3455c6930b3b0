package vault

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sys/unix"
)

// Prune removes the volumes (tar archives) that contain no file that the caller wants, and returns their count. It then
// compacts the volumes with less than one third wanted bytes, unless a wanted file is damaged or unreadable, or the
// vault is full or on a tape. Volumes with archived rows are kept, unless archives is set.
func (v *Vault) Prune(wanted func(Ref) bool, archives bool) (removed int, _ error) {
	return v.prune(wanted, archives, 1.0/3)
}

// Repack is Prune for a full vault, where it is worth copying nine bytes to free one. It keeps archived rows.
func (v *Vault) Repack(wanted func(Ref) bool) error {
	_, err := v.prune(wanted, false /* archives */, 0.9)
	return err
}

// prune compacts the volumes whose wanted bytes are less than a share of all their bytes.
func (v *Vault) prune(wanted func(Ref) bool, archives bool, minShare float64) (removed int, _ error) {
	defer v.resetIndex()
	var sparse []*volumeState
	keptBytes := map[*volumeState]int64{}
	for _, volume := range v.sortedVolumes() {
		if isArchive(volume.name) && !archives {
			continue
		}
		files, err := v.filesOf(volume)
		if err != nil { // it may have wanted files, and Verify reports it
			continue
		}
		switch kept := v.filesToKeep(volume, files, wanted); {
		case len(kept) == 0:
			if err := v.removeVolume(volume); err != nil {
				return removed, err
			}
			removed++
		case float64(totalSize(kept)) < minShare*float64(totalSize(files)):
			keptBytes[volume] = totalSize(kept)
			sparse = append(sparse, volume)
		}
	}

	if v.isOnTape() {
		return removed, nil
	}

	// The small copies make room for the large ones.
	slices.SortStableFunc(sparse, func(a, b *volumeState) int { return cmp.Compare(keptBytes[a], keptBytes[b]) })
	for _, volume := range sparse {
		err := v.compact(volume, wanted, false /* keepDamaged */)
		isFull := errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
		if errors.Is(err, ErrWrongBytes) || IsUnreadable(err) || isFull {
			continue
		}
		if err != nil {
			return removed, err
		}
		removed++
	}
	return removed, nil
}

func totalSize(files []File) (bytes int64) {
	for _, f := range files {
		bytes += f.Size
	}
	return bytes
}

func (v *Vault) filesToKeep(volume *volumeState, files []File, wanted func(Ref) bool) (kept []File) {
	for _, f := range files {
		if wanted(f.Ref()) && !v.isSuperseded(volume, f) {
			kept = append(kept, f)
		}
	}
	return kept
}

// Erase removes every copy of some files, by copying the other files of their volumes to new volumes. It fails if a
// volume cannot be read. A damaged file is copied as it is and marked, so that it does not keep the erased files.
func (v *Vault) Erase(isErased func(Ref) bool) error {
	defer v.resetIndex()
	for _, volume := range v.sortedVolumes() {
		files, err := v.filesOf(volume)
		if err != nil {
			return fmt.Errorf("volume %s cannot be read: %w", v.tarOf(volume.name), err)
		}
		if !slices.ContainsFunc(files, func(f File) bool { return isErased(f.Ref()) }) {
			continue
		}
		isKept := func(f Ref) bool { return !isErased(f) }
		if err := v.compact(volume, isKept, true /* keepDamaged */); err != nil {
			return fmt.Errorf("volume %s cannot be rewritten: %w", v.tarOf(volume.name), err)
		}
	}
	return nil
}

// compact replaces a volume with a new volume that has only the wanted files.
func (v *Vault) compact(volume *volumeState, wanted func(Ref) bool, keepDamaged bool) error {
	files, err := v.filesOf(volume)
	if err != nil {
		return err
	}
	if err := v.copyFrom(v, volume, v.filesToKeep(volume, files, wanted), keepDamaged); err != nil {
		return err
	}
	return v.removeVolume(volume)
}

// copyFrom copies some files of a volume, which may be in another folder, to a new volume.
func (v *Vault) copyFrom(folder *Vault, volume *volumeState, files []File, keepDamaged bool) error {
	if len(files) == 0 {
		return nil
	}
	src, err := v.open(folder.tarOf(volume.name))
	if err != nil {
		return err
	}
	defer src.Close()
	w, err := v.Begin(isArchive(volume.name))
	if err != nil {
		return err
	}
	defer w.Abort()
	w.keepsDamaged = keepDamaged

	for _, f := range files {
		err := w.Add(f, io.NewSectionReader(src, f.Offset, f.Size))
		if IsDamaged(err) {
			v.Suspect(f.Ref())
		}
		if err != nil {
			return err
		}
	}
	return w.Close()
}

// removeVolume removes a volume. Its catalogue goes first, because nothing would remove it later, and its names have
// partition values. The caller must reset the index.
func (v *Vault) removeVolume(volume *volumeState) error {
	if err := v.removeIfExists(v.jsonOf(volume.name)); err != nil {
		return err
	}
	if err := v.removeIfExists(v.tarOf(volume.name)); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.volumes, volume.name)
	return nil
}
