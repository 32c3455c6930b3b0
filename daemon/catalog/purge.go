package catalog

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

func init() { register(&BeginPurge{}, &AdvancePurge{}) }

// Stage is the progress of a purge on the cluster's disks. Each RewriteSegments returns the purge to Rewriting.
type Stage int

// The stages of a purge, in order. See docs/internals/backup.md.
const (
	Rewriting  Stage = iota // the leader rewrites segments, and rebuilds materialized views
	Draining                // each node waits for the queries, transactions and merges that read the replaced segments
	Verifying               // the leader searches the segments that these have written, and inspects the rest
	Compacting              // the manifests are rewritten, because their unused pages have old zone maps
	Cleaning                // nodes delete old files, and rewrite vaults
	Refused                 // final: a legal hold or an object lock has prevented the first rewrite
)

// Erasure identifies the rows that a purge erases, without their values. Its JSON is part of the disk format and of the
// vault format.
type Erasure struct {
	UID     string   `json:"uid"`     // random
	Cluster string   `json:"cluster"` // the cluster to which the table ids belong
	Table   string   `json:"table"`
	Column  string   `json:"column"`
	Field   int32    `json:"field"` // the identity of the column
	Names   []string `json:"names"` // the names that the column has had, oldest first
	Type    string   `json:"type"`  // the type of the column, as schema.ArrowText
	Key     []byte   `json:"key"`
	Hashes  []byte   `json:"hashes"` // for each value, HashBytes of the HMAC-SHA256 of its text

	Lengths     []int    `json:"lengths"`                // the distinct lengths of these texts, sorted
	IsNumber    bool     `json:"is_number,omitempty"`    // the column has a numeric type
	FormerNames []string `json:"former_names,omitempty"` // of the table

	Renamed []Renamed   `json:"renamed,omitempty"` // only for a bucket
	Keys    *PurgedKeys `json:"keys,omitzero"`     // nil: no row is erased by its key

	// Time is the time of the request. DiscardUploads is as in wire.Purge.
	Time           time.Time `json:"time"`
	DiscardUploads bool      `json:"discard_uploads,omitempty"`

	Targets   []Target   `json:"targets"`             // see Erasure.TargetsIn
	Originals []Original `json:"originals,omitempty"` // the tables from which the targets were restored

	// Repeats is as in wire.PurgeReceipt. A repeated purge concerns only the restored tables.
	Repeats string `json:"repeats,omitempty"`
}

// Renamed identifies an object that was renamed to a purged key, or one of its parts. It is stored because the row with
// that key may be erased first, and because an older backup has only the earlier key.
type Renamed struct {
	Content  int64 `json:"content"`
	Uploaded int64 `json:"uploaded"` // in Unix microseconds; a restored bucket reuses content ids
	Sequence int64 `json:"sequence"` // of the rename; the rows of later renames stay
}

// HashBytes is the size of a value's hash in Erasure.Hashes.
const HashBytes = 16

// Purge is the state of the job that erases rows from all versions and files. It is immutable. Its JSON is part of the
// disk format.
type Purge struct {
	Erasure
	ID        int64     `json:"id"` // purges are numbered from 1
	By        string    `json:"by,omitempty"`
	Requested time.Time `json:"requested"`
	Stripes   int       `json:"stripes,omitempty"`
	Steps     []Step    `json:"steps"`

	Acknowledged []wire.PurgeStep `json:"acknowledged,omitempty"` // the steps, as they were at their acknowledgment

	Stage Stage  `json:"stage"`
	Index uint64 `json:"index"` // the Raft index of the last rewrite or change of the stage

	// Searched is set once no segment on the disks has the rows. Later rows with the same values stay.
	Searched bool `json:"searched,omitempty"`

	// Archived has the archived segments that have yet to be searched, sorted.
	Archived []SegmentID `json:"archived,omitempty"`

	// Retired has the replaced files, which stay on the disks until the end of Draining.
	Retired []SegmentID `json:"retired,omitempty"`

	// Abandoned has the uncommitted files with the rows, which can no longer be committed.
	Abandoned []SegmentID `json:"abandoned,omitempty"`

	Rebuilt map[TableID]Version `json:"rebuilt,omitempty"` // the first version of each view that lacks the rows

	// Manifests is the number of the first manifest that lacks the rows.
	Manifests int `json:"manifests,omitempty" hash:"-"`
}

// Purges returns all purges, oldest first. Do not change the results, because they are shared.
func (s *State) Purges() []*Purge { return s.purges }

// IsComplete reports whether the catalog has no segment with the rows, not even an archived segment. It ignores
// the views that could not be rebuilt; see FailedPurgesOf.
func (p *Purge) IsComplete() bool { return p.Searched && len(p.Archived) == 0 }

// HasTarget reports whether a table is among the targets.
func (e *Erasure) HasTarget(id TableID) bool {
	return slices.ContainsFunc(e.Targets, func(t Target) bool { return t.Table == id })
}

// editPurge replaces a purge with a copy that may be changed until readers can see the new catalog state.
func editPurge(s *State, id int64) (*Purge, error) {
	if id < 1 || id > int64(len(s.purges)) || s.purges[id-1].Stage == Refused {
		return nil, fault.Errorf(fault.Conflict, "purge %d does not exist, or was refused", id)
	}
	p := *s.purges[id-1]
	p.Steps = slices.Clone(p.Steps)
	p.Retired = slices.Clip(p.Retired)
	s.purges = slices.Clone(s.purges)
	s.purges[id-1] = &p
	return &p, nil
}

// BeginPurge starts a purge, unless a purge with its UID exists.
type BeginPurge struct {
	Erasure
	Searched bool `json:"searched,omitempty"` // only archived segments may have the rows
}

func (*BeginPurge) kind() changeKind { return changeKind{"begin_purge", 0} }

func (c *BeginPurge) audit(*State, Result) audit.Entry {
	return audit.Entry{
		Change: "table purge",
		Object: c.Table,
		Detail: fault.Count(len(c.Hashes)/HashBytes, "value") + " of column " + c.Column,
	}
}

func (c *BeginPurge) apply(s *State) (Result, error) {
	hasWholeHashes := len(c.Hashes) > 0 && len(c.Hashes)%HashBytes == 0
	if !hasWholeHashes || len(c.Names) == 0 || len(c.Targets) == 0 {
		return Result{}, fault.Errorf(fault.InvalidArgument, "the purge of table %q has no values, column or tables",
			c.Table)
	}
	if slices.ContainsFunc(s.purges, func(p *Purge) bool { return p.UID == c.UID }) {
		return Result{Duplicate: true}, nil
	}

	p := &Purge{
		Erasure:   c.Erasure,
		ID:        int64(len(s.purges) + 1),
		By:        audit.Names(s.by),
		Requested: s.time,
		Index:     s.index,
	}
	abandonRestoresOf(s, p)
	addPurgeTargets(s, p)
	p.Searched = c.Searched
	addManualSteps(s, p)
	addPurgeSteps(s, p)
	s.purges = append(slices.Clip(s.purges), p)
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
	if MatchOf(t.Kind) != MatchView {
		return nil
	}
	for _, p := range s.purges {
		if p.Rebuilt[t.ID] != 0 {
			uids = nil
		} else if p.Searched && p.IsOpen(TableStep, fmt.Sprint(t.ID)) {
			uids = append(uids, p.UID)
		}
	}
	return uids
}

// addPurgeTargets adds the tables that were cloned or created since the last command of a purge, and their archived
// segments.
func addPurgeTargets(s *State, p *Purge) {
	if p.Searched {
		return
	}
	p.Targets = p.TargetsIn(Relatives(s))
	for _, target := range p.Targets {
		t := s.TableStore.tableEvenDropped(target.Table)
		if t == nil {
			continue
		}
		isNew := p.addStep(TableStep, fmt.Sprint(t.id), s.TableStore.PlaceOf(t.id))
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
func NextStage(s *State, p *Purge) *AdvancePurge {
	return &AdvancePurge{ID: p.ID, Index: p.Index, KeepsCompacting: p.Stage == Compacting && s.hasManifestsBefore(p)}
}

// hasManifestsBefore reports whether this replica has manifests that may contain the rows of a purge.
func (s *State) hasManifestsBefore(p *Purge) bool { return s.manifests.Listing().First < p.Manifests }

// purgedManifests returns the number of the first manifest that may stay after the purges that have left Compacting.
func (s *State) purgedManifests() (first int) {
	for _, p := range s.purges {
		if p.Stage == Cleaning {
			first = max(first, p.Manifests)
		}
	}
	return first
}

func (*AdvancePurge) kind() changeKind { return changeKind{"advance_purge", onFollower | onFullDisk} }

func (*AdvancePurge) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *AdvancePurge) apply(s *State) (Result, error) {
	p, err := editPurge(s, c.ID)
	if err != nil {
		return Result{}, err
	}
	if p.Index != c.Index || p.Stage == Cleaning {
		return Result{}, fault.Errorf(fault.Conflict, "purge %d was changed concurrently", c.ID)
	}

	addPurgeTargets(s, p)
	addPurgeSteps(s, p)
	next := p.Stage + 1
	switch p.Stage {
	case Rewriting:
		p.Rebuilt = c.Rebuilt
	case Draining:
		releaseRetired(s, p)
		expireArchivedOnSecondSite(s, p)
	case Verifying:
		p.Searched = true
		p.Manifests = s.manifests.End()
		p.finishTables(s.time)
	case Compacting:
		if c.KeepsCompacting {
			s.cleansManifests = s.hasManifestsBefore(p)
			next = Compacting
		}
	}
	p.enter(next, s.index)
	return Result{}, nil
}

// enter starts a stage, and reopens the steps that each stage repeats.
func (p *Purge) enter(stage Stage, index uint64) {
	p.Stage = stage
	p.Index = index
	for i, step := range p.Steps {
		if step.Kind != TableStep && step.Kind != ManualStep {
			p.Steps[i].Done = time.Time{}
			p.Steps[i].Problem = ""
		}
	}
}

// releaseRetired turns the replaced files and the old versions of views into garbage.
func releaseRetired(s *State, p *Purge) {
	s.Topology = s.Topology.Release(p.Retired, true /* replaced */)
	p.Retired = nil

	for _, id := range slices.Sorted(maps.Keys(p.Rebuilt)) {
		if t, isLive := s.TableStore.tables.Get(id); isLive {
			kept := newVersionSelection(t, nil)
			first, _ := mvcc.FindVersion(kept.versions, p.Rebuilt[id])
			kept.keepFrom(first)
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
func expireArchivedOnSecondSite(s *State, p *Purge) {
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
		for i, c := range kept.versions {
			if !slices.ContainsFunc(entries[id], func(seg *Segment) bool { return seg.IsIn(c.Version) }) {
				kept.keep(i)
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
		if p.IsComplete() || p.Stage == Refused || c.Operation != mvcc.OperationMerge {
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

func isAbandoned(s *State, id SegmentID) bool {
	return slices.ContainsFunc(s.purges, func(p *Purge) bool { return slices.Contains(p.Abandoned, id) })
}

func checkNotAbandoned(s *State, stripes []topology.NewStripe) error {
	for _, st := range stripes {
		if slices.ContainsFunc(st.Data, func(m topology.Shard) bool { return isAbandoned(s, m.Segment) }) {
			return fault.Errorf(fault.InvalidArgument, "a concurrent purge has deleted the uncommitted segment %s",
				st.ID).
				WithHint("write the rows again, without the purged rows")
		}
	}
	return nil
}

// retiredFiles returns the files that no table references, but whose stripes are not garbage yet.
func retiredFiles(s *State) map[SegmentID]bool {
	all := map[SegmentID]bool{}
	for _, p := range s.purges {
		for _, id := range p.Retired {
			all[id] = true
		}
	}
	return all
}
