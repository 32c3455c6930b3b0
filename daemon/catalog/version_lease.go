package catalog

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

func init() { register(&UpdateLease{}, &EndLease{}, &ExpireLeases{}) }

// Limits for the version leases of one user.
const (
	maxLeasesPerUser         = 1000
	maxLeasedVersionsPerUser = 100_000
)

// VersionLease keeps table versions from expiring while a mount or a gateway serves their files. It is immutable once
// published, and its JSON is part of the disk format. See docs/internals/catalog.md#leases.
type VersionLease struct {
	ID      string       `json:"id"`
	Client  string       `json:"client"`
	Holder  audit.Caller `json:"holder"`
	User    string       `json:"user"`
	Renewed time.Time    `json:"renewed"` // only for display

	IsGateway bool `json:"is_gateway,omitempty"` // it is for Iceberg engines, whatever the role of its holder

	// See wire.UpdateLease and wire.LeaseState.
	Sequence      int64 `json:"sequence"`
	FirstSequence int64 `json:"first_sequence"`
	Ends          int   `json:"ends,omitempty"`

	// Versions has sorted, non-empty lists. Drops, purges and revocations do not change it; see keptOf.
	Versions map[TableID][]Version `json:"versions,omitempty"`
	Count    int                   `json:"count,omitempty"` // the total length of the lists
}

// Has reports whether the lease names a version.
func (l *VersionLease) Has(v TableVersion) bool {
	_, found := slices.BinarySearch(l.Versions[v.Table], v.Version)
	return found
}

func (l *VersionLease) add(v TableVersion) {
	old := l.Versions[v.Table]
	if i, found := slices.BinarySearch(old, v.Version); !found {
		l.Versions[v.Table] = slices.Concat(old[:i], []Version{v.Version}, old[i:])
		l.Count++
	}
}

func (l *VersionLease) remove(v TableVersion) {
	old := l.Versions[v.Table]
	i, found := slices.BinarySearch(old, v.Version)
	if !found {
		return
	}
	l.Count--
	if len(old) == 1 {
		delete(l.Versions, v.Table)
	} else {
		l.Versions[v.Table] = slices.Concat(old[:i], old[i+1:])
	}
}

// hasUserOf distinguishes a user from a token or certificate with the same name.
func (l *VersionLease) hasUserOf(other *VersionLease) bool {
	return l.User == other.User && l.Holder.Role.IsUser() == other.Holder.Role.IsUser()
}

// keptOf returns the indexes of the versions that the lease keeps in a table's history. It keeps none while its holder
// may not read the table. A gateway reads for its users, and has no privileges of its own.
func (l *VersionLease) keptOf(s *State, t *tableState) (indexes []int) {
	versions := l.Versions[t.id]
	if len(versions) == 0 {
		return nil
	}
	mayRead := s.Rights.Access(s.subjectOf(l.Holder), t.name, t.newest.Rules).HasSome(wire.Select)
	if !mayRead && !l.Holder.Role.IsGateway() {
		return nil
	}
	for _, v := range versions {
		if i, found := mvcc.FindVersion(t.Commits(), v); found {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// keepLeased selects the versions that leases keep.
func (s *versionSelection) keepLeased(state *State) {
	for _, l := range state.Leases {
		for _, i := range l.keptOf(state, s.table) {
			s.Keep(i)
		}
	}
}

// KeepsOldVersions reports whether the lease keeps any version of a table besides the newest.
func (l *VersionLease) KeepsOldVersions(s *State, id TableID) bool {
	t, exists := s.TableStore.tables.Get(id)
	if !exists {
		return false
	}
	kept := l.keptOf(s, t)
	return len(kept) > 0 && kept[0] < len(t.Commits())-1
}

// DescribeLeases returns the leases that keep any version. Its cost follows the changes since their versions.
func DescribeLeases(s *State) (all []wire.Lease) {
	for _, l := range s.Leases {
		info := wire.Lease{ID: l.ID, User: l.User, Client: l.Client, Renewed: l.Renewed}
		for id := range l.Versions {
			t, exists := s.TableStore.tables.Get(id)
			if !exists {
				continue
			}
			if kept := l.keptOf(s, t); len(kept) > 0 {
				info.Tables++
				info.Versions += int64(len(kept))
				info.Bytes += replacedBytes(s, t, kept)
			}
		}
		if info.Versions > 0 {
			all = append(all, info)
		}
	}
	return all
}

// replacedBytes returns the size of the files that the versions at some sorted indexes of a table's history have, and
// that its newest version lacks.
func replacedBytes(s *State, t *tableState, indexes []int) (bytes int64) {
	commits := t.Commits()
	for _, f := range t.retained().Files(commits[indexes[0]].Version, s.Topology.BytesOf) {
		next, _ := slices.BinarySearch(indexes, f.First)
		isKept := next < len(indexes) && indexes[next] < f.End
		if isKept && f.End < len(commits) {
			bytes += f.Bytes
		}
	}
	return bytes
}

// VersionLeases has all leases. The slice is shared, so it is replaced instead of changed.
type VersionLeases []*VersionLease

// Find returns the lease with an id, or nil.
func (all VersionLeases) Find(id string) *VersionLease {
	for _, l := range all {
		if l.ID == id {
			return l
		}
	}
	return nil
}

func (all VersionLeases) without(id string) VersionLeases {
	return base.Omit(all, func(l *VersionLease) bool { return l.ID == id })
}

func (all VersionLeases) with(l *VersionLease) VersionLeases {
	return append(slices.Clip(all.without(l.ID)), l)
}

// checkLimits rejects the leases if the user of one of them has too many.
func (all VersionLeases) checkLimits(changed *VersionLease) error {
	var leases, versions int
	for _, l := range all {
		if l.hasUserOf(changed) {
			leases++
			versions += l.Count
		}
	}
	if leases <= maxLeasesPerUser && versions <= maxLeasedVersionsPerUser {
		return nil
	}
	return fault.Errorf(fault.LimitExceeded,
		"user %q would have %d leases on %d table versions; the limits are %d and %d",
		changed.User, leases, versions, maxLeasesPerUser, maxLeasedVersionsPerUser).
		WithHint("unmount other mounts of this user, or ask an administrator: tarn lease list")
}

// UpdateLease creates, changes, renews or deletes a lease of the command's caller; see wire.UpdateLease. It skips the
// versions that do not exist. Repeating it has no further effect.
type UpdateLease struct {
	ID       string         `json:"id"`
	Client   string         `json:"client"`
	Sequence int64          `json:"sequence"`
	Add      []TableVersion `json:"add,omitempty"`
	Remove   []TableVersion `json:"remove,omitempty"`
	Close    bool           `json:"close,omitempty"`

	IsGateway bool `json:"is_gateway,omitempty"`
}

// Reads work on a second site and on a full disk, so leases must work there too.
func (*UpdateLease) kind() changeKind {
	return changeKind{"update_lease", routine | onFollower | onFullDisk}
}

func (*UpdateLease) audit(*State, Result) audit.Entry { return audit.Entry{} }

// Check rejects invalid texts. The id is restricted, because it appears in the commands that tarn status suggests.
func (c *UpdateLease) Check() error {
	if len(c.ID) != 16 || strings.Trim(c.ID, "0123456789abcdef") != "" {
		return fault.Errorf(fault.InvalidArgument, "the id of a lease must have 16 hexadecimal digits")
	}
	return base.CheckText("client of the lease", c.Client, base.MaxKeyBytes)
}

func (c *UpdateLease) apply(s *State) (Result, error) {
	l, err := c.renewed(s)
	if err != nil {
		return Result{}, err
	}
	if c.Close {
		s.Leases = s.Leases.without(c.ID)
		return Result{}, nil
	}

	for _, v := range c.Remove {
		l.remove(v)
	}
	for _, v := range c.Add {
		t, exists := s.TableStore.tables.Get(v.Table)
		if !exists {
			continue
		}
		if _, err := t.commitOf(v.Version); err == nil {
			l.add(v)
		}
	}
	s.Leases = s.Leases.with(l)
	return Result{}, s.Leases.checkLimits(l)
}

// renewed returns an unpublished copy of the lease, or a new lease.
func (c *UpdateLease) renewed(s *State) (*VersionLease, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	if len(s.by) == 0 {
		return nil, fault.Errorf(fault.PermissionDenied, "an anonymous caller cannot have a lease")
	}
	l := &VersionLease{
		ID:            c.ID,
		Client:        c.Client,
		Holder:        s.by[0],
		User:          s.caller().User,
		Renewed:       s.time,
		IsGateway:     c.IsGateway,
		Sequence:      c.Sequence,
		FirstSequence: c.Sequence,
		Versions:      map[TableID][]Version{},
	}

	old := s.Leases.Find(c.ID)
	switch {
	case old == nil:
		return l, nil
	case !l.hasUserOf(old):
		return nil, fault.Errorf(fault.PermissionDenied, "lease %s belongs to another user", c.ID)
	case c.Sequence < old.Sequence:
		return nil, fault.Errorf(fault.Conflict, "lease %s has had a later update", c.ID)
	}
	l.FirstSequence = old.FirstSequence
	l.Ends = old.Ends
	l.Count = old.Count
	maps.Copy(l.Versions, old.Versions)
	return l, nil
}

// EndLease releases all versions of a lease. The empty lease stays, so that its client can tell this from a timeout,
// after which it would lease the versions again. The proposer has checked that the caller is an administrator.
type EndLease struct {
	ID string `json:"id"`
}

func (*EndLease) kind() changeKind { return changeKind{"end_lease", onFollower | onFullDisk} }

func (c *EndLease) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "lease drop", Object: c.ID}
}

func (c *EndLease) apply(s *State) (Result, error) {
	old := s.Leases.Find(c.ID)
	if old == nil {
		return Result{}, fault.Errorf(fault.InvalidArgument, "lease %.40q does not exist", c.ID).
			WithHint("tarn lease list")
	}
	l := *old
	l.Versions = nil
	l.Count = 0
	l.Ends++
	s.Leases = s.Leases.with(&l)
	return Result{}, nil
}

// LeaseRenewal identifies the last update of a lease.
type LeaseRenewal struct {
	ID       string `json:"id"`
	Sequence int64  `json:"sequence"`
}

// ExpireLeases deletes the leases that have timed out, unless they were renewed concurrently.
type ExpireLeases struct {
	Leases []LeaseRenewal `json:"leases"`
}

func (*ExpireLeases) kind() changeKind {
	return changeKind{"expire_leases", routine | onFollower | onFullDisk}
}

func (*ExpireLeases) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *ExpireLeases) apply(s *State) (Result, error) {
	s.Leases = base.Omit(s.Leases, func(l *VersionLease) bool {
		return slices.Contains(c.Leases, LeaseRenewal{l.ID, l.Sequence})
	})
	return Result{}, nil
}
