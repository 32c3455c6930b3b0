package repair

import (
	"math"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// When retention drops old versions, the input segments of merges go to the trash. They are the least useful files
// there, because newer segments have their rows, and a busy table produces several times its own size of them each day.
// So they may take only a sixteenth of the disk's data, and the oldest are deleted first.
const (
	replacedShare = 16
	maxReplaced   = 10_000 // files of a disk, because their names are kept in memory
)

// trashedFile is a file in the trash of a disk.
type trashedFile struct {
	name  string
	index uint64 // catalog index that names its trash directory
	space int64  // bytes
}

// replacedFiles are the trashed files of each disk whose rows are in newer segments, the oldest first. The list does
// not survive a restart; such files then leave the trash by age. It is safe for concurrent use; the zero value is
// empty.
type replacedFiles struct {
	mu    sync.Mutex
	files map[string][]trashedFile // maps disk ids to their files
}

func (r *replacedFiles) add(disk string, f trashedFile) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.files == nil {
		r.files = map[string][]trashedFile{}
	}
	r.files[disk] = append(r.files[disk], f)
}

// excess selects a disk's oldest trashed merge inputs for permanent deletion, until the rest take at most limit bytes.
// It removes them from the list, and returns their names by trash directory. Files that were trashed after the catalog
// index last stay.
func (r *replacedFiles) excess(disk string, limit int64, last uint64) map[uint64][]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	files := r.files[disk]
	total := int64(0)
	for _, f := range files {
		total += f.space
	}

	old := map[uint64][]string{}
	n := 0
	for _, f := range files {
		withinLimits := total <= limit && len(files)-n <= maxReplaced
		if withinLimits || f.index > last {
			break
		}
		total -= f.space
		old[f.index] = append(old[f.index], f.name)
		n++
	}

	if n > 0 {
		r.files[disk] = slices.Clone(files[n:])
	}
	return old
}

// emptyReplaced permanently deletes the oldest merge input segments from the local disks' trash, if they take too much
// space.
func (s *Sweeper) emptyReplaced(view *catalog.State) {
	last := uint64(math.MaxUint64)
	if s.Checkpoints != nil {
		last = s.Checkpoints.Previous()
	}

	for _, m := range s.Shards.LocalDisks() {
		limit := bytesOn(view, m.ID()) / replacedShare
		for index, names := range s.replaced.excess(m.ID(), limit, last) {
			if err := m.Purge(index, names...); err != nil {
				s.Logger.Warn("deleting replaced files from the trash", "disk", m.ID(), "error", err)
			}
		}
	}
}
