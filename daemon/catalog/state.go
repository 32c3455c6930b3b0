package catalog

import (
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/epochs"
	"github.com/tarnlake/tarn/daemon/catalog/external"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
	"github.com/tarnlake/tarn/daemon/catalog/subjects"
	"github.com/tarnlake/tarn/daemon/catalog/tasks"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/internal/naming"
)

// State is everything that the cluster has agreed on at one index of the Raft log. It is immutable: Apply returns a new
// State that shares all unchanged data. So a State can be kept for any time, and concurrent reads are safe.
//
// Its parts, such as Topology and TableStore, do not know each other. Rules that span them are methods of State or
// of a Change.
type State struct {
	Topology   topology.Topology
	TableStore TableStore
	Namespace  namespace.Namespace
	Vaults     vaults.Vaults
	External   external.External
	Tasks      tasks.Tasks
	Epochs     epochs.Epochs
	Keys       Keys
	Rights     *rights.State   // never nil
	Registry   *subjects.State // the schema registry; never nil

	JobAttempts attempts.JobAttempts
	Leases      VersionLeases

	RestoredReceipts []wire.PurgeReceipt // of the purges of other clusters, oldest first

	SequenceStore sequences.Store `hash:"sequences"` // outside of Namespace, which no nextval may change

	quotas   []Quota // sorted by schema
	purges   purges.Purges
	trust    auth.State // zero before InitTrust
	audit    audit.Log
	follow   *Follow            // nil: the cluster is not a second site
	recovery Recovery           // the latest recovery
	protocol protocols.Protocol // 0: no node has registered yet

	isSuccessor bool // the cluster has restored another cluster as a whole, or was promoted

	manifests       manifest.Set `hash:"-"`
	summary         *summary     `hash:"-"` // may be nil or outdated; see currentSummary
	cleansManifests bool         `hash:"-"` // the next Spill rewrites the oldest manifests; not stored
	barrier         uint64       `hash:"-"` // see ReplayableFrom; not stored
	isPrivate       bool         `hash:"-"` // see Private

	index uint64
	time  time.Time      // time of the newest command; only SetClock moves it backwards
	clock time.Time      `hash:"-"` // the current proposer's clock
	by    []audit.Caller `hash:"-"` // clients that requested the current command

	leapFrom         time.Time // the cluster time before a leap that nobody has confirmed; see clock_leap.go
	unstoredLeapFrom time.Time `hash:"-"` // the same under protocol 1, where it must not affect Apply

	byEngine bool `hash:"-"` // the current command is an Iceberg commit

	// Proposals has the newest proposals by id, with the index of their entry.
	Proposals           collections.Window[uint64]
	statements          collections.Window[statementOutcome]    // newest DDL statements and transactions, by id
	statementsEvictedAt time.Time                               // the time of the newest statement that was evicted
	fences              collections.Map[string, struct{}]       // ids of writes that must not be committed; see Fence
	fenceHorizon        string                                  // the highest id that was evicted from fences
	parts               collections.Map[string, partialCommand] // incomplete large commands, by id
}

// NewState returns the empty state before the first command.
func NewState() *State {
	return &State{
		Topology:      topology.New(),
		TableStore:    newTableStore(),
		Namespace:     namespace.New(),
		Vaults:        vaults.New(),
		SequenceStore: sequences.NewStore(),
		Epochs:        epochs.New(),
		Rights:        &rights.State{},
		Registry:      &subjects.State{},
		audit:         audit.NewLog(),
		Proposals:     collections.NewWindow[uint64](),
		statements:    collections.NewWindow[statementOutcome](),
		fences:        collections.NewMap[string, struct{}](),
		parts:         collections.NewMap[string, partialCommand](),
	}
}

// Index returns the Raft index of the last applied command.
func (s *State) Index() uint64 { return s.index }

// ReplayableFrom reports whether s.ForDisks() follows from base.ForDisks() and the commands between them, and whether
// these commands are free of secrets.
func (s *State) ReplayableFrom(base *State) bool { return s.barrier <= base.index }

// Time returns the cluster's clock: the time of the newest command.
func (s *State) Time() time.Time { return s.time }

// Table returns the newest snapshot of a table, or fault.TableNotFound.
func (s *State) Table(name string) (*Snapshot, error) {
	t, err := s.tableNamed(name)
	if err != nil {
		return nil, err
	}
	return t.newest, nil
}

// TableByID returns the newest snapshot of a table, or fault.TableNotFound.
func (s *State) TableByID(id TableID) (*Snapshot, error) {
	t, ok := s.TableStore.tables.Get(id)
	if !ok {
		return nil, fault.Errorf(fault.TableNotFound, "table id %d does not exist", id).WithHint("tarn table list")
	}
	return t.newest, nil
}

// findTable is tableNamed for callers that expect a missing table: the error of tableNamed compares the name with all
// table names.
func (s *State) findTable(name string) (*tableState, bool) {
	return s.TableStore.tables.Get(s.Namespace.TableID(name))
}

// tableNamed finds a table by its exact name. The result type is error, not *fault.Error, so that a
// nil error compares as nil.
func (s *State) tableNamed(name string) (*tableState, error) {
	if t, ok := s.findTable(name); ok {
		return t, nil
	}
	if s.Namespace.KindOf(name) == "view" {
		return nil, notATable(name)
	}
	if s.Namespace.SequenceID(name) != "" {
		return nil, fault.Errorf(fault.TableNotFound, "%q is a sequence, not a table", name).
			WithHint("use ALTER SEQUENCE or DROP SEQUENCE; on the PostgreSQL port: SELECT last_value, is_called FROM …")
	}
	if d := s.TableStore.lastDropped(name); d != nil {
		return nil, d.notFoundError()
	}
	if parent, ok := strings.CutSuffix(name, naming.FeedSuffix); ok && s.Namespace.TableID(parent) != 0 {
		return nil, errNoFeed(parent)
	}
	near := namespace.Suggest(name, s.Namespace.TableNamesNear(name))
	return nil, fault.Errorf(fault.TableNotFound, "table %q does not exist%s", name, near).WithHint("tarn table list")
}

// tableOf finds a table by its id, or by its name if the id is "".
func (s *State) tableOf(name, id string) (*tableState, error) {
	if id == "" {
		return s.tableNamed(name)
	}
	number, err := strconv.ParseInt(id, 10, 64)
	t, ok := s.TableStore.tables.Get(TableID(number))
	if err != nil || !ok || t.isShadow() {
		return nil, fault.Errorf(fault.TableNotFound, "table %q was dropped while a statement was reading it", name)
	}
	return t, nil
}

// Tables returns the newest snapshots of all tables, ordered by name.
func (s *State) Tables() []*Snapshot {
	all := make([]*Snapshot, 0, s.Namespace.TableCount())
	for _, id := range s.Namespace.TablesFrom("") {
		t, _ := s.TableStore.tables.Get(id)
		all = append(all, t.newest)
	}
	return all
}

// UserTables returns the number of tables that are not system tables.
func (s *State) UserTables() int {
	n := s.Namespace.TableCount()
	for name := range s.Namespace.TablesFrom("system.") {
		if !naming.IsSystemTable(name) {
			break
		}
		n--
	}
	return n
}

// History returns a table's commits that retention has kept, oldest first. Do not change the slice, because it is
// shared.
func (s *State) History(name string) ([]Commit, error) {
	t, err := s.tableNamed(name)
	if err != nil {
		return nil, err
	}
	return t.Commits(), nil
}

// Snapshot returns a table at a version, at a time, or at its newest version. For a time it has exactly the rows of
// that time. fault.VersionNotFound means that the version never existed or has expired, or that the time is after the
// cluster time.
func (s *State) Snapshot(name string, at expr.At) (*Snapshot, error) {
	t, err := s.tableOf(name, at.Table)
	if err != nil {
		return nil, err
	}

	if at.Since != 0 {
		if err := checkSince(s, t, Version(at.Since)); err != nil {
			return nil, err
		}
	}

	c := t.LastCommit()
	switch {
	case at.Name != "" && at.Version == 0 && at.Time.IsZero():
		named, missing := t.versionNamed(at.Name, s.ExpiryTime())
		if missing != nil {
			return nil, missing
		}
		c, err = t.commitOf(Version(named.Version))
	case at.Name != "" || (at.Version != 0 && !at.Time.IsZero()):
		err = fault.Errorf(fault.InvalidArgument, "the query has both a version and a time for table %q", name).
			WithHint("use only one of them")
	case at.Version != 0:
		c, err = t.commitOf(Version(at.Version))
	case !at.Time.IsZero():
		c, err = s.commitAt(t, at.Time)
	}
	if err != nil {
		return nil, err
	}
	if at.Schema != 0 {
		return recordedWith(t.snapshotAt(c), at.Schema, t.newest.Schema)
	}
	return t.snapshotAt(c), nil
}

// notATable returns the error for a view where a table is required.
func notATable(name string) error {
	return fault.Errorf(fault.Unsupported, "%q is a view, not a table", name).
		WithHint("tarn table show %s shows its query", fault.ShellWord(name))
}
