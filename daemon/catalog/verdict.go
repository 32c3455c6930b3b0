package catalog

import "github.com/tarnlake/tarn/daemon/catalog/topology"

// Verdict returns whether a file on a disk is kept or deleted. Only the catalog decides that, never a file's age or a
// clock. Read s after listing the file, because a file is written after the command that chose its disk.
func (s *State) Verdict(disk string, f topology.ShardFile) topology.Verdict {
	if v, isKnown := s.Topology.Verdict(disk, f, s.recovery.isRecent(s.time)); isKnown {
		return v
	}
	if s.HasEnded(f.ID.Epoch()) || s.purges.IsAbandoned(f.ID) {
		return topology.Trash
	}
	return topology.Wait
}

// HasEnded reports whether an epoch (node incarnation) is certainly closed, so that its uncommitted files are garbage.
func (s *State) HasEnded(e Epoch) bool {
	isAssigned := e != 0 && e <= s.Epochs.Last()
	return isAssigned && !s.Epochs.IsOpen(e) && !s.recovery.inDoubt(e)
}

// OwnedBy reports whether a file is uncommitted and was created by a node in its current incarnation (epoch e). Only
// that node may then trash the file, by declaring that it will never commit it.
func (s *State) OwnedBy(node string, e Epoch, f topology.ShardFile) bool {
	return e != 0 && s.Epochs.Of(node) == e && f.ID.Epoch() == e && !s.Topology.HasFile(f.ID)
}
