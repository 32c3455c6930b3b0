package vault

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"sync"

	"github.com/tarnlake/tarn/internal/contain"
	"github.com/zeebo/xxh3"
)

// fileKey is the hash of a Ref, which takes a sixth of its memory.
type fileKey = xxh3.Uint128

func (r Ref) key() fileKey { return xxh3.HashString128(r.Base + "/" + r.Hash) }

// Set is a compact set of files. Create it with Set{}.
type Set map[fileKey]struct{}

// Add adds a file.
func (s Set) Add(f Ref) { s[f.key()] = struct{}{} }

// Has reports whether the set has a file.
func (s Set) Has(f Ref) bool {
	_, has := s[f.key()]
	return has
}

// fileIndex has the preferred copy of each file in the volumes that were loaded so far.
type fileIndex struct {
	copies map[fileKey]fileCopy
	scope  indexScope
	gaps   map[*volumeState]error // the volumes whose files cannot be listed now
}

// indexScope is a set of volumes. Each scope includes the previous scope.
type indexScope int

const (
	recentVolumes indexScope = iota + 1 // those that the baseline does not list
	allVolumes
)

// fileCopy locates one copy of a file.
type fileCopy struct {
	volume       *volumeState
	offset, size int64
	isDamaged    bool
}

// isPreferredTo prefers an intact copy, then a copy in an archive volume, which Prune keeps, and then the newer copy.
func (c fileCopy) isPreferredTo(other fileCopy) bool {
	switch {
	case c.isDamaged != other.isDamaged:
		return other.isDamaged
	case isArchive(c.volume.name) != isArchive(other.volume.name):
		return isArchive(c.volume.name)
	}
	return c.volume.name >= other.volume.name
}

func (x *fileIndex) add(volume *volumeState, files []File) {
	if x.copies == nil {
		x.copies = map[fileKey]fileCopy{}
	}
	for _, f := range files {
		key := f.Ref().key()
		next := fileCopy{volume, f.Offset, f.Size, f.Damaged}
		if old, exists := x.copies[key]; !exists || next.isPreferredTo(old) {
			x.copies[key] = next
		}
	}
}

func (v *Vault) addVolume(volume *volumeState, files []File) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.volumes[volume.name] = volume
	v.index.add(volume, files)
}

// find returns the preferred copy of a file in at least the volumes of a scope.
func (v *Vault) find(f Ref, scope indexScope) (_ fileCopy, exists bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.loadIndex(scope)
	at, exists := v.index.copies[f.key()]
	return at, exists
}

// loadIndex extends the index to a scope. The caller holds v.mu.
func (v *Vault) loadIndex(scope indexScope) {
	if v.index.scope >= scope {
		return
	}
	if v.index.gaps == nil {
		v.index.gaps = map[*volumeState]error{}
	}
	var adding sync.Mutex
	v.eachVolumeInParallel(func(volume *volumeState) {
		_, isOld := v.baseline.Volumes[v.tarOf(volume.name)]
		if volume.isIndexed || (isOld && scope == recentVolumes) {
			return
		}
		files, err := v.filesOf(volume)
		if err != nil || volume.isDamaged { // they cannot be verified, but a restore may still read them
			for i := range files {
				files[i].Damaged = true
			}
		}
		adding.Lock()
		defer adding.Unlock()
		v.index.add(volume, files)
		volume.isIndexed = true
		if IsUnreadable(err) {
			v.index.gaps[volume] = err
		}
	})
	v.index.scope = scope
}

// CheckIndex returns an error if the searches so far have missed a volume that cannot be listed now. Call it before
// concluding from Has or its variants that a file is lost.
func (v *Vault) CheckIndex() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	var unread unreadVolumes
	for _, err := range v.index.gaps {
		unread.add(err)
	}
	return unread.err()
}

// eachVolumeInParallel returns when all calls have ended. The caller holds v.mu.
func (v *Vault) eachVolumeInParallel(visit func(*volumeState)) {
	calls := contain.NewGroup()
	calls.SetLimit(parallelismOf(v.store))
	for _, volume := range v.volumes {
		calls.Go(func() error {
			visit(volume)
			return nil
		})
	}
	_ = calls.Wait() // a volume that causes a panic counts as unreadable
}

// resetIndex discards the index after a preferred copy was removed or marked, because it does not know the next best.
func (v *Vault) resetIndex() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.index = fileIndex{}
	for _, volume := range v.volumes {
		volume.isIndexed = false
	}
}

// isSuperseded reports whether another copy of a volume's file is preferred.
func (v *Vault) isSuperseded(volume *volumeState, f File) bool {
	at, exists := v.find(f.Ref(), allVolumes)
	isOther := at.volume != volume || at.offset != f.Offset
	return exists && isOther && at.isPreferredTo(fileCopy{volume: volume, isDamaged: f.Damaged})
}

// Has reports whether the vault has the file, and the file is not marked as damaged.
func (v *Vault) Has(f Ref) bool {
	at, exists := v.find(f, allVolumes)
	return exists && !at.isDamaged
}

// HasRecent is Has for a file that was created after the baseline. It reads no catalogue of an older volume.
func (v *Vault) HasRecent(f Ref) bool {
	at, exists := v.find(f, recentVolumes)
	return exists && !at.isDamaged
}

// HasArchived reports whether the vault has an intact copy of the file in a volume for archived rows, which pruning
// backups does not remove.
func (v *Vault) HasArchived(f Ref) bool {
	at, exists := v.find(f, allVolumes)
	return exists && !at.isDamaged && isArchive(at.volume.name)
}

// Lists is like Has, but includes the files that are marked as damaged.
func (v *Vault) Lists(f Ref) bool {
	_, exists := v.find(f, allVolumes)
	return exists
}

// File opens a file, even if it is marked as damaged. The caller closes it. The error wraps fs.ErrNotExist if there is
// none.
func (v *Vault) File(f Ref) (Source, error) {
	at, exists := v.find(f, allVolumes)
	if !exists {
		return nil, cmp.Or(v.CheckIndex(), fmt.Errorf("file %s is in no volume: %w", f.Base, fs.ErrNotExist))
	}
	return v.openMember(v.tarOf(at.volume.name), at.offset, at.size)
}

func (v *Vault) openMember(tar string, offset, size int64) (Source, error) {
	src, err := v.open(tar)
	if err != nil {
		return nil, err
	}
	return &memberReader{io.NewSectionReader(src, offset, size), src}, nil
}

// memberReader reads one file within an open tar volume.
type memberReader struct {
	*io.SectionReader
	io.Closer
}

// EachFile calls visit for each copy of each file, including damaged files. It fails if a volume cannot be read.
func (v *Vault) EachFile(visit func(Ref) error) error {
	for _, volume := range v.sortedVolumes() {
		files, err := v.filesOf(volume)
		if err != nil {
			return fmt.Errorf("volume %s cannot be read: %w", volume.name, err)
		}
		for _, f := range files {
			if err := visit(f.Ref()); err != nil {
				return err
			}
		}
	}
	return nil
}
