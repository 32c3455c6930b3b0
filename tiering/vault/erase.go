package vault

import (
	"fmt"
	"maps"
	"slices"
)

// Files returns all files of the vault, including damaged files.
func (v *Vault) Files() []Ref {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Keys(v.files)), maps.Keys(v.damaged))
}

// Erase removes every copy of some files, by copying the other files of their volumes to new volumes. It fails if a
// volume cannot be read, or if another file of such a volume has no intact copy.
func (v *Vault) Erase(files map[Ref]bool) error {
	if len(v.bad) > 0 {
		return fmt.Errorf("volume %s cannot be read: %w", v.bad[0].Volume, v.bad[0].Err)
	}
	for _, volume := range slices.Sorted(maps.Keys(v.live)) {
		listed, err := v.catalogueOf(volume)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(listed, func(f File) bool { return files[f.Ref()] }) {
			continue
		}

		var kept []volumeEntry
		for _, f := range v.filesIn(volume) {
			isReplaced := f.Damaged && v.Has(f.Ref())
			if !files[f.Ref()] && !isReplaced {
				kept = append(kept, volumeEntry{volume, f})
			}
		}
		if err := v.rewrite(kept, isArchive(volume)); err != nil {
			return fmt.Errorf("volume %s cannot be rewritten: %w", volume, err)
		}
		if err := v.removeVolume(volume); err != nil {
			return err
		}
	}
	return nil
}
