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

	"github.com/tarnlake/tarn/daemon/catalog/topology"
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
func (d *drive) mount(l *process) *processDisk {
	d.fs.Load().FailSync(func(name string) error {
		if d.sick.Load() {
			return &fs.PathError{Op: "fsync", Path: name, Err: syscall.EIO}
		}
		return nil
	})
	return &processDisk{drive: d, fs: d.fs.Load(), process: l}
}

// processDisk is a drive in one process of its node.
type processDisk struct {
	drive   *drive
	fs      *crashfs.FS
	process *process

	disk    *tiering.Disk            // once it is mounted
	trashed map[tiering.Deleted]bool // the trash at the last change of an index; tiering serializes these changes
}

// watchTrash begins to report the shards that go to the trash of a mounted disk without a rename, in their packs.
func (m *processDisk) watchTrash(disk *tiering.Disk) {
	m.disk = disk
	m.trashed = m.listTrash()
}

// listTrash returns the trash without the files that Rename has reported.
func (m *processDisk) listTrash() map[tiering.Deleted]bool {
	all, _ := m.disk.Deleted() // fails only without power
	trash := map[tiering.Deleted]bool{}
	for _, f := range all {
		if m.trashed[f] || !m.hasFileInTrash(f) {
			trash[f] = true
		}
	}
	return trash
}

func (m *processDisk) hasFileInTrash(f tiering.Deleted) bool {
	_, err := m.fs.Open(fmt.Sprintf("%s/trash/%016x/%s", mountAt, f.Index, f.Name))
	return err == nil
}

// noteIndexChange reports the shards of packs that have gone to the trash, except those that the disk has set aside as
// duplicates, those that are damaged, and those that repair has written again since.
func (m *processDisk) noteIndexChange() {
	before := m.trashed
	m.trashed = m.listTrash()
	for f := range m.trashed {
		if before[f] || f.Index == 0 || f.IsDamaged {
			continue
		}
		if _, err := m.disk.Locate(f.Name); tiering.IsNotExist(err) {
			m.process.c.check.trashed(m.drive.id, f.Name)
		}
	}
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
	if strings.HasSuffix(name, ".index.tmp") {
		m.noteIndexChange()
	}
	h, err := m.fs.Create(name, mode)
	return &handle{h, m, name}, err
}

func (m *processDisk) Append(name string) (tiering.Handle, error) {
	if err := m.read(""); err != nil {
		return nil, err
	}
	h, err := m.fs.Append(name)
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
	if h.disk.drive.broken.Load() && strings.HasSuffix(h.name, ".pack") {
		return 0, &fs.PathError{Op: "read", Path: h.name, Err: syscall.EIO}
	}
	return h.Handle.ReadAt(p, off)
}

// locate returns where a file lies on a drive, as its running process knows it, or else as the next one would.
func (d *drive) locate(f topology.ShardFile) (tiering.Extent, error) {
	if m := d.disk.Load(); m != nil {
		if at, err := m.Locate(f.String()); err == nil {
			return at, nil
		}
	}
	return d.locateIn(d.fs.Load().Image(nil), f)
}

func (d *drive) locateIn(image *crashfs.FS, f topology.ShardFile) (tiering.Extent, error) {
	m, err := tiering.Mount(image, mountAt, d.node.c.id)
	if err != nil {
		return tiering.Extent{}, err
	}
	return m.Locate(f.String())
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
func (d *drive) holds(file topology.ShardFile, want topology.Shard) error {
	if at, err := d.locate(file); err == nil && checkDurable(d.fs.Load(), at, want) == nil {
		return nil
	}

	// A rewrite may have moved the shard meanwhile, so a copy of the disk decides.
	image := d.fs.Load().Image(nil)
	at, err := d.locateIn(image, file)
	if err != nil {
		return fmt.Errorf("a power cut would lose it: %w", err)
	}
	return checkDurable(image, at, want)
}

// checkDurable returns nil if an extent durably has the bytes of a shard.
func checkDurable(disk *crashfs.FS, at tiering.Extent, want topology.Shard) error {
	b, ok := disk.Durable(at.Path)
	if !ok {
		return errors.New("its name is not durable")
	}
	size := int64(len(b))
	b = b[min(at.Offset, size):min(at.Offset+at.Size, size)]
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
