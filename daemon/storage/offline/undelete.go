package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/tiering"
	"golang.org/x/sys/unix"
)

// Trashed lists the files in a disk's trash, in the order of their deletion. The node may be running.
func Trashed(dir string) ([]tiering.Deleted, error) {
	m, err := mountDisk(dir)
	if err != nil {
		return nil, err
	}
	return m.Deleted()
}

// Undelete restores files from the trash of a disk, and returns how many. A name is NAME
// for the last deleted version, or INDEX/NAME. It continues after an error. The node may
// be running: it finds the restored shards in the next comparison with the catalog, see
// catalog.ReadmitShards. Files that no version needs return to the trash after the next
// start.
func Undelete(dir string, names []string) (back int, err error) {
	m, err := mountDisk(dir)
	if err != nil {
		return 0, err
	}

	trash, err := m.Deleted()
	if err != nil {
		return 0, err
	}

	slices.Reverse(trash)
	var errs []error
	for _, name := range names {
		if err := undelete(m, trash, name); err != nil {
			errs = append(errs, err)
			continue
		}
		back++
	}

	return back, errors.Join(errs...)
}

// undelete restores the first file in trash with that name.
func undelete(m *tiering.Disk, trash []tiering.Deleted, name string) error {
	i := slices.IndexFunc(trash, func(d tiering.Deleted) bool {
		return d.Name == name || fmt.Sprintf("%d/%s", d.Index, d.Name) == name
	})
	if i < 0 {
		return fault.Errorf(fault.InvalidArgument, "there is no %q in the trash of %s", name, m.Dir()).
			WithHint("tarn disk undelete %s lists the trash", m.Dir())
	}
	name = trash[i].Name
	if trash[i].IsFragment() { // a purge would not search it
		return fault.Errorf(fault.InvalidArgument, "%s is a damaged part of a pack, and not a shard", name).
			WithHint("the node rebuilds the shards that it needs: tarn disk scrub %s", m.ID())
	}
	err := m.Undelete(name, trash[i].Index)
	if errors.Is(err, fs.ErrExist) {
		return fault.Errorf(fault.Conflict, "%s exists and was not replaced", m.Path(name)).
			WithHint("if it is damaged its node rebuilds it: tarn disk scrub %s", m.ID())
	}
	if err != nil {
		return err
	}
	return giveToOwner(m, name)
}

// giveToOwner gives a restored file to the owner of its disk. A shard from a pack is a new file, which the node could
// not read if root has restored it.
func giveToOwner(m *tiering.Disk, name string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	var dir unix.Stat_t
	if err := unix.Stat(m.Dir(), &dir); err != nil {
		return &fs.PathError{Op: "stat", Path: m.Dir(), Err: err}
	}
	return os.Lchown(m.Path(name), int(dir.Uid), int(dir.Gid))
}

// mountDisk opens the formatted disk in a directory, whichever cluster it belongs to.
func mountDisk(dir string) (*tiering.Disk, error) {
	at, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if err := nodedir.CheckFormat(at); err != nil {
		return nil, err
	}
	cluster, err := tiering.ClusterOf(tiering.Host, at)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s is not a disk of a node: %w", at, err).
			WithHint("give the directory of the disk: the path in \"tarn disk list\"")
	}
	return tiering.Mount(tiering.Host, at, cluster)
}
