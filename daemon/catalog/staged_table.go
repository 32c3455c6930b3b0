package catalog

import (
	"iter"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
)

func init() { register(&StageTables{}) }

// stagedTable is the state that a table will have when its restore is published. It is immutable. Its files are
// referenced, so they are repaired, scrubbed and moved like all others. Its history has only the future version.
//
// On a second site, the table may exist already. The staged table then has the id of this base, begins with its trees,
// and always has all of its files. A command that changes the entries of the base unstages the table.
type stagedTable struct {
	*tableState
	staging
}

// staging is what the publication of a staged table needs to know. Its JSON is part of the disk format.
type staging struct {
	Restore string `json:"restore,omitempty"` // Restore.Table
	CopiedVersions

	// Unchanged is a version up to which no new entry begins.
	Unchanged Version `json:"unchanged,omitempty"`

	Changes  stagedChanges `json:"changes,omitzero"`
	Archives [][]string    `json:"archives,omitempty"` // the distinct Archived.Vaults of the new live entries
}

// CopiedVersions describes the versions of a backup's table that a restore copies. They keep their numbers, so that
// clones can share entries, and holds and names stay valid. Its JSON is part of the disk format.
type CopiedVersions struct {
	Source TableID `json:"source"`         // the table's id in the backup
	Base   TableID `json:"base,omitempty"` // the table of a second site, which may be dropped; 0: the table is new

	Newest mvcc.SourceVersion   `json:"newest"`
	Kept   []mvcc.SourceVersion `json:"kept,omitempty"` // the held and named versions that Base lacks, ascending
}

// TableCopy defines a staged table.
type TableCopy struct {
	tabledef.TableDefinition
	CopiedVersions
	KeyedSince int `json:"keyed_since,omitempty"`

	Remember  Loads               `json:"remember,omitzero"`
	Forget    Loads               `json:"forget,omitzero"`
	Positions []wire.Position     `json:"positions,omitempty"`
	Named     []wire.NamedVersion `json:"named,omitempty"`

	// Inputs is Provenance.Inputs of a materialized view, with the ids of this cluster.
	Inputs      []TableID `json:"inputs,omitempty"`
	FormerNames []string  `json:"former_names,omitempty"`
	SourceNames []string  `json:"source_names,omitempty"`
	ViewHashes  []uint64  `json:"view_hashes,omitempty"`
}

// StageTables creates staged tables. A table that is already staged for the same versions keeps its entries.
type StageTables struct {
	Attempt RestoreAttempt `json:"attempt"`
	Tables  []TableCopy    `json:"tables"`
}

func (*StageTables) kind() changeKind { return changeKind{"stage_tables", onFollower} }

func (*StageTables) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *StageTables) apply(s *State) (Result, error) {
	ts := &s.TableStore
	if err := ts.checkAttempt(c.Attempt); err != nil {
		return Result{}, err
	}
	ids := ts.StagedIDs(c.Attempt.Table)
	for _, copied := range c.Tables {
		t, err := copied.build(s, ts.RestoreOf(c.Attempt.Table).IsStep)
		if err != nil {
			return Result{}, err
		}
		next := &stagedTable{t, staging{Restore: c.Attempt.Table, CopiedVersions: copied.CopiedVersions}}

		old, isStaged := ts.staged.Get(ids[copied.Source])
		if isStaged && next.canContinue(old) {
			next.continueFrom(old)
		} else {
			s.unstage(ids[copied.Source], s)
			ts.begin(next)
		}
		ts.setStaged(next)
	}
	return Result{}, nil
}

// build returns the future table, with the entries of its base. A new table has no id yet.
func (c *TableCopy) build(s *State, isStep bool) (*tableState, error) {
	t, err := newEmptyTable(c.TableDefinition, c.Base)
	if err != nil {
		return nil, err
	}
	if err := c.check(t); err != nil {
		return nil, err
	}
	if c.Base != 0 {
		if !isStep || !s.TableStore.Continues(c.Base, c.TableDefinition) {
			return nil, ErrRestoreChanged
		}
		if _, isFree := s.TableStore.MissingVersions(c.Base, c.Kept); !isFree {
			return nil, ErrRestoreChanged
		}
		t = s.TableStore.tableEvenDropped(c.Base).withDefinitionOf(t)
	}
	if err := t.restorePositions(c.Positions, s.index); err != nil {
		return nil, err
	}

	last := t.newest.Version
	if !isStep {
		t.continueAfterRestore(s)
		last = lastVersionBefore(s, t)
	}
	future := Commit{Version: max(c.Newest.Version, last+1), SchemaID: t.newest.Schema.ID}
	t.History = t.WithCommits([]Commit{future})
	t.replaceLoads(c.Forget, c.Remember, future.Version)
	t.keyedSince = c.KeyedSince
	t.namedVersions = c.Named
	t.inputs = c.Inputs
	t.viewHashes = c.ViewHashes
	t.sourceNames = c.SourceNames
	t.formerNames = base.LastN(c.FormerNames, maxFormerNames)
	return t, nil
}

// maxCopiedVersion keeps the versions after a forged backup from overflowing.
const maxCopiedVersion = 1 << 52

// check rejects versions, names and records of loads that table t cannot have.
func (c *TableCopy) check(t *tableState) error {
	isValid := 0 < c.Newest.Version && c.Newest.Version < maxCopiedVersion
	var last Version
	for _, v := range c.Kept {
		isValid = isValid && last < v.Version && v.Version <= c.Newest.Version && t.schemas[v.SchemaID] != nil
		last = v.Version
	}
	for _, n := range c.Named {
		isValid = isValid && versionName.MatchString(n.Name)
	}
	if !isValid {
		return fault.Errorf(fault.InvalidArgument, "table %q has an invalid version or version name", t.name)
	}
	return c.Remember.check()
}

// withDefinitionOf returns a copy of t with the definition of another table.
func (t tableState) withDefinitionOf(as *tableState) *tableState {
	t.name = as.name
	t.kind = as.kind
	if !t.traits().IsCompanion() {
		t.parent = 0
	}
	t.options = as.options
	t.lastField = as.lastField
	t.schemas = maps.Clone(t.schemas) // its older versions need them
	maps.Copy(t.schemas, as.schemas)
	t.partition = as.partition
	t.formerPartitions = as.formerPartitions
	t.sort = as.sort
	t.layout = as.layout
	t.rules = as.rules
	t.webhooks = as.webhooks
	t.layouts = as.layouts
	t.originals = as.originals

	pending := t.LastCommit()
	pending.SchemaID = as.newest.Schema.ID
	t.newest = t.snapshot(pending).WithSegmentsOf(t.newest)
	return &t
}

// targets returns the versions whose entries come from the backup: the kept versions, and then the future version. The
// last two may be equal.
func (t *stagedTable) targets() (all []Version) {
	for _, v := range t.Kept {
		all = append(all, v.Version)
	}
	return append(all, t.LastCommit().Version)
}

func (t *stagedTable) canContinue(old *stagedTable) bool {
	return t.Base == old.Base && slices.Equal(t.targets(), old.targets())
}

// continueFrom gives an unpublished table the id and the entries of its earlier definition.
func (t *stagedTable) continueFrom(old *stagedTable) {
	t.id = old.id
	t.History = t.WithEntriesOf(&old.History)
	t.Unchanged = old.Unchanged
	t.Changes = old.Changes
	t.Archives = old.Archives
}

// begin completes an unpublished table that continues no staged table.
func (ts *TableStore) begin(t *stagedTable) {
	if t.Base == 0 {
		ts.lastID++
		t.id = ts.lastID
	}
	t.Unchanged = t.LastCommit().Version
	ts.editRestore(t.Restore).Revision++
}

// setStaged stores a staged table, which is immutable from then on.
func (ts *TableStore) setStaged(t *stagedTable) {
	nodes := t.publish().Unspilled()
	if old, ok := collections.Edit(&ts.staged).Set(t.id, t); ok {
		nodes -= old.Unspilled()
	}
	ts.unspilled += max(0, nodes)
}

// unstage drops a staged table, if it exists. The files that its base lacks lose their references. unchanged is a state
// in which the base has not changed since the table was staged.
func (s *State) unstage(id TableID, unchanged *State) {
	t, isStaged := s.TableStore.staged.Get(id)
	if !isStaged {
		return
	}
	collections.Edit(&s.TableStore.staged).Delete(id)
	s.TableStore.editRestore(t.Restore).Revision++
	if t.Base == 0 {
		s.discardStaged(t.tableState)
		return
	}

	base := unchanged.TableStore.tableEvenDropped(id)
	for seg := range t.Entries().ChangedAfter(t.Unchanged) {
		entry := []*Segment{seg}
		for _, file := range mvcc.UnreferencedFiles(entry, base.SharingFiles(entry)) {
			if slices.Contains(s.TableStore.tablesOf(file), id) { // several entries may have the file
				s.discard(id, []SegmentID{file}, false /* replaced */)
			}
		}
	}
}

// discardStaged deletes a new staged table. A restore may have many, so once there is enough garbage for one command,
// the table waits in TableStore.purging.
func (s *State) discardStaged(t *tableState) {
	if !t.hasRows() || s.Topology.GarbageCount() < purgeStep {
		s.purgeEntries(t)
		return
	}
	collections.Edit(&s.TableStore.purging).Set(t.id, t)
}

// unstageOutdated drops the staged tables whose bases a command has changed.
func (s *State) unstageOutdated(before *State) {
	if before.follow == nil {
		return
	}
	for id, t := range before.TableStore.staged.Scan {
		if t.Base == 0 {
			continue
		}
		old := before.TableStore.tableEvenDropped(id)
		now := s.TableStore.tableEvenDropped(id)
		if now == nil || now.Entries() != old.Entries() || now.newest.Version != old.newest.Version {
			s.unstage(id, before)
		}
	}
}

// damagedStagedTables returns the staged tables with new files that cannot be repaired. They must be copied again.
func (s *State) damagedStagedTables() map[TableID]bool {
	damaged := map[TableID]bool{}
	for at := range s.Topology.Incomplete {
		if at.Spare() >= 0 {
			continue
		}
		for _, member := range at.Data {
			tables := s.TableStore.tablesOf(member.Segment)
			isPublished := func(id TableID) bool { return s.TableStore.hasPublished(id, member.Segment) }
			if slices.ContainsFunc(tables, isPublished) {
				continue
			}
			for _, id := range tables {
				damaged[id] = true
			}
		}
	}
	return damaged
}

// hasPublished reports whether a table that references a file does so outside of a restore.
func (ts *TableStore) hasPublished(table TableID, file SegmentID) bool {
	if !ts.staged.Contains(table) {
		return true
	}
	base := ts.tableEvenDropped(table)
	if base == nil {
		return false
	}
	ref, _ := ts.segments.Get(file)
	// The file is a segment or a deletion file.
	either := []*Segment{{ID: file, Added: ref.added, Deleted: &mvcc.Deleted{File: file}}}
	return len(mvcc.UnreferencedFiles(either, base.SharingFiles(either))) == 0
}

// stagedBy returns the staged tables of the restore of a table, ordered by id.
func (ts *TableStore) stagedBy(restore string) []*stagedTable {
	return slices.DeleteFunc(ts.staged.Values(), func(t *stagedTable) bool { return t.Restore != restore })
}

// StagedIDs maps the ids of a backup's tables to those of their staged tables. restore is a Restore.Table.
func (ts *TableStore) StagedIDs(restore string) map[TableID]TableID {
	ids := map[TableID]TableID{}
	for _, t := range ts.stagedBy(restore) {
		ids[t.Source] = t.id
	}
	return ids
}

// Staged returns the future snapshot of a staged table, or nil.
func (ts *TableStore) Staged(id TableID) *Snapshot {
	if t, ok := ts.staged.Get(id); ok {
		return t.newest
	}
	return nil
}

// IsBeingRestored reports whether an unfinished restore will publish a table with a name.
func (ts *TableStore) IsBeingRestored(name string) bool {
	return slices.ContainsFunc(ts.staged.Values(), func(t *stagedTable) bool { return t.name == name })
}

// AllStaged yields the future snapshots of all staged tables.
func (ts *TableStore) AllStaged(yield func(*Snapshot) bool) {
	ts.staged.Scan(func(_ TableID, t *stagedTable) bool { return yield(t.newest) })
}

// AllEntriesOf yields the entries of all versions of a snapshot's table, in table order.
func AllEntriesOf(t *Snapshot) iter.Seq[*Segment] { return t.History().Entries().All() }

// MissingVersions returns the versions of the primary cluster that a table of a second site lacks. isFree is false if
// the table has used one of their numbers for other rows, as after its own purge or a recovery of the primary.
func (ts *TableStore) MissingVersions(
	id TableID, versions []mvcc.SourceVersion,
) (missing []mvcc.SourceVersion, isFree bool) {
	commits := ts.tableEvenDropped(id).Commits()
	for _, v := range versions {
		i, found := mvcc.FindVersion(commits, v.Version)
		if found && !commits[i].SourceTime.Equal(v.Time) {
			return nil, false
		}
		if !found {
			missing = append(missing, v)
		}
	}
	return missing, true
}
