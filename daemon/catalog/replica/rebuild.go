package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"golang.org/x/sys/unix"
)

// Rebuild creates a new Raft store in cfg.Dir for a catalog recovery, with cfg.Node as its only voter and s as a
// snapshot of the given term. An existing store is kept under another name, which is returned as before. The two stores
// are swapped atomically, so a crash leaves one of them in place, and neither is ever removed.
func Rebuild(cfg Config, s *catalog.State, term uint64) (before string, err error) {
	cfg = cfg.withDefaults()
	if cfg.Node == "" || cfg.Cluster == "" || term == 0 || s.Index() == 0 {
		return "", fault.Errorf(fault.InvalidArgument,
			"a catalog needs the ids of its node and cluster, a term, and a state that is not empty")
	}
	if err := os.MkdirAll(cfg.Dir, dirMode); err != nil {
		return "", err
	}

	tmp := storeDir(cfg.Dir) + ".tmp"
	if err := errors.Join(os.RemoveAll(tmp), os.Mkdir(tmp, dirMode)); err != nil {
		return "", err
	}
	if err := writeRebuilt(cfg, tmp, s, term); err != nil {
		return "", fmt.Errorf("creating the catalog in %s: %w", cfg.Dir, err)
	}
	if err := errors.Join(syncDir(filepath.Join(tmp, "snapshots")), syncDir(tmp)); err != nil {
		return "", err
	}

	before, err = installStore(cfg.Dir, tmp, s.Recovery().ID)
	return before, errors.Join(err, syncDir(cfg.Dir), syncDir(filepath.Dir(cfg.Dir)))
}

func writeRebuilt(cfg Config, dir string, s *catalog.State, term uint64) error {
	d, err := openStorage(cfg, dir)
	if err != nil {
		return err
	}
	err = errors.Join(
		d.bolt.Set(keyNode, []byte(cfg.Node)),
		d.bolt.Set(keyCluster, []byte(cfg.Cluster)),
		d.bolt.SetUint64(keyTerm, term),
	)
	if err != nil {
		return errors.Join(err, d.Close())
	}
	err = putSnapshot(cfg, d, s, term)
	return errors.Join(err, d.Close())
}

func putSnapshot(cfg Config, d *raftStorage, s *catalog.State, term uint64) error {
	voters := soleVoterConfiguration(cfg.Node)
	sink, err := d.snapshots.Create(raft.SnapshotVersionMax, s.Index(), term, voters, s.Index(), cfg.Transport)
	if err != nil {
		return err
	}
	write := func(name string, content []byte) error { return d.manifests.Write(cfg.Keys, name, content) }
	if err := errors.Join(s.Manifests().Each(write), s.EncodeRoot(sink)); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// installStore renames the old Raft store directory and moves the rebuilt store into place. After a crash both still
// exist.
func installStore(dir, tmp, id string) (before string, err error) {
	at := storeDir(dir)
	if _, err := os.Stat(at); errors.Is(err, fs.ErrNotExist) {
		return "", os.Rename(tmp, at)
	}

	made := at + ".new-" + id
	before = at + ".before-" + id
	if err := os.Rename(tmp, made); err != nil {
		return "", err
	}

	err = unix.Renameat2(unix.AT_FDCWD, made, unix.AT_FDCWD, at, unix.RENAME_EXCHANGE)
	if err == nil {
		return before, os.Rename(made, before)
	}
	if !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOSYS) {
		return "", err
	}

	return before, errors.Join(os.Rename(at, before), os.Rename(made, at)) // the filesystem has no atomic exchange
}
