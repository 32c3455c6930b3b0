package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

func init() { register(&BeginPurge{}, &AdvancePurge{}) }

// Purges returns all purges, oldest first. Do not change the results, because they are shared.
func (s *State) Purges() []*purges.Purge { return s.purges }

// editPurge replaces a purge with a copy that may be changed until readers can see the new catalog state.
func editPurge(s *State, id int64) (p *purges.Purge, err error) {
	s.purges, p, err = s.purges.Edit(id)
	return p, err
}

// BeginPurge starts a purge, unless a purge with its UID exists.
type BeginPurge struct {
	purges.Erasure
	Searched bool `json:"searched,omitempty"` // only archived segments may have the rows
}

func (*BeginPurge) kind() changeKind { return changeKind{"begin_purge", 0} }

func (c *BeginPurge) audit(*State, Result) audit.Entry {
	return audit.Entry{
		Change: "table purge",
		Object: c.Table,
		Detail: fault.Count(len(c.Hashes)/purges.HashBytes, "value") + " of column " + c.Column,
	}
}

func (c *BeginPurge) apply(s *State) (Result, error) {
	hasWholeHashes := len(c.Hashes) > 0 && len(c.Hashes)%purges.HashBytes == 0
	if !hasWholeHashes || len(c.Names) == 0 || len(c.Targets) == 0 {
		return Result{}, fault.Errorf(fault.InvalidArgument, "the purge of table %q has no values, column or tables",
			c.Table)
	}
	if slices.ContainsFunc(s.purges, func(p *purges.Purge) bool { return p.UID == c.UID }) {
		return Result{Duplicate: true}, nil
	}

	p := &purges.Purge{
		Erasure:   c.Erasure,
		By:        audit.Names(s.by),
		Requested: s.time,
		Index:     s.index,
	}
	abandonRestoresOf(s, p)
	addPurgeTargets(s, p)
	p.Searched = c.Searched
	addManualSteps(s, p)
	addPurgeSteps(s, p)
	s.invalidateForeignKeys(c.Orphans)
	s.purges = s.purges.Add(p)
	return Result{}, nil
}

func beginPurges(s *State, all []BeginPurge) error {
	for _, begin := range all {
		if err := s.applyNested(&begin); err != nil {
			return err
		}
	}
	return nil
}

// PurgedIn returns Purge.IsComplete for each purge that has searched the segments on the disks, by UID.
func PurgedIn(s *State) map[string]bool {
	all := map[string]bool{}
	for _, p := range s.purges {
		if p.Searched {
			all[p.UID] = p.IsComplete()
		}
	}
	return all
}

// FailedPurgesOf returns the UIDs of the purges that could not rebuild a materialized view, since the last that could.
// It returns nil for other tables.
func FailedPurgesOf(s *State, t *Snapshot) (uids []string) {
	if purges.MatchOf(t.Kind) != purges.MatchView {
		return nil
	}
	for _, p := range s.purges {
		if p.Rebuilt[t.ID] != 0 {
			uids = nil
		} else if p.Searched && p.IsOpen(purges.TableStep, fmt.Sprint(t.ID)) {
			uids = append(uids, p.UID)
		}
	}
	return uids
}

// addPurgeTargets adds the tables that were cloned or created since the last command of a purge, and their archived
// segments.
func addPurgeTargets(s *State, p *purges.Purge) {
	if p.Searched {
		return
	}
	p.Targets = p.TargetsIn(Relatives(s))
	for _, target := range p.Targets {
		t := s.TableStore.tableEvenDropped(target.Table)
		if t == nil {
			continue
		}
		s.restartRewrite(t.id)
		isNew := p.AddStep(purges.TableStep, fmt.Sprint(t.id), s.TableStore.PlaceOf(t.id))
		if !isNew {
			continue
		}
		if p.Repeats == "" {
			p.Originals = slices.Concat(p.Originals, t.originals)
		}
		for seg := range t.Entries().InVaults() {
			if seg.IsArchived() && MaySearch(s, seg) {
				p.Archived = append(slices.Clip(p.Archived), seg.ID)
			}
		}
	}
	p.Archived = slices.Compact(slices.Sorted(slices.Values(p.Archived)))
}

// MaySearch is false for the live segments of a second site, which come from a backup that was purged already.
func MaySearch(s *State, seg *Segment) bool {
	return s.follow == nil || !s.TableStore.isLiveIn(seg.ID, 0)
}

// AdvancePurge ends the current stage of a purge. It fails with fault.Conflict if the purge has changed since the
// proposer read it.
type AdvancePurge struct {
	ID      int64               `json:"id"`
	Index   uint64              `json:"index"`             // the expected Purge.Index
	Rebuilt map[TableID]Version `json:"rebuilt,omitempty"` // it is set when Rewriting ends

	// KeepsCompacting rewrites some more manifests instead of ending Compacting. The proposer decides this, because
	// replicas may have different manifests, and must nevertheless agree on the stage.
	KeepsCompacting bool `json:"keeps_compacting,omitempty"`
}

// NextStage returns the command that advances a purge of s, without AdvancePurge.Rebuilt.
func NextStage(s *State, p *purges.Purge) *AdvancePurge {
	return &AdvancePurge{
		ID:              p.ID,
		Index:           p.Index,
		KeepsCompacting: p.Stage == purges.Compacting && s.hasManifestsBefore(p),
	}
}

// hasManifestsBefore reports whether this replica has manifests that may contain the rows of a purge.
func (s *State) hasManifestsBefore(p *purges.Purge) bool {
	return s.manifests.Listing().First < p.Manifests
}

func (*AdvancePurge) kind() changeKind { return changeKind{"advance_purge", onFollower | onFullDisk} }

func (*AdvancePurge) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *AdvancePurge) apply(s *State) (Result, error) {
	p, err := editPurge(s, c.ID)
	if err != nil {
		return Result{}, err
	}
	if p.Index != c.Index || p.Stage == purges.Cleaning {
		return Result{}, fault.Errorf(fault.Conflict, "purge %d was changed concurrently", c.ID)
	}

	addPurgeTargets(s, p)
	addPurgeSteps(s, p)
	next := p.Stage + 1
	switch p.Stage {
	case purges.Rewriting:
		p.Rebuilt = c.Rebuilt
	case purges.Draining:
		releaseRetired(s, p)
		expireArchivedOnSecondSite(s, p)
	case purges.Verifying:
		p.Searched = true
		p.Manifests = s.manifests.End()
		p.FinishTables(s.time)
		if s.Protocol() >= 2 { // the parts of a crashed write have zone maps, whose bounds may be erased values
			s.dropParts()
		}
	case purges.Compacting:
		if c.KeepsCompacting {
			s.cleansManifests = s.hasManifestsBefore(p)
			next = purges.Compacting
		}
	}
	p.Enter(next, s.index)
	return Result{}, nil
}

// releaseRetired turns the replaced files and the old versions of views into garbage.
func releaseRetired(s *State, p *purges.Purge) {
	s.Topology = s.Topology.Release(p.Retired, true /* replaced */)
	p.Retired = nil

	for _, id := range slices.Sorted(maps.Keys(p.Rebuilt)) {
		if t, isLive := s.TableStore.tables.Get(id); isLive {
			kept := newVersionSelection(t, nil)
			first, _ := mvcc.FindVersion(t.Commits(), p.Rebuilt[id])
			kept.KeepFrom(first)
			s.expire(kept, nil)
		} else if d, isDropped := s.TableStore.dropped.Get(id); isDropped {
			s.purge(d)
		}
	}
}

// expireArchivedOnSecondSite expires the old versions with archived segments that the newest backup lacks. A second
// site cannot rewrite such a segment, because the primary cluster erases its file, but its zone maps may have the
// values. The next step copies named and held versions again. Dropped tables keep their segments, and so keep the
// purge open.
func expireArchivedOnSecondSite(s *State, p *purges.Purge) {
	if s.follow == nil {
		return
	}
	entries := map[TableID][]*Segment{}
	for _, id := range p.Archived {
		if CheckPurgeHolds(s, id) != nil {
			continue
		}
		for t, seg := range s.TableStore.AllEntries(id) {
			entries[t.ID] = append(entries[t.ID], seg)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(entries)) {
		t, isLive := s.TableStore.tables.Get(id)
		if !isLive || len(t.lastingLegalHolds(s.ExpiryTime(), nil)) > 0 {
			continue
		}
		kept := newVersionSelection(t, nil)
		for i, c := range t.Commits() {
			if !slices.ContainsFunc(entries[id], func(seg *Segment) bool { return seg.IsIn(c.Version) }) {
				kept.Keep(i)
			}
		}
		s.expire(kept, nil)
	}
	p.Archived = base.Omit(p.Archived, func(id SegmentID) bool { return !s.TableStore.IsReferenced(id) })
}

// checkPurges rejects a commit that would move rows to or from a vault before a purge has searched them.
func (c *CommitSegments) checkPurges(s *State) error {
	if err := checkNotAbandoned(s, c.Stripes); err != nil {
		return err
	}
	archives := slices.ContainsFunc(c.Segments, func(seg Segment) bool { return seg.IsArchived() })
	for _, p := range s.purges {
		if p.IsComplete() || p.Stage == purges.Refused || c.Operation != mvcc.OperationMerge {
			continue
		}
		restoresUnsearched := slices.ContainsFunc(c.Remove, func(id SegmentID) bool {
			_, isPending := slices.BinarySearch(p.Archived, id)
			return isPending
		})
		archivesUnsearched := archives && !p.Searched && p.HasTarget(c.Table)
		if restoresUnsearched || archivesUnsearched {
			return fault.Errorf(fault.Conflict, "rows cannot be archived or restored until purge %d has searched them",
				p.ID).
				WithHint("tarn table receipts %d", p.ID)
		}
	}
	return nil
}

func checkNotAbandoned(s *State, stripes []topology.NewStripe) error {
	for _, st := range stripes {
		if slices.ContainsFunc(st.Data, func(m topology.Shard) bool { return s.purges.IsAbandoned(m.Segment) }) {
			return fault.Errorf(fault.InvalidArgument, "a concurrent purge has deleted the uncommitted segment %s",
				st.ID).
				WithHint("write the rows again, without the purged rows")
		}
	}
	return nil
}

// Relatives returns all tables of a catalog state, including dropped and replaced tables.
func Relatives(s *State) (all []purges.Relative) {
	for t := range s.TableStore.eachTable {
		if t.isShadow() { // a purge of its parent drops it
			continue
		}
		isDropped := s.TableStore.dropped.Contains(t.id)
		if purges.MatchOf(t.kind) == purges.MatchView && t.parent == 0 && !isDropped {
			t = new(*t)
			s.noteInputs(t) // it may have got a source since its last commit
		}
		all = append(all, purges.Relative{
			TableDefinition: t.definition(),
			Provenance:      t.provenance(),
			ID:              t.id,
			IsDropped:       isDropped,
		})
	}
	return all
}
