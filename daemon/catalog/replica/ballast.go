package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"golang.org/x/sys/unix"
)

// A failed append to the log stops the node, because the state of the disk is then unknown. A full disk must not cause
// that, so proposals check the free space first. The ballast is a file that only reserves space. When the disk is full
// it is removed, so that deletes can still be committed.
const (
	ballastBytes = 16 << 20
	lowSpace     = 8 << 20 // with less free bytes, only deletes are proposed
	noSpace      = 1 << 20 // with less free bytes, nothing is proposed
)

func ballastPath(dir string) string { return filepath.Join(dir, "ballast") }

// checkSpace rejects a catalog command whose Raft log entry may not fit on the disk.
func (c *Catalog) checkSpace(cmd catalog.Command) error {
	free, err := c.cfg.free(c.cfg.Dir)
	if err != nil || free >= lowSpace {
		return nil // if the free space is unknown, try it
	}
	if cmd.AllowedOnFullDisk() {
		if err := os.Remove(ballastPath(c.cfg.Dir)); err == nil {
			c.cfg.Logger.Warn("the catalog's disk is full: the ballast was removed so that deletes still work",
				"dir", c.cfg.Dir, "free", free)
			return nil
		}
		if free >= noSpace {
			return nil
		}
	}
	return fault.Errorf(fault.DiskFull, "disk full: the catalog's disk has %d bytes free; nothing was changed", free).
		WithHint("free space on the disk that holds %s; reads still work\n%s", c.cfg.Dir, wire.ExpireHint)
}

// KeepBallast recreates the ballast file, which reserves disk space so that deletes can be committed on a full disk. It
// does nothing while space is short.
func (c *Catalog) KeepBallast() error {
	path := ballastPath(c.cfg.Dir)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if free, err := c.cfg.free(c.cfg.Dir); err != nil || free < 4*ballastBytes {
		return err
	}

	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}

	err = unix.Fallocate(int(f.Fd()), 0, 0, ballastBytes)
	if errors.Is(err, unix.EOPNOTSUPP) {
		_, err = f.Write(make([]byte, ballastBytes))
	}

	err = errors.Join(err, f.Close())
	if err != nil {
		return errors.Join(fmt.Errorf("ballast: %w", err), os.Remove(path))
	}

	return nil
}

// freeBytes returns the free bytes of dir's filesystem for unprivileged processes.
func freeBytes(dir string) (int64, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return 0, err
	}
	return int64(s.Bavail) * s.Bsize, nil
}
