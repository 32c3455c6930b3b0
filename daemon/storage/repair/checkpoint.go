package repair

import (
	"errors"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
)

// mayCollect saves a checkpoint unless the newest one already knows that some files are garbage, and reports whether
// they may go to the trash. With force they may also go if no disk has space for the checkpoint; see Sweeper.Reclaim.
func (s *Sweeper) mayCollect(force bool, knows func(checkpoint *catalog.State) bool) bool {
	if s.Checkpoints == nil || failpoint.On(failpoint.SweepCheckpointed) {
		return true
	}
	if newest := s.Checkpoints.Newest(); newest != nil && knows(newest) {
		return true
	}

	err := s.Checkpoints.Save()
	mayGoWithout := force && errors.Is(err, tiering.ErrDiskFull)
	if err != nil && !mayGoWithout {
		s.Logger.Warn("garbage is kept until a catalog checkpoint can be written", "error", err)
		return false
	}
	return true
}
