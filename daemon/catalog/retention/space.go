package retention

import (
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// File is a segment or deletion file that the versions at the indexes First to End-1 of a table's history
// contain.
type File struct {
	First, End int
	Bytes      int64
}

// Files are files on disk of the retained versions of a table, by id.
type Files map[base.SegmentID]File

// retentionHorizon returns the version up to which retention takes revised entries from Totals instead of visiting
// them. That ignores their deletion files, so it is done only if there are many.
func (t *Table) retentionHorizon() base.Version {
	if t.Entries().Totals().Revised <= mvcc.WindowSize {
		return 0
	}
	return t.Commits()[0].Version
}

// FileSize returns the size of a segment or deletion file, if it is on the disks.
type FileSize func(base.SegmentID) (bytes int64, onDisk bool)

// Files returns the files of a table's entries that were revised after a version. The live segments that were revised
// earlier count as one file with id 0. Archived segments take no disk space, and are left out.
func (t *Table) Files(after base.Version, bytesOf FileSize) Files {
	files := Files{}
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
				files[id] = File{min(f.First, first), max(f.End, end), f.Bytes}
			} else if bytes, onDisk := bytesOf(id); onDisk {
				files[id] = File{first, end, bytes}
			}
		}
	}
	files[0] = File{0, len(commits), earlier}
	return files
}

// budget returns the disk space for versions that are not guaranteed: the size of the largest kept version. An eighth
// is added because merged segments are smaller than their inputs, and the versions before a table's first merge should
// fit.
func (s *Selection) budget(files Files) int64 {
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
func (files Files) costs(kept []bool) (each, from []int64) {
	before := make([]int, len(kept)+1) // how many kept versions come before an index
	for i, k := range kept {
		before[i+1] = before[i] + base.Btoi(k)
	}

	each = make([]int64, len(kept)+1)
	from = make([]int64, len(kept)+1)
	for _, f := range files {
		if f.First < f.End && before[f.First] == before[f.End] {
			each[f.First] += mvcc.DiskSpace(f.Bytes)
			each[f.End] -= mvcc.DiskSpace(f.Bytes)
			from[f.End-1] += mvcc.DiskSpace(f.Bytes)
		}
	}

	for i := range kept {
		each[i+1] += each[i]
		from[len(kept)-1-i] += from[len(kept)-i]
	}
	return each[:len(kept)], from[:len(kept)]
}
