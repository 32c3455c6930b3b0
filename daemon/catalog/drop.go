package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/retention"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/internal/tuning"
)

func init() { register(&DropTable{}, &UndropTable{}) }

// DropTable drops a table with all its versions. It can be undropped for seven days (KeepDropped), unless it is
// temporary. If ID and IfVersion are set, the table is dropped only if they match its id and newest version, and is
// purged if no kept version has rows. A failed load uses that to remove the table that it created.
type DropTable struct {
	Name      string  `json:"name"`
	ID        TableID `json:"id,omitempty"`
	IfVersion Version `json:"if_version,omitempty"`

	IsEmptyBucket bool `json:"is_empty_bucket,omitempty"` // a bucket with objects is not dropped
	Cascade       bool `json:"cascade,omitempty"`         // see wire.DropTable

	replaced bool // the drop is part of CREATE OR REPLACE
	copied   bool // a second site repeats the primary's drop
}

func (*DropTable) kind() changeKind { return changeKind{"drop_table", transactional | onFullDisk} }

func (c *DropTable) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "table drop", Object: c.Name}
}

func (c *DropTable) apply(s *State) (Result, error) {
	if err := s.checkManages(c.Name); err != nil {
		return Result{}, err
	}
	t, err := s.tableNamed(c.Name)
	if err != nil {
		return Result{}, err
	}
	if c.IfVersion != 0 && (t.id != c.ID || t.newest.Version != c.IfVersion) {
		return Result{}, fault.Errorf(fault.Conflict, "table %q has changed since version %d", t.name, c.IfVersion)
	}
	if !c.copied {
		if err := t.newest.Check(tablekind.Drop); err != nil {
			return Result{}, err
		}
		if err := checkBucketDrop(s, t, c.IsEmptyBucket); err != nil {
			return Result{}, err
		}
	}

	if !c.replaced && !c.copied {
		change := &definitionChange{old: t, cascade: true} // views outlive their tables
		if keys := dependentForeignKeys(s, change); len(keys) > 0 && !c.Cascade {
			return Result{}, dependentsRefusal(fmt.Sprintf("table %q", t.name), "DROP TABLE … CASCADE", keys)
		}
		if err := change.updateDependents(s); err != nil {
			return Result{}, err
		}
	}

	if c.copied { // the primary has dropped the names first
		t = new(*t)
		t.namedVersions = nil
	}

	s.Namespace = s.Namespace.WithoutTable(t.name)
	isFailedLoad := c.IfVersion != 0 && !t.hasRows()
	purge := isFailedLoad || t.traits().IsPurgedAtDrop
	return Result{Version: t.newest.Version}, s.drop(t, c.replaced, purge)
}

// drop drops or purges a table whose name was removed.
func (s *State) drop(t *tableState, replaced, purge bool) error {
	refusal := fmt.Sprintf("table %q cannot be dropped", t.name)
	if err := t.checkLegalHolds(s.ExpiryTime(), refusal, anyHold); err != nil {
		return err
	}
	if err := t.checkNoNames(s.ExpiryTime()); err != nil {
		return err
	}

	t = new(*t)
	s.endRewrite(t)
	s.releaseSequences(t)
	s.TableStore.passNamesToClones(t)
	s.TableStore.retireFeed(t)
	collections.Edit(&s.TableStore.tables).Delete(t.id)
	s.TableStore.updateTableSets(t, false /* exists */)
	s.TableStore.changes.add(t.id, true /* changesAccess */)
	if purge {
		s.purgeSequences(t.id)
		s.purgeEntries(t)
		return nil
	}

	s.retireNames(t)
	if replaced {
		t.predecessors = nil
	}
	collections.Edit(&s.TableStore.dropped).Set(t.id, &droppedTable{t, s.time, audit.Names(s.by), replaced})
	s.limitDropped(t.name)
	return nil
}

// limitDropped enforces maxDropped after the named table was dropped, by purging the oldest table that may go.
func (s *State) limitDropped(name string) {
	if s.TableStore.dropped.Len() <= maxDropped {
		return
	}

	all := s.TableStore.droppedByAge()
	replaced := slices.DeleteFunc(slices.Clone(all), func(d *droppedTable) bool {
		return !d.replaced || d.name != name
	})
	if len(replaced) > maxDropped {
		s.purge(replaced[0])
		return
	}
	i := slices.IndexFunc(all, func(d *droppedTable) bool { return !d.hasRows() })
	if i >= 0 {
		s.purge(all[i])
	}
}

// hasRows reports whether any kept version of the table has a segment.
func (t *tableState) hasRows() bool { return t.Entries().Len() > 0 }

func (c *DropTable) tableNames() []string { return []string{c.Name} }

// UndropTable restores a dropped table. Name is the id of the table, or its name, which selects the most recently
// dropped.
type UndropTable struct {
	Name string `json:"name"`
	As   string `json:"as,omitempty"` // new name; default: the old name
}

func (*UndropTable) kind() changeKind { return changeKind{"undrop_table", 0} }

func (c *UndropTable) tableNames() []string { return []string{cmp.Or(c.As, c.Name)} }

func (*UndropTable) audit(_ *State, r Result) audit.Entry {
	return audit.Entry{Change: "table undrop", Object: r.Table.Name}
}

func (c *UndropTable) apply(s *State) (Result, error) {
	who := s.caller()
	d, err := s.droppedNamed(c.Name)
	// A caller who does not see all tables gets the same error for a missing table as for another owner's table.
	hidesMissing := err != nil && who.Rank == ""
	isForeign := err == nil && !s.Rights.Access(who, d.name, s.EvenDropped(d.id).Rules).Manages()
	if hidesMissing || isForeign {
		return Result{}, fault.Errorf(fault.TableNotFound, "there is no dropped table %q that %s owns",
			c.Name, who.User).
			WithHint("tarn table list --dropped")
	}
	if err != nil {
		return Result{}, err
	}

	if err := d.newest.Check(tablekind.Undrop); err != nil {
		return Result{}, err
	}

	t := *d.tableState
	t.rules = rights.ForCopy(s.EvenDropped(d.id).Rules)
	t.name = cmp.Or(c.As, t.name)
	t.webhooks = nil
	t.layouts = nil
	collections.Edit(&t.positions).Delete(naming.SyncLock) // it has missed changes of its source
	if parent := t.traits().ParentName(t.name); parent != t.name {
		return Result{}, fault.Errorf(fault.InvalidArgument,
			"table %q is restored together with table %q, or under another name", t.name, parent).
			WithHint("tarn table undrop '%s' --as NAME", c.Name)
	}
	if err := base.CheckTableName(t.name); err != nil {
		return Result{}, err
	}
	if err := s.CheckCreates(who, t.name); err != nil {
		return Result{}, err
	}
	if kind := s.Namespace.KindOf(t.name); kind != "" {
		return Result{}, fault.Errorf(fault.TableExists, "%s %q exists, so the dropped table needs another name",
			kind, t.name).
			WithHint("tarn table undrop %s --as %s",
				fault.ShellWord(c.Name), fault.ShellWord(s.Namespace.UnusedName(t.name)))
	}

	if t.traits().KeepsSchemas {
		if err := d.newest.CheckConvertible(d.newest.Segments()); err != nil {
			return Result{}, err
		}
	}
	if err := t.assignKind(); err != nil {
		return Result{}, err
	}

	s.renameTakenIndexes(&t)
	entry := Commit{Operation: "undrop", SchemaID: t.LastCommit().SchemaID}
	if lost := s.revalidateForeignKeys(&t, nil); lost != nil {
		entry.Detail = "drop constraint " + strings.Join(lost, ", ")
	}

	t.endPeriod(d.at)
	collections.Edit(&s.TableStore.dropped).Delete(t.id)
	if err := s.Namespace.CheckFree(t.name); err != nil {
		return Result{}, err
	}
	s.Namespace = s.Namespace.WithTable(t.name, t.id)
	if err := s.undropSequences(&t); err != nil {
		return Result{}, err
	}
	return s.commitTo(&t, s.underNewName(&t, entry)), nil
}

// KeepDropped is how long a dropped table can be undropped, unless its RetainFor is longer, or a full disk needs its
// space.
const KeepDropped = 7 * 24 * time.Hour

// maxDropped is the number of dropped tables above which empty dropped tables are purged, and the number of replaced
// tables kept per name. Dropped tables with rows are exempt, so that a writer cannot purge a table with a flood of
// drops. They count towards DefinitionBytes.
const maxDropped = 1000

// droppedTable is a table that can be undropped. Its segments are still referenced, so they are still repaired and
// scrubbed.
type droppedTable struct {
	*tableState
	at time.Time
	by string // names of the clients, see audit.Names

	// replaced is set by CREATE OR REPLACE. The table is then an old version of its successor, and a full disk does not
	// purge it.
	replaced bool
}

// until returns the end of the undrop period.
func (d *droppedTable) until() time.Time {
	return d.at.Add(max(tuning.Period(KeepDropped), retention.For(d.newest)))
}

// Dropped describes a dropped table.
type Dropped struct {
	Table *Snapshot // its newest version
	Time  time.Time
	By    string
	Bytes int64     // the size of all retained versions, without segments shared with other tables
	Until time.Time // when it is deleted, unless a full disk needs its space earlier
}

// Dropped returns the tables that can be undropped, most recently dropped first.
func (ts *TableStore) Dropped() []Dropped {
	var all []Dropped
	for _, d := range ts.droppedByAge() {
		all = append(all, Dropped{
			Table: d.newest,
			Time:  d.at,
			By:    d.by,
			Bytes: ts.bytesOnlyOf(d.tableState),
			Until: d.until(),
		})
	}
	slices.Reverse(all)
	return all
}

// droppedByAge returns the dropped tables in the order in which they were dropped.
func (ts *TableStore) droppedByAge() []*droppedTable {
	all := ts.dropped.Values()
	slices.SortStableFunc(all, func(a, b *droppedTable) int { return a.at.Compare(b.at) })
	return all
}

// lastDropped returns the table that was dropped last with that name, or nil.
func (ts *TableStore) lastDropped(name string) *droppedTable {
	var last *droppedTable
	ts.dropped.Scan(func(_ TableID, d *droppedTable) bool {
		if d.name == name && (last == nil || !d.at.Before(last.at)) {
			last = d
		}
		return true
	})
	return last
}

// WasDroppedAfter reports whether a table of a name was dropped or replaced after a time, and is not yet purged.
func (ts *TableStore) WasDroppedAfter(name string, since time.Time) bool {
	d := ts.lastDropped(name)
	return d != nil && d.at.After(since)
}

// notFoundError returns the "table was dropped" error, with a hint to undrop it.
func (d *droppedTable) notFoundError() error {
	by := ""
	if d.by != "" {
		by = " by " + d.by
	}
	return fault.Errorf(fault.TableNotFound, "table %q was dropped at %s%s", d.name, pki.Stamp(d.at), by).
		WithHint("tarn table undrop %s", fault.ShellWord(d.name))
}

// droppedNamed finds a dropped table by its name or id.
func (s *State) droppedNamed(name string) (*droppedTable, error) {
	if d := s.TableStore.lastDropped(name); d != nil {
		return d, nil
	}
	if id, err := strconv.ParseInt(name, 10, 64); err == nil {
		if d, ok := s.TableStore.dropped.Get(TableID(id)); ok {
			return d, nil
		}
	}
	if s.Namespace.TableID(name) != 0 {
		return nil, fault.Errorf(fault.TableExists, "table %q exists: it was not dropped", name).
			WithHint("tarn table list")
	}
	return nil, fault.Errorf(fault.TableNotFound,
		"there is no dropped table %q; dropped tables are kept for %d days, or until a full disk needs the space",
		name, KeepDropped/(24*time.Hour)).
		WithHint("tarn table list --dropped")
}

// expiredDrops returns the dropped tables whose undrop period has ended.
func (ts *TableStore) expiredDrops(now time.Time) []*droppedTable {
	return slices.DeleteFunc(ts.dropped.Values(), func(d *droppedTable) bool { return now.Before(d.until()) })
}

// bytesOnlyOf returns the size of a table's segments that no clone shares.
func (ts *TableStore) bytesOnlyOf(t *tableState) (total int64) {
	if ts.shared.Len() == 0 && !t.HasOldEntries() {
		return t.newest.Bytes()
	}
	for seg := range t.LastEntries() {
		if _, shared := ts.shared.Get(seg.ID); !shared {
			total += seg.Bytes
		}
	}
	return total
}
