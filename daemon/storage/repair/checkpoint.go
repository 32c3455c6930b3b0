package repair

import (
	"errors"
	"syscall"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
)

// mayCollect saves a checkpoint unless the newest one on some disks already knows that their files are garbage, and
// reports whether these may go to the trash. With force they may also go if no disk has space for the checkpoint; see
// Sweeper.Reclaim.
func (s *Sweeper) mayCollect(force bool, knows func(checkpoint *catalog.State) bool, disks ...*tiering.Disk) bool {
	if s.Checkpoints == nil || failpoint.On(failpoint.SweepCheckpointed) {
		return true
	}
	if newest := s.Checkpoints.Newest(disks...); newest != nil && knows(newest) {
		return true
	}

	err := s.Checkpoints.SaveOn(disks...)
	isFull := errors.Is(err, tiering.ErrDiskFull) || errors.Is(err, syscall.ENOSPC) // the latter is from a manifest
	mayGoWithout := force && isFull
	if err != nil && !mayGoWithout {
		s.Logger.Warn("garbage is kept until a catalog checkpoint can be written", "error", err)
		return false
	}
	return true
}
