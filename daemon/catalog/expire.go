package catalog

import (
	"cmp"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/retention"
)

func init() { register(&ExpireVersions{}, &ExpireEarly{}) }

// TableVersion is one version of a table.
type TableVersion struct {
	Table   TableID `json:"table"`
	Version Version `json:"version"`
}

// ExpireVersions drops all table versions that are past their retention, and purges dropped tables whose undrop period
// has ended. It also drops the temporary tables of access tokens that are no longer valid.
type ExpireVersions struct {
	InUse []TableVersion `json:"in_use,omitempty"` // versions that queries read, which are kept
}

func (*ExpireVersions) kind() changeKind {
	return changeKind{"expire_versions", routine | onFollower | onFullDisk}
}

func (*ExpireVersions) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *ExpireVersions) apply(s *State) (Result, error) {
	if !s.leapFrom.IsZero() { // this command may have made the leap
		return Result{}, nil
	}
	for _, name := range abandonedSchemas(s, s.time) {
		drop := &DropSchema{Name: name, Cascade: true}
		if _, err := drop.apply(s); err != nil {
			return Result{}, err
		}
	}
	if s.purgeIsDue() {
		s.continuePurge()
	}
	for _, d := range s.TableStore.expiredDrops(s.time) {
		s.purge(d)
	}
	for _, t := range s.TableStore.tables.Values() {
		if t.mayExpire() {
			s.expire(s.retainedVersions(t, s.time, c.InUse), c.InUse)
		}
	}
	return Result{}, nil
}

// Expirable reports whether any table version or dropped table is due to expire at that time, except the versions that
// queries read.
func (s *State) Expirable(now time.Time, inUse ...TableVersion) bool {
	if now.Before(s.time) {
		now = s.time
	}
	if s.purgeIsDue() || len(s.TableStore.expiredDrops(now)) > 0 || len(abandonedSchemas(s, now)) > 0 {
		return true
	}
	return slices.ContainsFunc(s.TableStore.tables.Values(), func(t *tableState) bool {
		return t.mayExpire() && s.retainedVersions(t, now, inUse).changesTable(now, inUse)
	})
}

// mayExpire is false for a table of which retention certainly keeps everything: its versions are few, and take no extra
// space.
func (t *tableState) mayExpire() bool {
	span := int64(t.newest.Version - t.Commits()[0].Version)
	return len(t.legalHolds)+len(t.namedVersions) > 0 || t.HasOldEntries() || span >= t.newest.Options.RetainVersions
}

// retained returns the table as retention sees it.
func (t *tableState) retained() *retention.Table {
	return &retention.Table{
		History:     &t.History,
		Newest:      t.newest,
		OwnVersions: t.options.RetainVersions,
		Named:       t.namedVersions,
		Readers:     t.readers,
	}
}

// versionSelection is a table with the versions that stay.
type versionSelection struct {
	*retention.Selection
	table *tableState
}

// newVersionSelection selects a table's newest version, and the versions that queries read.
func newVersionSelection(t *tableState, inUse []TableVersion) *versionSelection {
	kept := t.retained().Select()
	for _, v := range inUse {
		if i, found := v.findIn(t.id, t.Commits()); found {
			kept.Keep(i)
		}
	}
	return &versionSelection{kept, t}
}

// retainedVersions selects the versions of a table that retention keeps at a time.
func (s *State) retainedVersions(t *tableState, now time.Time, inUse []TableVersion) *versionSelection {
	kept := newVersionSelection(t, inUse)
	if s.TableStore.staged.Contains(t.id) { // an expiry would unstage the table
		kept.KeepFrom(0)
		return kept
	}
	s.follow.keepHeld(kept)
	kept.keepLeased(s)
	kept.retainTombstones(s, now)
	kept.Retain(now, s.Topology.BytesOf)
	kept.DelayExpiry(now, s.Leases.engineGraceOf(t.id))
	kept.ExpireInherited(now.Add(-retention.For(t.newest)))
	return kept
}

// ExpireEarly drops old table versions and purges dropped tables before their retention ends, to free disk space. Named
// versions, and versions that a position, a lease or a legal hold retains, stay.
type ExpireEarly struct {
	Table string `json:"table,omitempty"` // name; "": all tables

	// Before is the cutoff. Versions that were replaced later stay, and so do tables that were dropped later.
	Before time.Time      `json:"before"`
	InUse  []TableVersion `json:"in_use,omitempty"` // versions that queries read, which are kept
	Force  bool           `json:"force,omitempty"`  // positions and leases retain nothing
}

func (*ExpireEarly) kind() changeKind { return changeKind{"expire_early", onFollower | onFullDisk} }

func (c *ExpireEarly) audit(*State, Result) audit.Entry {
	e := audit.Entry{
		Change: "table expire",
		Object: cmp.Or(c.Table, "all tables"),
		Detail: "versions and dropped tables until " + base.TimeText(c.Before),
	}
	if c.Force {
		e.Detail += ", forced"
	}
	return e
}

// Selection returns a function that reports whether the command applies to a table. It selects all tables of a bucket
// together, because its rows are useless without their chunks. The named table may be dropped.
func (c *ExpireEarly) Selection(s *State) (func(*Snapshot) bool, error) {
	if c.Table == "" {
		return func(*Snapshot) bool { return true }, nil
	}
	named, err := s.Table(c.Table)
	if err != nil {
		d := s.TableStore.lastDropped(c.Table)
		if d == nil {
			return nil, err
		}
		named = d.newest
	}
	return func(t *Snapshot) bool { return t.ReportedName() == named.ReportedName() }, nil
}

func (c *ExpireEarly) apply(s *State) (Result, error) {
	covers, err := c.Selection(s)
	if err != nil {
		return Result{}, err
	}

	s.continuePurge()
	for _, d := range s.TableStore.dropped.Values() {
		isCompanion := d.traits().ParentName(d.name) == c.Table // such as the feed of a dropped table
		if (covers(d.newest) || isCompanion) && !d.at.After(c.Before) {
			s.purge(d)
		}
	}
	for _, t := range s.TableStore.tables.Values() {
		if !covers(t.newest) {
			continue
		}
		kept := newVersionSelection(t, c.InUse)
		kept.KeepSince(c.Before)
		kept.KeepNamed(s.ExpiryTime())
		kept.retainTombstones(s, s.ExpiryTime())
		s.follow.keepHeld(kept)
		if !c.Force {
			kept.KeepPositions(s.ExpiryTime())
			kept.keepLeased(s)
		}
		kept.KeepRollbacks()
		kept.ExpireInherited(c.Before)
		s.expire(kept, c.InUse)
	}
	return Result{}, nil
}

// changesTable reports whether State.expire would change the table at a time.
func (s *versionSelection) changesTable(now time.Time, inUse []TableVersion) bool {
	if s.ChangesHistory() || s.DropsTombstones(s.table.retainsEntry) {
		return true
	}
	t := s.table
	dropsHolds := len(t.lastingLegalHolds(now, inUse)) < len(t.legalHolds)
	dropsNames := len(retention.LastingNames(t.namedVersions, now)) < len(t.namedVersions)
	dropsInputs := len(t.lastingTombstoneMerges(now, inUse)) < len(t.tombstoneMerges)
	return dropsHolds || dropsNames || dropsInputs
}

// expire drops a table's versions that are not selected, and its legal holds that have ended.
func (s *State) expire(kept *versionSelection, inUse []TableVersion) {
	if !kept.changesTable(s.ExpiryTime(), inUse) {
		return
	}
	t := *kept.table
	t.History = kept.History()
	t.legalHolds = t.lastingLegalHolds(s.ExpiryTime(), inUse)
	t.namedVersions = retention.LastingNames(t.namedVersions, s.ExpiryTime())
	t.markLostPositions()
	t.tombstoneMerges = t.lastingTombstoneMerges(s.ExpiryTime(), inUse)
	s.dropUnreferenced(&t, t.orMergedTombstones(kept.Outlasting(&t.History)))
	t.tombstoneMark = kept.TombstoneMark(&t.History)
	collections.Edit(&t.keys)
	t.trimKeys()
	s.TableStore.set(t.publish())
}

// dropUnreferenced turns the segments of t that no retained version contains into garbage, unless they outlast
// their versions.
func (s *State) dropUnreferenced(t *tableState, outlasts func(*Segment) bool) {
	var gone []*Segment
	for seg := range t.RemovedEntries() {
		if !t.retainsEntry(seg) && !outlasts(seg) {
			gone = append(gone, seg)
		}
	}
	if len(gone) > 0 {
		t.History = t.Replace(gone, nil)
		s.discard(t.id, mvcc.UnreferencedFiles(gone, t.SharingFiles(gone)), true /* replaced */)
	}
}

// retainsEntry reports whether a retained version contains a segment entry.
func (t *tableState) retainsEntry(seg *Segment) bool {
	if seg.Removed == 0 || t.isHeldEntry(seg) {
		return true
	}
	i, _ := mvcc.FindVersion(t.Commits(), seg.Since())
	return t.Commits()[i].Version < seg.Removed // i is valid: the newest version is at least since
}

// OldVersions describes the old versions of a table, which must exist. It takes linear time in their changes, in the
// dropped tables, and in the segments if the table has deleted rows.
func (s *State) OldVersions(id TableID) wire.OldVersions {
	t, _ := s.TableStore.tables.Get(id)
	old := wire.OldVersions{Table: t.name, Versions: len(t.Commits()) - 1, Since: t.retained().Since()}
	old.Bytes = s.OldVersionBytes(id)
	old.DeletedBytes = deletedBytes(t.newest)

	for _, d := range s.TableStore.dropped.Values() {
		if d.replaced && d.name == t.name {
			old.Replaced++
			old.Bytes += s.TableStore.bytesOnlyOf(d.tableState)
		}
	}
	return old
}

// OldVersionBytes returns the size of the files that only the old versions of a table have. The table must exist.
func (s *State) OldVersionBytes(id TableID) (bytes int64) {
	t, _ := s.TableStore.tables.Get(id)
	for file, f := range t.retained().Files(0, s.Topology.BytesOf) {
		if f.End < len(t.Commits()) && !s.TableStore.isLiveIn(file, id) {
			bytes += f.Bytes
		}
	}
	return bytes
}

// deletedBytes estimates the share of deleted rows in the segments on disks.
func deletedBytes(t *Snapshot) (bytes int64) {
	if t.Commit.TotalDeleted == 0 {
		return 0
	}
	for seg := range t.All() {
		if deleted := seg.Rows - seg.LiveRows(); deleted > 0 && !seg.IsArchived() {
			bytes += int64(float64(seg.Bytes) * float64(deleted) / float64(seg.Rows))
		}
	}
	return bytes
}
