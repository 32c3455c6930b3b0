package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/schema"
)

func init() { register(&CloneTable{}) }

// CloneTable creates a table with the rows, columns, options and access rules of a source table at a version. Both
// tables share their segments until either changes.
type CloneTable struct {
	Name string  `json:"name"`
	As   string  `json:"as"` // name of the new table
	At   Version `json:"at"`

	// KeepOld removes the delete rule from the clone's storage policy, which would otherwise delete the rows of an old
	// version within minutes.
	KeepOld bool `json:"keep_old,omitempty"`
}

func (*CloneTable) kind() changeKind { return changeKind{"clone_table", 0} }

func (c *CloneTable) tableNames() []string { return []string{c.As} }

func (*CloneTable) audit(_ *State, r Result) audit.Entry {
	return audit.Entry{Change: "table clone", Object: r.Table.Name, Detail: r.Table.Commit.Detail}
}

// apply creates the clone from the segment entries of the source table's version. The clone continues the source's
// version numbers, so that the entries keep their order and their commits.
func (c *CloneTable) apply(s *State) (Result, error) {
	who := s.caller()
	if err := base.CheckTableName(c.As); err != nil {
		return Result{}, err
	}
	if err := s.require(who, c.Name, rights.Access.ReadsAll); err != nil {
		return Result{}, err
	}
	if err := s.CheckCreates(who, c.As); err != nil {
		return Result{}, err
	}
	if err := s.Namespace.CheckFree(c.As); err != nil {
		return Result{}, err
	}

	before, err := s.Snapshot(c.Name, expr.At{Version: int64(c.At)})
	if err != nil {
		return Result{}, err
	}
	if err := checkVaultsExist(&s.Vaults, before); err != nil {
		return Result{}, err
	}
	from, err := s.tableNamed(c.Name)
	if err != nil {
		return Result{}, err
	}
	if err := from.checkComplete(before); err != nil {
		return Result{}, err
	}
	if err := checkCopyable(before, "a clone"); err != nil {
		return Result{}, err
	}
	if err := before.Check(tablekind.Clone); err != nil {
		return Result{}, err
	}
	if err := before.CheckConvertible(before.Segments()); err != nil {
		return Result{}, err
	}

	s.TableStore.lastID++
	t := from.branch(before)
	t.id = s.TableStore.lastID
	t.name = c.As
	s.renameTakenIndexes(t)
	if err := t.assignKind(); err != nil {
		return Result{}, err
	}
	t.rules = s.Rights.ForNew(who, t.name, rights.ForCopy(before.Rules))
	if by := tablerules.PolicyOf(t.options); by != nil && c.KeepOld {
		by.Delete = 0
		t.options.StoragePolicy = by.String()
	}

	s.Namespace = s.Namespace.WithTable(t.name, t.id)
	if err := s.cloneSequences(t, before.Schema.ID); err != nil {
		return Result{}, err
	}
	if err := s.cloneLoads(t, from, before); err != nil {
		return Result{}, err
	}
	return s.commitClone(t, before), nil
}

// commitClone gives t, the result of branch, the segments of its source's version as its first version.
func (s *State) commitClone(t *tableState, before *Snapshot) Result {
	live := before.Segments()
	for i, seg := range live {
		live[i] = new(*seg)
		live[i].Removed = 0
	}
	tombstones := s.TableStore.RemovedTombstones(before)
	for _, seg := range slices.Concat(live, tombstones) {
		s.TableStore.refer(seg.ID, t.id, seg.Added)
		for d := range seg.Deleted.Chain() {
			s.TableStore.refer(d.File, t.id, d.Version)
		}
	}
	t.History = t.WithLive(live).Replace(nil, tombstones)

	last := max(before.Version, s.TableStore.lastVersionNamed(t.name))
	return s.commitTo(t, Commit{
		Version:   last + 1,
		Operation: mvcc.OperationClone,
		Detail:    fmt.Sprintf("of %s at version %d", before.Name, before.Version),
		SchemaID:  before.Schema.ID,
		Segments:  len(live),
		TotalRows: before.Commit.TotalRows,
	})
}

// branch returns the start of a table clone: t's columns and options at a version, without history. It inherits the
// idempotency keys of the loads in that version, but no producer sequence numbers, which are per table.
func (t *tableState) branch(at *Snapshot) *tableState {
	next := *t
	next.schemas = maps.Clone(t.schemas)
	maps.DeleteFunc(next.schemas, func(id int, _ *schema.Schema) bool { return id > at.Schema.ID })
	next.options = tablekind.ForClone(t.optionsFor(at.Schema))
	next.partition = at.PartitionBy
	next.formerPartitions = t.formerPartitions.Before(at.Schema.ID)
	next.sort = at.SortBy
	next.layout = t.layout.UpTo(at.Schema.ID)
	next.rewrite = nil
	next.webhooks = nil
	next.layouts = nil
	next.leases = nil
	next.tombstoneMerges = nil
	next.legalHolds = nil
	next.namedVersions = nil
	next.positions = newPositions()
	next.predecessors = nil
	next.formerNames = nil
	next.noteSourceNames(t)
	next.sources = append([]TableID{t.id}, t.sources...)
	next.History = t.WithCommits(nil)
	next.producers = collections.NewWindow[producerState]()
	next.producersEvictedAt = time.Time{}
	next.keys = t.keysIn(at.Version)
	return &next
}

// optionsFor returns the table's options for one of its older schemas, in which columns may have other names.
func (t *tableState) optionsFor(older *schema.Schema) wire.TableOptions {
	// named translates column names to the older schema. It omits the columns that the option could not use there.
	named := func(option string, names []string) []string {
		var olderNames []string
		for _, name := range names {
			now := t.newest.Schema.Index(name)
			if now < 0 {
				continue
			}
			i := older.ByIdentity(t.newest.Schema.Fields[now].Identity())
			if i >= 0 && (option == "" || tablerules.CheckIndexed(option, older.Fields[i]) == nil) {
				olderNames = append(olderNames, older.Fields[i].Name)
			}
		}
		return olderNames
	}

	if older == t.newest.Schema {
		return t.options
	}
	o := t.options
	o.Lookup = named("lookup", o.Lookup)
	o.Text = named("text", o.Text)
	o.Noncanonical = named("", o.Noncanonical)
	o.StoragePolicy = t.policyIn(older)
	o.Checks = base.Omit(o.Checks, func(c wire.Check) bool { return c.Since > older.ID })
	o.Checks = tablerules.RenameChecked(o.Checks, func(name string) string { return named("", []string{name})[0] })
	o.Indexes = tablerules.RenameIndexKeys(o.Indexes, func(name string) string {
		return cmp.Or(named("", []string{name})...)
	})
	for n, i := range o.Indexes {
		if i.EnforcedSince > older.ID { // its rows may have duplicates
			o.Indexes[n].EnforcedSince = 0
		}
	}
	o.SequenceBy = ""
	if older.ID < t.keyedSince { // its rows may have duplicate keys
		o.PrimaryKey = nil
		o.PrimaryKeyName = ""
		return o
	}
	o.PrimaryKey = named("", o.PrimaryKey)
	if sequence := named("sequence", []string{t.options.SequenceBy}); len(sequence) > 0 {
		o.SequenceBy = sequence[0]
	}
	return o
}

// maxCopiedEntries limits the commands that have all entries of a table in memory, on all nodes at once. Each entry
// takes about 2 KB.
var maxCopiedEntries = 1_000_000

func checkCopyable(t *Snapshot, what string) error {
	if t.SegmentCount() <= maxCopiedEntries {
		return nil
	}
	return fault.Errorf(fault.LimitExceeded, "table %q has %d segments; the limit for %s is %d",
		t.Name, t.SegmentCount(), what, maxCopiedEntries).
		WithHint("copy the rows to a new table with INSERT … SELECT")
}
