package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

func init() { register(&CreateTable{}, &ReserveTable{}) }

// CreateTable creates a table. Its fields get the ids 1, 2, … in order.
type CreateTable struct {
	wire.CreateTable
	Reserved TableID `json:"reserved,omitempty"` // table id from ReserveTable; 0: the next id
}

func (*CreateTable) kind() changeKind { return changeKind{"create_table", transactional} }

// freesSpace is true for the bucket that the first DELETE of an Iceberg engine needs.
func (c *CreateTable) freesSpace() bool { return c.Name == naming.BucketTable(naming.UploadsBucket) }

func (c *CreateTable) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "table create", Object: c.Name}
}

func (c *CreateTable) apply(s *State) (Result, error) {
	if err := base.CheckTableName(c.Name); err != nil {
		return Result{}, err
	}
	old, err := s.authorizeCreate(c.Name)
	switch {
	case err != nil:
		return Result{}, err
	case old != nil && c.IfNotExists:
		return Result{Table: old.newest, Version: old.newest.Version, Duplicate: true}, nil
	case old != nil && !c.Replace:
		return Result{}, namespace.ExistsError(c.Name)
	case c.Reserved == 0:
		s.TableStore.lastID++
		return s.createAs(c.CreateTable, s.TableStore.lastID, old)
	}
	if err := s.TableStore.checkReserved(c.Reserved); err != nil {
		return Result{}, err
	}
	return s.createAs(c.CreateTable, c.Reserved, old)
}

// authorizeCreate authorizes the creation of a table, and returns the table that has its name, or nil.
func (s *State) authorizeCreate(name string) (*tableState, error) {
	who := s.caller()
	if err := s.CheckCreates(who, name); err != nil {
		return nil, err
	}
	t, exists := s.findTable(name)
	if exists && !s.AccessTo(who, name).IsVisible() {
		return nil, namespace.ExistsError(name)
	}
	return t, nil
}

func (c *CreateTable) tableNames() []string { return []string{c.Name} }

func (c *CreateTable) newFields() []schema.Field { return c.Fields }

// ReserveTable returns an unused table id, for segments that are written before their table exists.
type ReserveTable struct{}

func (*ReserveTable) kind() changeKind { return changeKind{"reserve_table", routine | onFollower} }

func (*ReserveTable) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (*ReserveTable) apply(s *State) (Result, error) {
	s.TableStore.lastID++
	return Result{Reserved: s.TableStore.lastID}, nil
}

// Reserve returns a state in which all table ids up to id count as allocated.
func (s *State) Reserve(id TableID) *State {
	next := *s
	next.TableStore.lastID = max(s.TableStore.lastID, id)
	return &next
}

// createAs creates a table with an unused id. It drops the table replaced, unless that is nil, and keeps its access
// rules.
func (s *State) createAs(c wire.CreateTable, id TableID, replaced *tableState) (Result, error) {
	if replaced != nil {
		if err := replaced.traits().CheckReplacedBy(c); err != nil {
			return Result{}, err
		}
		drop := &DropTable{Name: c.Name, replaced: true}
		if r, err := drop.apply(s); err != nil {
			return r, err
		}
	}
	if err := s.Namespace.CheckFree(c.Name); err != nil {
		return Result{}, err
	}
	if v := c.Options.View; v != nil {
		if err := checkNewSources(s, c.Name, v.Sources); err != nil {
			return Result{}, err
		}
	}
	t, err := newTable(c)
	if err != nil {
		return Result{}, err
	}
	if replaced.passesLogTo(c) {
		if err := t.inheritTopic(replaced); err != nil {
			return Result{}, err
		}
	}

	if err := t.checkArchivePolicy(&s.Vaults); err != nil {
		return Result{}, err
	}

	t.rules = s.Rights.ForNew(s.caller(), t.name, nil)
	if name, isCopy := naming.SyncCopyOf(t.name); isCopy {
		t.rules = rulesOfCopy(s, name, t.rules)
	}
	t.id = id
	if err := s.addKeys(t); err != nil {
		return Result{}, err
	}
	if s.mayHaveLostTopics() {
		t.skipOffsets(s)
	}
	if replaced != nil {
		change := &definitionChange{old: replaced, next: t}
		if err := change.updateDependents(s); err != nil {
			return Result{}, err
		}
		t.predecessors = replaced.lineageAfter()
		t.rules, err = s.Rights.Carry(t.name, replaced.rules, replaced.newest.Schema, t.schemas[1])
		if err != nil {
			return Result{}, err
		}
	}
	if replaced.passesLogTo(c) {
		if err := t.checkKeepsTags(replaced); err != nil {
			return Result{}, err
		}
	}

	if replaced != nil && t.traits().IsRefreshed { // its query runs as its owner
		t.rules = rights.Redefined(s.caller(), t.rules)
		t.rules = rights.Inheritance{}.ApplyTo(t.rules) // it has no rows of its former sources
	}

	s.Namespace = s.Namespace.WithTable(t.name, t.id)
	if err := s.syncSequences(t, t.schemas[1]); err != nil {
		return Result{}, err
	}
	return s.commitTo(t, Commit{
		Version:   s.TableStore.lastVersionNamed(t.name) + 1,
		Operation: "create",
		SchemaID:  1,
	}), nil
}

// createFor creates the table for a commit that both creates and loads it. If the table exists, that is a duplicate
// result (IF NOT EXISTS), a replacement or an error. For a retried commit, the result lists the batches that were
// already committed.
func (c *CommitSegments) createFor(s *State) (Result, error) {
	if err := base.CheckTableName(c.Create.Name); err != nil {
		return Result{}, err
	}

	old, err := s.authorizeCreate(c.Create.Name)
	if err != nil {
		return Result{}, err
	}
	if old != nil {
		r := Result{Table: old.newest, Version: old.newest.Version}
		r.Duplicates = s.TableStore.duplicates(old.id, c.Producers)
		r.Duplicate = c.Create.IfNotExists
		if r.Duplicate {
			return r, nil
		}
		if !c.Create.Replace || len(r.Duplicates) > 0 {
			return r, namespace.ExistsError(c.Create.Name)
		}
	}
	if old.passesLogTo(*c.Create) {
		return Result{}, errReplaceTopicAs(old)
	}

	if err := s.TableStore.checkReserved(c.Table); err != nil {
		return Result{}, err
	}
	return s.createAs(*c.Create, c.Table, old)
}

// checkReserved rejects a new table's id if it was not reserved or is in use.
func (ts *TableStore) checkReserved(id TableID) error {
	if id <= 0 || id > ts.lastID || ts.referrer(id) != nil {
		return fault.Errorf(fault.InvalidArgument, "table id %d is not reserved", id)
	}
	return nil
}

// FutureTable returns the first version of a table that does not exist yet, so that segments can be written for it. id
// comes from ReserveTable.
func (s *State) FutureTable(c wire.CreateTable, id TableID) (*Snapshot, error) {
	if err := base.CheckTableName(c.Name); err != nil {
		return nil, err
	}
	t, err := newTable(c)
	if err != nil {
		return nil, err
	}
	t.id = id
	if s.EnforcesConstraints() { // the first rows must have unique keys, too
		t.options.Indexes = nil
		isTaken := func(name string) bool { return slices.Contains(t.keyInfo().IndexNames(), name) }
		for _, i := range c.Options.Indexes {
			if _, err := t.addIndex(i, isTaken, true); err != nil {
				return nil, err
			}
		}
	}
	t.History = t.Append(Commit{Version: 1, Operation: "create", SchemaID: 1})
	return t.publish().newest, nil
}

func newTable(c wire.CreateTable) (*tableState, error) {
	return newTableOfKind(tablekind.Of(tablekind.Requested(c.Name, c.Options)), c)
}

func newTableOfKind(kind *tablekind.Traits, c wire.CreateTable) (*tableState, error) {
	c, err := kind.Complete(c)
	if err != nil {
		return nil, err
	}
	first, err := tablerules.FirstSchema(c.Fields)
	if err != nil {
		return nil, err
	}

	t := &tableState{
		name:      c.Name,
		kind:      kind.Kind,
		options:   c.Options,
		lastField: int32(len(first.Fields)),
		schemas:   map[int]*schema.Schema{1: first},
		producers: collections.NewWindow[producerState](),
		keys:      collections.NewWindow[Keyed](),
		positions: newPositions(),
	}
	t.History = t.WithLive(nil)

	if err := t.checkDefinition(); err != nil {
		return nil, err
	}

	t.options, err = tablerules.ResolveIndexes(first, c.Options)
	if err != nil {
		return nil, err
	}

	t.options.Checks = nil
	for _, check := range c.Options.Checks {
		if _, err := t.addCheck(first, check); err != nil {
			return nil, err
		}
	}

	tablerules.RequireValues(first, t.options.PrimaryKey)
	t.partition, err = tablerules.ParsePartition(first, c.PartitionBy)
	if err != nil {
		return nil, err
	}

	t.sort, err = tablerules.ParseSort(first, c.SortBy)
	return t, err
}
