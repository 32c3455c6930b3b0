package vault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"

	"github.com/tarnlake/tarn/api/fault"
)

// Damage is a vault file that is missing or has wrong bytes, or a whole volume (tar archive) if File is empty.
type Damage struct {
	Volume string
	File
	Err error
}

// verification reads files back, and marks the damaged ones.
type verification struct {
	want     func(*volumeState, File) bool
	progress func(File) error // is called after each file

	damaged   []Damage
	hasMarked bool  // a mark was set or cleared
	unmarked  error // why some damage could not be recorded
	unread    unreadVolumes
}

// Verify reads back each copy of the wanted files, and returns the damaged copies and volumes. It marks
// damaged copies in the catalogues, so that the next backup copies them again; on a write-protected vault, that error
// satisfies IsReadOnly. A marked copy that is intact again loses its mark. progress is called after each copy.
//
// If a volume cannot be read now, Verify continues with the others, and its error satisfies IsUnreadable.
func (v *Vault) Verify(want func(Ref) bool, progress func(File) error) ([]Damage, error) {
	check := &verification{
		want: func(volume *volumeState, f File) bool {
			isReplaced := f.Damaged && v.isSuperseded(volume, f)
			return want(f.Ref()) && !isReplaced
		},
		progress: progress,
	}
	err := check.readVolumes(v, v.sortedVolumes()...)
	return check.damaged, cmp.Or(err, check.unread.err(), check.unmarked)
}

func (c *verification) readVolumes(v *Vault, volumes ...*volumeState) error {
	defer func() {
		if c.hasMarked {
			v.resetIndex()
		}
	}()
	for _, volume := range volumes {
		if err := c.readVolume(v, volume); err != nil {
			return err
		}
	}
	return nil
}

// skip notes a volume that cannot be read now. It returns an error if no other volume would be readable either.
func (c *verification) skip(cause error) error {
	c.unread.add(cause)
	if fault.IsCode(cause, fault.Unavailable) || errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

func (c *verification) readVolume(v *Vault, volume *volumeState) (stop error) {
	files, err := v.filesOf(volume)
	if IsUnreadable(err) {
		return c.skip(err)
	}
	if err != nil {
		c.damaged = append(c.damaged, Damage{Volume: volume.name, Err: err})
		c.unmarked = cmp.Or(c.unmarked, v.DiscardBaseline())
		c.hasMarked = true
		v.markDamaged(volume)
		return nil
	}

	marks := map[int64]bool{}
	hasNewDamage := false
	for i, f := range files {
		if !c.want(volume, f) {
			continue
		}
		err := v.verifyFile(volume, f)
		if IsUnreadable(err) {
			stop = c.skip(err)
			break
		}
		if err != nil {
			c.damaged = append(c.damaged, Damage{volume.name, f, err})
		}
		if isDamaged := err != nil; isDamaged != f.Damaged {
			files[i].Damaged = isDamaged
			marks[f.Offset] = isDamaged
			hasNewDamage = hasNewDamage || isDamaged
		}
		if err := c.progress(f); err != nil {
			return err
		}
	}
	if len(marks) == 0 {
		return stop
	}

	c.hasMarked = true
	v.addMarks(volume, marks)
	if err := v.replaceCatalogue(volume, files); hasNewDamage { // an outdated mark only costs another copy
		c.unmarked = cmp.Or(c.unmarked, err)
	}
	return stop
}

func (v *Vault) verifyFile(volume *volumeState, f File) error {
	src, err := v.openMember(v.tarOf(volume.name), f.Offset, f.Size)
	if err != nil {
		return err
	}
	defer src.Close()
	hash, err := hashOf(io.NewSectionReader(src, 0, f.Size))
	if err != nil {
		return err
	}
	if hash != f.Hash {
		return fmt.Errorf("the file's hash is %s, expected %s", hash, f.Hash)
	}
	return nil
}

func (v *Vault) markDamaged(volume *volumeState) {
	v.mu.Lock()
	defer v.mu.Unlock()
	volume.isDamaged = true
}

func (v *Vault) addMarks(volume *volumeState, marks map[int64]bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if volume.marks == nil {
		volume.marks = map[int64]bool{}
	}
	maps.Copy(volume.marks, marks)
}

// replaceCatalogue stores changed marks. It discards the baseline first, so that no backup relies on a marked file.
func (v *Vault) replaceCatalogue(volume *volumeState, files []File) error {
	text, err := encodeCatalogue(files)
	if err != nil {
		return err
	}
	if err := v.DiscardBaseline(); err != nil {
		return err
	}
	if err := v.removeIfExists(v.jsonOf(volume.name)); err != nil {
		return err
	}
	return v.Write(v.jsonOf(volume.name), text)
}
