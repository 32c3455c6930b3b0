package vault

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// Remote is a Store in an object store, such as S3.
type Remote interface {
	Store
	// Parallel returns the best number of concurrent requests. Disks and tapes get one, because they seek.
	Parallel() int
	// Thaw returns nil if an object can be read. If it is in an archive storage class, Thaw requests a readable copy
	// for some time, and returns fault.Archived.
	Thaw(name string, keep time.Duration) error
	// RemoveVersions removes the versions that a folder still has of removed and replaced objects.
	RemoveVersions(folder string) error
}

// Layer is a Store that transforms the objects of another store.
type Layer interface {
	// Base returns the other store, and the suffix of the names there.
	Base() (_ Store, suffix string)
}

func baseOf(s Store) (_ Store, suffix string) {
	if layer, ok := s.(Layer); ok {
		return layer.Base()
	}
	return s, ""
}

// parallelismOf returns the number of concurrent requests to use for a store.
func parallelismOf(s Store) int {
	base, _ := baseOf(s)
	if remote, ok := base.(Remote); ok {
		return remote.Parallel()
	}
	return 1
}

// Thaw requests readable copies of all archived volumes with some files at once, because each takes hours. It returns
// fault.Archived until they are all readable. Only restores call it, because the server bills it.
func (v *Vault) Thaw(files Set, keep time.Duration) error {
	base, suffix := baseOf(v.store)
	remote, ok := base.(Remote)
	if !ok {
		return nil
	}
	var waiting unreadVolumes
	for name := range v.objectsFor(files) {
		err := remote.Thaw(name+suffix, keep)
		if fault.IsCode(err, fault.Archived) {
			waiting.add(err)
		} else if err != nil {
			return err
		}
	}
	return waiting.err()
}

// objectsFor returns the volumes with the preferred copies of some files. For a file that the index lacks, it returns
// the archived catalogues, which may list it.
func (v *Vault) objectsFor(files Set) map[string]bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.loadIndex(allVolumes)

	names := map[string]bool{}
	isComplete := true
	for key := range files {
		at, exists := v.index.copies[key]
		if exists {
			names[v.tarOf(at.volume.name)] = true
		}
		isComplete = isComplete && exists
	}
	for volume, err := range v.index.gaps {
		if !isComplete && fault.IsCode(err, fault.Archived) {
			names[v.jsonOf(volume.name)] = true
		}
	}
	return names
}

// RemoveVersions completes Erase in a versioned bucket. It fails if a version stays, or if there may be one.
func (v *Vault) RemoveVersions() error {
	base, _ := baseOf(v.store)
	remote, ok := base.(Remote)
	if !ok {
		return nil
	}
	for _, folder := range dataFolders {
		if err := remote.RemoveVersions(folder); err != nil {
			return err
		}
	}
	return nil
}
