package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
)

// CheckpointName returns a catalog checkpoint's file name. Names sort by age. They begin with the count of catalog
// recoveries, because a recovery may return to a lower log index.
func CheckpointName(s *catalog.State) string {
	return fmt.Sprintf("%08x-%016x", s.Recovery().Number, s.Index())
}

// NewestName returns the catalog recovery count and the log index from the file name of a disk's newest catalog
// checkpoint.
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
		recovery, index, ok := NewestName(m)
		isLaterRecovery := recovery > s.Recovery().Number
		isLaterEntry := recovery == s.Recovery().Number && index > s.Index()
		if ok && (isLaterRecovery || isLaterEntry) {
			return fmt.Errorf(
				"disk %s has a checkpoint of entry %d of recovery %d; the catalog ends with entry %d of recovery %d",
				m.Dir(), index, recovery, s.Index(), s.Recovery().Number)
		}

		files, err := m.Inventory()
		if err != nil {
			continue // readers of the disk report the error
		}
		for _, f := range files {
			if file, err := topology.ParseShardFile(f.Name); err == nil && s.Epochs.Misses(file.ID.Epoch()) {
				return fmt.Errorf("disk %s has segments of epoch %d, which the catalog does not know",
					m.Dir(), file.ID.Epoch())
			}
		}
	}
	return nil
}

// NewestOf reads the newest intact catalog checkpoint on several disks, and returns the errors of newer, damaged ones.
// Without an intact checkpoint the state is nil. more has further copies of the manifests.
//
// If a checkpoint is from a newer release, the state is nil and the error wraps compat.ErrNewer, because an older
// checkpoint would lose commits. Only an intact copy on another disk shows that its version byte is merely damaged.
func NewestOf(keys *crypt.Keyring, disks []*tiering.Disk, more ...manifest.Dir) (s *catalog.State, damage error) {
	on := map[string]*tiering.Disk{} // maps a checkpoint's path to its disk
	for _, m := range disks {
		paths, err := m.Checkpoints()
		damage = errors.Join(damage, err)
		for _, path := range paths {
			on[path] = m
		}
	}

	newestFirst := func(a, b string) int {
		return cmp.Or(cmp.Compare(filepath.Base(b), filepath.Base(a)), cmp.Compare(a, b))
	}
	var refusal error
	refused := "" // the name of the checkpoint
	for _, path := range slices.SortedFunc(maps.Keys(on), newestFirst) {
		if refusal != nil && filepath.Base(path) != refused {
			break
		}
		err := readCheckpoint(keys, on[path], path, func(r io.Reader) (err error) {
			dirs := append(manifest.On(disks...), more...)
			s, err = decodeCheckpoint(r, manifest.Offline(keys, dirs...))
			return err
		})
		if err == nil {
			return s, damage
		}
		if errors.Is(err, compat.ErrNewer) {
			refusal = compat.In(path, err)
			refused = filepath.Base(path)
			err = errors.New("its format version is damaged") // reported only if a copy is intact
		}
		damage = errors.Join(damage, fmt.Errorf("%s: %w", path, err))
	}
	return nil, cmp.Or(refusal, damage)
}

// readCheckpoint calls read with the decrypted content of a checkpoint on a disk.
func readCheckpoint(keys *crypt.Keyring, m *tiering.Disk, path string, read func(io.Reader) error) error {
	return m.ReadCheckpoint(path, func(stored *io.SectionReader) error {
		content, err := keys.NewReader(stored, stored.Size(), 0)
		if err != nil {
			return err
		}
		return read(content)
	})
}

// ReadCheckpoint reads the catalog state in an exported checkpoint, or in a checkpoint on its disk, and verifies its
// checksums.
func ReadCheckpoint(keys *crypt.Keyring, path string) (*catalog.State, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	content, err := keys.NewReader(f, size, 0)
	if err != nil {
		return nil, compat.In(path, err)
	}

	diskDir := filepath.Join(path, "..", "..")
	s, err := decodeCheckpoint(content, manifest.Offline(keys, manifest.In(diskDir)))
	if err != nil {
		return nil, compat.In(path, err)
	}
	return s, nil
}
