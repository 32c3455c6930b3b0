package tiering

import (
	"errors"
	"fmt"
	"time"
)

// Purpose says why a file is written, and so how much of a full disk's reserve it may take. The last quarter is left
// for catalog checkpoints, without which no garbage is collected.
type Purpose uint8

// The purposes of files, from the least to the most privileged.
const (
	ForData     Purpose = iota // stops at the last watermark, and at the reserve
	ForUpload                  // files of an Iceberg engine, which may belong to a delete: a quarter of the reserve
	ForCleanup                 // rows that a delete needs, and merges that free space: half of the reserve
	ForDeletion                // deletion files: three quarters of the reserve
)

// reserveLeft returns the share of the reserve that a file must leave free.
func (p Purpose) reserveLeft() float64 {
	switch p {
	case ForUpload:
		return 0.75
	case ForCleanup:
		return 0.5
	case ForDeletion:
		return 0.25
	}
	return 1
}

// CheckRoom returns an error that wraps ErrDiskFull if the disk would refuse a file with new rows, or has just done so
// because of a quota.
func (d *Disk) CheckRoom() error {
	if err := d.admit(ForData, 0); err != nil {
		return err
	}
	if err := d.RecentlyFull(); err != nil {
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	return nil
}

// admit returns ErrDiskFull unless the disk has room for more bytes of a file.
func (d *Disk) admit(purpose Purpose, bytes int64) error {
	err := d.checkReserve(purpose, bytes)
	if errors.Is(err, ErrDiskFull) {
		d.noRoom.Record(err)
	}
	return err
}

func (d *Disk) checkReserve(purpose Purpose, bytes int64) error {
	s, err := d.Space()
	if err != nil {
		return d.classifyWriteError(err) // the file no longer exists
	}
	if err := d.tooFull(s, FillNoWrites); err != nil && purpose == ForData {
		return err
	}

	s.Free = max(0, s.Free-bytes)
	if s.isBelow(purpose.reserveLeft()) {
		return fmt.Errorf("disk %s: %w: %s would be used, and the rest is kept in reserve",
			d.dir, ErrDiskFull, s.usage())
	}
	return nil
}

// refusedFile is a file that was aborted for lack of space.
type refusedFile struct {
	bytes int64 // that it had reached
	at    time.Time
}

// retryWindow is how long the writer of a refused file is expected to try again.
const retryWindow = time.Minute

// noteRefusal remembers that the file did not fit, because the disk no longer looks full once the file is aborted.
func (w *Writer) noteRefusal() {
	if w.purpose == ForData {
		w.disk.refused.Store(&refusedFile{bytes: w.checkedSize, at: time.Now()})
	}
}

// SetHeadroom sets the free bytes that another writer of the same filesystem needs. It affects only IsShortOfSpace.
func (d *Disk) SetHeadroom(bytes int64) { d.headroom.Store(bytes) }

// NeedsCleanup reports whether the disk is short of space, or has recently refused a file. That file may be one part of
// a large upload, whose next attempt needs all the space that garbage takes.
func (d *Disk) NeedsCleanup() bool { return d.IsShortOfSpace() || d.noRoom.Err() != nil }

// IsShortOfSpace measures the disk, and reports whether deleted data should be freed early: the disk is too full for
// merges, or within twice its reserve or its headroom. A file that it has just refused counts as stored. The result is
// false if the space is unknown.
func (d *Disk) IsShortOfSpace() bool {
	s, err := d.Space()
	if err != nil {
		return false
	}

	if f := d.refused.Load(); f != nil && time.Since(f.at) < retryWindow {
		s.Free -= f.bytes
	}
	if marks := d.marks.Load(); marks != nil && marks.Next(d.Fill(), s.Percent()) >= FillNoMerges {
		return true
	}
	return s.isBelow(2) || s.Free < d.headroom.Load()
}
