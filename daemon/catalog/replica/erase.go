package replica

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
)

// EraseBefore removes the Raft snapshots and log entries before an applied index from this node's disk, for a purge. It
// takes new snapshots instead. A follower that still needs these entries receives a snapshot.
func (c *Catalog) EraseBefore(index uint64) error {
	for {
		snapshots, err := c.Manifests.storage.snapshots.List()
		if err != nil {
			return err
		}
		if len(snapshots) > 0 &&
			!slices.ContainsFunc(snapshots, func(s *raft.SnapshotMeta) bool { return s.Index < index }) {
			break
		}
		if err := c.raft.Snapshot().Error(); err != nil {
			return err
		}
	}

	first, err := c.store.FirstIndex()
	if err == nil && first != 0 && first < index {
		err = c.store.DeleteRange(first, index-1)
	}
	if err != nil || c.cfg.Volume != nil {
		return err
	}

	c.store.pages.Lock()
	defer c.store.pages.Unlock()
	return zeroFreePages(filepath.Join(storeDir(c.cfg.Dir), logFile))
}

// zeroFreePages overwrites the pages of a bbolt file that keep deleted entries. No transaction may be open.
func zeroFreePages(path string) (err error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	size, err := checkMetas(f)
	if err != nil {
		return err
	}
	used, err := walkPages(f, info.Size(), size)
	if err != nil {
		return err
	}

	page := make([]byte, size)
	zeros := make([]byte, size)
	for id := int64(0); id < info.Size()/size && err == nil; id++ {
		if used[uint64(id)] {
			continue
		}
		_, err = f.ReadAt(page, id*size)
		if err == nil && !bytes.Equal(page, zeros) {
			_, err = f.WriteAt(zeros, id*size)
		}
	}
	return errors.Join(err, f.Sync())
}

// removeUnfinishedSnapshots deletes the snapshots that a crash has interrupted, which Raft would keep forever.
func removeUnfinishedSnapshots(dir string) error {
	entries, err := os.ReadDir(filepath.Join(dir, "snapshots"))
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".tmp" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, "snapshots", e.Name())))
		}
	}
	return err
}
