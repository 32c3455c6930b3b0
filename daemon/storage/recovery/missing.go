package recovery

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
)

// MissingRows counts the rows of a table's newest version that cannot be read from the disks of a recovery.
type MissingRows struct {
	Table string `json:"table"`
	Rows  int64  `json:"rows"`
}

// Missing returns the tables of s with segments or deletion files of which too few shards are on the disks or in their
// trash.
func (g *Gatherer) Missing(s *catalog.State) (missing []MissingRows) {
	isUnreadable := func(id catalog.SegmentID) bool { return !g.canRead(s, id) }
	for _, t := range s.Tables() {
		rows := int64(0)
		for seg := range t.All() {
			if slices.ContainsFunc(seg.Files(), isUnreadable) {
				rows += seg.LiveRows()
			}
		}
		if rows > 0 {
			missing = append(missing, MissingRows{t.Name, rows})
		}
	}
	return missing
}

// canRead reports whether a segment was found, or enough shards to decode it. That includes segments that need no disk.
func (g *Gatherer) canRead(s *catalog.State, id catalog.SegmentID) bool {
	has := func(f topology.ShardFile) bool { return len(g.files[f]) > 0 || len(g.trashed[f]) > 0 }
	at, onDisks := s.Topology.Locate(id)
	if !onDisks || has(topology.SegmentFile(id)) {
		return true
	}

	foundShards := 0
	for slot := range at.Group.Slots {
		if _, used := at.Shard(at.Group.Scheme, slot); used && has(at.FileOf(at.Group.Scheme, slot)) {
			foundShards++
		}
	}
	return foundShards >= len(at.Data)
}

// trashedFile is a shard file in the trash of a disk.
type trashedFile struct {
	disk  *tiering.Disk
	index uint64
}

// Undelete takes the files that s needs out of the trash. There are some if s is older than the newest checkpoint.
func (g *Gatherer) Undelete(s *catalog.State) error {
	for f, all := range g.trashed {
		for _, t := range all {
			if s.Verdict(t.disk.ID(), f) != topology.Keep {
				continue
			}
			if err := t.disk.Undelete(f.String(), t.index); err != nil && !errors.Is(err, fs.ErrExist) {
				return err
			}
		}
	}
	return nil
}
