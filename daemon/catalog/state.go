package catalog

import (
	"cmp"
	"sort"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/immutable"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// State is everything that the cluster has agreed on at one index of the Raft log. It is immutable:
// Apply returns another State that shares all unchanged parts. So a State can be kept for any time,
// and concurrent reads are safe.
type State struct {
	index uint64
	time  time.Time      // of the newest command; only SetClock lets it run backwards
	clock time.Time      // of the proposer of the command that is applied
	by    []audit.Caller // of the newest command
	audit audit.Log

	// Proposals has the newest proposals by id, with the index of their entry.
	Proposals immutable.Window[uint64]

	recovery Recovery // the newest
	protocol Protocol // 0: the first

	// statements has the newest statements of SQL that changed a view, a schema or the name of a table, with
	// that table.
	statements immutable.Window[TableID]

	lastEpoch Epoch
	lastTable TableID
	open      immutable.Map[Epoch, *epoch] // open epochs; all others up to lastEpoch are closed
	tables    immutable.Map[TableID, *table]
	names     immutable.Map[string, TableID]
	views     immutable.Map[string, *wire.View]
	schemas   immutable.Map[string, struct{}] // that exist without tables, too
	dropped   immutable.Map[TableID, *droppedTable]
	segments  immutable.Map[SegmentID, segmentRef] // of all versions of all tables, also of dropped ones
	shared    immutable.Map[SegmentID, []TableID]  // the tables of those that several tables have, ordered by id

	vaults immutable.Map[string, Vault]
	copies immutable.Map[SegmentID, []string]  // the vaults that have a segment of a stripe
	wanted immutable.Map[SegmentID, time.Time] // archived segments that are to be restored, up to a time
	follow *Follow                             // nil: the tables are not those of another cluster
	parts  immutable.Map[string, parts]        // of large commands, by id

	trust auth.State // zero before InitTrust

	nodes      immutable.Map[string, *Node]
	disks      immutable.Map[string, *Disk]
	groups     immutable.Map[GroupID, *group]
	stripes    immutable.Map[SegmentID, *stripe]        // with at least one referenced segment
	incomplete immutable.Map[SegmentID, struct{}]       // stripes with missing shards
	garbage    immutable.Map[SegmentID, *garbageStripe] // stripes without references, whose files may still exist
	shards     immutable.Map[SegmentID, SegmentID]      // the stripe of each segment, also in garbage
}

// NewState returns the empty state before the first command.
func NewState() *State {
	return &State{
		Proposals: immutable.NewWindow[uint64](),
		audit:     audit.NewLog(),

		statements: immutable.NewWindow[TableID](),

		open:     immutable.NewMap[Epoch, *epoch](),
		tables:   immutable.NewMap[TableID, *table](),
		names:    immutable.NewMap[string, TableID](),
		views:    immutable.NewMap[string, *wire.View](),
		schemas:  immutable.NewMap[string, struct{}](),
		dropped:  immutable.NewMap[TableID, *droppedTable](),
		segments: immutable.NewMap[SegmentID, segmentRef](),
		shared:   immutable.NewMap[SegmentID, []TableID](),

		vaults: immutable.NewMap[string, Vault](),
		copies: immutable.NewMap[SegmentID, []string](),
		wanted: immutable.NewMap[SegmentID, time.Time](),
		parts:  immutable.NewMap[string, parts](),

		nodes:      immutable.NewMap[string, *Node](),
		disks:      immutable.NewMap[string, *Disk](),
		groups:     immutable.NewMap[GroupID, *group](),
		stripes:    immutable.NewMap[SegmentID, *stripe](),
		incomplete: immutable.NewMap[SegmentID, struct{}](),
		garbage:    immutable.NewMap[SegmentID, *garbageStripe](),
		shards:     immutable.NewMap[SegmentID, SegmentID](),
	}
}

// Index returns the Raft index of the last applied command.
func (s *State) Index() uint64 { return s.index }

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
	t, ok := s.tables.Get(id)
	if !ok {
		return nil, fault.Errorf(fault.TableNotFound, "table number %d does not exist", id).WithHint("tarn table list")
	}
	return t.newest, nil
}

// tableNamed finds a table by its exact name. The result type is error, not *fault.Error, so that a
// nil error compares as nil.
func (s *State) tableNamed(name string) (*table, error) {
	if id, ok := s.names.Get(name); ok {
		t, _ := s.tables.Get(id)
		return t, nil
	}
	if s.kindOf(name) == "view" {
		return nil, notATable(name)
	}
	if d := s.lastDropped(name); d != nil {
		return nil, d.missing()
	}
	near := fault.DidYouMean(name, s.names.Keys())
	return nil, fault.Errorf(fault.TableNotFound, "table %q does not exist%s", name, near).WithHint("tarn table list")
}

// tableOf finds a table by its id, or by its name if the id is "".
func (s *State) tableOf(name, id string) (*table, error) {
	if id == "" {
		return s.tableNamed(name)
	}
	number, err := strconv.ParseInt(id, 10, 64)
	t, ok := s.tables.Get(TableID(number))
	if err != nil || !ok {
		return nil, fault.Errorf(fault.TableNotFound, "table %q was dropped while a statement was reading it", name)
	}
	return t, nil
}

// Tables returns the newest snapshots of all tables, ordered by name.
func (s *State) Tables() []*Snapshot {
	all := make([]*Snapshot, 0, s.names.Len())
	s.names.Scan(func(_ string, id TableID) bool {
		t, _ := s.tables.Get(id)
		all = append(all, t.newest)
		return true
	})
	return all
}

// History returns the commits that retention has kept, oldest first. Do not change the slice,
// because it is shared.
func (s *State) History(name string) ([]Commit, error) {
	t, err := s.tableNamed(name)
	if err != nil {
		return nil, err
	}
	return t.commits.View(), nil
}

// Snapshot returns a table at a version, at a time, or at its newest version. For a time it is the
// newest version that was committed then or before. fault.VersionNotFound means that the version
// never existed or has expired.
func (s *State) Snapshot(name string, at expr.At) (*Snapshot, error) {
	t, err := s.tableOf(name, at.Table)
	if err != nil {
		return nil, err
	}

	commits := t.commits.View()
	i := len(commits) - 1
	kept := true
	switch {
	case at.Version != 0 && !at.Time.IsZero():
		return nil, fault.Errorf(fault.InvalidArgument, "the query has both a version and a time for table %q", name).WithHint("use only one of them")
	case at.Version != 0:
		i, kept = findVersion(commits, Version(at.Version))
	case !at.Time.IsZero():
		i = sort.Search(len(commits), func(i int) bool { return commits[i].Time.After(at.Time) }) - 1
		kept = i >= 0
	}
	if held, ok := t.heldVersion(Version(at.Version)); ok && !kept {
		return t.at(held), nil
	}
	if !kept {
		return nil, notKept(name, at, commits).WithHint("tarn table history %s", name)
	}

	return t.at(commits[i]), nil
}

func notKept(name string, at expr.At, commits []Commit) *fault.Error {
	first := commits[0]
	last := commits[len(commits)-1]
	if at.Version == 0 {
		return fault.Errorf(fault.VersionNotFound, "table %q has no version as old as %s; versions %d to %d are kept, the oldest from %s",
			name, at.Time.UTC().Format(time.RFC3339Nano), first.Version, last.Version, first.Time.Format(time.RFC3339Nano))
	}
	if i, _ := findVersion(commits, Version(at.Version)); 0 < i && i < len(commits) {
		return fault.Errorf(fault.VersionNotFound, "version %d of table %q has expired; the nearest are versions %d and %d",
			at.Version, name, commits[i-1].Version, commits[i].Version)
	}
	return fault.Errorf(fault.VersionNotFound, "table %q has no version %d; versions %d to %d are kept", name, at.Version, first.Version, last.Version)
}

// CommittedBatch reports whether a batch was committed to a table. The version is that of the
// producer's newest batch, which is the version of this batch or a later one. The catalog remembers
// the producerWindow most recent producers of each table.
func (s *State) CommittedBatch(id TableID, batch wire.BatchID) (Version, bool) {
	t, ok := s.tables.Get(id)
	if !ok || batch.Producer == "" || failpoint.On(failpoint.ForgetBatches) {
		return 0, false
	}
	p, ok := t.producers.Get(batch.Producer)
	if !ok || batch.Seq > p.seq {
		return 0, false
	}
	return p.version, true
}

// MayHaveForgotten reports whether a batch that CommittedBatch does not know may have been
// committed anyway, because its producer may have been dropped since the batch was first sent.
func (s *State) MayHaveForgotten(id TableID, sent time.Time) bool {
	t, ok := s.tables.Get(id)
	return ok && !t.forgot.IsZero() && !t.forgot.Before(sent)
}

// Keyed is the commit that had an idempotency key.
type Keyed struct {
	Version Version // may have expired
	Content string  // hash of what was loaded, from the client; "" if none was sent
}

// CommittedKey returns the commit of a table that had an idempotency key.
func (s *State) CommittedKey(id TableID, key string) (Keyed, bool) {
	t, ok := s.tables.Get(id)
	if !ok || key == "" || failpoint.On(failpoint.ForgetKeys) {
		return Keyed{}, false
	}
	return t.keys.Get(key)
}

// edit replaces *m with a copy that may be changed until it is published.
func edit[K cmp.Ordered, V any](m *immutable.Map[K, V]) immutable.Map[K, V] {
	*m = (*m).Clone()
	return *m
}

// AuditLog returns who changed tables, tokens, certificates, nodes and disks, oldest first.
func (s *State) AuditLog() []audit.Entry { return s.audit.All() }
