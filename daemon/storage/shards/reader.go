package shards

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/longlock"
	"github.com/tarnlake/tarn/tiering"
	"golang.org/x/sys/unix"
)

// Segment is a segment open for reading. It reads the best copy: first on disks of this
// node, then on other nodes, then decoded from the other shards of the stripe. A copy
// that has failed is the last choice from then on. Segment is safe for concurrent use. Without
// Close, the garbage collector closes its files, which is too late for a caller that opens thousands.
type Segment struct {
	file   topology.ShardFile
	size   int64
	report Report
	copies []*segmentCopy // the best one first
}

// segmentCopy is one copy of a segment. Its file is opened at the first read.
type segmentCopy struct {
	name    string // names the copy in errors
	at      topology.ShardAt
	decoded bool // computed from other shards; it is on no disk
	rank    int  // order of preference among copies of the same state
	open    func() (File, error)

	// Of a decoded copy.
	group      string // stands for the disks that are read
	dataShards int

	state   atomic.Int32   // copyOK, copyUnreachable or copyDamaged
	opening longlock.Mutex // held during open, so that concurrent readers share one file
	file    atomic.Pointer[File]
}

// Health states of a segment copy, best first.
const (
	copyOK int32 = iota
	copyUnreachable
	copyDamaged
)

// Report receives the shards whose data was found to be wrong or unreadable, some of them
// several times. It must not block.
type Report func(at topology.ShardAt, err error)

// Open opens a segment that a version refers to. report may be nil. If no copy can be
// read, the error lists the reason for each disk. It satisfies tiering.IsNotExist if a
// disk does not have the file, and wraps ErrUnreachable if a disk could not be accessed.
func (s *Store) Open(view *catalog.State, id catalog.SegmentID, report Report) (*Segment, error) {
	at, ok := view.Topology.Locate(id)
	if !ok {
		return nil, fmt.Errorf("segment %s is in no stripe: %w", id, fs.ErrNotExist)
	}
	if view.Recovery().Number > 0 {
		at = s.withMovedShards(view, at)
	}
	return s.OpenAt(view, at, report)
}

// withMovedShards adds the shards on local disks whose move or rebuild a catalog recovery has lost. They may be the
// only intact shards, so they are read until repair has confirmed or copied them.
func (s *Store) withMovedShards(view *catalog.State, at topology.Location) topology.Location {
	at.Group.Slots = slices.Clone(at.Group.Slots)
	for _, m := range s.LocalDisks() {
		for i, slot := range at.Group.Slots {
			if _, used := at.Shard(at.Group.Scheme, i); !used {
				continue
			}
			file := at.FileOf(at.Group.Scheme, i)
			if slot.Disk == m.ID() && at.Missing.Has(i) && hasFile(m, file) {
				at.Missing &^= 1 << i
			} else if slot.From == "" && view.Verdict(m.ID(), file) == topology.Wait && hasFile(m, file) {
				at.Group.Slots[i].From = m.ID()
				break
			}
		}
	}
	return at
}

func hasFile(m *tiering.Disk, file topology.ShardFile) bool {
	f, err := m.Open(file.String())
	return err == nil && f.Close() == nil
}

// OpenAt is Open for the segment at a given location.
func (s *Store) OpenAt(view *catalog.State, at topology.Location, report Report) (*Segment, error) {
	id := at.Data[at.DataIndex()].Segment
	seg := &Segment{file: topology.SegmentFile(id), size: at.Data[at.DataIndex()].Bytes, report: report}
	for _, m := range at.DataCopies() {
		seg.copies = append(seg.copies, s.copyOn(view, m, seg))
	}
	if !at.Group.Scheme.Copies() {
		seg.copies = append(seg.copies, s.decodedCopy(at, report))
	}

	slices.SortStableFunc(seg.copies, func(a, b *segmentCopy) int { return cmp.Compare(a.rank, b.rank) })
	if len(seg.copies) == 0 {
		return nil, fault.Errorf(fault.Corrupt, "segment %s is lost: none of the remaining disks has it", id).
			WithHint("tarn status")
	}
	return seg, seg.openAny()
}

// Ranks of segment copies, in order of read preference.
const (
	rankLocal = iota
	rankRemote
	rankSuspect // the copy is on a disk that is slow, stalled or has failed a write
	rankDecoded
	rankDown // the copy is on a disk that is down, or on a node that is not up
)

func (s *Store) copyOn(view *catalog.State, m topology.ShardAt, seg *Segment) *segmentCopy {
	open := func() (File, error) { return s.OpenOn(context.Background(), m.Disk, seg.file, seg.size) }
	c := &segmentCopy{name: "disk " + m.Disk, at: m, open: open}

	d, known := view.Topology.Disk(m.Disk)
	disk, here := s.LocalDisk(m.Disk)
	switch {
	case !here && !s.reaches(view, m.Disk), known && d.State == topology.DiskDown:
		c.rank = rankDown
	case known && d.State == topology.DiskSuspect,
		here && disk.RecentlyStalled() != nil,
		s.isSlow(m.Disk):
		c.rank = rankSuspect
	case here:
		c.rank = rankLocal
	default:
		c.rank = rankRemote
	}
	return c
}

// openAny opens the segment's most preferred replica that can be opened.
func (seg *Segment) openAny() error {
	var errs []error
	for n := range seg.byPreference() {
		_, err := seg.openCopy(n)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Close closes the segment's files. No read may be running, or follow.
func (seg *Segment) Close() {
	for _, c := range seg.copies {
		if f := c.file.Swap(nil); f != nil {
			(*f).Close() // read-only, so Close cannot lose data
		}
	}
}

// Size returns the size of the segment in bytes.
func (seg *Segment) Size() int64 { return seg.size }

// Copies returns the number of segment copies, including the virtual copy that is decoded from parity.
func (seg *Segment) Copies() int { return len(seg.copies) }

// byPreference yields the indexes of the segment's copies, best first.
func (seg *Segment) byPreference() iter.Seq[int] {
	return func(yield func(int) bool) {
		for state := copyOK; state <= copyDamaged; state++ {
			for n, c := range seg.copies {
				if c.state.Load() == state && !yield(n) {
					return
				}
			}
		}
	}
}

// openCopy opens the segment's n-th copy, unless it is already open.
func (seg *Segment) openCopy(n int) (File, error) {
	c := seg.copies[n]
	if f := c.file.Load(); f != nil {
		return *f, nil
	}

	c.opening.Lock()
	defer c.opening.Unlock()
	if f := c.file.Load(); f != nil {
		return *f, nil
	}
	f, err := c.open()
	if err != nil {
		seg.markFailed(n, err)
		return nil, fmt.Errorf("%s: %w", c.name, err)
	}
	c.file.Store(&f)
	return f, nil
}

// markFailed marks a segment's nth replica as unreachable or damaged after a read error.
func (seg *Segment) markFailed(n int, err error) {
	switch {
	case NoFilesLeft(err): // not the disk's fault
	case errors.Is(err, ErrUnreachable):
		c := seg.copies[n]
		c.state.CompareAndSwap(copyOK, copyUnreachable)
		if c.decoded {
			c.file.Store(nil) // shards that were away may be back when it is opened again
		}
	default:
		seg.Damaged(n, err)
	}
}

// ReadAt reads a byte range of the segment, falling back to other replicas after an error.
func (seg *Segment) ReadAt(p []byte, off int64) (int, error) {
	var errs []error
	for n := range seg.byPreference() {
		read, err := seg.ReadCopy(n, p, off)
		if err == nil || errors.Is(err, io.EOF) {
			return read, err
		}
		errs = append(errs, err)
	}
	return 0, unavailable(fmt.Errorf("segment %s: %w", seg.file.ID, errors.Join(errs...)))
}

// ReadCopy reads from the segment's n-th copy, where n < Copies(). After an error that copy becomes the last choice.
func (seg *Segment) ReadCopy(n int, p []byte, off int64) (int, error) {
	f, err := seg.openCopy(n)
	if err != nil {
		return 0, err
	}
	read, err := f.ReadAt(p, off)
	c := seg.copies[n]
	if err != nil && !errors.Is(err, io.EOF) {
		seg.markFailed(n, err)
		return read, fmt.Errorf("%s: %w", c.name, err)
	}
	if c.state.Load() == copyUnreachable {
		c.state.CompareAndSwap(copyUnreachable, copyOK) // it is back
	}
	return read, err
}

// Damaged marks the segment's nth replica as damaged: it becomes the last choice for reads, and is reported for repair.
func (seg *Segment) Damaged(n int, err error) {
	c := seg.copies[n]
	wasDamaged := c.state.Swap(copyDamaged) == copyDamaged
	if !wasDamaged && !c.decoded && seg.report != nil {
		seg.report(c.at, err)
	}
}

// WaitsFor implements format.DiskFile for the best copy. Only an open file on this node can be in memory.
func (seg *Segment) WaitsFor(off, n int64) (disk string, scratch int64) {
	for i := range seg.byPreference() {
		c := seg.copies[i]
		if c.decoded {
			return c.group, tiering.DecodeScratch(c.dataShards, n)
		}
		if f := c.file.Load(); f != nil {
			if local, ok := (*f).(*tiering.File); ok {
				return local.WaitsFor(off, n)
			}
		}
		return c.at.Disk, 0
	}
	return "", 0
}

// NoFilesLeft reports whether err is about the limit on open files of the process or
// machine.
func NoFilesLeft(err error) bool { return errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) }

// OpenOn opens a file on a disk of any node. A file of another size is an error.
func (s *Store) OpenOn(ctx context.Context, disk string, file topology.ShardFile, size int64) (File, error) {
	d, err := s.Disk(disk)
	if err != nil {
		return nil, err
	}
	f, err := d.Open(ctx, file)
	if err != nil {
		return nil, err
	}
	if f.Size() != size {
		err := fmt.Errorf("%s has %d bytes, the catalog says %d", file, f.Size(), size)
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Path returns the path of a segment on a disk of this node, for messages; "" if this
// node has no copy.
func (s *Store) Path(view *catalog.State, id catalog.SegmentID) string {
	at, ok := view.Topology.Locate(id)
	if !ok {
		return ""
	}
	for _, c := range at.DataCopies() {
		if m, here := s.LocalDisk(c.Disk); here {
			return m.Path(topology.SegmentFile(id).String())
		}
	}
	return ""
}
