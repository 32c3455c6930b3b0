package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/tiering"
	"golang.org/x/sys/unix"
)

// A failed append to the log stops the node, because the state of the disk is then unknown. A full disk must not cause
// that, so proposals check the free space first. The ballast is a file that only reserves space. When the disk is full
// it shrinks, so that deletes can still be committed. Its rest is for the next start, whose election writes to the log.
const (
	ballastBytes = 16 << 20
	startBytes   = 4 << 20 // the part of the ballast that only a start releases
	lowSpace     = 8 << 20 // with less free bytes, only deletes are proposed
	noSpace      = 1 << 20 // with less free bytes, nothing is proposed
	lowInodes    = 16      // like lowSpace; snapshots and manifests need new files
)

// LogHeadroom is the number of free bytes below which the Raft log is about to accept only deletes.
const LogHeadroom = 2 * lowSpace

func ballastPath(dir string) string { return filepath.Join(dir, "ballast") }

// CheckSpace returns fault.DiskFull if the filesystem of this node's Raft log is so full that it accepts only deletes.
func (c *Catalog) CheckSpace() error {
	space, err := c.cfg.space(c.cfg.Dir)
	if err != nil {
		return nil // if the free space is unknown, a write shows it
	}
	if space.Free < lowSpace {
		return c.diskFullError(fault.Count(space.Free, "byte"))
	}
	if space.Inodes > 0 && space.FreeInodes < lowInodes {
		return c.diskFullError(fault.Count(space.FreeInodes, "inode"))
	}
	return nil
}

// diskFullError names the node, because a client of any node may get the leader's error.
func (c *Catalog) diskFullError(free string) error {
	name := c.cfg.Node
	if node, ok := c.View().Topology.Node(c.cfg.Node); ok {
		name = node.Name
	}
	return fault.Errorf(fault.DiskFull, "disk full: the catalog's disk on node %s has %s free; nothing was changed",
		name, free).
		WithHint("free space on the disk that holds %s; reads still work\n%s", c.cfg.Dir, wire.ExpireHint)
}

// checkSpace rejects a catalog command whose Raft log entry may not fit on the disk.
func (c *Catalog) checkSpace(cmd catalog.Command) error {
	full := c.CheckSpace()
	if full == nil || !cmd.AllowedOnFullDisk() {
		return full
	}

	space, err := c.cfg.space(c.cfg.Dir)
	if err != nil || space.Free >= lowSpace {
		return nil // a log entry needs no inode
	}
	if path := ballastPath(c.cfg.Dir); sizeOf(path) > startBytes && os.Truncate(path, 0) == nil {
		c.cfg.Logger.Warn("the catalog's disk is full: the ballast was released so that deletes still work",
			"dir", c.cfg.Dir, "free", space.Free)
		// The file is emptied and allocated again, because Btrfs frees no part of an extent.
		syncFilesystem(c.cfg.Dir)
		_ = allocate(path, startBytes)      // without it, only a start on a full disk fails
		space, err = c.cfg.space(c.cfg.Dir) // a snapshot of the filesystem may keep the space
	}
	if err != nil || space.Free >= noSpace {
		return nil
	}
	return full
}

// syncFilesystem makes freed space usable, which Btrfs does only when its transaction commits. A failure shows in the
// free space.
func syncFilesystem(dir string) {
	f, err := os.Open(dir)
	if err != nil {
		return
	}
	defer f.Close()
	_ = unix.Syncfs(int(f.Fd()))
}

// sizeOf returns the size of a file, or 0 if it is missing.
func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// MakeRoomToStart removes the ballast in a catalog's directory if the disk is too full for a start. It returns
// fault.DiskFull if there is neither room nor a ballast. Call it before the node writes any file.
func MakeRoomToStart(dir string, logger *slog.Logger) error {
	space, err := tiering.Host.Space(dir)
	if err != nil || space.Free >= noSpace {
		return nil // a new node has no such directory
	}
	if err := os.Remove(ballastPath(dir)); err != nil {
		return fault.Errorf(fault.DiskFull,
			"the node cannot start: the disk of %s has %s free, and the ballast is used up",
			dir, fault.Count(space.Free, "byte")).
			WithHint("free a few MiB on that disk, but delete no file of the node; then start the node again")
	}
	syncFilesystem(dir)
	logger.Warn("the catalog's disk is full: the ballast was removed so that the node can start", "dir", dir)
	return nil
}

// KeepBallast recreates the ballast file, which reserves disk space so that deletes can be committed on a full disk. It
// does nothing while space is short.
func (c *Catalog) KeepBallast() error {
	path := ballastPath(c.cfg.Dir)
	had := sizeOf(path)
	if had >= ballastBytes {
		return nil
	}
	if space, err := c.cfg.space(c.cfg.Dir); err != nil || space.Free < 4*ballastBytes || space.IsBelowReserve() {
		return err
	}

	if err := allocate(path, ballastBytes); err != nil {
		return errors.Join(fmt.Errorf("ballast: %w", err), os.Truncate(path, had))
	}
	return nil
}

// allocate reserves the first bytes of a file, which it creates if necessary.
func allocate(path string, bytes int64) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}

	err = unix.Fallocate(int(f.Fd()), 0, 0, bytes)
	if errors.Is(err, unix.EOPNOTSUPP) {
		_, err = f.Write(make([]byte, bytes))
	}
	return errors.Join(err, f.Close())
}
