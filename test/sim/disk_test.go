package sim

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
	"github.com/zeebo/xxh3"
)

// drive is a disk, which outlives its node.
type drive struct {
	id   string // changed under the mutex of the node
	node *node
	fs   atomic.Pointer[crashfs.FS]   // another one after each crash
	disk atomic.Pointer[tiering.Disk] // of the process that there is, or was

	broken atomic.Bool // every read fails
	sick   atomic.Bool // every fsync fails
}

const (
	mountAt  = "/m"
	fullSize = 1 << 40
)

// mount returns the filesystem of the drive as one process sees it.
func (d *drive) mount(l *process) tiering.FS {
	d.fs.Load().FailSync(func(name string) error {
		if d.sick.Load() {
			return &fs.PathError{Op: "fsync", Path: name, Err: syscall.EIO}
		}
		return nil
	})
	return &processDisk{d, d.fs.Load(), l}
}

// processDisk is a drive in one process of its node.
type processDisk struct {
	drive   *drive
	fs      *crashfs.FS
	process *process
}

func (m *processDisk) change() error {
	if !m.process.power.change() {
		return crashfs.ErrCrashed
	}
	return nil
}

func (m *processDisk) read(name string) error {
	if !m.process.power.on() {
		return crashfs.ErrCrashed
	}
	if m.drive.broken.Load() && strings.HasSuffix(name, ".seg") {
		return &fs.PathError{Op: "read", Path: name, Err: syscall.EIO}
	}
	return nil
}

func (m *processDisk) Create(name string, mode fs.FileMode) (tiering.Handle, error) {
	if err := m.change(); err != nil {
		return nil, err
	}
	h, err := m.fs.Create(name, mode)
	return &handle{h, m, name}, err
}

func (m *processDisk) Open(name string) (tiering.Handle, error) {
	if path.Dir(name) == manifestDir {
		if !m.process.power.on() {
			return m.process.c.manifests.open(m.process.keys, path.Base(name))
		}
		return m.fs.Open(name)
	}
	if err := m.read(name); err != nil {
		return nil, err
	}
	h, err := m.fs.Open(name)
	return &handle{h, m, name}, err
}

func (m *processDisk) Rename(from, to string) error {
	if err := m.change(); err != nil {
		return err
	}
	if strings.Contains(to, "/trash/") {
		m.process.c.check.trashed(m.drive.id, path.Base(from))
	}
	if path.Dir(to) == manifestDir {
		m.process.c.manifests.add(m.process.keys, m.fs, from, path.Base(to))
	}
	return m.fs.Rename(from, to)
}

func (m *processDisk) Remove(name string) error {
	if err := m.change(); err != nil {
		return err
	}
	return m.fs.Remove(name)
}

func (m *processDisk) Mkdir(name string, mode fs.FileMode) error {
	if err := m.change(); err != nil {
		return err
	}
	return m.fs.Mkdir(name, mode)
}

func (m *processDisk) ReadDir(name string) ([]fs.DirEntry, error) {
	if err := m.read(""); err != nil {
		return nil, err
	}
	return m.fs.ReadDir(name)
}

func (m *processDisk) SyncDir(name string) error {
	if err := m.change(); err != nil || failpoint.On(failpoint.SkipDirSync) {
		return err
	}
	return m.fs.SyncDir(name)
}

func (m *processDisk) Space(name string) (tiering.Space, error) {
	if err := m.read(""); err != nil {
		return tiering.Space{}, err
	}
	return m.fs.Space(name)
}

// handle is an open file of a mounted drive.
type handle struct {
	tiering.Handle
	disk *processDisk
	name string
}

func (h *handle) Write(p []byte) (int, error) {
	if err := h.disk.change(); err != nil {
		return 0, err
	}
	return h.Handle.Write(p)
}

// Sync takes some time, in which other goroutines continue.
func (h *handle) Sync() error {
	time.Sleep(time.Duration(h.disk.process.c.dice.below(4000)) * time.Microsecond)
	if err := h.disk.change(); err != nil || failpoint.On(failpoint.SkipFileSync) {
		return err
	}
	err := h.Handle.Sync()
	if err != nil && failpoint.On(failpoint.RetrySync) {
		h.disk.fs.FailSync(nil)
		err = h.Handle.Sync()
	}
	return err
}

func (h *handle) ReadAt(p []byte, off int64) (int, error) {
	if err := h.disk.read(h.name); err != nil {
		return 0, err
	}
	return h.Handle.ReadAt(p, off)
}

// path returns where a file lies on a drive, once that has been mounted.
func (d *drive) path(f catalog.ShardFile) (string, bool) {
	m := d.disk.Load()
	if m == nil {
		return "", false
	}
	return m.Path(f.String()), true
}

// drive returns a disk by its id; nil: it was replaced.
func (c *cluster) drive(id string) *drive {
	for _, n := range c.nodes {
		n.mu.Lock()
		i := slices.IndexFunc(n.drives, func(d *drive) bool { return d.id == id })
		n.mu.Unlock()
		if i >= 0 {
			return n.drives[i]
		}
	}
	return nil
}

// holds returns nil if the disk has an intact and durable shard.
func (d *drive) holds(file catalog.ShardFile, want catalog.Shard) error {
	path, ok := d.path(file)
	if !ok {
		return errors.New("the disk was never mounted")
	}
	b, ok := d.fs.Load().Durable(path)
	if !ok {
		return errors.New("its name is not durable")
	}
	if sum := xxh3.Hash128(b).Bytes(); int64(len(b)) != want.Bytes || hex.EncodeToString(sum[:]) != want.Hash {
		return fmt.Errorf("durable are %d bytes of hash %x; the catalog says %d of hash %s",
			len(b), sum, want.Bytes, want.Hash)
	}
	return nil
}

func newDrive(n *node, number int) *drive {
	d := &drive{id: n.id + "d" + strconv.Itoa(number), node: n}
	d.format()
	return d
}

// format empties the drive and formats it.
func (d *drive) format() {
	d.fs.Store(crashfs.New())
	d.disk.Store(nil)
	if err := tiering.Format(d.fs.Load(), mountAt, d.node.c.id, d.id); err != nil {
		panic(err)
	}
}

// heal ends the faults of a drive.
func (d *drive) heal() {
	d.sick.Store(false)
	d.fs.Load().SetCapacity(fullSize)
}
