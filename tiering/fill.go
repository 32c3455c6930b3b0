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
	FillNoWrites             // no writes at all
)

// Watermarks are the disk usage percentages at which a disk stops accepting new placement groups, merged segments,
// rebuilt shards, and all writes, in this order. Zero disables a watermark.
type Watermarks [FillNoWrites]float64

// DefaultWatermarks leave space for repair after placement and merges have stopped, and
// for deletes after all writes have stopped.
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
		if mark > 0 && (percent >= mark || (at <= had && percent >= mark-fillHysteresis)) {
			level = at
		}
	}
	return level
}

// SetWatermarks sets the usage percentages at which the disk restricts writes. Without watermarks its fill level is
// always FillOpen.
func (m *Disk) SetWatermarks(w Watermarks) { m.marks.Store(&w) }

// Fill returns the disk's fill level (the highest usage watermark reached), as of the last Space, Create or Write.
func (m *Disk) Fill() Fill { return Fill(m.fill.Load()) }

// updateFill recomputes which usage watermark the disk has reached.
func (m *Disk) updateFill(s Space) {
	if w := m.marks.Load(); w != nil && s.Total > 0 {
		m.fill.Store(int32(w.Next(m.Fill(), s.Percent())))
	}
}

// Percent returns the used space as a percentage.
func (s Space) Percent() float64 {
	if s.Total <= 0 {
		return 0
	}
	return 100 * float64(s.Total-s.Free) / float64(s.Total)
}

// CheckFill returns an error that wraps ErrDiskFull if the disk's usage has reached the given level's watermark.
func (m *Disk) CheckFill(level Fill) error { return m.CheckSpace(level, 0) }

// CheckSpace returns ErrDiskFull if the disk's usage has reached the given level's watermark, or if a new file of the
// given size would take it to the watermark that stops all writes. The file may cross the given level; otherwise a disk
// just below that level could refuse a large file indefinitely.
func (m *Disk) CheckSpace(level Fill, bytes int64) error {
	s, err := m.Space()
	if err != nil {
		return err
	}
	if err := m.tooFull(s, level); err != nil {
		return err
	}
	then := s
	then.Free -= max(bytes, 0)
	if w := m.marks.Load(); w != nil && bytes > 0 && s.Total > 0 && w.Next(FillOpen, then.Percent()) >= FillNoWrites {
		return fmt.Errorf("disk %s: %w: %.1f %% of %s bytes would be used",
			m.dir, ErrDiskFull, then.Percent(), digits(s.Total))
	}
	return nil
}

func (m *Disk) tooFull(s Space, level Fill) error {
	if m.Fill() >= level {
		return fmt.Errorf("disk %s: %w: %.1f %% of %s bytes are used", m.dir, ErrDiskFull, s.Percent(), digits(s.Total))
	}
	return nil
}
