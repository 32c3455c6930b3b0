package repair

import (
	"errors"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
)

// mayCollect saves a checkpoint unless the newest one already knows that some files are garbage, and reports whether they may go to
// the trash. If even the reserve of the disks is used up, free space comes first, because nothing else could end that state.
func (s *Sweeper) mayCollect(knows func(checkpoint *catalog.State) bool) bool {
	if s.Checkpoints == nil || failpoint.On(failpoint.SweepCheckpointed) {
		return true
	}
	if newest := s.Checkpoints.Newest(); newest != nil && knows(newest) {
		return true
	}

	err := s.Checkpoints.Save()
	if err != nil && !errors.Is(err, tiering.ErrDiskFull) {
		s.Logger.Warn("garbage is kept until a catalog checkpoint can be written", "error", err)
		return false
	}
	return true
}
