package catalog

import (
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// versionedFile is a segment or deletion file that the versions at the indexes first to end-1 of a table's history
// contain.
type versionedFile struct {
	first, end int
	bytes      int64
}

// versionedFiles are files on disk of the retained versions of a table, by id.
type versionedFiles map[SegmentID]versionedFile

// retentionHorizon returns the version up to which retention takes revised entries from Totals instead of visiting
// them. That ignores their deletion files, so it is done only if there are many.
func (t *tableState) retentionHorizon() Version {
	if t.Entries().Totals().Revised <= mvcc.WindowSize {
		return 0
	}
	return t.Commits()[0].Version
}

// filesOf returns the files of a table's entries that were revised after a version. The live segments that were revised
// earlier count as one file with id 0. Archived segments take no disk space, and are left out.
func (s *State) filesOf(t *tableState, after Version) versionedFiles {
	files := versionedFiles{}
	commits := t.Commits()
	earlier := t.Entries().Totals().RevisedSpace
	for seg := range t.Entries().RevisedAfter(after) {
		earlier -= mvcc.TotalsOf(seg).RevisedSpace
		first, _ := mvcc.FindVersion(commits, seg.Since())
		end := len(commits)
		if seg.Removed != 0 {
			end, _ = mvcc.FindVersion(commits, seg.Removed)
		}
		for _, id := range seg.Files() {
			if f, known := files[id]; known {
				files[id] = versionedFile{min(f.first, first), max(f.end, end), f.bytes}
			} else if bytes, onDisk := s.Topology.BytesOf(id); onDisk {
				files[id] = versionedFile{first, end, bytes}
			}
		}
	}
	files[0] = versionedFile{0, len(commits), earlier}
	return files
}

// budget returns the disk space for versions that are not guaranteed: the size of the largest kept version. An eighth
// is added because merged segments are smaller than their inputs, and the versions before a table's first merge should
// fit.
func (s *versionSelection) budget(files versionedFiles) int64 {
	sizes, _ := files.costs(make([]bool, len(s.kept)))
	largest := int64(0)
	for i, size := range sizes {
		if s.kept[i] {
			largest = max(largest, size+s.table.Entries().PlainSpaceAt(s.versions[i].Version))
		}
	}
	return max(minHistoryBytes, largest+largest/8)
}

// costs returns the disk space that versions need in addition to the kept versions: each[i] for the version at index i
// alone, and from[i] for all versions from index i on.
func (files versionedFiles) costs(kept []bool) (each, from []int64) {
	before := make([]int, len(kept)+1) // how many kept versions come before an index
	for i, k := range kept {
		before[i+1] = before[i] + base.Btoi(k)
	}

	each = make([]int64, len(kept)+1)
	from = make([]int64, len(kept)+1)
	for _, f := range files {
		if f.first < f.end && before[f.first] == before[f.end] {
			each[f.first] += mvcc.DiskSpace(f.bytes)
			each[f.end] -= mvcc.DiskSpace(f.bytes)
			from[f.end-1] += mvcc.DiskSpace(f.bytes)
		}
	}

	for i := range kept {
		each[i+1] += each[i]
		from[len(kept)-1-i] += from[len(kept)-i]
	}
	return each[:len(kept)], from[:len(kept)]
}

// OldVersions describes the old versions of a table, which must exist. It takes linear time in their changes, in the
// dropped tables, and in the segments if the table has deleted rows.
func (s *State) OldVersions(id TableID) wire.OldVersions {
	t, _ := s.TableStore.tables.Get(id)
	old := wire.OldVersions{Table: t.name, Versions: len(t.Commits()) - 1, Since: t.periodOf(0).since.Time}
	for file, f := range s.filesOf(t, 0) {
		if f.end < len(t.Commits()) && !s.TableStore.isLiveIn(file, id) {
			old.Bytes += f.bytes
		}
	}
	old.DeletedBytes = deletedBytes(t.newest)

	for _, d := range s.TableStore.dropped.Values() {
		if d.replaced && d.name == t.name {
			old.Replaced++
			old.Bytes += s.TableStore.bytesOnlyOf(d.tableState)
		}
	}
	return old
}

// deletedBytes estimates the share of deleted rows in the segments on disks.
func deletedBytes(t *Snapshot) (bytes int64) {
	if t.Commit.TotalDeleted == 0 {
		return 0
	}
	for seg := range t.All() {
		if deleted := seg.Rows - seg.LiveRows(); deleted > 0 && !seg.IsArchived() {
			bytes += int64(float64(seg.Bytes) * float64(deleted) / float64(seg.Rows))
		}
	}
	return bytes
}
