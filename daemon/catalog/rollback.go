package catalog

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
)

func init() { register(&RollbackTable{}) }

// RollbackTable rolls a table's rows back to an earlier version, by adding a new version. Columns and options are
// unchanged.
type RollbackTable struct {
	Name string  `json:"name"`
	To   Version `json:"to"`

	// IfVersion, unless it is 0, makes the rollback fail with fault.Conflict if the table has a newer version.
	IfVersion Version `json:"if_version,omitempty"`

	ByEngine bool `json:"by_engine,omitempty"` // an Iceberg engine resets its branch main; see SnapshotRequirement
}

func (*RollbackTable) kind() changeKind { return changeKind{"rollback_table", 0} }

func (c *RollbackTable) tableNames() []string { return []string{c.Name} }

func (*RollbackTable) audit(_ *State, r Result) audit.Entry {
	return audit.Entry{Change: "table rollback", Object: r.Table.Name, Detail: r.Table.Commit.Detail}
}

// apply removes the segments that the earlier table version lacks, and adds its other segments back. No data is
// rewritten, because retention has kept these segments.
func (c *RollbackTable) apply(s *State) (Result, error) {
	if err := s.checkManages(c.Name); err != nil {
		return Result{}, err
	}
	old, err := s.tableNamed(c.Name)
	if err != nil {
		return Result{}, err
	}
	if err := old.newest.Check(tablekind.Rollback); err != nil {
		return Result{}, err
	}
	before, err := s.Snapshot(c.Name, expr.At{Version: int64(c.To)})
	if err != nil {
		return Result{}, err
	}
	if c.IfVersion != 0 && c.IfVersion != old.newest.Version {
		return Result{}, fault.Errorf(fault.Conflict, "table %q was changed concurrently, so it was not rolled back",
			c.Name)
	}

	if err := old.checkRollbackPositions(before, s.Protocol()); err != nil {
		return Result{}, err
	}
	before = s.TableStore.WithRestored(before)
	if err := old.checkRollbackRows(before); err != nil {
		return Result{}, err
	}
	if err := s.TableStore.checkRollbackPartition(old, before); err != nil {
		return Result{}, err
	}
	if err := checkVaultsExist(&s.Vaults, before); err != nil {
		return Result{}, err
	}

	t := *old
	version := t.newest.Version + 1
	entry := Commit{
		Operation:    mvcc.OperationRollback,
		Detail:       fmt.Sprintf(rollbackDetail, c.To),
		SchemaID:     t.LastCommit().SchemaID,
		LastTruncate: before.Commit.LastTruncate,
	}
	if c.ByEngine {
		entry.LastSnapshot = version
	}
	if s.Protocol() >= 2 {
		entry.LastDerived = version
	}
	wanted := map[SegmentID]*Segment{}
	for _, seg := range before.EntriesNotIn(old.newest) {
		wanted[seg.ID] = seg
	}

	var ended, again []*Segment
	for _, seg := range old.newest.EntriesNotIn(before) {
		if seg.SameRows(wanted[seg.ID]) {
			delete(wanted, seg.ID)
			continue
		}
		ended = append(ended, seg)
		entry.TotalRows -= seg.LiveRows()
		entry.TotalDeleted += seg.LiveRows()
	}
	for _, seg := range wanted {
		next := *seg
		next.From = version
		next.Removed = 0
		again = append(again, &next)
		entry.TotalRows += seg.LiveRows()
		entry.TotalDeleted = max(1, entry.TotalDeleted) // so that restored rows are not taken for appended rows
		entry.Segments++
	}

	if err := t.checkHeldRollback(s.ExpiryTime(), c.To, ended, again); err != nil {
		return Result{}, err
	}

	if len(ended) > 0 {
		effect := RowEffect{Deletes: true, Updates: old.newest.Schema.Names()}
		if err := s.CheckActions(s.caller(), old.newest, effect); err != nil {
			return Result{}, err
		}
	}

	slices.SortFunc(again, mvcc.CompareSegments)
	if err := t.checkRollbackTypes(c.To, again); err != nil {
		return Result{}, err
	}
	t.History = t.End(ended, again, version)
	s.SequenceStore = s.SequenceStore.PassPeaks(t.newest.Schema)
	t.rollBackKeys(before.Version, version)
	t.dropLoadMarksAfter(before, TruncatedLoads) // CopiedLoads stays, because a rollback can be undone
	entry.DirectWrite = t.directWriteAt(s.time)
	return s.commitTo(&t, entry), nil
}

// checkRollbackRows rejects a version whose rows are incomplete, or may violate the present key or constraints.
func (t *tableState) checkRollbackRows(to *Snapshot) error {
	for _, f := range t.newest.Schema.Fields {
		if mvcc.IsRefilled(to.Schema, f) {
			return fault.Errorf(fault.InvalidArgument,
				"table %q cannot be rolled back to version %d, in which column %q had another type",
				t.name, to.Version, f.Name).
				WithHint("tarn table clone %s NEW --at %d", fault.ShellWord(t.name), to.Version)
		}
	}
	if err := t.checkRollbackKey(to); err != nil {
		return err
	}
	if err := t.checkRollbackConstraints(to); err != nil {
		return err
	}
	return t.checkComplete(to)
}

// checkRollbackTypes rejects the return of segments that were not live when a column got a type which holds only some
// values of its former type. The table could not be read.
func (t *tableState) checkRollbackTypes(to Version, again []*Segment) error {
	for _, seg := range again {
		if err := t.checkOlderSegment(seg, t.newest.Schema.ID); err != nil {
			return fault.Errorf(fault.InvalidArgument, "table %q cannot be rolled back to version %d: %w",
				t.name, to, err).
				WithHint("tarn table clone %s NEW --at %d", fault.ShellWord(t.name), to)
		}
	}
	return nil
}

// rollbackDetail is the format of a rollback's text in the table history (Commit.Detail). wire.Commit.RolledBackTo
// parses it.
const rollbackDetail = "to version %d"
