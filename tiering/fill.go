package tiering

import "fmt"

// Fill is the fill level of a disk. Each level allows fewer kinds of writes than the previous level. All levels allow
// reads and deletes.
type Fill int32

// Disk fill levels, from empty to full.
const (
	FillOpen     Fill = iota // accepts everything
	FillNoGroups             // no new placement group slots
	FillNoMerges             // also no merged segments
	FillNoRepair             // also no rebuilt shards
	FillNoWrites             // also no new rows; see Purpose
)

// Watermarks are the disk usage percentages at which a disk stops accepting new placement groups, merged segments,
// rebuilt shards, and new rows, in this order. They apply to bytes and to inodes. Zero disables a watermark.
type Watermarks [FillNoWrites]float64

// DefaultWatermarks leave space for repair after placement and merges have stopped, and
// for deletes after new rows have stopped.
var DefaultWatermarks = Watermarks{85, 90, 93, 95}

// fillHysteresis is how many percentage points disk usage must fall below a watermark before its write restriction is
// lifted.
const fillHysteresis = 2

// Next returns a disk's new fill level (the highest watermark reached, with hysteresis), given its old level and its
// usage in percent.
func (w Watermarks) Next(had Fill, percent float64) Fill {
	level := FillOpen
	for i, mark := range w {
		at := Fill(i) + 1
		reached := percent >= mark
		stillHeld := at <= had && percent >= mark-fillHysteresis
		if mark > 0 && (reached || stillHeld) {
			level = at
		}
	}
	return level
}

// SetWatermarks sets the usage percentages at which the disk restricts writes. Without watermarks its fill level is
// always FillOpen.
func (d *Disk) SetWatermarks(w Watermarks) { d.marks.Store(&w) }

// Fill returns the disk's fill level (the highest usage watermark reached), as of the last Space, Create or Write.
func (d *Disk) Fill() Fill { return Fill(d.fill.Load()) }

// updateFill recomputes which usage watermark the disk has reached.
func (d *Disk) updateFill(s Space) {
	if w := d.marks.Load(); w != nil && s.Total > 0 {
		d.fill.Store(int32(w.Next(d.Fill(), s.Percent())))
	}
}

// CheckFill returns an error that wraps ErrDiskFull if the disk's usage has reached the given level's watermark.
func (d *Disk) CheckFill(level Fill) error { return d.CheckSpace(level, 0) }

// CheckSpace returns ErrDiskFull if the disk's usage has reached the given level's watermark, or if a new file of the
// given size would take it to the watermark that stops new rows. The file may cross the given level; otherwise a disk
// just below that level could refuse a large file indefinitely.
func (d *Disk) CheckSpace(level Fill, bytes int64) error {
	s, err := d.Space()
	if err != nil {
		return err
	}
	if err := d.tooFull(s, level); err != nil {
		return err
	}

	marks := d.marks.Load()
	if marks == nil || bytes <= 0 || s.Total <= 0 {
		return nil
	}
	after := s
	after.Free -= bytes
	if marks.Next(FillOpen, after.Percent()) >= FillNoWrites {
		return fmt.Errorf("disk %s: %w: %s would be used", d.dir, ErrDiskFull, after.usage())
	}
	return nil
}

// Room is an amount of disk space.
type Room struct {
	Bytes  int64 `json:"bytes"`
	Inodes int64 `json:"inodes"`
}

// UnlimitedInodes is Room.Inodes of a filesystem without a limit. The sum over many disks does not overflow.
const UnlimitedInodes = 1 << 40

// Room returns how much fits before the disk stops new rows. If that is less than wanted, it adds the trash, which is
// emptied when space is short.
func (d *Disk) Room(wanted Room) (Room, error) {
	s, err := d.Space()
	if err != nil {
		return Room{}, err
	}
	room := Room{Bytes: s.Free - d.unusable(s.Total, s.Reserve), Inodes: UnlimitedInodes}
	if s.Inodes > 0 {
		room.Inodes = min(s.FreeInodes-d.unusable(s.Inodes, s.reservedInodes()), UnlimitedInodes)
	}
	if room.Bytes >= wanted.Bytes && room.Inodes >= wanted.Inodes {
		return room, nil
	}

	if err := d.packs.load(); err != nil {
		return Room{}, err
	}
	for _, f := range d.packs.deleted() {
		room.Bytes += f.Size
	}
	trash, err := d.deletedUnpacked()
	for _, f := range trash {
		room.Bytes += f.Size
		room.Inodes++
	}
	return Room{max(0, room.Bytes), max(0, room.Inodes)}, err
}

// unusable returns the bytes or inodes that are reserved, or above the last watermark.
func (d *Disk) unusable(total, reserved int64) int64 {
	marks := d.marks.Load()
	if marks == nil || marks[FillNoWrites-1] <= 0 {
		return reserved
	}
	return max(reserved, int64(float64(total)*(100-marks[FillNoWrites-1])/100))
}

func (d *Disk) tooFull(s Space, level Fill) error {
	if d.Fill() >= level {
		return fmt.Errorf("disk %s: %w: %s are used", d.dir, ErrDiskFull, s.usage())
	}
	return nil
}
