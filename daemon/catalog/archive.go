package catalog

import (
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
)

func init() { register(&NoteCopies{}, &WantSegments{}) }

// Old rows can be archived from the cluster's disks to vaults: offline disks, tapes or buckets. The table keeps an
// entry for each of their segments, so that it still counts and prunes them. For example, version 9 archives the
// segment S:
//
//	S   added 3  removed 9
//	S2  added 9               archived: file S in the vaults tape and bucket
//
// S2 has no stripe. Before that, NoteCopies has recorded that both vaults have S, because they may never be connected
// at the same time. A restore replaces S2 by a segment with a stripe; it remembers the file in the vaults, so that it
// can go back without a copy.

// NoteCopies records that a vault has verified copies of segments, or that its copies are damaged or missing.
type NoteCopies struct {
	Vault    string      `json:"vault"`
	Added    time.Time   `json:"added"` // Vault.Added, because the name may have been reused
	Segments []SegmentID `json:"segments"`
	Damaged  bool        `json:"damaged,omitempty"`
	Restored bool        `json:"restored,omitempty"` // the copies are the files from which the segments were restored
}

func (*NoteCopies) kind() changeKind { return changeKind{"note_copies", routine | onFollower} }

func (*NoteCopies) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *NoteCopies) apply(s *State) (Result, error) {
	v, err := s.Vaults.Named(c.Vault)
	if err != nil {
		return Result{}, err
	}
	if !v.Added.Equal(c.Added) {
		return Result{}, fault.Errorf(fault.Conflict, "vault %q was removed or added again concurrently", c.Vault)
	}
	if c.Restored {
		c.noteOrigins(s)
		return Result{}, nil
	}
	for _, id := range c.Segments {
		if s.Topology.HasFile(id) && s.TableStore.IsReferenced(id) {
			s.Vaults = s.Vaults.NoteCopy(id, c.Vault, !c.Damaged)
		}
	}
	return Result{}, nil
}

// WantSegments requests that archived segments be restored and kept on disk until a given time. A node with access to
// one of their vaults restores them. Segments that are already restored stay at least that long.
type WantSegments struct {
	Segments []SegmentID `json:"segments"`
	Until    time.Time   `json:"until"` // zero cancels the request
}

func (*WantSegments) kind() changeKind { return changeKind{"want_segments", onFollower} }

func (*WantSegments) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *WantSegments) apply(s *State) (Result, error) {
	for _, id := range c.Segments {
		seg, _, ok := s.TableStore.SegmentOf(id)
		switch {
		case c.Until.IsZero():
			s.Vaults = s.Vaults.CancelWant(id)
		case !ok || seg.Archived == nil || seg.Removed != 0:
		case seg.IsArchived():
			s.Vaults = s.Vaults.Want(id, c.Until)
		case seg.Archived.Until.Before(c.Until):
			s.TableStore.editArchived(seg, func(a *mvcc.Archived) {
				a.Until = c.Until
				a.Intact = nil
			})
		}
	}
	return Result{}, nil
}

// WithRestored returns a snapshot in which archived segments are replaced by their restored copies, where these exist.
// A copy that was restored after the snapshot's version has the same rows.
func (ts *TableStore) WithRestored(t *Snapshot) *Snapshot {
	now, ok := ts.tables.Get(t.ID)
	if !ok || t.Totals().Archived == 0 {
		return t
	}

	type archivedFiles struct{ rows, deleted mvcc.FileHash }
	filesOf := func(seg *Segment) (f archivedFiles) {
		f.rows = mvcc.FileHash{File: seg.Archived.File, Hash: seg.Archived.Hash}
		if seg.Archived.Deleted != nil {
			f.deleted = *seg.Archived.Deleted
		}
		return f
	}
	restored := map[archivedFiles]*Segment{}
	for seg := range now.newest.InVaults() {
		if !seg.IsArchived() && seg.IsCopied() {
			restored[filesOf(seg)] = seg
		}
	}
	if len(restored) == 0 {
		return t
	}

	segments := t.Segments()
	for i, seg := range segments {
		if !seg.IsArchived() {
			continue
		}
		if onDisk := restored[filesOf(seg)]; onDisk != nil {
			segments[i] = onDisk
		}
	}
	return t.WithSegments(segments)
}

// noteOrigins records whether a vault still has the files from which segments were restored. If not, the segments must
// be copied before they are archived again. For a segment that is still archived, it adds the vault to the segment's
// vaults.
func (c *NoteCopies) noteOrigins(s *State) {
	for _, id := range c.Segments {
		seg, _, ok := s.TableStore.SegmentOf(id)
		if !ok || seg.Archived == nil || seg.Removed != 0 {
			continue
		}
		s.TableStore.editArchived(seg, func(a *mvcc.Archived) {
			if seg.IsArchived() {
				a.Vaults = append(base.WithoutName(a.Vaults, c.Vault), c.Vault)
				return
			}
			a.Intact = base.WithoutName(a.Intact, c.Vault)
			if c.Damaged {
				a.Vaults = base.WithoutName(a.Vaults, c.Vault)
			} else {
				a.Intact = append(a.Intact, c.Vault)
			}
		})
	}
}

// editArchived changes a segment's vault locations or restore status (Segment.Archived) in all tables that share the
// segment.
func (ts *TableStore) editArchived(seg *Segment, change func(*mvcc.Archived)) {
	for _, id := range ts.tablesOf(seg.ID) {
		old, ok := ts.tables.Get(id)
		if !ok {
			continue
		}
		entry := ts.liveEntry(old, seg.ID)
		if entry == nil {
			continue
		}
		next := *entry
		archived := *entry.Archived
		change(&archived)
		next.Archived = &archived
		t := *old
		t.History = t.Replace([]*Segment{entry}, []*Segment{&next}) // in place, without a new version
		ts.set(t.publish())
	}
}

// checkArchived rejects a commit that archives rows without enough copies in vaults.
func (c *CommitSegments) checkArchived(s *State) error {
	for _, seg := range c.Segments {
		if !seg.IsArchived() {
			continue
		}
		replacesSegments := len(c.Remove) > 0 && c.Operation == mvcc.OperationMerge
		if !replacesSegments {
			return fault.Errorf(fault.InvalidArgument, "segment %s is archived, but replaces nothing", seg.ID)
		}
		if s.TableStore.RewriteOf(c.Table).IsRunning() {
			return fault.Errorf(fault.Conflict, "rows cannot be archived during a rewrite of their table")
		}
		if err := s.Vaults.CheckSafe(seg.Archived.Vaults); err != nil {
			return err
		}
		if err := CheckMayArchive(s, c.Table, &seg, seg.Archived.Vaults); err != nil {
			return err
		}
	}
	return nil
}

// checkKeepsArchived rejects a change of archived rows, except by a merge or the storage policy.
func (c *CommitSegments) checkKeepsArchived(s *State, t *tableState, changes map[SegmentID]segmentChange) error {
	if c.Operation == mvcc.OperationMerge || c.Expired || t.Live().Totals().Archived == 0 {
		return nil
	}
	for id := range mvcc.InOrder(changes) {
		if seg := s.TableStore.liveEntry(t, id); seg != nil && seg.IsArchived() {
			return fault.Errorf(fault.Archived,
				"rows of table %q cannot be changed, because they are archived in vault %s",
				t.name, strings.Join(seg.Archived.Vaults, " and ")).
				WithHint("restore them first: tarn tier restore %s --for 7d", fault.ShellWord(t.name))
		}
	}
	return nil
}

// checkVaultsExist rejects a table version with archived rows whose vaults were all removed since.
func checkVaultsExist(vs *vaults.Vaults, t *Snapshot) error {
	for seg := range t.InVaults() {
		if seg.IsArchived() && !slices.ContainsFunc(seg.Archived.Vaults, vs.IsRegistered) {
			return fault.Errorf(fault.Archived, "version %d of table %q has rows in vault %s, which was removed",
				t.Version, t.Name, strings.Join(seg.Archived.Vaults, " and ")).
				WithHint("tarn vault create %s PLACE", seg.Archived.Vaults[0])
		}
	}
	return nil
}

// EachInVaults calls f for the files that vaults must keep: archived segments of any version, and copies of segments
// that are still on disk. Backup files are not included.
func (s *State) EachInVaults(f func(mvcc.FileHash)) {
	s.TableStore.referrers(func(t *tableState) bool {
		for seg := range t.Entries().InVaults() {
			for _, file := range seg.VaultFiles() {
				f(file)
			}
		}
		return true
	})
	for id := range s.Vaults.Copies {
		if at, ok := s.Topology.Locate(id); ok {
			f(mvcc.FileHash{File: id, Hash: at.Data[at.DataIndex()].Hash})
		}
	}
}
