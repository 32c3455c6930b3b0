package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

func init() { register(&TakeTableLease{}, &EndTableLease{}) }

// A write that would always lose its race against other commits takes a short lease on its table. Its commit or an
// EndTableLease ends the lease. Otherwise the lease expires, because its holder may have crashed. Package
// daemon/write/conflict is the client. Version leases and legal holds are unrelated.

// LeaseTarget is what a table lease blocks. Its values are part of the disk format.
type LeaseTarget string

// The targets of table leases.
const (
	// BlocksMerges protects the segments of the version that a statement reads. Newer segments are merged as usual.
	BlocksMerges LeaseTarget = "merges"

	// BlocksChanges protects the inputs of a merge or purge from all other commits.
	BlocksChanges LeaseTarget = "changes"

	// BlocksWriters asks the table's writers to wait, and protects no segments; see State.CommitLeases. These leases
	// form a queue, and the time of each counts from the end of its predecessor.
	BlocksWriters LeaseTarget = "writers"
)

// TakeTableLease takes a lease on a table, or renews the lease with the same id.
type TakeTableLease struct {
	Table    TableID       `json:"table"`
	ID       string        `json:"id"` // for CommitSegments.Lease and EndTableLease
	Blocks   LeaseTarget   `json:"blocks"`
	For      time.Duration `json:"for"`                // positive, and at most MaxTableLease
	Version  Version       `json:"version,omitempty"`  // for BlocksMerges
	Segments []SegmentID   `json:"segments,omitempty"` // for BlocksChanges
}

func (*TakeTableLease) kind() changeKind {
	return changeKind{"take_table_lease", routine | onFollower | onFullDisk}
}

func (*TakeTableLease) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *TakeTableLease) apply(s *State) (Result, error) {
	if err := c.validate(); err != nil {
		return Result{}, err
	}
	old, err := leasedTable(s, c.Table)
	if err != nil {
		return Result{}, err
	}

	t := *old
	t.leases = t.leasesExcept(c.ID, s.time)
	isRenewal := slices.ContainsFunc(old.leases, func(l tableLease) bool {
		return l.ID == c.ID && l.Until.After(s.time)
	})
	if err := c.check(s, &t); err != nil && !isRenewal {
		return Result{}, err
	}
	lease := tableLease{ID: c.ID, Blocks: c.Blocks, Until: s.time.Add(c.For), Version: c.Version, Segments: c.Segments}
	if c.Blocks == BlocksWriters {
		lease.Turn = c.For
		lease.Until = s.time.Add(MaxTableLease)
	}
	t.leases = append(t.leases, lease)
	limitToTurns(t.leases, s.time)
	s.TableStore.set(&t)
	return Result{Table: t.newest, Version: t.newest.Version}, nil
}

func (c *TakeTableLease) validate() error {
	if err := base.CheckText("lease id", c.ID, base.MaxIDBytes); err != nil {
		return err
	}
	if c.For <= 0 || c.For > MaxTableLease {
		return fault.Errorf(fault.InvalidArgument, "a table lease can last up to %v, not %v", MaxTableLease, c.For)
	}
	if !slices.Contains([]LeaseTarget{BlocksMerges, BlocksChanges, BlocksWriters}, c.Blocks) {
		return fault.Errorf(fault.InvalidArgument, "a table lease cannot block %q", c.Blocks)
	}
	return nil
}

// EndTableLease ends a table lease, if it still exists.
type EndTableLease struct {
	Table TableID `json:"table"`
	ID    string  `json:"id"`
}

func (*EndTableLease) kind() changeKind {
	return changeKind{"end_table_lease", routine | onFollower | onFullDisk}
}

func (*EndTableLease) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *EndTableLease) apply(s *State) (Result, error) {
	old, err := leasedTable(s, c.Table)
	if err != nil {
		return Result{}, err
	}
	t := *old
	t.leases = t.leasesExcept(c.ID, s.time)
	limitToTurns(t.leases, s.time)
	s.TableStore.set(&t)
	return Result{Table: t.newest, Version: t.newest.Version}, nil
}

func leasedTable(s *State, id TableID) (*tableState, error) {
	t, ok := s.TableStore.tables.Get(id)
	if !ok {
		return nil, fault.Errorf(fault.TableNotFound, "table id %d does not exist or was dropped", id)
	}
	return t, nil
}

// ErrLeased rejects a change of segments under another lease. The same change may succeed later. Compare it with ==.
var ErrLeased = fault.Errorf(fault.Conflict, "a segment of the table is locked by a concurrent statement or merge")

// Limits for table leases.
const (
	MaxTableLease  = time.Minute
	maxTableLeases = 1000 // per table
)

// tableLease is the state of a TakeTableLease. Its JSON is part of the disk format.
type tableLease struct {
	ID       string      `json:"id"`
	Blocks   LeaseTarget `json:"blocks"`
	Until    time.Time   `json:"until"`
	Version  Version     `json:"version,omitempty"`
	Segments []SegmentID `json:"segments,omitempty"`

	Turn time.Duration `json:"turn,omitempty"` // of a commit lease: how long it lasts at the head of the queue
}

// limitToTurns shortens each commit lease, so that it ends at most its turn after its predecessor. Otherwise a lease
// would keep the time that those before it have not used, and pass it on to those behind it.
func limitToTurns(leases []tableLease, now time.Time) {
	start := now
	for i := range leases {
		l := &leases[i]
		if l.Blocks != BlocksWriters {
			continue
		}
		if end := start.Add(l.Turn); end.Before(l.Until) {
			l.Until = end
		}
		start = l.Until
	}
}

// blocks reports whether the lease blocks a commit that changes a segment.
func (l tableLease) blocks(seg *Segment, isMerge bool) bool {
	switch l.Blocks {
	case BlocksMerges:
		return isMerge && seg.Added <= l.Version
	case BlocksChanges:
		return slices.Contains(l.Segments, seg.ID)
	}
	return false
}

// leasesExcept returns the table's unexpired leases, except the lease with this id.
func (t *tableState) leasesExcept(id string, now time.Time) (others []tableLease) {
	for _, l := range t.leases {
		if l.ID != id && l.Until.After(now) {
			others = append(others, l)
		}
	}
	return others
}

// check rejects a lease if the table has too many, or the segments are already merged or leased. t has the other
// leases.
func (c *TakeTableLease) check(s *State, t *tableState) error {
	switch {
	case len(t.leases) >= maxTableLeases:
		return fault.Errorf(fault.LimitExceeded,
			"too many concurrent statements and merges (%d) hold segments of table %q", len(t.leases), t.name)
	case c.Blocks == BlocksMerges && t.mergedSince(c.Version):
		return fault.Errorf(fault.Conflict, "segments of version %d of table %q were merged concurrently",
			c.Version, t.name)
	case c.Blocks == BlocksChanges:
		return s.TableStore.checkNotLeased(s.time, t, c.ID, c.Segments, true /* merges */)
	}
	return nil
}

// checkNotLeased rejects a commit or lease that affects segments under another lease.
func (ts *TableStore) checkNotLeased(now time.Time, t *tableState, id string, changed []SegmentID, merges bool) error {
	others := t.leasesExcept(id, now)
	if len(others) == 0 {
		return nil
	}
	for _, segment := range changed {
		seg := ts.liveEntry(t, segment)
		if seg == nil {
			continue
		}
		for _, lease := range others {
			if lease.blocks(seg, merges) {
				return ErrLeased
			}
		}
	}
	return nil
}

// mergedSince reports whether merges have replaced segments after a version.
func (t *tableState) mergedSince(v Version) bool {
	commits := t.Commits()
	for i := len(commits) - 1; i >= 0 && commits[i].Version > v; i-- {
		if commits[i].Operation == mvcc.OperationMerge {
			return true
		}
	}
	return false
}

// MergedSince reports whether merges have replaced segments of a table after a version.
func (ts *TableStore) MergedSince(table TableID, v Version) bool {
	t, ok := ts.tables.Get(table)
	return ok && t.mergedSince(v)
}

// MergesBlockedUpTo returns a table's newest version with a lease that BlocksMerges, or 0. now is the caller's clock,
// because cluster time advances only with commands.
func (s *State) MergesBlockedUpTo(table TableID, now time.Time) (newest Version) {
	t, ok := s.TableStore.tables.Get(table)
	if !ok {
		return 0
	}
	for _, l := range t.leases {
		if l.Blocks == BlocksMerges && l.Until.After(now) && l.Until.After(s.time) {
			newest = max(newest, l.Version)
		}
	}
	return newest
}

// HasTableLease reports whether a table has a lease with this id, even if it has expired.
func (s *State) HasTableLease(table TableID, id string) bool {
	t, ok := s.TableStore.tables.Get(table)
	return ok && slices.ContainsFunc(t.leases, func(l tableLease) bool { return l.ID == id })
}

// CommitLease is an advisory lease of a commit that other writers have repeatedly overtaken. The catalog does not
// enforce it.
type CommitLease struct {
	ID        string
	Remaining time.Duration // in cluster time; at most MaxTableLease
}

// CommitLeases returns a table's unexpired commit leases, oldest first.
func (s *State) CommitLeases(table TableID) (leases []CommitLease) {
	t, ok := s.TableStore.tables.Get(table)
	if !ok {
		return nil
	}
	for _, l := range t.leases {
		if l.Blocks == BlocksWriters && l.Until.After(s.time) {
			leases = append(leases, CommitLease{l.ID, min(l.Until.Sub(s.time), MaxTableLease)})
		}
	}
	return leases
}
