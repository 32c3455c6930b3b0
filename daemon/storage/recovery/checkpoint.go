package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/tiering"
)

// CheckpointName returns a catalog checkpoint's file name. Names sort by age. They begin with the count of catalog recoveries,
// because a recovery may return to a lower log index.
func CheckpointName(s *catalog.State) string {
	return fmt.Sprintf("%08x-%016x", s.Recovery().Number, s.Index())
}

// NewestName returns the catalog recovery count and the log index from the file name of a disk's newest catalog checkpoint.
func NewestName(m *tiering.Disk) (recovery, index uint64, ok bool) {
	all, err := m.Checkpoints()
	if err != nil || len(all) == 0 {
		return 0, 0, false
	}
	_, err = fmt.Sscanf(filepath.Base(all[0]), "%08x-%016x", &recovery, &index)
	return recovery, index, err == nil
}

// AheadOf returns an error if a disk has newer checkpoints or segments than a catalog that
// should have all commits. Then the catalog is an old copy, and a node that uses it would
// delete newer segments as garbage.
func AheadOf(s *catalog.State, disks []*tiering.Disk) error {
	for _, m := range disks {
		if recovery, index, ok := NewestName(m); ok && (recovery > s.Recovery().Number || recovery == s.Recovery().Number && index > s.Index()) {
			return fmt.Errorf("disk %s has a checkpoint of entry %d of recovery %d; the catalog ends with entry %d of recovery %d", m.Dir(), index, recovery, s.Index(), s.Recovery().Number)
		}
		files, err := m.Inventory()
		if err != nil {
			continue // readers of the disk report the error
		}
		for _, f := range files {
			if file, err := catalog.ParseShardFile(f.Name); err == nil && s.Epochs.Misses(file.ID.Epoch()) {
				return fmt.Errorf("disk %s has segments of epoch %d, which the catalog does not know", m.Dir(), file.ID.Epoch())
			}
		}
	}
	return nil
}

// ErrNoCheckpoint is wrapped by the error of NewestOf if no disk has a checkpoint.
var ErrNoCheckpoint = errors.New("no disk has a checkpoint")

// NewestOf reads the newest intact catalog checkpoint on several disks. If no disk has any, the error wraps ErrNoCheckpoint.
func NewestOf(disks []*tiering.Disk) (*catalog.State, error) {
	var paths []string
	var errs []error
	for _, m := range disks {
		some, err := m.Checkpoints()
		if err != nil {
			errs = append(errs, err)
		}
		paths = append(paths, some...)
	}
	slices.SortFunc(paths, func(a, b string) int { return cmp.Compare(filepath.Base(b), filepath.Base(a)) })
	for _, path := range paths {
		s, err := ReadCheckpoint(path)
		if err == nil {
			return s, nil
		}
		errs = append(errs, err)
	}
	if len(errs) == 0 {
		errs = append(errs, ErrNoCheckpoint)
	}
	return nil, errors.Join(errs...)
}

// ReadCheckpoint reads the catalog state in a checkpoint file, and verifies its checksums.
func ReadCheckpoint(path string) (*catalog.State, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	s, err := catalog.DecodeState(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}
