package nodedir

import (
	"path/filepath"
	"slices"

	"github.com/tarnlake/tarn/tiering"
)

// FindDisks updates the paths of the disks that are now mounted at the path of another disk of the node, or at one of
// the given paths. It writes nothing.
func (id *Identity) FindDisks(dir string, given ...DiskConfig) {
	id.findDisks(dir, given, func(path string) (*tiering.Disk, error) {
		return tiering.Mount(tiering.Host, path, id.Cluster)
	})
}

// mountResult is the disk at a path, or the reason why there is none.
type mountResult struct {
	disk *tiering.Disk
	err  error
}

func (r mountResult) has(d DiskEntry) bool { return r.err == nil && r.disk.ID() == d.ID }

// findDisks implements FindDisks, and returns what it has found at each absolute path. It tries each path once, because
// a disk may hang.
func (id *Identity) findDisks(
	dir string, given []DiskConfig, mount func(path string) (*tiering.Disk, error),
) map[string]mountResult {
	var paths []string
	for _, d := range id.Disks {
		paths = append(paths, Absolute(dir, d.Path))
	}
	for _, d := range given {
		if path, err := filepath.Abs(d.Path); err == nil && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	found := map[string]mountResult{}
	for _, path := range paths {
		disk, err := mount(path)
		found[path] = mountResult{disk, err}
	}

	for i, d := range id.Disks {
		at := slices.IndexFunc(paths, func(path string) bool { return found[path].has(d) })
		if at >= 0 && !found[Absolute(dir, d.Path)].has(d) {
			id.moveDisk(dir, i, paths[at])
		}
	}
	return found
}

// moveDisk gives disk i a new path. A disk that had this path gets the old path in exchange. So a missing disk keeps a
// path, at which the empty mount point is never formatted.
func (id *Identity) moveDisk(dir string, i int, path string) {
	other := slices.IndexFunc(id.Disks, func(d DiskEntry) bool { return Absolute(dir, d.Path) == path })
	if other >= 0 {
		id.Disks[other].Path = id.Disks[i].Path
	}
	id.Disks[i].Path = Relative(dir, path)
}
