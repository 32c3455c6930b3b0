package catalog

import (
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/internal/naming"
)

func init() {
	register(&Promote{})
	declare(ObjectKind{
		Name:        "primary cluster",
		Backup:      BackupName,
		NotRestored: "only an empty cluster can become a standby",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"State.follow"},
		list:        listPrimary,
	})
}

// Follow is the replication state of a second site, whose tables are copied from the backups of a primary cluster by
// ApplyBackup. The tables are read-only until the site is promoted. Its JSON is part of the disk format.
type Follow struct {
	Encrypted bool      `json:"encrypted,omitempty"` // the primary cluster is encrypted at rest
	Vault     string    `json:"vault"`               // name or location of the vault with the backups
	Cluster   string    `json:"cluster"`             // id of the primary cluster
	Backup    string    `json:"backup"`              // the backup whose state the tables have
	Time      time.Time `json:"time"`                // when Backup was taken

	Tables map[TableID]TableID `json:"tables,omitempty"` // local ids by the primary's ids, also of dropped tables
	Trees  map[TableID]string  `json:"trees,omitempty"`  // the digests of the entries, by the primary's ids
	Purged map[string]bool     `json:"purged,omitempty"` // PurgedIn as of the backup

	// Holds are the legal holds of the primary, which take effect here at promotion.
	Holds []wire.Hold `json:"holds,omitempty"`

	// Missing has the objects of the primary that this site lacks, so that a promotion needs no vault to name them.
	Missing Inventory `json:"missing,omitempty"`

	Copied CopiedSettings `json:"copied,omitzero"` // ApplyBackup maintains it
}

// CopiedSettings has the settings of the primary cluster that a second site may also choose itself. A setting follows
// the primary as long as the site has this value. Its JSON is part of the disk format.
type CopiedSettings struct {
	Provider *wire.Provider    `json:"provider,omitempty"`
	Vaults   map[string]string `json:"vaults,omitempty"` // the locations of those that steps have registered, by name
}

// continuedBy returns a copy of next with the copied settings of f, which may be nil. The result may be changed.
func (f *Follow) continuedBy(next Follow) *Follow {
	next.Copied = CopiedSettings{}
	if f != nil {
		next.Copied = CopiedSettings{f.Copied.Provider, maps.Clone(f.Copied.Vaults)}
	}
	return &next
}

// keepHeld selects the versions that the primary cluster holds. f may be nil.
func (f *Follow) keepHeld(kept *versionSelection) {
	if f == nil {
		return
	}
	for _, h := range f.Holds {
		if h.Table == kept.table.name {
			kept.KeepVersion(Version(h.Version))
		}
	}
}

// Following returns the replication state of a second site, or nil. Do not change it, because it is shared.
func (s *State) Following() *Follow { return s.follow }

// Promote makes a second site writable and atomically sets the primary cluster's legal holds.
type Promote struct {
	Backup string       `json:"backup"`           // the expected Follow.Backup
	Purges []BeginPurge `json:"purges,omitempty"` // the primary cluster's purges after that backup
}

func (*Promote) kind() changeKind { return changeKind{"promote", onFollower} }

func (c *Promote) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "backup promote", Object: c.Backup}
}

func (c *Promote) apply(s *State) (Result, error) {
	if err := CheckFollows(s, c.Backup); err != nil {
		return Result{}, err
	}
	last := s.follow
	s.endRestore("")
	s.follow = nil
	s.isSuccessor = true
	s.Registry = s.Registry.SkipIDs()
	skipReservedVersions(s)
	s.Vaults = s.Vaults.StopFollowing()
	if err := continueAfterPromotion(s, last); err != nil {
		return Result{}, err
	}
	restoreHolds(s, last.Holds)
	return Result{}, beginPurges(s, c.Purges)
}

// CheckFollows returns fault.Conflict unless the cluster is a second site at the named backup.
func CheckFollows(s *State, backup string) error {
	switch {
	case s.follow == nil:
		return fault.Errorf(fault.Conflict, "this cluster is not following another cluster, or was promoted")
	case s.follow.Backup != backup:
		return fault.Errorf(fault.Conflict, "a concurrent command has applied backup %s", s.follow.Backup).
			WithHint("try again")
	}
	return nil
}

// CheckMayFollow returns fault.Conflict unless the cluster can become a second site.
func CheckMayFollow(s *State) error {
	if s.follow != nil || s.UserTables()+len(s.Namespace.Views())+len(s.Registry.Schemas) > 0 {
		return fault.Errorf(fault.Conflict, "the cluster is not empty, so it cannot follow another cluster").
			WithHint("use an empty cluster; or restore single tables: tarn backup restore VAULT --table NAME")
	}
	return nil
}

// checkFollowing rejects writes on a second site. It also rejects merges, because the next backup would copy their
// inputs again. Archived segments may move to and from their vaults, because they keep their Source.
func checkFollowing(s *State, cmd Command) error {
	if s.follow == nil {
		return nil
	}
	isAllowed := cmd.has(onFollower) && !mergesSources(cmd.Change)
	if isAllowed || changesSystemTable(s, cmd.Change) {
		return nil
	}
	return s.follow.readOnly()
}

// changesSystemTable reports whether a change creates or extends a system table, or changes its rows. Each site has its
// own system tables.
func changesSystemTable(s *State, change Change) bool {
	switch c := change.(type) {
	case *CreateTable:
		return naming.IsSystemTable(c.Name)
	case *AlterTable:
		return s.extendsSystemTable(c)
	case *CommitSegments:
		t, ok := s.TableStore.tables.Get(c.Table)
		return ok && naming.IsSystemTable(t.name)
	}
	return false
}

// mergesSources reports whether a change is a commit that does not replace segments one for one, each with a Source.
func mergesSources(change Change) bool {
	c, ok := change.(*CommitSegments)
	if !ok {
		return false
	}
	lacksSource := func(seg Segment) bool { return seg.Source == nil }
	return len(c.Segments) != len(c.Remove) || slices.ContainsFunc(c.Segments, lacksSource)
}

func (f *Follow) readOnly() error {
	return fault.Errorf(fault.ReadOnly, "the cluster is a read-only standby: it follows the backups in vault %s",
		f.Vault).
		WithHint("write to the primary cluster, or promote this cluster: tarn backup promote")
}

func listPrimary(s *State) []Object {
	if s.follow == nil {
		return nil
	}
	return []Object{{Name: s.follow.Cluster, Value: s.follow}}
}
