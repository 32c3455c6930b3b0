package tiering

import (
	"errors"
	"slices"
	"time"
)

const (
	probeName    = "sync-probe"
	probeCount   = 5
	maxProbeTime = time.Second // no further sample is taken after this time
)

// SyncTime measures the latency of a durable 4 KiB write: the median of up to five writes to a temporary file. Failures
// are handled as in Create and Commit, and may mark the disk as suspect.
func (d *Disk) SyncTime() (time.Duration, error) {
	w, err := d.Create(probeName)
	if err != nil {
		return 0, err
	}

	took := make([]time.Duration, 0, probeCount)
	page := make([]byte, 4<<10)
	first := time.Now()
	for len(took) < probeCount && time.Since(first) < maxProbeTime {
		began := time.Now()
		if _, err := w.Write(page); err != nil {
			return 0, errors.Join(err, w.Abort())
		}
		if err := w.flush(nil); err != nil { // Write buffers small files
			return 0, errors.Join(err, w.Abort())
		}
		if err := w.sync(); err != nil {
			return 0, errors.Join(err, w.Abort())
		}
		took = append(took, max(time.Since(began), 1))
	}
	if err := w.Abort(); err != nil {
		return 0, err
	}

	slices.Sort(took)
	return took[len(took)/2], nil
}
