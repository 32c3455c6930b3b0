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
func (m *Disk) SyncTime() (time.Duration, error) {
	w, err := m.Create(probeName)
	if err != nil {
		return 0, err
	}

	took := make([]time.Duration, 0, probeCount)
	first := time.Now()
	for page := make([]byte, 4<<10); err == nil && len(took) < probeCount && time.Since(first) < maxProbeTime; {
		began := time.Now()
		_, err = w.Write(page)
		if err == nil {
			err = w.sync()
		}
		took = append(took, max(time.Since(began), 1))
	}

	err = errors.Join(err, w.Abort())
	if err != nil {
		return 0, err
	}

	slices.Sort(took)
	return took[len(took)/2], nil
}
