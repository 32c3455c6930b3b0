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
	isOld := func(s *raft.SnapshotMeta) bool { return s.Index < index }
	for {
		snapshots, err := c.Manifests.storage.snapshots.List()
		if err != nil {
			return err
		}
		if len(snapshots) > 0 && !slices.ContainsFunc(snapshots, isOld) {
			break
		}
		if err := c.raft.Snapshot().Error(); err != nil {
			return err
		}
	}

	first, err := c.store.FirstIndex()
	if err != nil {
		return err
	}
	if first != 0 && first < index {
		if err := c.store.DeleteRange(first, index-1); err != nil {
			return err
		}
	}
	if c.cfg.Volume != nil {
		return nil // there is no bbolt file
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

	err = zeroPagesExcept(f, info.Size()/size, size, used)
	return errors.Join(err, f.Sync())
}

// zeroPagesExcept overwrites the pages that are neither used nor zero already.
func zeroPagesExcept(f *os.File, pages, pageSize int64, used map[uint64]bool) error {
	page := make([]byte, pageSize)
	zeros := make([]byte, pageSize)
	for id := range pages {
		if used[uint64(id)] {
			continue
		}
		if _, err := f.ReadAt(page, id*pageSize); err != nil {
			return err
		}
		if bytes.Equal(page, zeros) {
			continue
		}
		if _, err := f.WriteAt(zeros, id*pageSize); err != nil {
			return err
		}
	}
	return nil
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
